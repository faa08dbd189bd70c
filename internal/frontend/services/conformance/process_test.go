//go:build integration

package conformance

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/outbox"
	"github.com/holdfast-io/holdfast/server"
)

var sdks = flag.Bool("sdks", false, "download the Restate SDKs, and run the tests that need them")

const typeScript, python, java, golang = "TypeScript", "Python", "Java", "Go"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		server.Main(newApp(), kafka.Brokers(), outbox.Brokers())
	}
	os.Exit(m.Run())
}

// installed has the command of each language's services.
var installed = map[string][]string{}

func install(t *testing.T, language string) []string {
	t.Helper()
	if !*sdks {
		t.Skip("it downloads an SDK: use -sdks")
	}
	if installed[language] == nil {
		command := exec.Command("testdata/install", language)
		command.Stderr = t.Output()
		words, err := command.Output()
		check(t, err)
		installed[language] = strings.Split(strings.TrimSpace(string(words)), "\n")
	}
	return slices.Clone(installed[language])
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// process is a server or a service. It keeps its addresses when it starts again.
type process struct {
	command, environment []string
	address              string
	clients              string // the clients' port of a server
	log                  livetest.Buffer
	kill                 func()
	ended                func() error
}

// own starts the process, and kills it at the end of the test.
func (p *process) own(t *testing.T) *process {
	p.start(t)
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			log := p.log.String()
			t.Logf("the log of %v ends with:\n%s", p.command, log[max(0, len(log)-4000):])
		}
	})
	return p
}

func (p *process) start(t *testing.T) {
	command := exec.Command(p.command[0], p.command[1:]...)
	command.Env = append(os.Environ(), p.environment...)
	command.Stdout, command.Stderr = &p.log, &p.log
	running, kill, err := livetest.Spawn(command)
	check(t, err)
	p.kill, p.ended = kill, running.Err
}

func (p *process) awaitPort(t *testing.T, address string) {
	livetest.Eventually(t, "the process listens", func() bool {
		if p.ended() != nil {
			t.Fatalf("%v has ended", p.command)
		}
		connection, err := net.DialTimeout("tcp", address, time.Second)
		return err == nil && connection.Close() == nil
	})
}

// stage has the processes of a test.
type stage struct {
	probe   *probe
	servers []*process
	free    []string // addresses for services, which the servers allow
}

func newStage(t *testing.T, languages ...string) *stage {
	for _, language := range languages {
		install(t, language)
	}
	return &stage{probe: newProbe(t), free: []string{livetest.FreeAddress(t), livetest.FreeAddress(t)}}
}

func (s *stage) addServer(t *testing.T, flags ...string) {
	p := &process{address: livetest.FreeAddress(t), clients: livetest.FreeAddress(t)}
	p.command = append([]string{os.Args[0], "serve", "--listen", p.address, "--services", p.clients}, flags...)
	for _, address := range s.free {
		p.command = append(p.command, "--allow-url", "http://"+address+"/")
	}
	s.servers = append(s.servers, p.own(t))
}

// single starts the only server, and returns a user of it.
func (s *stage) single(t *testing.T, flags ...string) *user {
	s.addServer(t, append(flags, "--data", t.TempDir())...)
	return s.user(t, 0)
}

func (s *stage) takeAddress() (address string) {
	address, s.free = s.free[0], s.free[1:]
	return address
}

func (s *stage) addService(t *testing.T, language string, environment ...string) *process {
	p := &process{command: install(t, language), address: s.takeAddress()}
	p.environment = append(environment, "PORT="+p.port(), "PROBE="+s.probe.url, "RESTATE_LOGGING=WARN", "no_proxy=*")
	p.own(t).awaitPort(t, p.address)
	return p
}

func (p *process) port() string { return strings.TrimPrefix(p.address, "127.0.0.1:") }
