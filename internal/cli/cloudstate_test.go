//go:build integration

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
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
		"run --user-function 8080":                 `--user-function is "8080", want HOST:PORT`,
		"run --user-function a:99999":              `--user-function is "a:99999", want HOST:PORT`,
		"run --allow-origin shop.example":          `--allow-origin is "shop.example", want`,
		"run --allow-origin https://shop.example/": "without a path",
		"run --app a/b":                            "--app: ",
		"run --idle 10ms":                          "--idle is 10ms, want at least 1s",
		"run --queue 0":                            "must be above 0",
		"run --allow-url a.example":                "want http:// or https://",
		"walk":                                     `unexpected argument "walk"`,
	} {
		if got := runAt(t, "", "", strings.Fields("cloudstate "+line)...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code 2 and %q", line, got, want)
		}
	}
}

// A command such as "npm start" runs the user function as its child. Ctrl-C reaches the whole process
// group of the proxy, and would end the user function before the calls in progress.
func TestProxyEndsTheProcessGroupOfItsUserFunction(t *testing.T) {
	alive := filepath.Join(t.TempDir(), "alive")
	if err := syscall.Mkfifo(alive, 0o600); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { _, err := os.ReadFile(alive); ended <- err }()
	got := runAt(t, "127.0.0.1:0", "", "cloudstate", "run", "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--user-function", "localhost:1",
		"--log-level", "error+1", "--", "sh", "-c", `exec >"$0" 2>&1; sleep 60 & kill -s 0 -- -$$`, alive)
	if got.code != 0 {
		t.Errorf("got %+v, want a user function that leads a process group", got)
	}
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Error("the child of the user function still runs")
	}
}

func TestProxyNamesTheFlagOfAnOccupiedAddress(t *testing.T) {
	taken := livetest.Listen(t)
	got := runAt(t, taken.Addr().String(), "", "cloudstate", "run", "--data", t.TempDir())
	if got.code != 1 || !strings.Contains(got.stderr, "--server") || strings.Contains(got.stderr, "--listen") {
		t.Errorf("got %+v, want advice about --server, and none about --listen", got)
	}
}

func TestProxyTakesItsAddressesFromTheEnvironment(t *testing.T) {
	for _, c := range []struct {
		environment      map[string]string
		function, listen string
	}{
		{nil, "127.0.0.1:8080", "127.0.0.1:9000"},
		{map[string]string{"USER_FUNCTION_HOST": "::1", "USER_FUNCTION_PORT": "1", "HTTP_PORT": "2"}, "[::1]:1", "127.0.0.1:2"},
	} {
		var l proxyLine
		if l.register(new(cobra.Command), func(name string) string { return c.environment[name] }); l.proxy.UserFunction != c.function || l.listen != c.listen {
			t.Errorf("%v: got %s and %s, want %s and %s", c.environment, l.proxy.UserFunction, l.listen, c.function, c.listen)
		}
	}
}
