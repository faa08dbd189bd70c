package scaffold

import (
	"bytes"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var libraries = flag.Bool("libraries", false, "download the packages of the projects in JavaScript, and run them")

// The test follows each README with free ports. The count continues after npm start was killed.
func TestProjectsForLibrariesFollowTheirReadme(t *testing.T) {
	if !*libraries {
		t.Skip("downloads packages of npm: -libraries runs it, as .ci/run does")
	}
	bin := t.TempDir()
	shell(t, ".", "go build -o "+bin+" ../../../cmd/holdfast")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	for _, template := range []Template{Cloudstate, KAR} {
		dir := filepath.Join(t.TempDir(), "shop")
		lines := strings.Split(shell(t, filepath.Dir(dir), "holdfast new shop --"+string(template)), "\n")
		for _, want := range []string{"1", "2"} {
			server, public, app := strconv.Itoa(livetest.FreePort(t)), strconv.Itoa(livetest.FreePort(t)), strconv.Itoa(livetest.FreePort(t))
			t.Setenv("HOLDFAST_SERVER", "127.0.0.1:"+server)
			t.Setenv("HTTP_PORT", public)
			t.Setenv("USER_FUNCTION_PORT", app)
			shell(t, dir, `sed -i.old -E 's/kar run( -app_port [0-9]+)?/kar run -app_port `+app+`/' package.json`)
			stop := startWithNPM(t, dir, map[Template]string{Cloudstate: public, KAR: app}[template])
			call := strings.NewReplacer(":9000", ":"+public, "curl", "curl -s --noproxy '*'").Replace(lines[len(lines)-1])
			if got := shell(t, dir, call); got != "Method result: "+want && got != `{"count":`+want+`}` {
				t.Errorf("%s: got %s, want the count %s", call, got, want)
			}
			stop()
		}
	}
}

// startWithNPM runs npm start, and waits until a port is open.
func startWithNPM(t *testing.T, dir, port string) (stop func()) {
	var output bytes.Buffer
	p, err := launcher.Start(launcher.Config{Command: []string{"npm", "start", "--prefix", dir}, WholeGroup: true, Stdout: &output, Stderr: &output})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("npm start:\n%s", &output)
		}
	})
	livetest.Eventually(t, "the project listens", func() bool {
		select {
		case <-p.Exited():
			t.Fatalf("npm start has ended: %v", p.Err())
		default:
		}
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && conn.Close() == nil
	})
	return p.Kill
}

func shell(t *testing.T, dir, line string) string {
	t.Helper()
	var problems bytes.Buffer
	command := exec.CommandContext(t.Context(), "sh", "-c", line)
	command.Dir, command.Stderr = dir, &problems
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, &problems)
	}
	return strings.TrimSpace(string(output))
}
