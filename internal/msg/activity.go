package msg

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// This file has the nouns of activities: running at most once, worker keys, places, streams, time limits, and the tokens of failed steps.
//
// An activity that runs at most once (docs/design/activities.md#at-most-once), or on the worker of a key
// (docs/design/workers.md#worker-keys), needs FormatRules.

// Once is the state of a task whose function begins at most once. It is 0 for other tasks. The numbers are stored.
type Once uint8

// The states.
const (
	OnceReady Once = iota + 1 // the function has not begun
	OnceHeld                  // its run is from a backup, so the lost server may have run it, and an operator decides
	OnceBegun                 // a runner has got the consent to begin it
)

// CodeOutcomeUnknown is the code of such a task whose function may have run. It has no trait, because
// programs for earlier releases may declare the same code.
const CodeOutcomeUnknown = "outcome_unknown"

// SetAtMostOnce gives a new task that option.
func (t *Task) SetAtMostOnce() {
	t.Once = OnceReady
	t.Retry = Retry{Attempts: 1}
}

// IsAtMostOnce reports whether a task has that option. One with OneAttempt never begins twice either, but its own
// errors and timeouts count as known, and a restore does not hold it.
func (t *Task) IsAtMostOnce() bool { return t.Once != 0 && !t.OneAttempt }

// OutcomeUnknown returns the error of a task whose function may have run. The reason is a text or an *Error.
// The result lacks the codes of that error, since CodeDeadlineExceeded tells a workflow that the function has not begun.
func (t *Task) OutcomeUnknown(reason any) *Error {
	err := Errorf(CodeOutcomeUnknown, "activity %s may have run, and is not repeated: %v", t.Activity, reason)
	err.Class = ClassConflict
	if cause, ok := reason.(*Error); ok {
		err.Log = cause.Log
	}
	return err
}

// Interrupted is OutcomeUnknown for a task whose runner is gone.
func (t *Task) Interrupted() *Error { return t.OutcomeUnknown("it was interrupted") }

// Failed returns an outcome of the attempt with a final error.
func (r *TaskRun) Failed(err *Error) *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Err: err}
}

// AskToBegin returns the heartbeat with which a runner that has a slot asks for the consent to begin the function.
// The waiter gets a reply once that is durable. An error in it is a refusal, which the runner passes on as the outcome.
func (r *TaskRun) AskToBegin(w Waiter) *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Once: OnceBegun, Waiter: w}
}

// ReturnConsent returns the heartbeat that takes AskToBegin back, even before its reply. The runner must know that the function
// has not begun since it asked, and must ask again before it does.
func (r *TaskRun) ReturnConsent() *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Once: OnceReady}
}

// WorkerKeyOf returns the hash of a key, which is never 0. Keys that collide merely share a worker.
func WorkerKeyOf(key string) uint32 {
	sum := FingerprintOf("worker key", key)
	return max(binary.BigEndian.Uint32(sum[:]), 1)
}

// A place is a part of a pool, and its name is "pool/place" (docs/design/workers.md#places).

// PoolOf returns the pool of a name, which is that of a pool or of a place.
func PoolOf(name string) string {
	pool, _, _ := strings.Cut(name, "/")
	return pool
}

// IsPlace reports whether a name is that of a place, and not of a whole pool.
func IsPlace(name string) bool { return strings.Contains(name, "/") }

// ValidPool returns an error unless a name is that of a pool or of a place.
func ValidPool(name string) error {
	pool, place, hasPlace := strings.Cut(name, "/")
	if len(name) > NameBytesMax || ValidName(pool) != nil || (hasPlace && ValidName(place) != nil) {
		return Invalid("write POOL or POOL/PLACE, with at most %d bytes in all; each name consists of A-Z a-z 0-9 _ - .", NameBytesMax)
	}
	return nil
}

// SurviveAfter is the age from which a new heartbeat detail ends the row of crashes of an attempt that resumes. An activity
// that advances a little and then ends its process must not keep a server restarting every few seconds.
const SurviveAfter = 30 * time.Second

// Survival returns the heartbeat that ends the row of crashes of a task, although its attempt has no outcome. The attempt
// has advanced after SurviveAfter, or has returned at an orderly stop.
func (r *TaskRun) Survival() *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Survived: true}
}

// With the nouns below, a stream learns the end of its activity (docs/design/feeds.md#settling-a-part).

// StreamSettleHandler is the handler of a stream's key that takes a Settlement.
const StreamSettleHandler = "settle"

// StreamsMax bounds the keys that learn the end of one activity. Each adds a message of up to 2 KiB to a record.
const StreamsMax = 16

// Opened is a key of a stream, with the last writer that an execution has made for it.
type Opened struct {
	Key    Ref
	Writer string
}

// openingFormat has the kind and key of an instance, the name of its task, the attempt, and the token of the task.
const openingFormat = "%q %q %d %d %d %s"

// Opening returns the text with which the first write to a stream names its attempt.
func (r *TaskRun) Opening() string {
	return fmt.Sprintf(openingFormat, r.Target.Kind, r.Target.Key, uint64(r.Task.Run), uint64(r.Task.Step), r.Task.Attempt, r.Token())
}

// OpeningRequest returns the OperationOpenStream for such a text and a key. Version is the attempt, and Payload the token.
func OpeningRequest(opening string, key Ref) (*Request, *Error) {
	r := &Request{Operation: OperationOpenStream, Steps: make([]StepNumber, 1), Refs: []Ref{key}}
	if _, err := fmt.Sscanf(opening, openingFormat, &r.Target.Kind, &r.Target.Key, &r.Holder.Run, &r.Steps[0], &r.Version, &r.Payload.Body); err != nil {
		return nil, Invalid("invalid activity %.100q: leave it out, unless Stream.Open has set it", opening)
	}
	r.Holder.Workflow = r.Target
	return r, nil
}

// Settlement tells a key that the activity of a part has ended.
type Settlement struct {
	Part      string
	Writer    string // of the recorded execution; empty if that has reported none for the key
	Succeeded uint32 // the attempt that gave the result; 0 after an error
}

// Payload returns the settlement as the input of StreamSettleHandler.
func (s *Settlement) Payload() Payload {
	b := AppendStringField(nil, 1, s.Part)
	b = AppendStringField(b, 2, s.Writer)
	return Payload{Body: AppendUvarintField(b, 3, uint64(s.Succeeded))}
}

// DecodeSettlement is the inverse of Settlement.Payload.
func DecodeSettlement(b []byte) (s Settlement, err error) {
	d := NewDecoder("Settlement", b)
	for d.Next() {
		switch d.Field() {
		case 1:
			s.Part = d.Text()
		case 2:
			s.Writer = d.Text()
		case 3:
			s.Succeeded = d.Uint32()
		default:
			d.Unknown()
		}
	}
	return s, d.Err()
}

// The code below decides when an attempt of an activity times out, and its outcome then. Nodes, workers and
// simulated worlds bring their own timers.

const (
	// NeverDue is the time that an attempt without limits may take.
	NeverDue time.Duration = math.MaxInt64
	// LeaveAfter is the time that an attempt gets to return once its context has ended. Then it is left behind.
	LeaveAfter = time.Second
)

// TimeLimits are the limits of one attempt. All their times count from its beginning. The zero value has none.
type TimeLimits struct {
	deadline    time.Duration
	silence     time.Duration // the longest time without a heartbeat; 0: any
	hasDeadline bool
	isShared    bool // the deadline is that of all attempts
}

// TimeLimits returns the limits of an attempt that begins now. It reads the clock only if it needs the time.
func (t *Task) TimeLimits(now func() Time) TimeLimits {
	l := TimeLimits{deadline: t.Timeout, silence: t.Heartbeat, hasDeadline: t.Timeout > 0}
	if t.Deadline <= 0 {
		return l
	}
	if left := max(time.Duration(t.Deadline-now()), 0); !l.hasDeadline || left < l.deadline {
		return TimeLimits{deadline: left, silence: t.Heartbeat, hasDeadline: true, isShared: true}
	}
	return l
}

// HasDeadline reports whether the attempt has a limit that no heartbeat moves.
func (l *TimeLimits) HasDeadline() bool { return l.hasDeadline }

// Deadline returns that limit, or NeverDue. It is 0 if the attempt comes too late to begin.
func (l *TimeLimits) Deadline() time.Duration {
	if !l.hasDeadline {
		return NeverDue
	}
	return l.deadline
}

// Due returns when the attempt times out if it sends no other heartbeat, or NeverDue. LastBeat is 0 before the first one.
func (l *TimeLimits) Due(lastBeat time.Duration) time.Duration {
	if l.silence > 0 && l.silence < l.Deadline()-lastBeat {
		return lastBeat + l.silence
	}
	return l.Deadline()
}

// Reason describes the limit behind a result of Due.
func (l *TimeLimits) Reason(due time.Duration) string {
	switch {
	case due < l.Deadline():
		return fmt.Sprintf("it sent no heartbeat for %v", l.silence)
	case l.isShared:
		return "it ran until its deadline"
	}
	return fmt.Sprintf("it had %v", l.deadline)
}

// TimedOut returns the outcome of an attempt that has exceeded a limit.
func (r *TaskRun) TimedOut(reason string) *TaskOutcome {
	o := r.Failed(Errorf(CodeDeadlineExceeded, "activity %s timed out: %s", r.Task.Activity, reason))
	o.Retryable = true
	return o
}

// CountsWhenLate reports whether an outcome stands although its attempt has timed out. Successes and final failures do,
// except for a cancellation: the requests of an attempt end with that error when its heartbeats have stopped.
func (o *TaskOutcome) CountsWhenLate() bool {
	return o.Err == nil || (!o.Retryable && o.Err.Code != CodeCancelled)
}

// The code below lets a failed step keep its Attempt.ID when a restart repeats it. All of it needs RulesDefaults.
// See docs/design/restarts.md#the-failed-step-keeps-its-token.

// TaskToken has the parts of TaskRun.Token that differ among the tasks of an instance. The zero value means none.
type TaskToken struct {
	Nonce uint64
	Step  StepNumber
}

// TokenParts returns the parts of the task's token.
func (t *Task) TokenParts() TaskToken {
	if t.TokenStep != 0 {
		return TaskToken{t.Nonce, t.TokenStep}
	}
	return TaskToken{t.Nonce, t.Step}
}

// SetToken gives a task with a step its token.
func (t *Task) SetToken(token TaskToken) {
	t.Nonce = token.Nonce
	if token.Step != t.Step {
		t.TokenStep = token.Step
	}
}

// KeptToken offers the token of a failed step to the step that repeats it after a restart.
type KeptToken struct {
	Step  StepNumber // in the earlier run
	Name  string
	Hash  Fingerprint
	Token TaskToken // zero for an equal step that gets a new one, and so must not take that of a later step
}

// unansweredCodes are the codes of final classes with which an activity ends although its partner has not answered.
var unansweredCodes = []string{CodeFailed, CodePanic, CodeCancelled, CodeQuarantined, CodePayloadTooLarge, CodeOutcomeUnknown}

// isAnswer reports whether an activity's error is declared and final. Its partner may have stored that under the
// attempt's id, and would give it again.
func (e *Error) isAnswer() bool {
	return !e.Class.InvitesRetry() && !slices.Contains(unansweredCodes, e.Code)
}

// OnlySeemsAnswer reports whether an error of OfTask has the code of an answer and is none, as one in transit.
func (e *Error) OnlySeemsAnswer() bool { return e.Token.Nonce != 0 && e.isAnswer() }

// OfTask returns the error, or nil, with which an activity or a local step ends. Stored is true if it comes from the
// stored answer to a request, and retryable if the runner has taken it for no answer.
func (e *Error) OfTask(token TaskToken, stored, retryable bool) *Error {
	if e == nil {
		return nil
	}

	of := *e
	of.Token, of.Stored = TaskToken{}, stored
	if !stored && (retryable || !e.isAnswer()) && token.Nonce != 0 {
		of.Token = token
	}
	return &of
}

// keptTokenBytes is about the size of a KeptToken in a record, without its name.
const keptTokenBytes = 48

func (r *Restart) tokensSize() (total int) {
	for n := 0; r != nil && n < len(r.Tokens); n++ {
		total += keptTokenBytes + len(r.Tokens[n].Name)
	}
	return total
}

func appendKeptTokenElement(b []byte, field FieldNumber, k *KeptToken) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(k.Step))
	b = AppendStringField(b, 2, k.Name)
	b = AppendFixed16Field(b, 3, k.Hash)
	return CloseMessage(appendTaskTokenField(b, 4, k.Token), mark)
}

func appendTaskTokenField(b []byte, field FieldNumber, t TaskToken) []byte {
	if t == (TaskToken{}) {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, t.Nonce)
	b = AppendUvarintField(b, 2, uint64(t.Step))
	return CloseMessage(b, mark)
}

func (d *Decoder) taskToken() (t TaskToken) {
	for s := range d.nested("TaskToken") {
		switch s.Field() {
		case 1:
			t.Nonce = s.Uvarint()
		case 2:
			t.Step = StepNumber(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return t
}

func (d *Decoder) keptToken() (k KeptToken) {
	for s := range d.nested("KeptToken") {
		switch s.Field() {
		case 1:
			k.Step = StepNumber(s.Uvarint())
		case 2:
			k.Name = s.Text()
		case 3:
			k.Hash = s.Fixed16()
		case 4:
			k.Token = s.taskToken()
		default:
			s.Unknown()
		}
	}
	return k
}
