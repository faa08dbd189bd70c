//go:build integration

package scaffold

import (
	"bytes"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var libraries = flag.Bool("libraries", false, "download the packages of the projects that are not in Go, and run them")

func installHoldfast(t *testing.T) {
	if !*libraries {
		t.Skip("downloads packages of npm and PyPI: -libraries runs it, as .ci/run does")
	}
	bin := t.TempDir()
	shell(t, ".", "go build -o "+bin+" ../../../cmd/holdfast")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

// The project's own tests pass, and the count continues after server and service were killed. For TypeScript, npm start also checks the types.
func TestProjectsForServiceLibrariesFollowTheirReadme(t *testing.T) {
	installHoldfast(t)
	for _, template := range []Template{TypeScript, Python} {
		t.Run(string(template), func(t *testing.T) {
			dir := t.TempDir()
			commands := regexp.MustCompile(`(?m)^    .*`).FindAllString(shell(t, dir, "holdfast new shop --"+string(template)), -1)
			for _, name := range []string{"MAIN_PORT", "CLIENTS_PORT", "SERVICE_PORT"} {
				t.Setenv(name, strconv.Itoa(livetest.FreePort(t)))
			}
			t.Chdir(dir)
			if report := shell(t, dir, commands[0]+" && "+commands[3]+" 2>&1"); !regexp.MustCompile(`pass 2|Ran 2 tests`).MatchString(report) {
				t.Errorf("%s: want two tests that pass, got\n%s", commands[3], report)
			}
			call := strings.NewReplacer(":8080", ":$CLIENTS_PORT", "curl", "curl -s --noproxy '*'").Replace(commands[2])
			for _, visit := range []string{"1", "2"} {
				stop := startProject(t, []string{"sh", "-c", commands[0] + " && " + commands[1] + " >../output" + visit}, func() bool {
					output, _ := os.ReadFile("output" + visit)
					return bytes.Contains(output, []byte("shop is ready"))
				})
				if got, want := shell(t, dir, call), `"Hello ann, this is visit `+visit+`"`; got != want {
					t.Errorf("%s: got %s, want %s", call, got, want)
				}
				stop()
				livetest.Eventually(t, "the ports are closed", func() bool {
					return !isOpen(os.Getenv("MAIN_PORT")) && !isOpen(os.Getenv("SERVICE_PORT"))
				})
			}
		})
	}
}

// The test follows each README with free ports. The count continues after npm start was killed.
func TestProjectsForLibrariesFollowTheirReadme(t *testing.T) {
	installHoldfast(t)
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
	return startProject(t, []string{"npm", "start", "--prefix", dir}, func() bool { return isOpen(port) })
}

func isOpen(port string) bool {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	return err == nil && conn.Close() == nil
}

func startProject(t *testing.T, command []string, isReady func() bool) (stop func()) {
	var output bytes.Buffer
	p, err := launcher.Start(launcher.Config{Command: command, WholeGroup: true, Stdout: &output, Stderr: &output})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("%s:\n%s", command, &output)
		}
	})
	livetest.Eventually(t, "the project listens", func() bool {
		select {
		case <-p.Exited():
			t.Fatalf("%s has ended: %v", command, p.Err())
		default:
		}
		return isReady()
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
