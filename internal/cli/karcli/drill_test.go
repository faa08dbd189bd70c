//go:build integration

package karcli_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: each invocation takes effect once although processes are killed. Method: a server
// and the replicas of an application run as processes, under load. The drill kills the
// application, its sidecar, both, or the server, at random times, and starts them again. At
// the end each invocation must have a result, and the actors must have counted them.

var killFor = flag.Duration("kill-for", 3*time.Second, "how long the drill kills processes")

const patience = 90 * time.Second

// TestMain runs the tests. The test binary also serves as the command holdfast, which saves
// a build, and as an application.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 1 && (os.Args[1] == "serve" || os.Args[1] == "kar"):
		os.Exit(runHoldfast())
	case len(os.Args) > 2 && os.Args[1] == "relay":
		serveRelay(os.Args[2])
		return
	case os.Getenv("KAR_DRILL_APP") != "":
		serveApplication()
		return
	}
	flag.Parse()
	os.Exit(m.Run())
}

// runHoldfast runs the command line as cmd/holdfast does.
func runHoldfast() (code int) {
	if arguments, ok := karcli.Arguments(os.Args); ok {
		return karcli.Run(context.Background(), karcli.Process{Arguments: arguments, Getenv: os.Getenv, Stdout: os.Stdout, Stderr: os.Stderr})
	}
	return cli.Run(context.Background(), cli.Process{
		Arguments: os.Args[1:], Getenv: os.Getenv, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
	})
}

// drill is a server with the replicas of an application.
type drill struct {
	t        *testing.T
	dir      string
	address  string
	server   *supervised
	replicas []*replica
	kills    map[string]int
	tiny     bool   // the servers have the least memory
	crowded  bool   // the state in use can exceed that memory
	locks    string // directory for the locks of active actors; empty: none

	invocations atomic.Int64
}

// replica is an application with its sidecar.
type replica struct {
	sidecar *supervised
	pidFile string // of the application
}

// supervised is a process that starts again after each end.
type supervised struct {
	mu      sync.Mutex
	process *launcher.Process
	ending  bool
	ended   chan struct{}
}

func newDrill(t *testing.T) *drill {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux kills applications with their sidecar")
	}
	return &drill{t: t, dir: t.TempDir(), kills: map[string]int{}}
}

func startDrill(t *testing.T, tiny bool, replicas int, types string, command ...string) *drill {
	d := newDrill(t)
	d.address = livetest.FreeAddress(t)
	serve := launcher.Self("serve", "--data", filepath.Join(d.dir, "data"), "--listen", d.address, "--partitions", "8")
	if d.tiny = tiny; tiny {
		serve = append(serve, ballasttest.Flag)
	}
	d.server = d.supervise("server", launcher.Config{Command: serve})
	d.startReplicas(replicas, types, command...)
	return d
}

func (d *drill) startReplicas(replicas int, types string, command ...string) {
	for n := range replicas {
		r := &replica{pidFile: filepath.Join(d.dir, fmt.Sprintf("app%d.pid", n))}
		arguments := []string{"kar", "run", "-app", "drill", "-actors", types, "-app_port", strconv.Itoa(livetest.FreePort(d.t)), "-v", "warning", "--"}
		r.sidecar = d.supervise(fmt.Sprintf("replica%d", n), launcher.Config{Command: launcher.Self(append(arguments, command...)...),
			Environment: []string{"HOLDFAST_SERVER=" + d.address, "KAR_DRILL_APP=1", "KAR_DRILL_PID=" + r.pidFile, "KAR_DRILL_LOCKS=" + d.locks}})
		d.replicas = append(d.replicas, r)
	}
}

// supervise runs a process, again after each end, until the end of the test.
func (d *drill) supervise(name string, c launcher.Config) *supervised {
	file := filepath.Join(d.dir, name+".log")
	log, err := os.Create(file)
	if err != nil {
		d.t.Fatal(err)
	}
	c.Stdout, c.Stderr, c.OwnGroup = log, log, true
	k := &supervised{ended: make(chan struct{})}
	if k.process, err = launcher.Start(c); err != nil {
		d.t.Fatal(err)
	}
	go k.run(d.t, c)
	d.t.Cleanup(func() {
		k.stop()
		log.Close()
		if b, err := os.ReadFile(file); err == nil && d.t.Failed() {
			d.t.Logf("%s:\n%s", name, b[max(0, len(b)-6000):])
		}
	})
	return k
}

func (k *supervised) run(t *testing.T, c launcher.Config) {
	defer close(k.ended)
	for {
		<-k.process.Exited()
		<-time.After(50 * time.Millisecond) // a sidecar ends at once while there is no server
		k.mu.Lock()
		if k.ending {
			k.mu.Unlock()
			return
		}
		process, err := launcher.Start(c)
		if err != nil {
			t.Error(err)
			k.mu.Unlock()
			return
		}
		k.process = process
		k.mu.Unlock()
	}
}

func (k *supervised) kill() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.process.Kill()
}

func (k *supervised) stop() {
	k.mu.Lock()
	k.ending = true
	k.process.Stop(patience)
	k.mu.Unlock()
	<-k.ended
}

// kill kills one or two processes, chosen at random.
func (d *drill) kill() {
	victim := []string{"application", "sidecar", "both", "server"}[rand.IntN(4)]
	d.kills[victim]++
	if victim == "server" {
		d.server.kill()
		return
	}
	d.killReplica(victim)
}

// killReplica kills an "application", a "sidecar", or "both".
func (d *drill) killReplica(victim string) {
	r := d.replicas[rand.IntN(len(d.replicas))]
	if victim != "sidecar" {
		if b, err := os.ReadFile(r.pidFile); err == nil {
			if pid, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil && pid > 1 {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
	if victim != "application" {
		r.sidecar.kill()
	}
}

func (d *drill) caller() *sidecar.Caller {
	d.t.Helper()
	c, err := sidecar.Call(d.t.Context(), sidecar.CallerConfig{App: "drill", Server: d.address, Wait: patience, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(c.Close)
	return c
}

// deliver makes an invocation. Crowded servers refuse new work if their state stays in use for a second,
// as it does on a slow machine. A refused invocation has no effect, so it is made again.
func (d *drill) deliver(ctx context.Context, c *sidecar.Caller, i *remote.Invocation) (r *remote.Result, err error) {
	livetest.Wait(func() bool {
		r, err = c.Invoke(ctx, i)
		isRefused := err == nil && r.Status == http.StatusServiceUnavailable && strings.Contains(r.Failure, "short of memory")
		return !d.crowded || !isRefused
	})
	return r, err
}

// invoke calls a method and returns its value.
func (d *drill) invoke(c *sidecar.Caller, id, method string, arguments ...any) string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	body, _ := json.Marshal(append([]any{}, arguments...))
	r, err := d.deliver(ctx, c, &remote.Invocation{Kind: remote.InvocationCall, Target: remote.Target{App: "drill", Type: "Counter", ID: id}, Path: "/" + method,
		ContentType: "application/kar+json", Body: body})
	var v struct {
		Value json.RawMessage
		Error bool
	}
	switch {
	case err != nil:
		d.t.Errorf("%s of %s: %v", method, id, err)
	case r.Status == 204:
	case r.Status != 200 || json.Unmarshal(r.Body, &v) != nil || v.Error:
		d.t.Errorf("%s of %s: %d %s %s", method, id, r.Status, r.Body, r.Failure)
	}
	return string(v.Value)
}

// ask makes a request that must not fail.
func (d *drill) request(c *sidecar.Caller, r *remote.Request) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if a, err := c.DoRequest(ctx, r); err != nil || a.Result.Failure != "" {
		d.t.Errorf("request %d: %v, %+v", r.Kind, err, a)
	}
}

// change stores something under an actor.
func (d *drill) change(c *sidecar.Caller, id, field, key string, value codec.Noun) {
	d.request(c, &remote.Request{Kind: remote.RequestChange, Target: remote.Target{App: "drill", Type: "Counter", ID: id},
		Changes: []remote.Change{{Kind: remote.ChangePut, Field: field, Key: key, Value: codec.Append(nil, value)}}})
}

const drillActors = 6

// startCallers calls actors until stop is closed. It returns the counts that the actors must
// have in the end. The function wait returns the number of invocations.
func (d *drill) startCallers(clients int, stop <-chan struct{}) (counts map[string]*atomic.Int64, wait func() int64) {
	counts = map[string]*atomic.Int64{"sink": {}, "listener": {}, "alarm": {}}
	d.change(d.caller(), "listener", kar.FieldSubscriptions, "topic", &kar.Subscription{Path: "/add", Topic: "topic"})
	for n := range drillActors {
		counts[fmt.Sprint("c", n)] = &atomic.Int64{}
	}
	var running sync.WaitGroup
	if d.tiny {
		c := d.caller()
		running.Go(func() { d.addBallast(c, stop) })
	}
	for range clients {
		c := d.caller()
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				d.invocations.Add(1)
				n := rand.IntN(drillActors)
				id, other := fmt.Sprint("c", n), fmt.Sprint("c", n+rand.IntN(drillActors-n)) // calls go one way: two actors that call each other deadlock
				switch rand.IntN(6) {
				case 0: // adds one
					d.invoke(c, id, "add", 1)
					counts[id].Add(1)
				case 1: // sends to the sink, calls another actor in the same flow, and adds one
					d.invoke(c, id, "through", other)
					counts[id].Add(1)
					counts[other].Add(1)
					counts["sink"].Add(1)
				case 2: // adds one, then a tail call to another actor, and from there to the sink
					d.invoke(c, id, "chain", other)
					counts[id].Add(1)
					counts[other].Add(1)
					counts["sink"].Add(1)
				case 3: // calls itself, and adds one
					d.invoke(c, id, "twice")
					counts[id].Add(2)
				case 4: // publishes an event, for which the listener adds one
					d.request(c, &remote.Request{Kind: remote.RequestPublish, Name: "topic", Body: []byte("1")})
					counts["listener"].Add(1)
				case 5: // sets a reminder, which adds one
					d.change(c, "alarm", kar.FieldReminders, fmt.Sprint(rand.Uint64()), &kar.Reminder{Path: "/add", Due: msg.TimeOf(time.Now().Add(time.Second)), Data: []byte("[1]")})
					counts["alarm"].Add(1)
				}
			}
		})
	}
	return counts, func() int64 { running.Wait(); return d.invocations.Load() }
}

// addBallast rewrites the reminders of other actors until stop is closed. They are never due, and together
// twice the memory, so they push the counters out of it.
func (d *drill) addBallast(c *sidecar.Caller, stop <-chan struct{}) {
	const actors = 32
	reminder := &kar.Reminder{Path: "/add", Due: msg.TimeOf(time.Now().Add(24 * time.Hour)), Data: fmt.Appendf(nil, `["%*s"]`, 2*ballasttest.Memory/actors, "")}
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-time.After(20 * time.Millisecond):
			d.change(c, fmt.Sprint("ballast", n%actors), kar.FieldReminders, "never", reminder)
		}
	}
}

func (d *drill) run(clients int) {
	d.runWith(clients, func() {
		for end := time.Now().Add(*killFor); time.Now().Before(end); {
			time.Sleep(time.Duration(200+rand.IntN(1300)) * time.Millisecond)
			d.kill()
		}
	})
}

// runWith calls actors while a function kills processes, and then checks their counts.
func (d *drill) runWith(clients int, kill func()) {
	calling, stop := context.WithCancel(context.Background())
	counts, wait := d.startCallers(clients, calling.Done())
	defer wait() // also if kill ends the test
	defer stop()
	if kill(); d.tiny {
		ballasttest.Prove(d.t, strings.Split(d.address, ",")...)
	}
	stop()
	invocations := wait()
	c := d.caller()
	for _, id := range []string{"sink", "listener", "alarm"} { // their callers did not wait
		livetest.Eventually(d.t, id+" has counted all invocations", func() bool { return d.invoke(c, id, "get") == fmt.Sprint(counts[id].Load()) })
	}
	time.Sleep(200 * time.Millisecond) // a duplicate could arrive late
	for id, want := range counts {
		if got := d.invoke(c, id, "get"); got != fmt.Sprint(want.Load()) {
			d.t.Errorf("%s: got %s, want %d", id, got, want.Load())
		}
	}
	d.t.Logf("kar drill: %d invocations, killed %v", invocations, d.kills)
	if invocations == 0 || len(d.kills) == 0 {
		d.t.Error("got no invocation or no kill, want both")
	}
}

func TestInvocationsTakeEffectOnce(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	for _, replicas := range []int{3, 2} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			startDrill(t, replicas == 2, replicas, "Counter", os.Args[0]).run(4)
		})
	}
}

// TestInvocationsTakeEffectOnceWithTheSDK runs an application with the npm package kar-sdk.
func TestInvocationsTakeEffectOnceWithTheSDK(t *testing.T) {
	fulltest.Drill(t)
	script, err := filepath.Abs("testdata/node/app.js")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("testdata/node/node_modules/kar-sdk"); err != nil {
		t.Skip("kar-sdk is not installed: run npm ci in internal/cli/karcli/testdata/node")
	}
	startDrill(t, false, 2, "Counter", "node", script).run(4)
}
