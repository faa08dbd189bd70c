//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestOperatorNamesMistakesInItsCommandLine(t *testing.T) {
	const valid = "kubernetes run --namespace a --name b --image c --server 127.0.0.1:1 "
	const outside = valid + "--api-server https://127.0.0.1:1 "
	for line, want := range map[string]string{
		"kubernetes run": "--namespace is missing",
		"kubernetes run --namespace a --name b --image c": "--server is missing",
		valid:                               "not in a pod: give --api-server",
		valid + "--drain-seconds -1":        "--drain-seconds is -1",
		valid + "--sidecar-resources cpu":   "want JSON",
		valid + "--name Shop":               `--name is "Shop"`,
		valid + "--host a:1":                `--host is "a:1"`,
		valid + "--listen 9443":             `--listen is "9443"`,
		valid + "--api-ca ca.crt":           "ca.crt has no effect without --api-server",
		valid + "--api-server 127.0.0.1:1":  "want https://HOST:PORT",
		outside + "--api-token-file absent": "read the token for the API server",
		outside + "--timeout 1s":            "takes no --timeout",
	} {
		if got := runAt(t, "", "", strings.Fields(line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code 2 and %q", line, got, want)
		}
	}
	if got := runAt(t, "", "", strings.Fields(outside+"--listen "+livetest.Listen(t).Addr().String())...); got.code != 1 || !strings.Contains(got.stderr, "--listen") {
		t.Errorf("at an occupied address: got %+v, want exit code 1 and the flag", got)
	}
}

func TestOperatorTakesItsPauseFromTheEnvironment(t *testing.T) {
	for text, want := range map[string]string{"soon": `HOLDFAST_DRAIN_SECONDS is "soon"`, "-1": "--drain-seconds is -1"} {
		var l kubernetesLine
		o, cmd := &l.operator, new(cobra.Command)
		o.Namespace, o.Name, o.Image, o.Server = "a", "b", "c", "127.0.0.1:1"
		cmd.Flags().IntVar(&o.DrainSeconds, "drain-seconds", 0, "")
		environment := map[string]string{"HOLDFAST_DRAIN_SECONDS": text, "HOLDFAST_SERVER": o.Server}
		if err := l.complete(cmd, func(name string) string { return environment[name] }); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
