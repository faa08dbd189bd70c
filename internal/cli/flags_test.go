//go:build integration

package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestNegativeNumbersAreInputsAndKeys(t *testing.T) {
	promise := msg.PromiseID{Target: msg.Ref{Kind: "order", Key: "7"}, Run: 1, Step: 1}.String()
	for line, want := range map[string]string{
		"call counter a add -5":                                 "a -5",
		"--json call counter -1 add -1.5e3 --peek":              "-1 -1.5e3",
		"call counter -1 --idempotency-key -2 add -- -5":        "-1 -5",
		"send counter a add -5 --delay 1d --idempotency-key=-3": "a -5",
		"call counter -1 add -":                                 "-1 7",
		"get counter -7":                                        "-7 ",
		"workflow start order -1 -5":                            "-1 -5",
		"workflow signal order 7 add -5":                        "7 -5",
		"workflow query order 7 at -5":                          "7 -5",
		"promise resolve " + promise + " -5":                    "7 -5",
	} {
		door := always(msg.Reply{})
		got := runCommand(t, door, "7", strings.Fields(line)...)
		if len(door.asked) == 0 || door.asked[0].Target.Key+" "+string(door.asked[0].Payload.Body) != want {
			t.Errorf("%s: got %+v and %+v, want %q", line, got, door.asked, want)
		}
	}
}

func TestInvalidFlagsAreExplained(t *testing.T) {
	for line, want := range map[string]string{
		"get counter -a":                    "then -- and the arguments",
		"call counter a add -5 --header":    "needs an argument",
		"send counter a add -5 --delay -5s": "must not be negative",
		"get counter a --timeout -1s":       "must not be negative",
		"serve --timeout 1s":                "takes no --timeout",
		"cloudstate run --timeout 1s":       "takes no --timeout",
		"log verify --timeout 1s":           "takes no --timeout",
		"token remove a --timeout 1s":       "takes no --timeout",
	} {
		if got := runCommand(t, always(msg.Reply{}), "", strings.Fields(line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want 2 and %q", line, got, want)
		}
	}
}

func TestTimeoutEndsAWatch(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("version") == "3" {
			<-r.Context().Done()
		}
		_, _ = io.WriteString(w, `{"version":3}`)
	}))
	defer server.Close()
	for _, line := range []string{"watch counter a", "workflow watch order 7"} {
		if got := runAt(t, server.URL, "", strings.Fields(line+" --timeout 2s")...); got.code != 0 || got.stdout != `{"version":3}`+"\n" {
			t.Errorf("%s: got %+v, want the state and exit code 0", line, got)
		}
	}
}

func TestTimeoutEndsAWaitForStandardInput(t *testing.T) {
	stdin, writer := io.Pipe()
	defer writer.Close()
	var stderr strings.Builder
	p := Process{Arguments: strings.Fields("call counter a add - --timeout 1ms"), Getenv: func(string) string { return "" }, Stdin: stdin, Stdout: io.Discard, Stderr: &stderr}
	if code := Run(t.Context(), p); code != 1 || !strings.Contains(stderr.String(), "read standard input") {
		t.Errorf("got %d %s", code, &stderr)
	}
}

func TestUnknownAuthorityNamesOnlyItsFlag(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	for _, line := range []string{"whoami", "get counter a"} {
		if got := runAt(t, server.URL, "", strings.Fields(line)...); !strings.Contains(got.stderr, "--tls-ca") || strings.Contains(got.stderr, "TOKEN") {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}

func TestBackupRefusesATargetInADataDirectory(t *testing.T) {
	data := t.TempDir()
	if err := os.WriteFile(filepath.Join(data, "FORMAT"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	got := runCommand(t, always(msg.Reply{}), "", "backup", "--to", filepath.Join(data, "old", "backup"), "--keep", "7d")
	if names, _ := os.ReadDir(data); got.code != 1 || !strings.Contains(got.stderr, "inside the data directory") || len(names) != 1 {
		t.Errorf("got %+v and the files %v", got, names)
	}
}
