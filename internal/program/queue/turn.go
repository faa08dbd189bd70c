package queue

import (
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// workMax bounds the grants, keys and expired starts of one call of settle: once for those that a grant
// needs, and once for chores. With keys of 1 KiB a record then stays below 3 MiB. The reminder continues at once.
const workMax = 64

// cleanupEvery is the least time between two turns that only delete old starts.
const cleanupEvery = msg.Time(time.Second)

// turn is one turn of a queue.
type turn struct {
	*msg.Turn
	state
	outcome  *msg.Outcome
	declared bool     // by this code, or as the limit of a service
	note     msg.Note // the input from an instance
	work     int      // what is left of workMax; 0 after settle means that it has not finished
	chores   int      // the same for deletions that no grant waits for
	recalled []string // the prefixes for which the turn has recalled a permit
}

// turns has turns for reuse. Each has over a kilobyte, and a ticket needs two.
var turns = sync.Pool{New: func() any { return new(turn) }}

// beginTurn returns a turn with the stored state.
func beginTurn(in *msg.Turn, o *msg.Outcome) *turn {
	t := turns.Get().(*turn)
	t.Turn = in
	t.outcome = o
	t.work = workMax
	t.chores = workMax
	t.recalled = nil
	t.load(&in.State)
	return t
}

// end ends the use of a turn. It returns the error of the first entry that could not be decoded.
func (t *turn) end() error {
	if t.err != nil {
		return t.err
	}
	t.unload()
	t.Turn, t.outcome = nil, nil
	turns.Put(t)
	return nil
}

func (t *turn) name() string { return t.Message.Target.Key }

// configure changes the settings. New default limits make settle visit all keys.
func (t *turn) configure(change func(*settings)) {
	before := t.settings.perKey()
	change(&t.settings)
	if t.settings.perKey() != before {
		t.root.Sweep = prefixOf("")
	}
}

// declare sets the limits of a code.
func (t *turn) declare(o Options) {
	if t.settings.Undeclared || t.settings.Options != o {
		t.configure(func(s *settings) { s.Options, s.Undeclared = o, false })
	}
}

// handleKeep takes the limits of another node's code, unless this code has its own.
func (t *turn) handleKeep() error {
	if !t.declared {
		var theirs settings
		t.decode("limits of a queue", t.Message.Payload.Body, &theirs)
		t.declare(theirs.Options)
	}
	return t.handleWake()
}

func (t *turn) handleWake() error {
	t.settle()
	return nil
}

func (t *turn) send(id, affinity, handler string, note msg.Note) {
	var holder msg.Ref
	holder, note.Name = t.holderOf(id)
	t.addTerms(holder, &note)
	t.outcome.Sends = append(t.outcome.Sends,
		msg.Outgoing{Kind: msg.MessagePermit, Target: holder, Affinity: affinity, Handler: handler, Payload: note.Payload()})
}

// finish writes the changes into the outcome. All turns are exempt: they pass on accepted work, or are
// an operator's means to reduce it.
func (t *turn) finish() {
	o := t.outcome
	o.Exempt = true
	if t.settings.Undeclared && t.isUnused() { // known limits stay, for the retries of a removed queue
		o.Delete = t.State.Exists
		return
	}

	if t.settings != t.loaded || !t.State.Exists {
		t.config.put(settingsKey, t.coder.Encode(&t.settings))
	}
	t.setReminder()

	writes := 0
	for _, table := range t.tables() {
		writes += len(table.writes)
	}
	o.Changes = make([]msg.Change, 0, writes)
	for i, table := range t.tables() {
		if len(table.writes) > 0 {
			o.Changes = table.appendChanges(o.Changes, tableNames[i:i+1])
		}
	}
	o.Root = &msg.Payload{ContentType: codec.ContentType, Body: t.coder.Encode(&t.root)}
}

// isUnused reports whether the queue has nothing but the limits of the code.
func (t *turn) isUnused() bool {
	plain := settings{Options: t.settings.Options, Undeclared: t.settings.Undeclared, Service: t.settings.Service}
	return t.root.usage == usage{} && t.settings == plain && !t.keys.has("")
}

// setReminder makes the reminder due in time. One that is too early stays, which keeps records small.
func (t *turn) setReminder() {
	next, set := t.nextWake(), t.root.Wake
	pending := set > t.Now && t.Message.Handler != handlerWake
	switch {
	case next == 0 && set != 0:
		t.root.Wake = 0
		t.outcome.Forget = []string{handlerWake}
	case next != 0 && (!pending || next < set):
		t.root.Wake = next
		t.outcome.Remind = []msg.Reminder{{Name: handlerWake, Handler: handlerWake, Due: next}}
	}
}

// nextWake returns the time at which settle has work, or 0.
func (t *turn) nextWake() msg.Time {
	if t.work == 0 || t.chores == 0 {
		return t.Now + 1
	}
	due, _ := t.due.first("")
	idle, _ := t.idle.first("")
	total := t.settings.total()
	expiry := expiryOf(&t.starts, "", total.Per)
	if t.totalObstacle() != whyRate || !t.ready.has("") {
		expiry = cleanupTime(expiry)
	}
	if t.settings.Service == limitApplies && t.root.Waiting > 0 {
		expiry = earlier(expiry, t.Now+watchEvery)
	}
	return earlier(earlier(timeAt(due), timeAt(idle)), expiry)
}

// cleanupTime rounds a time up, so that one turn deletes many starts.
func cleanupTime(expiry msg.Time) msg.Time {
	return (expiry + cleanupEvery - 1) / cleanupEvery * cleanupEvery
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b msg.Time) msg.Time {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}
