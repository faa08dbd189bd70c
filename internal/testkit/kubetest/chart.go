package kubetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Chart returns the directory of the chart.
func Chart(t testing.TB) string {
	t.Helper()
	directory, err := os.Getwd()
	for ; err == nil && directory != filepath.Dir(directory); directory = filepath.Dir(directory) {
		chart := filepath.Join(directory, "deploy", "helm", "holdfast")
		if _, err := os.Stat(chart); err == nil {
			return chart
		}
	}
	t.Fatalf("the chart is not above the test's directory: %v", err)
	return ""
}

// Definitions returns the manifest of the chart's custom resources, for a test that does not install the chart.
// The chart leaves such definitions as they are.
func Definitions(t testing.TB) string {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join(Chart(t), "files", "cloudstate.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return string(manifest)
}

// Helm runs helm on the cluster, and returns its standard output. The error has helm's message.
func (c *Cluster) Helm(arguments ...string) (string, error) {
	command := exec.Command("helm", arguments...)
	command.Env = []string{"KUBECONFIG=" + c.Kubeconfig, "HOME=" + c.directory, "HELM_QPS=500", "HELM_BURST_LIMIT=500", "GOGC=300"}
	var problem strings.Builder
	command.Stderr = &problem
	output, err := command.Output()
	if err != nil {
		err = fmt.Errorf("helm %s: %w: %s", strings.Join(arguments, " "), err, &problem)
	}
	return string(output), err
}
