package cli

import (
	"strings"
	"testing"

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
