package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/held"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// holding executes the commands of a partition with rows, each when the rows which it will read are loaded.
//
// Invariants:
//
//  1. The requests and deliveries of one instance, session or channel are executed in the order of their arrival.
//     Others pass them: a held command has had no effect, so it might as well have arrived later
//     (docs/design/rows.md#the-order-of-held-commands).
//  2. While the store is behind, new work is stalled, and everything else passes it.
type holding struct {
	p *Partition
	held.Queue
}

// Load is work for a goroutine that may wait for storage. It calls Run, and then the loop calls Partition.Loaded.
type Load = held.Load

// Loaded notes that a load has run. A tick continues the work that waits for it.
func (p *Partition) Loaded(l *Load) {
	p.holding.Loaded(l)
	if l.Err() != nil {
		p.stats.LoadFailures++
	}
}

// step executes a command now or later, and then does the work of the cache.
func (h *holding) step(c *msg.Command) {
	p := h.p
	switch n := (needs{p: p}); {
	case (h.Stalled() > 0 || p.cache.isStalled()) && h.isNewWork(c):
		h.Stall(c)
	case h.Len() == 0 && !n.mayMiss(c):
		h.countHit(c)
		steps[c.Kind](p, c)
	default:
		h.executeOrHold(c)
	}
	if p.cache.beginTending() {
		p.pruneCrowded()
	}
	if !h.IsEmpty() {
		h.resumeHeld()
	}
	p.cache.tend()
}

// isNewWork reports whether a command waits during a stall. The end of a waiter must not pass its request.
func (h *holding) isNewWork(c *msg.Command) bool {
	if c.Kind != msg.CommandRequest {
		return c.Kind == msg.CommandDeliver || c.Kind == msg.CommandLeave
	}
	if c.Request.Operation == msg.OperationCall {
		called := request{Request: c.Request, p: h.p}.handler()
		return called != nil && called.Mode != msg.ModeRead && called.Mode != msg.ModeQuery
	}
	return c.Request.Operation == msg.OperationSubmit || c.Request.Operation == msg.OperationAsk || c.Request.Operation == msg.OperationRaise
}

func (h *holding) executeOrHold(c *msg.Command) {
	p, waits := h.p, h.IsBehind(c)
	var loads []*Load
	if n := (needs{p: p}); n.mayMiss(c) {
		n.of(c)
		waits = waits || n.page != nil || len(n.loads) > 0
		loads = n.loads
	}
	if len(loads) == 0 {
		h.countHit(c)
	}
	switch {
	case !waits:
		steps[c.Kind](p, c)
	case c.Kind == msg.CommandOutcome: // it has loads, so its run is known
		h.HoldOutcome(c, p.runs.get(c.Outcome.Run).target.ref, loads)
	default:
		h.Hold(c, loads)
	}
}

// countHit counts a command that needs no load.
func (h *holding) countHit(c *msg.Command) {
	if c.Kind == msg.CommandRequest || c.Kind == msg.CommandDeliver {
		h.p.stats.Hits++
	}
}

// mayResume reports whether resumeHeld has work.
func (h *holding) mayResume() bool {
	return h.Ready() != nil || (h.Stalled() > 0 && !h.p.cache.isStalled())
}

// IsLoading reports whether the partition waits for its store.
func (p *Partition) IsLoading() bool {
	return p.cache != nil && (!p.holding.IsEmpty() || p.cache.isWaking())
}

// roundsMax bounds the times that a ready command looks for missing rows. Batches and
// evictions may take them away again.
const roundsMax = 3

// resumeHeld executes commands that need not wait any more.
func (h *holding) resumeHeld() {
	p := h.p
	for count := 0; count < tickBatch && h.RetryDue() != 0 && h.RetryDue() <= p.now && !p.isStepFull(); count++ {
		h.executeOrHold(new(h.PopRetry()))
	}

	for count := 0; count < tickBatch && h.mayResume() && !p.isStepFull(); count++ {
		ready := h.Ready()
		if ready == nil {
			h.executeOrHold(new(h.PopStalled()))
			continue
		}

		err := ready.Err()
		if err == nil && ready.Rounds < roundsMax && !h.hasRows(ready) {
			continue
		}

		h.Pop()
		if err == nil {
			h.executeLoaded(ready)
		} else {
			h.loadFailed(ready.Command, err)
		}
		h.Release(ready)
		if ready.Wide {
			p.cache.endPage()
		}
	}
}

// hasRows reports whether the ready command has all its rows. Otherwise it loads the others.
func (h *holding) hasRows(c *held.Command) bool {
	n := needs{p: h.p, loads: c.Loads}
	n.of(&c.Command)
	return h.Await(h.p.cache.loadPage(n.page, n.loads))
}

// executeLoaded executes a command. Its answers come into memory first, because its input may look for them later.
func (h *holding) executeLoaded(c *held.Command) {
	for _, l := range c.Loads {
		if key := l.Key(); len(key) > rows.TableBytes && key[rows.TableBytes-1] == rows.TableAnswer {
			h.p.answers.Lookup(answers.Key([]byte(key[rows.TableBytes:])))
		}
	}
	if c.Wide { // only these have pages
		h.p.cache.usePage()
	}
	steps[c.Kind](h.p, &c.Command)
}

// loadPause is the time between two attempts at a load that fails.
const loadPause = time.Second

// loadFailed refuses a request whose rows cannot be read. Any other command comes again. It gets no timer:
// none fires while the runs are full, and this may be the outcome that would end one.
func (h *holding) loadFailed(c msg.Command, err error) {
	if c.Kind == msg.CommandRequest {
		h.p.out.reply(c.Waiter, 0, msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)})
		return
	}
	h.Retry(c, h.p.now.Add(loadPause))
}
