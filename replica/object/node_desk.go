//go:build linux || darwin || windows

package object

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
)

const (
	// sweepPause is the time for which an abandoned call keeps its room, and after which a change is repeated.
	sweepPause = 50 * time.Millisecond
	// skipBytes is the size of the pending commands for which a new one skips one more retry: 10 MiB a second
	// by default. Repeating a command that is merely slow would make it slower.
	skipBytes = 2 << 20
)

var errRemoved = errors.New(removed)

// desk serves the calls of a Node. It runs only inside the steps of that node.
//
// Invariants:
//
//  1. A command gets one name and one number, and is never proposed with others.
//  2. A name is idle only if its last command has had a result. So it has one command at a time.
//  3. Each command that reaches the desk frees its part of the window once.
type desk[V, C, R any] struct {
	change, see func(*V, C) R
	results     copier[R]
	window      *window
	auditor     *auditor
	statuses    chan raft.Status      // has the latest one that Config.Changed has not got
	addresses   map[replica.ID]string // from live.Config.Peers; the log has none for the first voters

	self        replica.ID
	object      *Object[V, C, R]
	whenDurable func(func())
	timer       *replica.Timer

	idle         []client                      // the last one was used last
	pending      map[string]*commandCall[C, R] // by the name of their client
	pendingBytes int

	reading, unread []reader // the first wait for the log's present read, and the others for its next one
	isReading       bool

	tasks []func() (ended bool) // changes of members and hand-overs
}

// client is a name with the fields of its last Request.
type client struct {
	name          string
	number, since uint64
}

// reader is a call that waits for a linearizable read.
type reader struct {
	isAbandoned func() bool
	// proceed is called once, with the index that the read has seen, or with an error.
	proceed func(index uint64, err error)
}

// open builds the components of the node.
func (d *desk[V, C, R]) open(c *replica.Context, heartbeat time.Duration, logger *slog.Logger, whenDurable func(func())) {
	d.self, d.whenDurable = c.Self(), whenDurable
	d.pending = map[string]*commandCall[C, R]{}

	// Calls share the object's reads, and run see themselves.
	seeNothing := func(*V, C) (nothing R) { return nothing }
	report := func(problem string) { logger.Error("the value may differ between nodes", "reason", problem) }
	d.object = newObject(c, d.apply, seeNothing, d.answer, heartbeat, d.noteChange, report)
	d.timer = replica.NewTimer(c, d.sweep)
	d.timer.Set(sweepPause)
}

// apply runs a command. The object keeps the result, which later commands must not alter.
func (d *desk[V, C, R]) apply(value *V, command C) (result R) {
	insideStep(func() { result = d.change(value, command) })
	result, err := d.results.copy(result)
	d.object.must(err)

	d.auditor.isStale = true
	d.audit()
	return result
}

func (d *desk[V, C, R]) audit() { d.auditor.auditIfDue(d.object.Value(), d.object.stateBytes) }

// do begins a command, with an idle name or a new one.
func (d *desk[V, C, R]) do(c *commandCall[C, R]) {
	for len(d.idle) > 0 {
		last := len(d.idle) - 1
		idle := d.idle[last]
		d.idle = d.idle[:last]

		// A name that the object has forgotten would only get Expired.
		if d.object.names.byName[idle.name] != nil {
			d.propose(c, idle)
			return
		}
	}

	// The name is random, because one of an earlier start would get the stored reply to another command.
	d.afterRead(reader{c.isAbandoned, func(index uint64, err error) {
		if err != nil {
			d.fail(c, err)
			return
		}
		d.propose(c, client{name: rand.Text(), since: index})
	}})
}

func (d *desk[V, C, R]) propose(c *commandCall[C, R], by client) {
	if d.object.isRemoved() {
		d.fail(c, errRemoved)
		return
	}
	if !c.permit() {
		d.idle = append(d.idle, by)
		d.window.free(c.bytes)
		return
	}

	by.number++
	c.client = by
	entry, err := c.takeEntry()
	d.object.must(err)
	d.pending[by.name] = c
	d.pendingBytes += c.bytes
	d.object.propose(by.name, &pending{number: by.number, since: by.since, entry: entry, skips: d.pendingBytes / skipBytes})
}

// answer ends a pending command. The reply does not wait for this node's next sync, because a majority has the entry.
func (d *desk[V, C, R]) answer(reply Reply[R]) {
	c := d.pending[reply.Client]
	d.forget(c)
	if reply.Error == "" {
		d.idle = append(d.idle, c.client)
		d.window.free(c.bytes)
		c.end(reply.Result, nil)
		return
	}

	// The log may have a second copy of the command, so no refusal proves that it has not run.
	// The words of Expired and Interrupted advise a repetition, which is safe only under the same name.
	why := reply.Error
	switch why {
	case Expired:
		why = "the group has forgotten its client"
	case Interrupted:
		why = "this node was removed"
	}
	d.fail(c, fmt.Errorf("%w: %s", ErrMayHaveRun, why))
}

func (d *desk[V, C, R]) forget(c *commandCall[C, R]) {
	delete(d.pending, c.client.name)
	delete(d.object.pending, c.client.name)
	d.pendingBytes -= c.bytes
}

func (d *desk[V, C, R]) fail(c *commandCall[C, R], err error) {
	d.window.free(c.bytes)
	c.end(*new(R), err)
}

// read begins a call of Read.
func (d *desk[V, C, R]) read(c *call[R], query C) {
	d.afterRead(reader{c.isAbandoned, func(_ uint64, err error) {
		var result R
		if err == nil {
			err = recovered("see", func() { insideStep(func() { result = d.see(d.object.Value(), query) }) })
		}
		if err == nil {
			result, err = d.results.copy(result)
		}
		c.end(result, err)
	}})
}

func (d *desk[V, C, R]) afterRead(r reader) {
	d.unread = append(d.unread, r)
	d.beginRead()
}

// beginRead runs one read at a time for all readers. The log keeps a read until it has a majority, so
// at a node that is cut off, the reads of abandoned calls would fill its queue.
func (d *desk[V, C, R]) beginRead() {
	if d.isReading || len(d.unread) == 0 {
		return
	}
	d.isReading = true
	d.reading, d.unread = d.unread, nil

	d.object.Read(*new(C), func(reply Reply[R]) {
		var err error
		if reply.Error != "" {
			err = errors.New(reply.Error)
		}
		for _, r := range d.reading {
			r.proceed(reply.Index, err)
		}
		d.isReading, d.reading = false, nil
		d.beginRead()
	})
}

// noteChange passes a status on to Config.Changed, and lets the tasks see it.
func (d *desk[V, C, R]) noteChange(status raft.Status) {
	select {
	case <-d.statuses:
	default:
	}
	d.statuses <- status

	if len(d.tasks) > 0 {
		d.timer.Set(0)
	}
}

// sweep drops the abandoned calls, and continues the tasks.
func (d *desk[V, C, R]) sweep() {
	d.timer.Set(sweepPause)

	// The name goes with its command, which may still be in the log.
	for _, c := range d.pending {
		if c.isAbandoned() {
			d.forget(c)
			d.window.free(c.bytes)
		}
	}

	drop := func(r reader) bool {
		if !r.isAbandoned() {
			return false
		}
		r.proceed(0, errAbandoned)
		return true
	}
	d.reading = slices.DeleteFunc(d.reading, drop)
	d.unread = slices.DeleteFunc(d.unread, drop)

	d.tasks = slices.DeleteFunc(d.tasks, func(task func() bool) bool { return task() })

	// The last command may have come during the auditor's pause.
	d.audit()
}

// errAbandoned ends a call whose caller has left, and so reaches no program.
var errAbandoned = errors.New("the call was abandoned")
