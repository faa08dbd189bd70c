// Package held keeps the commands of a partition that wait for its store, and the loads of their rows
// (docs/design/rows.md#the-order-of-held-commands).
//
// Invariants:
//
//  1. A held command is ready exactly when its loads are done, and no earlier one of its instances, its session or
//     its channel is held. A wide command waits for all earlier ones. Stalled commands leave in the order of their
//     arrival, and so do those whose loads have failed.
//  2. Commands that need the same row share one load, until the last of them is released.
//  3. A fetched load has the present row, unless memory has that: a batch removes the loads of its rows.
//  4. A load that has failed is not fetched, so it never looks like an absent row.
//
// The package executes no command, and does not know which rows one needs.
package held

import (
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Queue has the commands and loads of one partition. The zero value is empty.
type Queue struct {
	held    chain.List[*Command] // in the order of their arrival
	ready   fifo.Queue[*Command] // the held ones that wait for nothing
	last    map[lane]*Command    // the newest held one of each lane
	stalled fifo.Queue[msg.Command]
	failed  fifo.Queue[msg.Command] // whose loads have failed; Now is the time of the next attempt
	fetched map[string]*Load        // by key
}

// Command is a command that waits for loads, or for other commands.
type Command struct {
	msg.Command
	Loads  []*Load
	Rounds int  // times that Await was called for it
	Wide   bool // it is ready only as the oldest held command

	of        msg.Ref // the instance of an outcome
	link      chain.Link[*Command]
	waits     int        // for loads and commands
	followers []*Command // the next ones in its lanes
}

// Err returns the error of the first load that has failed, or nil. The command must be ready.
func (h *Command) Err() error {
	for _, l := range h.Loads {
		if l.err != nil {
			return l.err
		}
	}
	return nil
}

// Len returns the number of held commands.
func (q *Queue) Len() int { return q.held.Len() }

// IsEmpty reports whether no command is held or stalled, or waits for another attempt.
func (q *Queue) IsEmpty() bool { return q.held.Len()+q.stalled.Len()+q.failed.Len() == 0 }

// Hold adds a command that waits for loads, and for the commands that it must not pass.
func (q *Queue) Hold(c *msg.Command, loads []*Load) {
	q.hold(&Command{Command: *c, Wide: isWide(c)}, loads)
}

// HoldOutcome is Hold for the outcome of a turn, which does not name its instance.
func (q *Queue) HoldOutcome(c *msg.Command, of msg.Ref, loads []*Load) {
	q.hold(&Command{Command: *c, of: of}, loads)
}

func (q *Queue) hold(h *Command, loads []*Load) {
	q.join(h)
	h.await(loads)
	if h.waits == 0 {
		q.ready.Push(h)
	}
}

// await sets the loads of a command, and counts those that are not done. Its earlier loads are done.
func (h *Command) await(loads []*Load) {
	h.Loads = loads
	for _, l := range loads {
		if !l.done {
			l.waiting = append(l.waiting, h)
			h.waits++
		}
	}
}

func (q *Queue) endWait(h *Command) {
	h.waits--
	if h.waits == 0 {
		q.ready.Push(h)
	}
}

// Ready returns the next held command that waits for nothing, or nil.
func (q *Queue) Ready() *Command {
	if q.ready.Len() == 0 {
		return nil
	}
	return *q.ready.At(0)
}

// Await gives a longer list of loads to the command that Ready has returned, and reports whether it is still ready.
func (q *Queue) Await(loads []*Load) bool {
	h := q.Ready()
	h.Rounds++
	h.await(loads)
	if h.waits > 0 {
		q.ready.Pop()
	}
	return h.waits == 0
}

// Pop removes the command that Ready has returned. The caller executes it, and then calls Release.
func (q *Queue) Pop() *Command {
	h := q.ready.Pop()
	q.leave(h)
	return h
}

// Stalled returns the number of stalled commands.
func (q *Queue) Stalled() int { return q.stalled.Len() }

// Stall adds a command that waits while the store is behind.
func (q *Queue) Stall(c *msg.Command) { q.stalled.Push(*c) }

// PopStalled removes the first stalled command.
func (q *Queue) PopStalled() msg.Command { return q.stalled.Pop() }

// Retry adds a command whose load has failed. It comes again at a time.
func (q *Queue) Retry(c msg.Command, due msg.Time) {
	c.Now = due
	q.failed.Push(c)
}

// RetryDue returns the time at which the next command with a failed load comes again, or 0.
func (q *Queue) RetryDue() msg.Time {
	if q.failed.Len() == 0 {
		return 0
	}
	return q.failed.At(0).Now
}

// PopRetry removes the first command with a failed load.
func (q *Queue) PopRetry() msg.Command { return q.failed.Pop() }
