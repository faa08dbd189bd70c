// Package held keeps the commands of a partition that wait for its store, and the loads of their rows (docs/adr/0071).
//
// Invariants:
//
//  1. Held commands leave in the order of their arrival, each when all its loads are done. So do stalled
//     commands among themselves, and those whose loads have failed.
//  2. Commands that need the same row share one load, until the last of them is released.
//  3. A fetched load has the present row, unless memory has that: a batch removes the loads of its rows.
//  4. A load that has failed is not fetched, so it never looks like an absent row.
//
// The package executes no command, and does not know which rows one needs.
package held

import (
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Queue has the commands and loads of one partition. The zero value is empty.
type Queue struct {
	held    fifo.Queue[Command]
	stalled fifo.Queue[msg.Command]
	failed  fifo.Queue[msg.Command] // whose loads have failed; Now is the time of the next attempt
	fetched map[string]*Load        // by key
}

// Command is a command that waits for loads.
type Command struct {
	msg.Command
	Loads  []*Load // the caller may append more
	Rounds int     // times that the caller has looked for missing rows
	ready  int     // number of loads at the front that are done
}

// IsReady reports whether all loads of a command are done.
func (h *Command) IsReady() bool {
	for h.ready < len(h.Loads) && h.Loads[h.ready].done {
		h.ready++
	}
	return h.ready == len(h.Loads)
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

// Hold adds a command that waits for loads, and for the commands before it.
func (q *Queue) Hold(c *msg.Command, loads []*Load) { q.held.Push(Command{Command: *c, Loads: loads}) }

// Ready returns the first held command if its loads are done, or nil.
func (q *Queue) Ready() *Command {
	if q.held.Len() == 0 || !q.held.At(0).IsReady() {
		return nil
	}
	return q.held.At(0)
}

// Pop removes the command that Ready has returned. The caller executes it, and then calls Release.
func (q *Queue) Pop() Command { return q.held.Pop() }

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
