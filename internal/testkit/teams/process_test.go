//go:build integration && unix

package teams

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file runs applications as real processes. Their program is the test binary.

// roleVariable has the role of a child process, as JSON.
const roleVariable = "HOLDFAST_TEAMS_ROLE"

// role tells a process which application it is, and how it reaches the others.
type role struct {
	App       team
	Layout    layout
	URLs      map[team]string
	Tokens    map[team]string
	Authority string // the file of the callees' certificate authority, if they have TLS

	// Retention selects the applications of the soak, which keep ended runs and idle entities for this time.
	Retention time.Duration
	// Backlog selects the applications of the benchmarks with many waiting requests.
	Backlog bool
}

func TestMain(m *testing.M) {
	text := os.Getenv(roleVariable)
	if text == "" {
		os.Exit(m.Run())
	}

	var r role
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		panic(err)
	}
	if r.Retention > 0 {
		server.Main(r.soakApp(), retainRemoteChildren(r.Retention))
	}
	if r.Backlog {
		server.Main(r.backlogApp())
	}
	server.Main(r.Layout.app(r.App, r.dial))
}

func (r role) dial(callee team) *holdfast.Client {
	app := r.Layout[callee]
	options := []client.HTTPOption{client.WithToken(r.Tokens[app])}
	if r.Authority != "" {
		certificate, err := os.ReadFile(r.Authority)
		if err != nil {
			panic(err)
		}
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(certificate)
		options = append(options, client.WithTLS(config))
	}
	return holdfast.Dial(r.URLs[app], options...)
}

// processes is an application with one or more nodes.
type processes struct {
	fleet   *fleet
	role    role
	program string // "" for the test binary
	dataKiB int    // the hard limit of its memory, as for ulimit -d; 0 means none
	nodes   []*node
	output  livetest.Buffer
}

type node struct {
	address string
	data    string // its directory, unless it is a node of a cluster
	flags   []string
	process *child.Server
}

// newProcessFleet returns a fleet whose applications have so many nodes each, and dial each other directly. The caller launches it.
func newProcessFleet(t testing.TB, l layout, nodes int) *fleet {
	f := newFleet(t, l, 50*time.Millisecond, 3*time.Minute)
	urls := map[team]string{}
	for _, app := range f.apps() {
		p := &processes{fleet: f, role: role{App: app, URLs: urls, Tokens: f.callerTokens}}
		for range nodes {
			p.nodes = append(p.nodes, &node{address: livetest.FreeAddress(t), data: filepath.Join(t.TempDir(), "data"), flags: []string{"--partitions=4"}})
		}
		f.servers[app] = p

		addresses, _ := p.addresses()
		urls[app] = strings.Join(addresses, ",")
	}
	return f
}

func (f *fleet) processes(app team) *processes { return f.servers[app].(*processes) }

// addGateways puts a gateway before each application.
func (f *fleet) addGateways() {
	for _, app := range f.apps() {
		p := f.processes(app)
		f.gateways[app] = newGateway(p.nodes[0].address, new(http.Transport))
		front := livetest.NewUnstartedServer(f.t, f.gateways[app])
		front.Start()
		f.t.Cleanup(front.Close)
		p.role.URLs[app] = front.URL
	}
}

func (p *processes) environment() []string {
	text, err := json.Marshal(p.role)
	p.fleet.must(err)
	return []string{roleVariable + "=" + string(text)}
}

func (p *processes) start(l layout) {
	p.role.Layout = l
	for _, n := range p.nodes {
		p.spawn(n)
	}
	for _, n := range p.nodes {
		p.fleet.must(n.process.Wait(p.fleet.t.Context()))
	}
}

func (p *processes) spawn(n *node) {
	// Other tests keep the processors busy, so overload control would hold this one's calls.
	command := launcher.Self("--listen="+n.address, "--log-format=json", "--tokens="+p.fleet.tokenFiles[p.role.App], "--no-overload-control")
	if n.data != "" {
		command = append(command, "--data="+n.data)
	}
	if p.program != "" {
		command[0] = p.program
	}
	if p.dataKiB > 0 {
		command = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$@"`, p.dataKiB), "sh"}, command...)
	}

	var err error
	n.process, err = child.Start(child.Config{Command: append(command, n.flags...), Environment: p.environment(), Log: new(child.Log),
		Line: func(line string) { fmt.Fprintln(&p.output, line) }})
	p.fleet.must(err)
}

// crash kills one node, and starts it again.
func (p *processes) crash(n *node) {
	n.process.Kill()
	p.spawn(n)
	p.fleet.must(n.process.Wait(p.fleet.t.Context()))
}

func (p *processes) stop() {
	for _, n := range p.nodes {
		if !n.process.Stop(p.fleet.patience) || n.process.Err() != nil {
			p.fleet.t.Errorf("%s: got the exit code %d, want 0", p.role.App, n.process.Code())
		}
	}
}

func (p *processes) kill() {
	for _, n := range p.nodes {
		if n.process != nil {
			n.process.Kill()
		}
	}
}

func (p *processes) log() string { return p.output.String() }

func (p *processes) addresses() (addresses []string, _ *http.Client) {
	for _, n := range p.nodes {
		addresses = append(addresses, n.address)
	}
	return addresses, nil
}

// command runs the command line as the operator of an application.
func (f *fleet) command(app team, arguments ...string) {
	var output livetest.Buffer
	environment := map[string]string{"HOLDFAST_TOKEN": f.operatorTokens[app]}
	if cli.Run(f.t.Context(), cli.Process{Arguments: arguments, Getenv: func(name string) string { return environment[name] },
		Stdin: strings.NewReader(""), Stdout: &output, Stderr: &output}) != 0 {
		f.t.Fatalf("holdfast %v: %s", arguments, &output)
	}
}

// backUp makes a backup of a single server, and returns the function that restores it.
func (f *fleet) backUp(app team) (restore func()) {
	p := f.processes(app)
	archive := filepath.Join(f.t.TempDir(), "archive")
	f.command(app, "backup", "--to", archive, "--server", p.nodes[0].address)

	return func() {
		p.kill()
		p.nodes[0].data = filepath.Join(f.t.TempDir(), "data")
		f.command(app, "restore", "--from", archive, "--data", p.nodes[0].data, "--activate")
		f.start(app)
	}
}

// repartitionAll gives each single server seven partitions.
func (f *fleet) repartitionAll() {
	for _, app := range f.apps() {
		p := f.processes(app)
		p.stop()

		n := p.nodes[0]
		moved := filepath.Join(f.t.TempDir(), "data")
		command := exec.CommandContext(f.t.Context(), launcher.Self()[0], "repartition", "--data", n.data, "--to", moved, "--partitions=7")
		command.Env = append(os.Environ(), p.environment()...)
		if output, err := command.CombinedOutput(); err != nil {
			f.t.Fatalf("repartition %s: %v\n%s", app, err, output)
		}

		n.data = moved
		n.flags = nil
		f.start(app)
	}
}
