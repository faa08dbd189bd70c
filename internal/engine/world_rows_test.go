package engine

import (
	"errors"
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// store has the rows of a partition of a world. Its loads end in any order, and some fail. A crash loses the batches
// since the last publication.
type store struct {
	rows      *rows.Memory
	published []*rows.Memory // the last ones; recovery begins with the newest
	waiting   []*Load        // to run
	loaded    []*Load        // to be delivered
	batch     *Batch
}

// open returns a partition that is built from rows and the log. In half of the worlds, each row leaves memory as soon
// as it can.
func (w *world) open(n msg.Partition, source *rows.Memory) *Partition {
	c := w.config(n)
	keep := []int{0, 4 << 10, 0, math.MaxInt}[w.options.seed/3%4]
	c.Rows = Rows{Source: source, Budget: rows.Keep(keep), RowBytes: 256, PageRows: 3}
	p := New(c)
	if err := p.Open(); err != nil {
		w.violate("open the rows: %v", err)
	}
	if err := replayLog(p, w.log); err != nil {
		w.violate("%v", err)
	}
	return p
}

// reopen returns a partition after a crash. It begins with the published rows, or with none.
func (w *world) reopen(n msg.Partition, fromNothing bool) *Partition {
	s := &w.stores[n]
	*s = store{rows: new(rows.Memory), published: s.published}
	if len(s.published) > 0 && !fromNothing {
		s.rows = s.published[len(s.published)-1].Copy()
	}
	return w.open(n, s.rows)
}

// takeRows notes the loads and the batch of a step.
func (w *world) takeRows(p *Partition) {
	s := &w.stores[p.config.Partition]
	s.waiting = append(s.waiting, w.out.Loads...)
	if w.out.Batch != nil {
		s.batch = w.out.Batch
	}
}

// serve does some work of a store, and lets its partition continue.
func (w *world) serve() {
	n := w.random.IntN(len(w.partitions))
	s, p := &w.stores[n], w.partitions[n]
	s.waiting = slices.DeleteFunc(s.waiting, func(l *Load) bool {
		switch {
		case w.chance(30):
			return false
		case w.options.faults > 0 && w.chance(1):
			l.Fail(errors.New("the disk is broken"))
		default:
			l.Run()
		}
		s.loaded = append(s.loaded, l)
		return true
	})
	if b := s.batch; b != nil && (b.Index <= w.indexes[n] || w.options.mutation.publishEarly) && w.chance(50) {
		if err := b.Write(s.rows, s.rows.Write); err != nil {
			w.violate("write a batch: %v", err)
		}
		s.batch = nil
		p.Written()
		if b.Asked {
			w.stats.publications++
			s.published = append(s.published[max(0, len(s.published)-3):], s.rows.Copy())
		}
	}
	s.loaded = slices.DeleteFunc(s.loaded, func(l *Load) bool {
		arrives := w.chance(70)
		if arrives {
			w.stats.loads++
			p.Loaded(l)
		}
		return arrives
	})
	if due := p.NextDue(); due > 0 && due <= w.now {
		w.step(msg.Partition(n), msg.Command{Kind: msg.CommandTick})
	}
}

// noteCall notes the arrival of a call that updates an entity.
func (w *world) noteCall(c *msg.Command) {
	if r := c.Request; c.Kind == msg.CommandRequest && r.Operation == msg.OperationCall && r.Handler == "do" {
		w.calls[r.Target] = append(w.calls[r.Target], r.Invocation)
	}
}

// checkOrder checks that the calls of an entity get their first turns in the order of their arrival. A call that was
// passed must never run: it was refused, lost or a repeat.
func (w *world) checkOrder(m *msg.Message) {
	if w.passed[m.Invocation] {
		w.violate("a call of %s runs after a later one", m.Target)
	}
	calls := w.calls[m.Target]
	if n := slices.Index(calls, m.Invocation); n >= 0 {
		for _, id := range calls[:n] {
			w.passed[id] = true
		}
		w.calls[m.Target] = calls[n+1:]
	}
}

// overtake lets a timer execute a call at once that has to wait for a held command.
func overtake(_ *world, p *Partition, c *msg.Command) {
	if call := *c; c.Kind == msg.CommandRequest && call.Request.Handler == "do" && p.holding.IsBehind(c) {
		p.timers.Arm(atOnce, func(p *Partition) { p.stepRequest(&call) })
		*c = msg.Command{Kind: msg.CommandTick, Now: c.Now}
	}
}
