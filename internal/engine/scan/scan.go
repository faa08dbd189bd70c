package scan

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The unit of work is a look at one instance, 0.5 to 1 µs: it is seldom in the cache.
const (
	sliceWork    = 2048 // of one slice
	textWork     = 1    // of hashing or searching a text, or making a row
	bytesPerWork = 512  // so that a slice has about 1 MiB
)

// InputBytesShown is the size of the largest input in a list. It keeps a reply about 1,000 activities at 4 MB.
const InputBytesShown = 4 << 10

// Scan computes one slice of a survey.
type Scan struct {
	Sum
	Items Items // for SubjectWaiting
	Code  Code  // for Survey.Attribute

	// IsOwn reports whether the program serves a kind that Remote has not added. It may be nil.
	IsOwn func(kind string) bool

	now   msg.Time
	index msg.Index // of the state that a view shows
	work  int
}

// Items yields the items of an instance that has some, with the times of their arrival. It uses the same Item each time.
type Items func(i *Instance, yield func(msg.ItemID, msg.Time, *msg.Item))

// Start returns the ref at which the slice begins.
func (s *Scan) Start() msg.Ref {
	if s.From.Kind != "" && s.From.Kind != lettersKind {
		return s.From
	}
	if s.Kind == "" {
		return msg.Ref{}
	}
	if s.SeeksTarget(s.Kind) {
		return msg.Ref{Kind: s.Kind}
	}
	start := msg.Ref{Kind: s.Kind, Key: max(s.Key, s.Prefix, s.KeyMin)}
	if s.Subject == msg.SubjectEntities {
		start.Key = max(start.Key, s.After.Ref.Key)
	}
	return start
}

// WantsPlacesOfRuns reports whether the header of an ended run is enough for the survey.
func (s *Scan) WantsPlacesOfRuns() bool {
	return s.Subject == msg.SubjectRuns && s.Depth == msg.DepthPlace && s.Find == "" && s.Attribute == "" && s.Edition == 0 &&
		s.Invoked.IsZero() && !s.wantsOutage()
}

// Visit examines the next instance in the order of refs. It reports false if the slice ends
// before this instance.
func (s *Scan) Visit(i *Instance) bool {
	switch {
	case s.isComplete(i.Ref):
		return false
	case s.work >= sliceWork:
		s.Next = i.Ref
		return false
	}
	s.work++
	s.Examined++
	s.examine(i)
	return true
}

// isComplete reports whether the survey wants no instance from a ref on.
func (s *Scan) isComplete(next msg.Ref) bool {
	return s.Kind != "" && (next.Kind != s.Kind || !s.matchesKey(next.Key) && !s.SeeksTarget(s.Kind)) ||
		s.Subject == msg.SubjectEntities && s.Limit > 0 && (len(s.Rows) >= s.Limit || s.Before.Ref.Kind != "" && next.Key > s.Before.Ref.Key)
}

// EndBefore ends the slice before the next instance.
func (s *Scan) EndBefore(next msg.Ref) {
	if !s.isComplete(next) {
		s.Next = next
	}
}

// subjects holds the method that examines an instance for each subject.
var subjects = [...]func(*Scan, *Instance){
	msg.SubjectOverview:    (*Scan).overview,
	msg.SubjectRuns:        (*Scan).run,
	msg.SubjectEntities:    (*Scan).entity,
	msg.SubjectActivities:  (*Scan).activities,
	msg.SubjectTimers:      (*Scan).timers,
	msg.SubjectParked:      (*Scan).parked,
	msg.SubjectDeadLetters: func(*Scan, *Instance) {},
	msg.SubjectWaiting:     (*Scan).waiting,
}

func (s *Scan) examine(i *Instance) {
	if !s.matchesKey(i.Ref.Key) && !s.SeeksTarget(i.Ref.Kind) {
		return
	}
	if s.View != 0 && i.Index > s.index { // Views.Before has examined it
		return
	}
	subjects[s.Subject](s, i)
}

func (s *Scan) matchesKey(key string) bool {
	return (s.Key == "" || key == s.Key) && strings.HasPrefix(key, s.Prefix) && key >= s.KeyMin && (s.KeyMax == "" || key <= s.KeyMax)
}

// matches reports whether a row passes the filters of time and cause.
func (s *Scan) matches(r *msg.Row) bool {
	return r.Time >= s.Since && (s.Until == 0 || r.Time <= s.Until) && (s.Cause == 0 || r.Cause == s.Cause)
}

// finds reports whether a key, an input or an error has the text that the survey searches.
func (s *Scan) finds(key string, input msg.Payload, err *msg.Error) bool {
	has := func(text string) bool {
		s.work += len(text) / 64
		return contains(text, s.Find, strings.Contains)
	}
	return s.Find == "" || has(key) || has(string(input.Body)) || err != nil && (has(err.Code) || has(err.Message))
}

// count counts a row if it passes the filters of kind and condition, and reports whether it may
// belong to the page.
func (s *Scan) count(r *msg.Row) bool { return s.countAs(r, 1<<r.Condition) }

// Sets of conditions, as in msg.Survey.
const (
	Ended  = 1<<msg.ConditionCompleted | 1<<msg.ConditionFailed | 1<<msg.ConditionCancelled | 1<<msg.ConditionTerminated | 1<<msg.ConditionErased
	Active = 1<<msg.ConditionRunning | 1<<msg.ConditionParked | 1<<msg.ConditionPaused | 1<<msg.ConditionRetrying |
		1<<msg.ConditionAwaiting | 1<<msg.ConditionSleeping
)

// EndedWith returns the conditions of the runs that have ended with a status.
func EndedWith(status msg.WorkflowStatus) uint32 {
	if status == msg.WorkflowTerminated {
		return 1<<msg.ConditionTerminated | 1<<msg.ConditionErased
	}
	return Ended & (1 << msg.Condition(status))
}

// Scheduled is the bit of Survey.Conditions for the runs whose start is delayed. Each also has a condition.
const Scheduled = 1 << 31

// Unscheduled is the bit of Survey.Conditions that leaves those runs out.
const Unscheduled = 1 << 30

// selects reports whether the survey wants a row that each of some bits of Survey.Conditions selects.
func (s *Scan) selects(conditions uint32) bool {
	isLeftOut := s.Conditions&Unscheduled != 0 && conditions&Scheduled != 0
	return s.Conditions == 0 || (s.Conditions&conditions != 0 && !isLeftOut)
}

// countAs is count for a row that each of some bits of Survey.Conditions selects.
func (s *Scan) countAs(r *msg.Row, conditions uint32) bool {
	if s.Kind != "" && r.Ref.Kind != s.Kind || !s.selects(conditions) {
		return false
	}
	s.Total++
	r.Partition = s.Partition
	return s.wants(&r.Place)
}

func (s *Scan) overview(i *Instance) {
	trouble := s.trouble(i)
	if trouble.Cause != 0 {
		s.tally(&trouble)
	}
	switch w := i.Workflow; {
	case w != nil:
		s.tally(&msg.Tally{Kind: i.Ref.Kind, Condition: s.condition(i, trouble.Condition), Count: 1, Bytes: i.Bytes, First: w.StartedAt})
		if hasUnreceived(w) {
			s.tallyUnreceived(i.Ref, w.EndedAt)
		}
	case i.Exists:
		marks := msg.EndpointMarksOf(i.Root.ContentType)
		t := msg.Tally{Kind: i.Ref.Kind, Count: 1, Bytes: i.Bytes, Restored: marks.Restored, Missed: marks.Missed, Failing: marks.Failing, Paused: marks.Paused}
		if marks.Off {
			t.Waiting = 1
		}
		if s.Survey.FromCounts {
			t.Count, t.Bytes = 0, 0
		}
		s.tally(&t)
	}
	s.Waiting += i.Waiting
	if i.Waiting > 0 && (&msg.Kind{Name: i.Ref.Kind}).Hidden() {
		s.WaitingHidden += i.Waiting
	}
	if i.Workflow == nil || !i.Workflow.Paused && !i.Workflow.Scheduled() {
		s.noteWaiting(&i.First)
	}
}

func (s *Scan) run(i *Instance) {
	if !s.SelectsID(i.Ref.Key) || !s.SelectsParent(i.Ref) {
		return
	}
	selected := s.Total
	if i.Workflow != nil {
		s.presentRun(i)
	}
	if s.WithDoubts && s.Total == selected {
		s.doubtLaterRuns(i)
	}
}

func (s *Scan) presentRun(i *Instance) {
	trouble := s.trouble(i)
	r := msg.Row{Place: msg.Place{Time: i.Workflow.StartedAt, Ref: i.Ref}, Condition: s.condition(i, trouble.Condition), Cause: trouble.Cause}
	if s.Cause != 0 && hasUnreceived(i.Workflow) && s.Cause == causeOfUnreceived(i.Ref.Kind) {
		r.Cause = s.Cause
	}
	if f := i.Workflow.Family(); f != nil && !s.ErasedBy.IsZero() && f.Request == s.ErasedBy {
		// An earlier attempt of this erasure has removed all by which the filters had selected the run.
		if s.countAs(&r, ^uint32(0)) {
			s.keep(&r)
		}
		return
	}
	if !s.matches(&r) || s.Edition != 0 && !s.hasEdition(i) || !s.selectsInvocation(i) {
		return
	}
	if s.Find != "" && !s.findsRun(i, trouble.Err) || s.Attribute != "" && !s.hasAttribute(i) {
		s.doubtEarlierRuns(i)
		return
	}
	if s.Counted {
		s.tally(&msg.Tally{Kind: i.Ref.Kind, Condition: r.Condition, Count: 1, First: r.Time})
	}
	conditions := uint32(1) << r.Condition
	if i.Workflow.Scheduled() {
		conditions |= Scheduled
	}
	if !s.matchesOnlyLater(max(trouble.First, i.Workflow.EndedAt)) && s.countAs(&r, conditions) {
		r.Bytes, r.Detail = i.Bytes, s.detail(i)
		s.keep(&r)
	}
}

// matchesOnlyLater reports whether the survey selects runs by a trouble or an end that a run did
// not have yet at Until.
func (s *Scan) matchesOnlyLater(since msg.Time) bool {
	return s.Until > 0 && since > s.Until && (s.Cause != 0 || s.Conditions != 0 && s.Conditions&(1<<msg.ConditionRunning) == 0)
}

func (s *Scan) findsRun(i *Instance, err *msg.Error) bool {
	if err == nil {
		err = i.Workflow.Err
	}
	return s.finds(i.Ref.Key, s.input(i), err)
}

func (s *Scan) entity(i *Instance) {
	if i.Exists {
		s.list(i)
	}
}

func (s *Scan) activities(i *Instance) {
	if i.HasTasks {
		s.list(i)
	}
}

// list adds the row of an instance.
func (s *Scan) list(i *Instance) {
	r := msg.Row{Place: msg.Place{Ref: i.Ref}, Bytes: i.Bytes}
	if msg.EndpointMarksOf(i.Root.ContentType).Off {
		r.Condition = msg.ConditionPaused
	}
	if s.count(&r) {
		r.Detail = s.detail(i)
		s.keep(&r)
	}
}

func (s *Scan) timers(i *Instance) {
	if kind := (msg.Kind{Name: i.Ref.Kind}); kind.Hidden() {
		return
	}
	if i.HasReminders {
		condition := msg.ConditionReminder
		if i.Workflow != nil {
			condition = msg.ConditionTimer
		}
		for r := range i.Parts.Reminders {
			s.timer(i, condition, msg.Reminder{Name: r.Name, Handler: r.Handler, Due: r.Due, Schedule: r.Schedule})
		}
	}
	if w := i.Workflow; w != nil && w.Scheduled() {
		s.timer(i, msg.ConditionMessage, msg.Reminder{Name: strconv.FormatUint(uint64(w.Run), 10), Handler: msg.HandlerRun, Due: w.Due})
	}
	if i.HasInbox {
		for id, m := range i.Parts.Inbox {
			if s.work++; m.NotBefore > s.now {
				s.timer(i, msg.ConditionMessage, msg.Reminder{Name: strconv.FormatUint(uint64(id), 10), Handler: m.Handler, Due: m.NotBefore})
			}
		}
	}
}

func (s *Scan) timer(i *Instance, condition msg.Condition, timer msg.Reminder) {
	s.work++
	if r := (msg.Row{Place: msg.Place{Time: timer.Due, Ref: i.Ref, Name: timer.Name}, Condition: condition}); s.matches(&r) && s.count(&r) {
		r.Detail = &msg.Detail{Reminders: []msg.Reminder{timer}}
		s.keep(&r)
	}
}

func (s *Scan) waiting(i *Instance) {
	if kind := (msg.Kind{Name: i.Ref.Kind}); kind.Hidden() || !i.HasInbox && !i.HasTasks && !i.HasRequests && (i.Workflow == nil || !i.Workflow.AwaitsBeginning()) {
		return
	}
	s.Items(i, func(id msg.ItemID, since msg.Time, item *msg.Item) {
		s.work++
		r := msg.Row{Place: msg.Place{Time: since, Ref: i.Ref, Name: id.String()}, Partition: s.Partition}
		if s.Conditions != 0 && s.Conditions&(1<<item.Pending.Obstacle) == 0 || !s.matches(&r) || !s.selectsInput(i.Ref, item.Handler, item.Input, item.Pending.Err) {
			return
		}
		if s.Total++; s.wants(&r.Place) {
			if len(item.Input.Body) > InputBytesShown && s.remoteTarget(i.Ref, item.Handler, item.Input) != "" {
				item.Input = envelopeOf(item.Input)
			}
			if len(item.Input.Body) > InputBytesShown {
				item.Input = msg.Payload{}
			}
			item.Input.Body = bytes.Clone(item.Input.Body) // it may be a part of a large entry of a journal
			s.work += len(item.Input.Body) / bytesPerWork
			item.Exists = i.Exists || i.Workflow != nil
			r.Detail = &msg.Detail{Item: new(*item)}
			s.keep(&r)
		}
	})
}

func (s *Scan) parked(i *Instance) {
	if i.Parked == nil {
		return
	}
	s.work += 2 * textWork
	err, d := reasonError(i.Parked.Reason), &msg.Detail{Parked: i.Parked, Waiting: i.Waiting, Faults: i.Faults}
	if m := i.Culprit; m != nil {
		d.Sender, d.Handler, d.Input = m.Sender, m.Handler, m.Payload
	}
	r := msg.Row{Place: msg.Place{Time: i.Parked.Since, Ref: i.Ref}, Cause: CauseOf(msg.ConditionParked, i.Ref, "", err), Bytes: len(d.Input.Body)}
	if s.matches(&r) && s.finds(i.Ref.Key, d.Input, err) && s.count(&r) {
		if s.Depth != msg.DepthPlace {
			r.Detail = d
		}
		s.keep(&r)
	}
}

// lettersKind and the id of a dead letter make the ref at which a slice continues. It is before all instances.
const lettersKind = "\x00"

// WantsDeadLetters reports whether the slice examines the dead letters. An overview does so before the instances.
func (s *Scan) WantsDeadLetters() bool {
	return s.Subject == msg.SubjectDeadLetters || s.Subject == msg.SubjectOverview && (s.From.Kind == "" || s.From.Kind == lettersKind)
}

// DeadLetter examines the next dead letter in the order of ids, from Name or From.Key on. It reports whether
// the slice wants more.
func (s *Scan) DeadLetter(id string, d *msg.DeadLetter) bool {
	if s.Name != "" && id != s.Name {
		return false
	}
	if s.work >= sliceWork {
		s.Next = msg.Ref{Kind: lettersKind, Key: id}
		return false
	}
	s.work += textWork + (len(d.Message.Payload.Body)+len(d.State.Body))/bytesPerWork
	s.Examined++
	m, err := &d.Message, reasonError(d.Reason)
	r := msg.Row{
		Place: msg.Place{Time: d.Time, Ref: m.Target, Name: id}, Condition: msg.ConditionDeadLetter,
		Cause: CauseOf(msg.ConditionDeadLetter, m.Target, m.Handler, err), Bytes: len(m.Payload.Body),
	}
	switch {
	case s.Subject == msg.SubjectOverview:
		key := cmp.Or(s.remoteTarget(m.Target, m.Handler, m.Payload), m.Target.Key)
		s.tally(&msg.Tally{Kind: m.Target.Kind, Condition: r.Condition, Cause: r.Cause, Count: 1, First: d.Time, Last: d.Time, Key: key, Handler: m.Handler, Err: err})
	case s.matches(&r) && s.selectsInput(m.Target, m.Handler, m.Payload, err) && s.count(&r):
		if s.Depth != msg.DepthPlace {
			r.Detail = &msg.Detail{DeadLetter: d}
		}
		s.keep(&r)
	}
	return true
}
