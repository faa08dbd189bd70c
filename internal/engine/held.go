package engine

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// holding is the part of the cache that keeps commands until the rows which they will read are loaded.
//
// Invariants:
//
//  1. Requests and deliveries are executed in the order of their arrival. While one waits, the rows of later
//     ones are loaded, too, so all wait for about one load.
//  2. A load in fetched has the present row, unless memory has that: a batch removes the loads of its rows.
//  3. While the store is behind, new work waits in stalled, and everything else passes it.
type holding struct {
	held      fifo.Queue[heldCommand]
	stalled   fifo.Queue[msg.Command]
	failed    fifo.Queue[msg.Command] // whose loads have failed; Now is the time of the next attempt
	fetched   map[string]*Load        // by key
	page      *rows.Page              // for the first held command; no instance leaves memory meanwhile
	executing bool                    // that command is being executed, so its page is loaded
}

type heldCommand struct {
	msg.Command
	loads  []*Load
	ready  int // number of loads at the front that are done
	rounds int // of needs
}

// Load is work for a goroutine that may wait for storage. It calls Run, and then the loop calls Partition.Loaded.
type Load struct {
	source rows.Reader
	key    string
	read   rows.Read

	value []byte
	found bool
	err   error

	done  bool
	users int // held commands
}

// Run reads the rows.
func (l *Load) Run() { l.value, l.found, l.err = l.read(l.source, l.key) }

// Fail ends a load with an error, in place of Run.
func (l *Load) Fail(err error) { l.err = err }

// Loaded notes that a load has run. A tick continues the work that waits for it.
func (p *Partition) Loaded(l *Load) {
	if l.done = true; invariant.Mutated(invariant.MissAsAbsent) {
		l.err = nil
	}
	if l.err != nil {
		p.stats.LoadFailures++
		p.cache.forget(l)
	}
}

func (h *holding) forget(l *Load) {
	if h.fetched[l.key] == l {
		delete(h.fetched, l.key)
	}
}

// forgetLoads removes the loads whose rows a batch changes.
func (p *Partition) forgetLoads(b *Batch) {
	fetched := p.cache.fetched
	for n := 0; n < len(b.changes) && len(fetched) > 0 && !invariant.Mutated(invariant.KeepStaleLoad); n++ {
		if delete(fetched, b.changes[n].Key); b.changes[n].Before != "" {
			clear(fetched)
		}
	}
}

// read returns a row that memory lacks. If no load has it, the loop waits for the store.
func (p *Partition) read(key string, read rows.Read) ([]byte, bool) {
	c := p.cache
	if l := c.fetched[key]; l != nil && l.done {
		return l.value, l.found
	}
	if p.out != nil {
		p.stats.BlockingReads++
	}
	value, found, err := read(c.Source, key)
	rows.Must(err)
	return value, found
}

// beginLoad adds a load to the output of the step.
func (p *Partition) beginLoad(key string, read rows.Read) *Load {
	l := &Load{source: p.cache.Source, key: key, read: read}
	p.out.Loads = append(p.out.Loads, l)
	p.stats.Loads++
	return l
}

// stepCached executes a command of a partition with rows, now or later.
func (p *Partition) stepCached(c *msg.Command) {
	if stalled := &p.cache.stalled; (stalled.Len() > 0 || p.isStalled()) && p.isNewWork(c) {
		stalled.Push(*c)
	} else {
		p.executeOrHold(c)
	}
	p.tend()
}

// isStalled reports whether the store is so far behind that new work has to wait.
func (p *Partition) isStalled() bool {
	return p.cache.flying != nil && (p.hasUnsaved(stallBatches) || p.cache.cost >= stallCost)
}

// isNewWork reports whether a command waits during a stall. The end of a waiter must not pass its request.
func (p *Partition) isNewWork(c *msg.Command) bool {
	if c.Kind != msg.CommandRequest {
		return c.Kind == msg.CommandDeliver || c.Kind == msg.CommandLeave
	}
	if c.Request.Operation == msg.OperationCall {
		h := request{Request: c.Request, p: p}.handler()
		return h != nil && h.Mode != msg.ModeRead && h.Mode != msg.ModeQuery
	}
	return c.Request.Operation == msg.OperationSubmit || c.Request.Operation == msg.OperationRaise
}

func (p *Partition) executeOrHold(c *msg.Command) {
	waits := false
	var loads []*Load
	if p.cache.held.Len() > 0 && !invariant.Mutated(invariant.OvertakeHeld) {
		waits = c.Kind == msg.CommandRequest || c.Kind == msg.CommandDeliver || c.Kind == msg.CommandLeave
	}
	if n := (needs{p: p}); n.mayMiss(c) {
		n.of(c)
		waits, loads = waits || n.page != nil || len(n.loads) > 0, n.loads
	}
	if len(loads) == 0 && (c.Kind == msg.CommandRequest || c.Kind == msg.CommandDeliver) {
		p.stats.Hits++
	}
	if waits {
		p.cache.held.Push(heldCommand{Command: *c, loads: loads})
		return
	}
	steps[c.Kind](p, c)
}

// isReady reports whether all loads of a command are done.
func (h *heldCommand) isReady() bool {
	for h.ready < len(h.loads) && h.loads[h.ready].done {
		h.ready++
	}
	return h.ready == len(h.loads)
}

// mayResume reports whether resumeHeld has work.
func (p *Partition) mayResume() bool {
	c := p.cache
	return c.held.Len() > 0 && c.held.At(0).isReady() || c.stalled.Len() > 0 && !p.isStalled()
}

// IsLoading reports whether the partition waits for its store.
func (p *Partition) IsLoading() bool {
	c := p.cache
	return c != nil && (c.held.Len()+c.stalled.Len()+c.failed.Len() > 0 || c.wakeUp != nil)
}

// roundsMax bounds the times that a command looks for missing rows at the front of the queue. Batches and
// evictions may take them away again.
const roundsMax = 3

// resumeHeld executes commands that need not wait any more.
func (p *Partition) resumeHeld() {
	c := p.cache
	for count := 0; count < tickBatch && c.failed.Len() > 0 && c.retryDue() <= p.now && !p.isStepFull(); count++ {
		p.executeOrHold(new(c.failed.Pop()))
	}
	for count := 0; count < tickBatch && p.mayResume() && !p.isStepFull(); count++ {
		if c.held.Len() == 0 || !c.held.At(0).isReady() {
			p.executeOrHold(new(c.stalled.Pop()))
			continue
		}
		h := c.held.At(0)
		failed := slices.IndexFunc(h.loads, func(l *Load) bool { return l.err != nil })
		if failed < 0 && h.rounds < roundsMax && !p.hasRows(h) {
			continue
		}
		first := c.held.Pop()
		if failed < 0 {
			p.executeLoaded(&first)
		} else {
			p.loadFailed(first.Command, first.loads[failed].err)
		}
		for _, l := range first.loads {
			if l.users--; l.users == 0 {
				c.forget(l)
			}
		}
		c.page = nil
		p.dropDeleted()
	}
}

// hasRows reports whether the first held command has all its rows. Otherwise it loads the others.
func (p *Partition) hasRows(h *heldCommand) bool {
	n := needs{p: p, loads: h.loads}
	n.of(&h.Command)
	if n.page != nil && p.cache.page == nil {
		p.evict(2 * p.cache.clock.Len()) // one list after the other must not keep rows in memory
		p.cache.page = n.page
		n.loads = append(n.loads, p.beginLoad("", n.page.Read))
	}
	h.loads = n.loads
	h.rounds++
	return h.isReady()
}

// executeLoaded executes a command. Its answers come into memory first, because its input may look for them later.
func (p *Partition) executeLoaded(h *heldCommand) {
	for _, l := range h.loads {
		if len(l.key) > rows.TableBytes && l.key[rows.TableBytes-1] == rows.TableAnswer {
			p.answers.Lookup(answers.Key([]byte(l.key[rows.TableBytes:])))
		}
	}
	p.cache.executing = true
	steps[h.Kind](p, &h.Command)
	p.cache.executing = false
}

// loadPause is the time between two attempts at a load that fails.
const loadPause = time.Second

// loadFailed refuses a request whose rows cannot be read. Any other command comes again. It gets no timer:
// none fires while the runs are full, and this may be the outcome that would end one.
func (p *Partition) loadFailed(c msg.Command, err error) {
	if c.Kind == msg.CommandRequest {
		p.out.reply(c.Waiter, 0, msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)})
		return
	}
	c.Now = p.now.Add(loadPause)
	p.cache.failed.Push(c)
}

// retryDue returns the time at which the next command with a failed load comes again, or 0.
func (h *holding) retryDue() msg.Time {
	if h.failed.Len() == 0 {
		return 0
	}
	return h.failed.At(0).Now
}
