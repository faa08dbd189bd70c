package cli

import (
	"strings"
	"testing"
)

func TestProxyEndsWithItsUserFunction(t *testing.T) {
	got := runAt(t, "127.0.0.1:0", "", "cloudstate", "run", "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--user-function", "localhost:1",
		"--log-level", "error+1", "--", "sh", "-c", "echo $HOST $PORT $USER_FUNCTION_PORT; exit 3")
	if got.code != 1 || got.stdout != "localhost 1 1\n" || !strings.Contains(got.stderr, "the user function has ended with exit code 3") {
		t.Errorf("got %+v", got)
	}
}

func TestProxyNamesMistakesInItsCommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"run --user-function 8080":  `--user-function is "8080", want HOST:PORT`,
		"run --app a/b":             "--app: ",
		"run --queue 0":             "must be above 0",
		"run --allow-url a.example": "want http:// or https://",
		"walk":                      `unexpected argument "walk"`,
	} {
		if got := runAt(t, "", "", strings.Fields("cloudstate "+line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code 2 and %q", line, got, want)
		}
	}
}
