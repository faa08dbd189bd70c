//go:build integration && linux

package guest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// builtVariable is set for the process in the new namespaces. It names the directory that the script build has filled.
const builtVariable = "HOLDFAST_GUEST_BUILT"

// patience is far longer than the emulator needs for one step on a busy machine.
const patience = 10 * time.Minute

var enabled = flag.Bool("guest", false, "run the drill, which needs root")

func TestMain(m *testing.M) {
	flag.Parse()
	if !*enabled || os.Getenv(builtVariable) != "" {
		m.Run()
	} else if err := buildAndIsolate(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// buildAndIsolate runs the script build, and then this program again as the first process of new namespaces.
func buildAndIsolate() error {
	directory, err := os.MkdirTemp("", "guest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)

	if output, err := exec.Command("./build", directory).CombinedOutput(); err != nil {
		return fmt.Errorf("build the guest's files: %w\n%s", err, output)
	}

	drill := exec.Command("unshare", append([]string{"--net", "--ipc", "--pid", "--mount-proc", "--kill-child"}, launcher.Self(os.Args[1:]...)...)...)
	drill.Env = []string{"PATH=" + os.Getenv("PATH"), builtVariable + "=" + directory, "HOLDFAST_KUBERNETES=1"}
	for _, name := range []string{"HOLDFAST_LONG_TEST", "CI_SEED"} { // they choose the form
		drill.Env = append(drill.Env, name+"="+os.Getenv(name))
	}
	drill.Stdout = os.Stdout
	drill.Stderr = os.Stderr
	running, _, err := livetest.Spawn(drill)
	if err != nil {
		return err
	}
	<-running.Done()
	if !drill.ProcessState.Success() {
		return errors.Join(errors.New("the drill has failed"), context.Cause(running))
	}
	return nil
}

func TestShippedFormsServeOnARealMachine(t *testing.T) {
	if !*enabled {
		t.Skip("a drill in an emulated machine: -guest runs it, as .ci/run guest does")
	}
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 || os.Getpid() != 1 {
		t.Fatalf("the namespaces are not new: process %d, addresses %v, error %v: unset %s, and use -count=1", os.Getpid(), addresses, err, builtVariable)
	}
	m := newMachine(t)
	m.boot(t)
	w := startWitness(t)

	t.Run("systemd", func(t *testing.T) { testSystemd(t, m, w) })
	t.Run("kubelet", func(t *testing.T) { testKubelet(t, m, w) })
}

// built returns the path of a file of the script build.
func built(name string) string { return filepath.Join(os.Getenv(builtVariable), name) }

// checkout returns the path of a file of the repository.
func checkout(name string) string { return filepath.Join("../../..", name) }

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// run runs a program outside of the guest, and returns its output.
func run(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), program, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v: %s", program, arguments, err, output)
	}
	return strings.TrimSpace(string(output))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// await polls seldom, because the emulator needs the processors.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}
