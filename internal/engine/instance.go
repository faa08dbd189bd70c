package engine

import (
	"cmp"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// instance holds everything that belongs to one key of a kind: an entity, a workflow, or
// the owner of a lock.
type instance struct {
	// Durable.
	ref          msg.Ref
	index        msg.Index // of the last record that changed anything here
	version      msg.Index // of the last change of the state
	touched      msg.Time  // of the last record of a turn, for the TTL
	exists       bool
	recent       bool // volatile: it was used since the last round of evictions
	unsaved      bool // volatile: it is in saving.changed. Each change reads this, and so it is not in row
	woken        bool // volatile: a wake-up has brought it into memory, and it has had no turn since
	stateVersion uint32
	root         msg.Payload
	rootIndex    msg.Index      // of the change that made the root: a patch names it
	fields       []*field.Field // maps and lists that are not empty, by name
	owned        *owned         // nil: nothing

	// Volatile.
	kind *kind       // nil: the application does not serve it
	live *live       // nil: nothing runs or waits
	view *field.View // a snapshot of the fields, until they change; nil: none
	row  *row        // nil: the partition has no rows, or no record has changed the instance
}

// owned holds the parts that few instances have.
type owned struct {
	// Durable.
	reminders ordered.Table[reminderName, *reminder]
	inbox     ordered.Table[msg.Index, *accepted]
	workflow  *msg.Workflow // its header, replaced and never changed; nil: there is no workflow
	tasks     ordered.Table[msg.TaskName, *task]
	tickets   *tickets // nil: there are none
	dated     msg.Time // of the last record with Dated; 0: there was none since the inbox was empty

	listing runrows.Listing // in the rows, not in the log

	// Volatile.
	ttl           *timer         // nil: not armed
	expiry        *timer         // see earlySignals; nil: not armed
	postponed     *timer         // see cache.postpone; nil: not armed
	evictionEntry *evictionEntry // nil: the instance is in no eviction list
	used          msg.Time       // of the last turn that wrote nothing, for the TTL
	touchedBy     msg.Index      // the record that has set touched, of an entity with a TTL; 0: none since the instance was loaded
	asleep        bool           // the inbox is not queued yet after a start
	unasked       bool           // no request has waited for endOf since the run began; false: unknown
	awaitsLog     bool           // see msg.Outcome
	replies       bool           // msg.Outcome.TakesReplies of the last turn
	awaitsReply   bool           // see msg.Outcome
	repeats       bool           // the next local code of the workflow may have run before; see markRepeatedSteps
	starts        int32          // delayed starts in the inbox
	previous      uint64         // the run that made the last entry of the journal; 0: none in this process
	results       msg.Index      // the last record that must be durable before local code of the workflow runs
}

// reminderName orders reminders.
type reminderName string

// Compare compares two names byte by byte.
func (n reminderName) Compare(other reminderName) int {
	return strings.Compare(string(n), string(other))
}

// reminder is a reminder with its timer, which is volatile.
type reminder struct {
	msg.Reminder
	late   *moment // of the record that has set it, if it was due by then; durable
	timer  *timer
	queued bool // it has fired, and its input waits
}

// moment is a place in the history of a partition. Index 0 is before all records of its time.
type moment struct {
	time  msg.Time
	index msg.Index
}

func (m moment) compare(other moment) int {
	return cmp.Or(cmp.Compare(m.time, other.time), m.index.Compare(other.index))
}

// live holds the queue and the run of an instance. Idle instances have none.
type live struct {
	queue    fifo.Queue[*input]
	aside    []*input // deferred by turns, in order
	passed   int      // number of inputs at the front of the queue that are known to wait
	ahead    int      // number of inputs in the queue that may begin before others that wait
	running  *run
	placed   uint64   // the order of the last input that line.accept has seen
	requests int32    // number of lock requests in the queue
	faults   uint32   // number of faults in a row
	retryAt  msg.Time // time of the next attempt; nothing runs before
	parked   *msg.Parked
	wide     *wideTurn             // its last turn, if that was given up for lack of memory; otherwise nil
	culprit  *input                // the input that parked the instance; nil: another reason, or its caller has a reply
	link     chain.Link[*instance] // in instances.liveRuns or liveEntities
	missing  *task                 // the unbound or held activity that parked the instance; nil: another reason
	awaited  bool                  // msg.Turn.Awaited of a workflow's next turn
	doubted  bool                  // the start of remote work has parked it after a restore; see remote_doubt.go

	// See limit_overload.go.
	shedUntil, turnAt msg.Time
	turnTime          time.Duration
}

// idle reports whether nothing runs or waits and the instance is not parked.
func (l *live) idle() bool {
	return l.queue.Len() == 0 && len(l.aside) == 0 && l.running == nil && l.parked == nil
}

// waiting returns the number of inputs that wait in the queue or are deferred.
func (l *live) waiting() int { return l.queue.Len() + len(l.aside) }

// ensureOwned returns i.owned, which it creates if it is nil.
func (i *instance) ensureOwned() *owned {
	if i.owned == nil {
		i.owned = &owned{}
	}
	return i.owned
}

// reminder returns a reminder of the instance, or nil.
func (i *instance) reminder(name string) *reminder {
	if i.owned == nil {
		return nil
	}
	return i.owned.reminders.Get(reminderName(name))
}

// setReminder stores a reminder. It replaces the one with the same name.
func (o *owned) setReminder(r msg.Reminder) *reminder {
	entry := &reminder{Reminder: r}
	o.reminders.Put(reminderName(r.Name), entry)
	return entry
}

// task returns a task of the instance, or nil.
func (i *instance) task(name msg.TaskName) *task {
	if i.owned == nil {
		return nil
	}
	return i.owned.tasks.Get(name)
}

// isEmpty reports whether an instance has nothing durable.
func (i *instance) isEmpty(locks *lock.Table) bool {
	return !i.exists && len(i.fields) == 0 && !locks.Has(i.ref) && !i.hasTickets() &&
		(i.owned == nil || i.owned.inbox.Len()+i.owned.reminders.Len()+i.owned.tasks.Len() == 0 && i.owned.workflow == nil)
}
