package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

const (
	// refusalLasts is the time for which a refused raise is not tried again. Each attempt asks the
	// database or all replicas.
	refusalLasts = time.Second
	// refusalLogEvery is the least time between two lines in the log about refused raises.
	refusalLogEvery = 10 * time.Second
)

// raiser keeps an outcome from its partition until the host has the format that the outcome needs
// (docs/adr/0067). It is safe for concurrent use.
type raiser struct {
	config  *Config
	reader  atomic.Uint32 // the host has it durably
	isNew   atomic.Bool   // the group is opening data without records
	running context.Context
	cancel  context.CancelFunc
	waiting sync.WaitGroup // has a goroutine for each held outcome, so at most one for each instance

	starting sync.Mutex // held to add to waiting, and to cancel

	raising           sync.Mutex
	refusal           error
	refused, reported time.Time
}

func newRaiser(c *Config) *raiser {
	r := &raiser{config: c}
	r.running, r.cancel = context.WithCancel(context.Background())
	r.refresh()
	return r
}

// refresh takes the format from the host, which learns of another node's raise when it acquires the log.
func (r *raiser) refresh() {
	r.raising.Lock()
	defer r.raising.Unlock()
	r.reader.Store(max(r.reader.Load(), uint32(host.ReaderOf(r.config.Host))))
}

// raise returns nil when the host has a reader.
func (r *raiser) raise(ctx context.Context, reader uint8) error {
	r.raising.Lock()
	defer r.raising.Unlock()
	if uint32(reader) <= r.reader.Load() {
		return nil
	}
	if r.refusal != nil && time.Since(r.refused) < refusalLasts {
		return r.refusal
	}
	if err := host.Raise(ctx, r.config.Host, int(reader)); err != nil {
		r.refusal = fmt.Errorf("the program needs data format %d: %w", reader, err)
		r.refused = time.Now()
		return r.refusal
	}
	r.reader.Store(uint32(reader))
	r.logRaise(reader)
	return nil
}

// raiseAside is raise for a format that no turn waits for. It keeps no other raise waiting, and its refusal answers none.
func (r *raiser) raiseAside(ctx context.Context, reader uint8) error {
	if uint32(reader) <= r.reader.Load() {
		return nil
	}
	if err := host.Raise(ctx, r.config.Host, int(reader)); err != nil {
		return fmt.Errorf("raise the data to format %d: %w", reader, err)
	}
	r.raising.Lock()
	defer r.raising.Unlock()
	r.reader.Store(max(r.reader.Load(), uint32(reader)))
	r.logRaise(reader)
	return nil
}

// logRaise reports a raise, unless it only gives new data its first format.
func (r *raiser) logRaise(reader uint8) {
	if !r.isNew.Load() {
		r.config.Logger.Info("the data has a newer format: older versions of Holdfast refuse it", "format", reader)
	}
}

// lacks reports whether an outcome may need a newer format than the host has, or newer nodes.
func (r *raiser) lacks(o *msg.Outcome) bool { return o.Novel || uint32(o.Reader) > r.reader.Load() }

// hold calls pass with an outcome after the raise, or with a fault in its place. It does not wait:
// the caller may be a loop.
func (r *raiser) hold(t *msg.Turn, o *msg.Outcome, pass func(*msg.Outcome)) {
	if !isStored(t, o) {
		pass(o)
		return
	}
	r.start(func() {
		err := r.raise(r.running, o.Reader)
		if err == nil && o.Novel {
			err = r.config.Members.Check(r.running, rollout.NovelOutcomes)
		}
		if err != nil {
			r.report(err)
			o = &msg.Outcome{Run: o.Run, Fault: err.Error(), Passing: true}
		}
		pass(o)
	})
}

// start runs a function in a goroutine, unless the loops take no more commands.
func (r *raiser) start(f func()) {
	r.starting.Lock()
	defer r.starting.Unlock()
	if r.running.Err() == nil {
		r.waiting.Go(f)
	}
}

// isStored reports whether a partition stores the changes of an outcome.
func isStored(t *msg.Turn, o *msg.Outcome) bool {
	return t.Waiter == nil && t.Mode != msg.ModeQuery && o.Fault == "" && (o.Err == nil || o.Keep || t.Mode == msg.ModeWorkflow)
}

func (r *raiser) report(refusal error) {
	r.raising.Lock()
	defer r.raising.Unlock()
	if time.Since(r.reported) > refusalLogEvery && r.running.Err() == nil {
		r.reported = time.Now()
		r.config.Logger.Warn("a turn cannot be stored yet: its caller gets an error, and an input without one waits", "error", refusal)
	}
}

// stop waits for the held outcomes, and drops later ones.
func (r *raiser) stop() {
	r.starting.Lock()
	r.cancel()
	r.starting.Unlock()
	r.waiting.Wait()
}
