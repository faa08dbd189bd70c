package msg

import (
	"fmt"
	"strconv"
	"strings"
)

// This file defines the items of waiting work, and the requests that list and end them.

// Item describes accepted work that has not taken effect: a message in an inbox, an activity, or a run that has not begun.
// It is not stored.
type Item struct {
	Kind    MessageKind // MessageActivityTask for an activity, MessageSignal for each signal, 0 for a run
	Handler string      // or the name of the activity
	Sender  Ref
	Input   Payload // empty if it is large
	Sent    bool    // of an activity: its outcome has no receiver
	Exists  bool    // its instance has an entity or a run
	Pending Pending // without Step, Ahead and Task; with ObstacleStart, Due is the expiry of the signal, or the start of its scheduled run
}

// ItemID names an item within its instance. It is the name of a task or, without a step, the id of an accepted message or of a run.
type ItemID TaskName

// String returns "17" for a message, and "17.1" for an activity.
func (id ItemID) String() string {
	if id.Step == 0 {
		return strconv.FormatUint(uint64(id.Run), 10)
	}
	return fmt.Sprintf("%d.%d", id.Run, id.Step)
}

// ParseItemID returns the id with a String, and reports whether there is one.
func ParseItemID(text string) (id ItemID, ok bool) {
	first, second, _ := strings.Cut(text, ".")
	run, _ := strconv.ParseUint(first, 10, 64) // the comparison finds each mistake
	step, _ := strconv.ParseUint(second, 10, 64)
	id = ItemID{Index(run), StepNumber(step)}
	return id, run > 0 && id.String() == text
}

// EndRequest returns the request that ends an item of an instance.
func (id ItemID) EndRequest(target Ref) *Request {
	return &Request{Operation: OperationEnd, Target: target, Holder: Holder{Workflow: target, Run: id.Run}, Steps: []StepNumber{id.Step}}
}

// Request returns the request for a slice of the survey. SubjectWaiting travels as an operation, because an older
// node refuses an unknown operation, but cannot decode an unknown subject.
func (s Survey) Request() *Request {
	if s.Subject == SubjectWaiting {
		s.Subject = 0
		return &Request{Operation: OperationWaiting, Survey: &s}
	}
	return &Request{Operation: OperationSurvey, Survey: &s}
}

// Surveyed returns the survey of which Survey.Request has made the request.
func (r *Request) Surveyed() Survey {
	s := *r.Survey
	if r.Operation == OperationWaiting {
		s.Subject, s.View = SubjectWaiting, 0
	}
	return s
}
