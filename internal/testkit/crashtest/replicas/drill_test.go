//go:build integration

package replicas

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

type counter struct{ Count int64 }

var (
	counters = holdfast.NewEntity[counter]("counter")
	add      = holdfast.NewUpdate[int64, int64](counters, "add")
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		serve(os.Args[2:])
		return
	}
	m.Run()
}

// serve is the main function of a replica. The test keeps the port for the other replicas, so
// that no other process can take it between two starts, and passes it as standard input. A dead
// replica therefore refuses no connection, like a machine that is gone.
func serve(arguments []string) {
	var line server.CommandLine
	set := flag.NewFlagSet("serve", flag.ExitOnError)
	line.Register(set)
	_ = set.Parse(arguments)
	line.Config.Frontends = []server.Frontend{server.KAR(server.KARConfig{})}
	line.Config.ListenForReplicas = func(context.Context, string, string) (net.Listener, error) { return net.FileListener(os.Stdin) }
	app := holdfast.NewApp("drill", ballasttest.Part(), add.Handle(func(ctx *holdfast.UpdateContext[counter], n int64) (int64, error) {
		ctx.State.Count += n
		return ctx.State.Count, nil
	}))
	if err := line.Serve(context.Background(), app, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// machine is the place of one replica.
type machine struct {
	port    *os.File
	address string
	log     child.Log
	process atomic.Pointer[child.Server] // nil: it does not run
}

type drill struct {
	*testing.T
	ctx      context.Context
	dir      string
	list     string
	machines [5]machine      // by ID
	status   answer.Replicas // see healthy
	client   *holdfast.Client
	counts   [4]atomic.Int64 // acknowledged, by caller
	longest  [4]atomic.Int64 // nanoseconds of a call, by caller
}

func newDrill(t *testing.T) *drill {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	d := &drill{T: t, ctx: ctx, dir: t.TempDir()}
	for id := 1; id < len(d.machines); id++ {
		m := &d.machines[id]
		listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		d.must(err)
		m.address = listener.Addr().String()
		m.port, err = listener.File()
		d.must(err)
		d.must(listener.Close())
		t.Cleanup(func() {
			d.kill(id)
			if _ = m.port.Close(); t.Failed() || strings.Contains(m.log.String(), "DATA RACE") {
				t.Errorf("log of replica %d:\n%s", id, m.log.String())
			}
		})
	}
	d.list = d.machines[1].address + "," + d.machines[2].address + "," + d.machines[3].address
	web := &http.Client{Transport: &http.Transport{DialContext: d.dial, MaxIdleConnsPerHost: len(d.counts)}}
	d.client = holdfast.NewClient(client.HTTP("localhost:1,localhost:2,localhost:3", client.WithHTTPClient(web)))
	return d
}

// dial connects localhost:ID to the current HTTP port of that replica.
func (d *drill) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p := d.machines[address[len(address)-1]-'0'].process.Load(); p != nil {
		return new(net.Dialer).DialContext(ctx, network, p.Address())
	}
	return nil, syscall.ECONNREFUSED
}

func (d *drill) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *drill) start(id int, flags ...string) {
	d.run(id, append(flags, "--data", filepath.Join(d.dir, fmt.Sprint(id)), "--replicas", d.list, "--advertise", d.machines[id].address)...)
}

func (d *drill) run(id int, flags ...string) {
	m := &d.machines[id]
	command := append([]string{os.Args[0], "serve", "--listen", livetest.FreeAddress(d.T), "--partitions", "4"}, flags...)
	p, err := child.Start(child.Config{Command: command, Stdin: m.port, Log: &m.log})
	d.must(err)
	d.must(p.Wait(d.ctx))
	m.process.Store(p)
}

func (d *drill) kill(id int) {
	if p := d.machines[id].process.Swap(nil); p != nil {
		if !p.Running() {
			d.Errorf("replica %d has ended by itself", id)
		}
		p.Kill()
	}
}

func (d *drill) shutDown(id int) {
	p := d.machines[id].process.Swap(nil)
	p.Stop(time.Minute)
	d.must(p.Err())
}

func (d *drill) await(what string, holds func() bool) {
	d.Helper()
	for ; !holds(); time.Sleep(20 * time.Millisecond) {
		for id := range d.machines {
			if p := d.machines[id].process.Load(); p != nil && !p.Running() {
				d.Errorf("replica %d has ended by itself: %v", id, p.Err())
			}
		}
		if d.ctx.Err() != nil || d.Failed() {
			d.Fatalf("stopped waiting for %s", what)
		}
	}
}

// command repeats a command line at a replica until it succeeds, and returns its output.
func (d *drill) command(id int, arguments ...string) string {
	var out bytes.Buffer
	d.await(fmt.Sprint(arguments), func() bool {
		out.Reset()
		getenv := func(name string) string {
			return map[string]string{"HOLDFAST_SERVER": d.machines[id].process.Load().Address()}[name]
		}
		if arguments[0] == "kar" {
			return karcli.Run(d.ctx, karcli.Process{Arguments: arguments[1:], Getenv: getenv, Stdout: &out, Stderr: d.Output()}) == 0
		}
		return cli.Run(d.ctx, cli.Process{Arguments: arguments, Getenv: getenv, Stdout: &out, Stderr: d.Output()}) == 0
	})
	return out.String()
}

// get returns the status of an HTTP request; 0 without an answer.
func (d *drill) get(id int, path string, header http.Header) int {
	response, err := http.DefaultClient.Do(&http.Request{Header: header, URL: &url.URL{Scheme: "http", Host: d.machines[id].process.Load().Address(), Path: path}})
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// healthy waits until a replica sees three sound voters, and returns their leader.
func (d *drill) healthy(id int) int {
	s := &d.status
	d.await("three sound voters", func() bool {
		*s = answer.Replicas{}
		d.must(json.Unmarshal([]byte(d.command(id, "replicas", "--json")), s))
		return s.Problem == "" && len(s.Members) == 3 && slices.ContainsFunc(s.Members, func(m answer.Replica) bool { return m.ID == id }) &&
			!slices.ContainsFunc(s.Members, func(m answer.Replica) bool { return m.Problem != "" || m.Role != "voter" })
	})
	return s.Leader
}

// call adds 1 to the counter of a caller. A lost or repeated call shows in the result.
func (d *drill) call(ctx context.Context, caller int) {
	began := time.Now()
	got, err := add.Call(d.client.With(ctx), fmt.Sprint(caller), 1)
	d.longest[caller].Store(max(d.longest[caller].Load(), int64(time.Since(began))))
	if want := d.counts[caller].Add(1); err != nil || got != want {
		d.Errorf("caller %d: got %d, %v; want %d", caller, got, err, want)
	}
}

// underLoad runs faults while all callers count.
func (d *drill) underLoad(faults func()) {
	var calling sync.WaitGroup
	var stopped atomic.Bool
	ctx, cancel := context.WithCancel(d.ctx)
	defer calling.Wait()
	defer cancel()
	for caller := range d.counts {
		calling.Go(func() {
			for ; !stopped.Load() && !d.Failed(); time.Sleep(time.Duration(caller) * time.Millisecond) {
				d.call(ctx, caller)
			}
		})
	}
	d.progress()
	faults()
	stopped.Store(true)
	calling.Wait()
}

// progress waits for new answers to all callers, and returns the longest call since the last time.
func (d *drill) progress() (longest time.Duration) {
	for caller := range d.counts {
		before := d.counts[caller].Load()
		d.await("answers", func() bool { return d.counts[caller].Load() > before+2 })
		longest = max(longest, time.Duration(d.longest[caller].Swap(0)))
	}
	return longest.Round(time.Millisecond)
}

func TestEncryptedReplicasStoreNoPlainTextAndServeTheConsole(t *testing.T) {
	t.Parallel()
	d, keys := newDrill(t), filepath.Join(t.TempDir(), "keys")
	d.must(keyring.Add(keys, "first"))
	for id := 1; id <= 3; id++ {
		d.run(id, "--data", filepath.Join(d.dir, fmt.Sprint(id)), "--replicas", d.list, "--advertise", d.machines[id].address, "--encryption-keys", keys)
	}
	d.call(d.ctx, 0)
	leader := d.healthy(1)
	d.kill(leader)
	d.call(d.ctx, 0)
	for _, id := range []int{leader%3 + 1, (leader+1)%3 + 1} {
		d.await("the console", func() bool { return d.get(id, "/ui/entities/counter/0", nil) == http.StatusOK })
	}
	d.must(filepath.WalkDir(d.dir, func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(`"Count"`)) {
			t.Errorf("%s has plain text", path)
		}
		return nil
	}))
}

// With -v, the test prints the pause of the callers for each kill.
func TestKilledLeaderLosesAndRepeatsNothing(t *testing.T) {
	fulltest.Slow(t, "kills real processes and waits for elections")
	t.Parallel()
	d := newDrill(t)
	for id := 1; id <= 3; id++ {
		d.start(id)
	}
	d.underLoad(func() {
		for range fulltest.Count(1, 4) {
			leader := d.healthy(1)
			d.kill(leader)
			t.Logf("killed replica %d: the longest call took %v", leader, d.progress())
			d.start(leader)
		}
	})
	for id := 1; id <= 3; id++ {
		if got, want := d.command(id, "get", "counter", "0"), fmt.Sprint(d.counts[0].Load()); !strings.Contains(got, want) {
			t.Errorf("replica %d: got %s, want the count %s", id, got, want)
		}
		d.command(id, "kar", "get", "-app", "drill", "-s", "sidecars") // opens a session
	}

	d.command(1, "kar", "get", "-app", "drill", "-s", "sidecars", "-server", d.machines[1].process.Load().Address()+","+d.machines[2].process.Load().Address())

	// A leader without followers has the state in its memory, but must not answer.
	var leader int
	d.await("equal copies", func() bool {
		leader = d.healthy(1)
		return !slices.ContainsFunc(d.status.Members, func(m answer.Replica) bool { return m.Frame != d.status.Members[0].Frame })
	})
	d.kill(leader%3 + 1)
	d.kill((leader+1)%3 + 1)
	upgraded := make(chan int)
	go func() {
		upgraded <- d.get(leader, session.Path, http.Header{"Connection": {"Upgrade"}, "Upgrade": {session.Protocol}})
	}()
	if read, opened := d.get(leader, "/v1/entities/counter/0", nil), <-upgraded; read != http.StatusServiceUnavailable || opened != 0 && opened != read {
		t.Errorf("without a majority: got status %d for a read and %d for a session; want 503, or no session", read, opened)
	}

	d.kill(leader)
	d.run(leader, "--data", filepath.Join(d.dir, fmt.Sprint(leader), "copy"))
	for caller := range d.counts {
		d.call(d.ctx, caller)
	}
}

// evict restarts replicas with little memory, and kills their leader when rows have left it.
func (d *drill) evict(ids ...int) {
	ballasttest.Start(d, d.client.With(d.ctx))
	for _, id := range ids {
		d.kill(id)
		d.start(id, ballasttest.Flag)
	}
	d.progress()
	ballasttest.Prove(d, d.machines[d.healthy(ids[0])].process.Load().Address())
	d.kill(d.healthy(ids[0]))
	d.progress()
}

func TestReplicasSurviveFreezesShutdownsAndReplacement(t *testing.T) {
	fulltest.Drill(t)
	d := newDrill(t)
	single := goldentest.Unpack(t, goldentest.Read(t, "0.9.0/small/counter-format1.txt")) // the first leader converts it
	d.counts[0].Store(1)
	for id := 1; id <= 3; id++ {
		d.must(os.CopyFS(filepath.Join(d.dir, fmt.Sprint(id), "copy"), os.DirFS(single)))
		d.start(id)
	}
	d.underLoad(func() {
		for range fulltest.Count(1, 3) { // of four terms, some process has two
			frozen := d.healthy(1)
			p := d.machines[frozen].process.Load()
			d.must(syscall.Kill(p.Pid(), syscall.SIGSTOP))
			t.Logf("froze the leader: the longest call took %v", d.progress())
			d.must(syscall.Kill(p.Pid(), syscall.SIGCONT))
			d.command(frozen, "get", "counter", "0")
		}

		leader := d.healthy(1)
		d.shutDown(leader)
		t.Logf("shut the leader down: the longest call took %v", d.progress())
		d.start(leader)

		d.healthy(1)
		d.kill(3)
		d.command(1, "replicas", "remove", "3")
		d.command(2, "replicas", "add", "4="+d.machines[4].address)
		d.list = fmt.Sprintf("1=%s,2=%s,4=%s", d.machines[1].address, d.machines[2].address, d.machines[4].address)
		d.start(4)
		d.healthy(4)
		d.healthy(2)
		for _, id := range []int{1, 2, 4} {
			d.kill(id)
		}
		d.start(2)
		d.start(4)
		d.progress()
		if got := d.command(4, "replicas"); !strings.Contains(got, d.machines[4].address) {
			t.Errorf("got\n%s\nwant the address of replica 4", got)
		}
		d.evict(1, 2, 4)
	})
}
