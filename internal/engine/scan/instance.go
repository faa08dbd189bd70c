package scan

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Instance is an instance as a partition shows it. It is valid during one visit.
type Instance struct {
	Ref      msg.Ref
	Index    msg.Index // of its last change
	Version  msg.Index
	Touched  msg.Time
	Exists   bool
	Root     msg.Payload
	Bytes    int
	Workflow *msg.Workflow // nil for an entity, also while its initialiser runs
	Journal  msg.Journal

	HasPromises, HasTasks, HasReminders, HasInbox, HasRequests bool
	Parts                                                      Parts

	Waiting int
	First   msg.Place // of the input at the front of the queue; Name is its handler
	Faults  uint32
	Parked  *msg.Parked
	Culprit *msg.Message
}

// Parts reads the parts of an instance that few surveys need.
type Parts interface {
	Tasks(yield func(t *msg.Task, running bool) bool)
	Reminders(yield func(*msg.Reminder) bool)
	Inbox(yield func(msg.Index, *msg.Message) bool)
	Earlier(yield func(*msg.Workflow, msg.Journal) bool) // the kept runs that the present one has replaced
	Header() *msg.Workflow                               // with the open promises
	State() msg.Snapshot
}

const (
	// summaryPartsMax bounds the tasks and the timers in a summary. A row of a list shows few.
	summaryPartsMax = 8
	// summaryBytesMax is the size of the largest whole state or journal in a summary: about 500 steps.
	summaryBytesMax = 32 << 10
	// StateBytesMax is the size of the largest state or journal in a row, which has to fit into a
	// frame between nodes.
	StateBytesMax = 32 << 20
)

// input returns the input of a run.
func (s *Scan) input(i *Instance) msg.Payload {
	if len(i.Journal) > 0 {
		s.work += len(i.Journal[0]) / bytesPerWork
		var first msg.Entry
		if first.DecodeShared(i.Journal[0]) != nil || len(first.Deliveries) == 0 { // a copy of a large input would be made for each row
			return msg.Payload{}
		}
		return first.Deliveries[0].Payload
	}
	if len(i.Workflow.Begin) > 0 {
		return i.Workflow.Begin[0].Payload
	}
	return msg.Payload{}
}

// shownTask returns a copy of a task, which is not due while it runs.
func shownTask(t *msg.Task, running bool) msg.Task {
	shown := *t
	if running {
		shown.Due = 0
	}
	return shown
}

// failing returns the first task whose last attempt has failed, or nil.
func (s *Scan) failing(i *Instance) *msg.Task {
	if !i.HasTasks {
		return nil
	}
	var found *msg.Task
	work := 0 // a closure with s would move each Scan to the heap
	i.Parts.Tasks(func(t *msg.Task, running bool) bool {
		if work++; t.Err != nil {
			found = new(shownTask(t, running))
		}
		return found == nil
	})
	s.work += work
	return found
}

// trouble returns the tally of one instance that has failed, is parked, or retries an activity.
// For other instances it is zero. Cause is computed only if the survey needs it.
func (s *Scan) trouble(i *Instance) (t msg.Tally) {
	switch w := i.Workflow; {
	case w != nil && w.Status == msg.WorkflowFailed:
		t = msg.Tally{Condition: msg.ConditionFailed, Err: w.Err, First: w.EndedAt}
	case w != nil && w.Status.Ended():
		return t
	case i.Parked != nil:
		t = msg.Tally{Condition: msg.ConditionParked, Err: reasonError(i.Parked.Reason), First: i.Parked.Since, Waiting: i.Waiting}
	default:
		task := s.failing(i)
		if task == nil {
			return t
		}
		t = msg.Tally{Condition: msg.ConditionRetrying, Handler: task.Activity, Err: task.Err, First: task.Asked, Attempts: int(task.Attempt) - 1, Due: task.Due}
	}
	t.Kind, t.Key, t.Count, t.Last = i.Ref.Kind, i.Ref.Key, 1, t.First
	if s.Cause != 0 || s.Depth != msg.DepthPlace || s.Subject == msg.SubjectOverview {
		s.work += textWork
		t.Cause = CauseOf(t.Condition, i.Ref, t.Handler, t.Err)
	}
	if t.Condition == msg.ConditionFailed {
		s.addFailedActivity(&t, i)
	}
	if s.wantsOutage() {
		t.Cause = s.evenCauseOf(&t)
	}
	return t
}

func reasonError(reason string) *msg.Error { return &msg.Error{Code: msg.CodeFailed, Message: reason} }

// condition returns the condition of a run with that of its trouble.
func (s *Scan) condition(i *Instance, trouble msg.Condition) msg.Condition {
	switch w := i.Workflow; {
	case w.Lineage != nil && w.Lineage.Erased && w.IsErased():
		return msg.ConditionErased
	case w.Status.Ended():
		return msg.Condition(w.Status)
	case w.Paused && trouble != msg.ConditionParked:
		return msg.ConditionPaused
	case trouble != msg.ConditionNone:
		return trouble
	case w.Scheduled():
		return msg.ConditionSleeping
	case i.HasTasks || w.Continues() || len(i.Journal) == 0:
		return msg.ConditionRunning
	}
	last := i.Journal[len(i.Journal)-1]
	s.work += 1 + len(last)/bytesPerWork
	switch signals, steps := msg.EntryAwaits(last); {
	case steps:
		return msg.ConditionRunning
	case signals || awaitsPromise(i, last):
		return msg.ConditionAwaiting
	case i.HasReminders:
		return msg.ConditionSleeping
	}
	return msg.ConditionRunning
}

// awaitsPromise reports whether a run has an open promise for which its code waits after an entry.
func awaitsPromise(i *Instance, last []byte) bool {
	if !i.HasPromises && len(i.Workflow.Promises) == 0 {
		return false
	}
	unawaited := msg.EntryUnawaited(last)
	if len(unawaited) == 0 {
		return true
	}
	return slices.ContainsFunc(i.Parts.Header().Promises, func(step msg.StepNumber) bool { return !slices.Contains(unawaited, step) })
}

// detail describes an instance as far as the survey wants.
func (s *Scan) detail(i *Instance) *msg.Detail {
	if s.Depth == msg.DepthPlace {
		return nil
	}
	s.work += textWork
	d := &msg.Detail{Version: i.Version, Touched: i.Touched, Waiting: i.Waiting, Parked: i.Parked}
	if i.Workflow != nil {
		d.Workflow, d.Input = i.Parts.Header(), s.input(i)
		s.work += len(d.Workflow.Promises) + (len(d.Input.Body)+len(d.Workflow.Output.Body)+d.Workflow.Err.Size()+d.Workflow.ProgressBytes())/bytesPerWork
	}
	if s.Subject != msg.SubjectEntities {
		s.addParts(d, i)
	}
	s.addState(d, i)
	return d
}

// addParts adds tasks and timers, without their payloads. A summary includes the first task that
// has failed.
func (s *Scan) addParts(d *msg.Detail, i *Instance) {
	all, failed := s.Depth != msg.DepthSummary, false
	if i.HasTasks {
		for t, running := range i.Parts.Tasks {
			if all || len(d.Tasks) < summaryPartsMax || t.Err != nil && !failed {
				shown := shownTask(t, running)
				shown.Input, shown.Detail, shown.Headers = msg.Payload{}, msg.Payload{}, nil
				shown.InputFields = ""
				d.Tasks, failed = append(d.Tasks, shown), failed || t.Err != nil
			}
		}
	}
	if i.HasReminders && i.Workflow != nil {
		for r := range i.Parts.Reminders {
			if d.Reminders = append(d.Reminders, msg.Reminder{Name: r.Name, Due: r.Due}); !all && len(d.Reminders) == summaryPartsMax {
				break
			}
		}
	}
	s.work += textWork * (len(d.Tasks) + len(d.Reminders))
}

// addState adds the state or the journal.
func (s *Scan) addState(d *msg.Detail, i *Instance) {
	summary := s.Depth == msg.DepthSummary
	switch {
	case s.Depth == msg.DepthHeader, summary && i.Workflow != nil && i.Workflow.Status.Ended():
	case summary && i.Bytes > summaryBytesMax && i.Workflow == nil:
		d.State, d.Partial = &msg.Snapshot{Exists: true, Root: i.Root}, true
	case summary && i.Bytes > summaryBytesMax && len(i.Journal) > 1:
		d.State, d.Partial = &msg.Snapshot{Fields: msg.Journal{i.Journal[len(i.Journal)-1]}}, true
	case i.Bytes > StateBytesMax:
		d.Partial = true
	default:
		s.work += i.Bytes / bytesPerWork
		d.State = new(i.Parts.State())
	}
}
