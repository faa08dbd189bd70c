package executor_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: test the invariants for handlers that return in time, late, or never. Method:
// handlers that the tests hold and release, mostly in virtual time (testing/synctest),
// which also finds leaked goroutines.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The times of a rig: the watchdog looks every 5 ms.
const (
	writeOffAfter = 10 * time.Millisecond
	writeOffMax   = 3 * writeOffAfter / 2 // a slow handler is written off by then
	warnAfter     = 100 * time.Millisecond
	abandonAfter  = time.Second
)

// rig is a pool that notes its callbacks.
type rig struct {
	*executor.Pool

	mu        sync.Mutex
	gates     map[uint64]chan struct{} // by run: closed to let the handler "hold" return
	contexts  map[uint64]context.Context
	begun     []uint64
	outcomes  map[uint64][]*msg.Outcome
	partition map[uint64]msg.Partition // that got the outcome
	late      map[uint64]bool          // argument of Done
	givenUp   []uint64
	log       bytes.Buffer
	handlers  map[string]func(context.Context, *msg.Turn) // beyond "hold"
	onDone    func()                                      // called first by Done; nil: none
}

func newRig(c executor.Config, handlers map[string]func(context.Context, *msg.Turn)) *rig {
	c.WriteOffAfter, c.WarnAfter, c.AbandonAfter = writeOffAfter, warnAfter, abandonAfter
	return newRigOf(c, handlers)
}

// newRigOf is newRig with the times of the configuration.
func newRigOf(c executor.Config, handlers map[string]func(context.Context, *msg.Turn)) *rig {
	r := &rig{
		gates: map[uint64]chan struct{}{}, contexts: map[uint64]context.Context{},
		outcomes: map[uint64][]*msg.Outcome{}, partition: map[uint64]msg.Partition{}, late: map[uint64]bool{}, handlers: handlers,
	}
	c.Program, c.Done = r, r.done
	if c.Abandon == nil {
		c.Abandon = r.abandon
	}
	c.Logger = slog.New(slog.NewJSONHandler(&guarded{r}, nil))
	r.Pool = executor.New(c)
	return r
}

// guarded is the rig's log.
type guarded struct{ rig *rig }

func (g *guarded) Write(b []byte) (int, error) {
	g.rig.mu.Lock()
	defer g.rig.mu.Unlock()
	return g.rig.log.Write(b)
}

var _ program.Program = (*rig)(nil)

func (r *rig) Describe() program.Description { return program.Description{} }

// Turn implements program.Program: handler "hold" returns when it is released, and
// "quick" at once.
func (r *rig) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	r.mu.Lock()
	r.begun = append(r.begun, t.Run)
	r.contexts[t.Run] = ctx
	r.mu.Unlock()
	switch handler := r.handlers[t.Message.Handler]; {
	case handler != nil:
		handler(ctx, t)
	case t.Message.Handler == "hold":
		<-r.gate(t.Run)
	}
	return &msg.Outcome{Run: t.Run}
}

func (r *rig) gate(run uint64) chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.gates[run] == nil {
		r.gates[run] = make(chan struct{})
	}
	return r.gates[run]
}

// release lets handlers return.
func (r *rig) release(runs ...uint64) {
	for _, run := range runs {
		close(r.gate(run))
	}
}

func (r *rig) done(t *msg.Turn, o *msg.Outcome, late bool) {
	if r.onDone != nil {
		r.onDone()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes[o.Run] = append(r.outcomes[o.Run], o)
	r.partition[o.Run] = t.Partition
	r.late[o.Run] = late
}

func (r *rig) abandon(t *msg.Turn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.givenUp = append(r.givenUp, t.Run)
}

// answered counts the outcomes of runs.
func (r *rig) answered(runs ...uint64) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make([]int, len(runs))
	for i, run := range runs {
		counts[i] = len(r.outcomes[run])
	}
	return counts
}

// outcome returns the first outcome of a run.
func (r *rig) outcome(run uint64) *msg.Outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[run][0]
}

// began returns the runs that have begun, in order.
func (r *rig) began() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.begun)
}

// abandoned returns the runs that were abandoned, sorted.
func (r *rig) abandoned() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(slices.Values(r.givenUp))
}

func (r *rig) context(run uint64) context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.contexts[run]
}

// logged returns the attributes of the log lines of a level.
func (r *rig) logged(t *testing.T, level slog.Level) (lines []map[string]any) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for line := range strings.Lines(r.log.String()) {
		attributes := map[string]any{}
		if err := json.Unmarshal([]byte(line), &attributes); err != nil {
			t.Fatalf("log line %q: %v", line, err)
		}
		if attributes["level"] == level.String() {
			lines = append(lines, attributes)
		}
	}
	return lines
}

// submit submits a turn for each run.
func (r *rig) submit(handler string, runs ...uint64) {
	for _, run := range runs {
		r.Submit([]*msg.Turn{turn(run, handler)})
	}
}

func partitionOf(run uint64) msg.Partition { return msg.Partition(run % 7) }

func turn(run uint64, handler string) *msg.Turn {
	return &msg.Turn{Run: run, Partition: partitionOf(run), Input: inputOf(run), Message: &msg.Message{
		Target: msg.Ref{Kind: "account", Key: "alice"}, Handler: handler, Invocation: msg.NewInvocationID(1, 2, run),
	}}
}

func inputOf(run uint64) msg.Fingerprint {
	return msg.Fingerprint{0: byte(run), 1: byte(run >> 8), 15: 1}
}

func (r *rig) checkStats(t *testing.T, want executor.Stats) {
	t.Helper()
	if got := r.Stats(); got != want {
		t.Errorf("stats: got %+v, want %+v", got, want)
	}
}

// end releases runs and closes the pool.
func (r *rig) end(t *testing.T, runs ...uint64) {
	t.Helper()
	if len(runs) > 0 {
		r.release(runs...)
		synctest.Wait()
	}
	if err := r.Close(context.Background()); err != nil {
		t.Errorf("close: %v", err)
	}
}

func (*rig) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "nothing here")
}
