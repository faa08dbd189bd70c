package demo

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/ports"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

// logLinesMax limits the lines that a failure shows of each process.
const logLinesMax = 15

// Process is a child process that can be killed and started again.
type Process struct {
	name   string
	config child.Config
	kill   func()            // kills the latest process, and waits for its end
	stop   func() (code int) // like kill, with SIGTERM
	pid    int
}

// Pid returns the id of the latest process.
func (p *Process) Pid() int { return p.pid }

// Kill kills a process with SIGKILL, and starts it again.
func (d *Demo) Kill(p *Process) {
	p.kill()
	d.Say("kill -9 of %s (process %d). Starting it again.", p.name, p.pid)
	d.start(p)
}

// Deploy stops a process with SIGTERM, and starts it again. The demonstration fails unless the exit code is 0.
func (d *Demo) Deploy(p *Process) {
	if !d.ok(nil) {
		return
	}
	began := time.Now()
	if code := p.stop(); code != 0 {
		d.fail(fmt.Errorf("%s ended with exit code %d after SIGTERM", p.name, code))
	}
	d.Say("Deployment: SIGTERM stopped %s (process %d) in %.1f s. Starting it again.", p.name, p.pid, time.Since(began).Seconds())
	d.start(p)
}

// Port reserves a port of 127.0.0.1, and returns its number.
func (d *Demo) Port() string {
	port, err := ports.Reserve()
	if err != nil {
		d.fail(fmt.Errorf("find a free port: %w", err))
		return ""
	}
	d.ports = append(d.ports, port)
	return strconv.Itoa(port.Number())
}

// Start starts a command with additional variables. The name stands in sentences, as in "the proxy".
// The demonstration fails if the process ends by itself.
func (d *Demo) Start(name string, command []string, environment ...string) *Process {
	p := &Process{name: name, kill: func() {}}
	p.config = child.Config{Command: command, Environment: environment, Log: new(child.Log)}
	d.processes = append(d.processes, p)
	d.start(p)
	d.Say("Started %s (process %d).", name, p.pid)
	return p
}

// Serve starts this program with the command serve and additional variables, and returns its address when it is ready.
func (d *Demo) Serve(environment ...string) (server *Process, address string) {
	address = "127.0.0.1:" + d.Port()
	server = d.Start("the server", launcher.Self("serve", "--data", filepath.Join(d.dir, "data"), "--listen", address), environment...)
	d.AwaitReady(address)
	return server, address
}

// AwaitReady waits until /readyz at an address has status 200.
func (d *Demo) AwaitReady(address string) {
	d.Await(address+" to be ready", func() error {
		return d.Request(http.MethodGet, "http://"+address+"/readyz", nil, nil, nil)
	})
}

func (d *Demo) start(p *Process) {
	if !d.ok(nil) {
		return
	}
	process, err := child.Start(p.config)
	if err != nil {
		d.fail(fmt.Errorf("%s: %w", p.name, err))
		return
	}
	killing := make(chan struct{})
	unwatched := make(chan struct{})
	go func() {
		defer close(unwatched)
		select {
		case <-process.Exited():
			d.fail(fmt.Errorf("%s ended by itself with exit code %d", p.name, process.Code()))
		case <-killing:
		}
	}()
	p.pid = process.Pid()
	unwatch := func() {
		close(killing)
		<-unwatched
		p.kill = func() {}
	}
	p.kill = func() {
		unwatch()
		process.Kill()
	}
	p.stop = func() int {
		unwatch()
		process.Stop(patience)
		return process.Code()
	}
}

func (d *Demo) showLogs() {
	for _, p := range d.processes {
		for _, line := range p.config.Log.Last(logLinesMax) {
			fmt.Fprintf(d.out, "%s: %s\n", p.name, line)
		}
	}
}
