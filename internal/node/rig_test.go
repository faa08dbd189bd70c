//go:build integration

package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var _ = fulltest.Waiting()

func TestMain(m *testing.M) {
	if serveAsChild() {
		return
	}
	goleak.VerifyTestMain(m)
}

// patience is how long a test waits for an expected event.
const patience = 20 * time.Second

// script is a program with one kind, "cell". Its handler "do" carries out an order. The
// state of a cell is the list of the words that were written to it.
type script struct {
	version string            // of the code
	decodes func(string) bool // whether a state decodes; nil: always
	hooks   sync.Map          // name of a handler to func(*msg.Turn), run before it
}

// order is the input of a turn.
type order struct {
	Write  string            `json:"write,omitempty"`
	Send   map[string]string `json:"send,omitempty"`  // keys of cells, and the words to write to them
	Delay  time.Duration     `json:"delay,omitempty"` // of Send
	Panic  bool              `json:"panic,omitempty"`
	Remind string            `json:"remind,omitempty"` // name of a reminder, which writes its name
	In     time.Duration     `json:"in,omitempty"`
	Every  time.Duration     `json:"every,omitempty"`
	Forget string            `json:"forget,omitempty"`
	Exit   bool              `json:"exit,omitempty"` // ends the process
	Pad    string            `json:"pad,omitempty"`  // makes the messages of Send longer
}

func (s *script) Describe() program.Description {
	return program.Description{App: "script", CodeVersion: s.version, Kinds: []msg.Kind{{Name: "cell", Handlers: []msg.Handler{
		{Name: "do", Mode: msg.ModeUpdate, Input: []byte(`{"type":"object"}`)}, {Name: "look", Mode: msg.ModeRead},
	}}}}
}

// hook runs a function before every turn of a handler.
func (s *script) hook(handler string, f func(context.Context, *msg.Turn)) { s.hooks.Store(handler, f) }

func (s *script) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if f, ok := s.hooks.Load(t.Message.Handler); ok {
		f.(func(context.Context, *msg.Turn))(ctx, t)
	}
	o := &msg.Outcome{Run: t.Run}
	if t.State.Exists && s.decodes != nil && !s.decodes(string(t.State.Root.Body)) {
		o.Fault = "the state of " + t.Message.Target.String() + " does not decode"
		return o
	}
	if t.Message.Handler == "look" {
		o.Output = t.State.Root
		return o
	}
	var do order
	if err := json.Unmarshal(t.Message.Payload.Body, &do); err != nil {
		o.Err = msg.Errorf(msg.CodeFailed, "%v", err)
		return o
	}
	do.carryOut(t, o)
	return o
}

func (d *order) carryOut(t *msg.Turn, o *msg.Outcome) {
	if d.Exit {
		exitProcess()
	}
	if d.Panic {
		o.Panicked, o.Err = true, msg.Errorf(msg.CodePanic, "panic on request")
		return
	}
	var list []string
	if t.State.Exists {
		_ = json.Unmarshal(t.State.Root.Body, &list)
	}
	if d.Write != "" {
		list = append(list, d.Write)
	}
	for key, write := range d.Send {
		out := msg.Outgoing{Target: msg.Ref{Kind: "cell", Key: key}, Handler: "do", Payload: payload(order{Write: write, Pad: d.Pad})}
		if d.Delay > 0 {
			out.NotBefore = t.Now + msg.Time(d.Delay)
		}
		o.Sends = append(o.Sends, out)
	}
	if d.Remind != "" {
		o.Remind = []msg.Reminder{{Name: d.Remind, Handler: "do", Payload: payload(order{Write: d.Remind}),
			Due: t.Now + msg.Time(d.In), Schedule: msg.Schedule{Every: d.Every}}}
	}
	if d.Forget != "" {
		o.Forget = []string{d.Forget}
	}
	body, _ := json.Marshal(list)
	o.Root, o.Output = &msg.Payload{Body: body}, msg.Payload{Body: body}
}

func payload(d order) msg.Payload {
	body, _ := json.Marshal(d)
	return msg.Payload{Body: body}
}

// rig is a node on a host in memory, which a test can stop, crash and start again.
type rig struct {
	t      testing.TB
	store  *memory.Store
	host   host.Host
	script *script
	config node.Config
	log    *livetest.Buffer
	wrap   func(host.Host) host.Host
	*node.Node
}

const rigPartitions = 8

func newRig(t testing.TB) *rig {
	return &rig{t: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: rigPartitions}}), script: &script{}, log: &livetest.Buffer{}}
}

// tryStart starts a node on the store.
func (r *rig) tryStart() error {
	r.t.Helper()
	return r.startAs(r.script)
}

// startAs starts a node with a program.
func (r *rig) startAs(p program.Program) error {
	r.t.Helper()
	h, err := r.store.Open()
	if err != nil {
		r.t.Fatal(err)
	}
	r.host = h
	if r.wrap != nil {
		r.host = r.wrap(h)
	}
	c := r.config
	c.Host, c.Program, c.Logger = r.host, p, slog.New(slog.NewTextHandler(r.log, nil))
	c.Rows = orFlatRows(c.Rows)
	r.Node, err = node.Start(context.Background(), c)
	if err != nil {
		_ = h.Close()
	}
	return err
}

// orFlatRows completes rows that name no store.
func orFlatRows(r node.Rows) node.Rows {
	if r.Open == nil {
		r.Open, r.Budget = openLocked, node.NewBudget(1<<30, false)
	}
	return r
}

// affine is a script whose kind has an affinity.
type affine struct{ *script }

func (a affine) Describe() program.Description {
	d := a.script.Describe()
	d.Kinds[0].Affinity = "organ"
	return d
}

func (r *rig) start() *rig {
	r.t.Helper()
	if err := r.tryStart(); err != nil {
		r.t.Fatal(err)
	}
	return r
}

// stop closes the node and its host.
func (r *rig) stop() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := r.Close(ctx); err != nil {
		r.t.Fatalf("close: %v", err)
	}
	if err := r.host.Close(); err != nil {
		r.t.Fatal(err)
	}
}

// crash crashes the store, and then closes the node to free its goroutines.
func (r *rig) crash() {
	r.store.Crash()
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = r.Close(gone)
}

// do sends an order to a cell.
func (r *rig) do(key string, d order) msg.Reply {
	return r.request(&msg.Request{Target: msg.Ref{Kind: "cell", Key: key}, Handler: "do", Payload: payload(d)})
}

// request sends a request and waits up to patience. It does not use a deadline, which would
// be compared with the clock of the test.
func (r *rig) request(request *msg.Request) msg.Reply {
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(patience, cancel).Stop()
	defer cancel()
	return r.Door().Do(ctx, request)
}

// logged checks that one line of the log contains all texts.
func (r *rig) logged(texts ...string) {
	r.t.Helper()
	for line := range strings.Lines(r.log.String()) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return
		}
	}
	r.t.Errorf("no line of the log contains %q:\n%s", texts, r.log)
}

// must fails the test if a reply is an error.
func (r *rig) must(reply msg.Reply) {
	r.t.Helper()
	if reply.Err != nil {
		r.t.Fatal(reply.Err)
	}
}

// look returns the words that were written to a cell.
func (r *rig) look(key string) (list []string) {
	r.t.Helper()
	reply := r.request(&msg.Request{Target: msg.Ref{Kind: "cell", Key: key}, Handler: "look"})
	r.must(reply)
	if len(reply.Payload.Body) > 0 {
		if err := json.Unmarshal(reply.Payload.Body, &list); err != nil {
			r.t.Fatal(err)
		}
	}
	return list
}

// until waits until a condition holds.
func (r *rig) until(what string, holds func() bool) {
	r.t.Helper()
	for began := time.Now(); !holds(); runtime.Gosched() {
		if time.Since(began) > patience {
			r.t.Fatalf("waited %v until %s\n%s", patience, what, r.log)
		}
	}
}

// written waits until a cell has a number of words.
func (r *rig) written(key string, times int) {
	r.t.Helper()
	r.until(fmt.Sprintf("%s has %d words", key, times), func() bool { return len(r.look(key)) >= times })
}

func (r *rig) wantCode(reply msg.Reply, code string) {
	r.t.Helper()
	if reply.Err == nil || reply.Err.Code != code {
		r.t.Fatalf("got %+v, want %s", reply, code)
	}
}

func (*script) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "nothing here")
}
