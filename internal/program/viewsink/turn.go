package viewsink

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// state is the state of a sink, and the input of its activity. Its JSON is stored.
type state struct {
	To          string   `json:"to"`
	Incarnation int64    `json:"incarnation"` // about the time of its beginning; the ID of its feeds
	Phase       phase    `json:"phase"`
	Serial      int64    `json:"serial"` // of the only task whose result counts
	Since       msg.Time `json:"since"`  // a restore after this time pauses the sink
	Paused      bool     `json:"paused,omitempty"`
	Reason      string   `json:"reason,omitempty"` // of a pause that no operator has asked for
	Problem     string   `json:"problem,omitempty"`
	Failures    uint32   `json:"failures,omitempty"`

	Refused []refusal `json:"refused,omitempty"` // by partition
	Fenced  bool      `json:"fenced,omitempty"`  // it uses transactions if its broker has them; release 0.3.0 does not
	Warned  bool      `json:"warned,omitempty"`  // the log has said that it is not fenced
	Hashes  bool      `json:"hashes,omitempty"`  // the ids of its records have a hash; release 0.4.0 writes none

	Omitted []omission `json:"omitted,omitempty"`
}

// The state is an entry of a map, which a transfer can change.
const fieldOwn, keyState = "s", "state"

// phase is the work of the activity.
type phase string

const (
	phaseOpen   phase = "open"   // claim the target, and open the feeds
	phaseCopy   phase = "copy"   // write all rows, and remove older ones
	phaseFollow phase = "follow" // write the changes
	phaseClose  phase = "close"  // close the feeds
	phaseLinger phase = "linger" // close them again, in case a stopped attempt has opened one late
	phaseGone   phase = "gone"
)

// lingerFor is far more than a stopped attempt needs for its last request.
const lingerFor = time.Minute

// result is the output of the activity. Its JSON is stored.
type result struct {
	Serial  int64  `json:"serial"`
	Phase   phase  `json:"phase"` // the next one
	Problem string `json:"problem,omitempty"`
	Lost    bool   `json:"lost,omitempty"`
	Ahead   int64  `json:"ahead,omitempty"`  // the incarnation that has written later
	Hashes  bool   `json:"hashes,omitempty"` // the ids of the next attempt may have a hash

	Refused []refusal `json:"refused,omitempty"`
	Denied  bool      `json:"denied,omitempty"`  // transactions
	Skipped string    `json:"skipped,omitempty"` // not empty: the input is no result, but the dead letter of a row with this problem

	Omitted []omission `json:"omitted,omitempty"`
	Letters []string   `json:"letters,omitempty"` // the problems of the rows that the attempt has skipped
}

// turn is a turn of a sink. Before the first one, the state has no phase.
type turn struct {
	*msg.Turn
	state
	restored msg.Time
	outcome  *msg.Outcome
}

var handlers = map[string]func(*turn) error{
	topic.HandlerSinkSet: steering((*turn).set),
	topic.HandlerSinkDelete: steering(func(t *turn, _ *topic.SinkRequest) {
		t.Phase = phaseClose
		t.Paused = false
		t.Failures = 0
		t.Refused = nil
		t.Omitted = nil
	}),
	topic.HandlerSinkPause:  steering(func(t *turn, _ *topic.SinkRequest) { t.Paused = true }),
	topic.HandlerSinkResume: steering((*turn).resume),
	topic.HandlerSinkSeek:   steering((*turn).seek),
	topic.HandlerSinkSkip:   steering((*turn).skip),
	topic.HandlerSinkSkipAt: steering((*turn).skip),
	topic.HandlerSinkCheck:  steering(func(*turn, *topic.SinkRequest) {}),
	topic.HandlerSinkShow:   steering((*turn).show),
	handlerEnded:            (*turn).handleEnded,
}

func steering(change func(*turn, *topic.SinkRequest)) func(*turn) error {
	return func(t *turn) error {
		var r topic.SinkRequest
		if err := codec.Decode("SinkRequest", t.Message.Payload.Body, &r); err != nil {
			return err
		}
		if t.exists() || t.Message.Handler == topic.HandlerSinkSet {
			change(t, &r)
		} else {
			t.outcome.Err = topic.NoSink(r.Name)
		}
		return nil
	}
}

// Turn implements program.Program.
func (p *Program) Turn(_ context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		stored, err := stateOf(&in.State)
		handle := handlers[in.Message.Handler]
		if err != nil || handle == nil {
			return cmp.Or(err, fmt.Errorf("no handler %q in this version", in.Message.Handler))
		}

		t := &turn{Turn: in, state: stored, restored: p.config.Restored, outcome: o}
		before := jsonOf(&stored)
		t.noteRestore(t.restored)
		err = handle(t)
		if err == nil && o.Err == nil && in.Message.Handler != topic.HandlerSinkShow && !bytes.Equal(jsonOf(&t.state), before) {
			t.finish()
		}
		return err
	})
}

func stateOf(snapshot *msg.Snapshot) (s state, err error) {
	if snapshot.Exists {
		value, _ := snapshot.Fields.Entry(fieldOwn, keyState)
		err = json.Unmarshal(value, &s)
	}
	return s, err
}

func jsonOf(v any) []byte {
	b, _ := json.Marshal(v) // the structs of this package have a JSON form
	return b
}

func (s *state) changes() []msg.Change {
	return []msg.Change{{Kind: msg.ChangePut, Field: fieldOwn, Key: keyState, Value: jsonOf(s)}}
}

// finish stores a new state, and replaces the activity.
func (t *turn) finish() {
	o := t.outcome
	o.Exempt = true
	o.Stop = []msg.StepNumber{1}
	if t.Phase == phaseGone {
		o.Delete = true
		return
	}

	t.Serial = max(t.Serial+1, int64(t.Now)) // above the serials of a deleted sink with this name
	o.Root = &msg.Payload{Body: []byte("{}")}
	o.Changes = t.changes()
	if t.Paused {
		return
	}

	task := msg.Task{Activity: activityFlow, Handler: handlerEnded, Retry: remote.AttemptsRetry, Input: msg.Payload{Body: o.Changes[0].Value}}
	if t.Failures > 0 {
		task.Due = t.Now.Add(topic.PauseAfter(t.Failures))
	} else if t.Phase == phaseLinger {
		task.Due = t.Now.Add(lingerFor)
	}
	o.Tasks = []msg.Task{task}
}

// exists reports whether operators see the sink.
func (s *state) exists() bool {
	return s.Phase == phaseOpen || s.Phase == phaseCopy || s.Phase == phaseFollow
}

// renew begins a new incarnation.
func (s *state) renew(now msg.Time) {
	s.Incarnation, s.Phase = max(s.Incarnation+1, int64(now)), phaseOpen
	s.Refused, s.Omitted = nil, nil
}

// halt pauses a sink whose target may belong to another server now.
func (s *state) halt(cause string, now msg.Time) {
	s.Paused = true
	s.Reason = "paused, because " + cause + ": stop the other writer, and run holdfast sink resume to write all rows again"
	s.Problem, s.Failures = "", 0
	s.renew(now)
}

func (s *state) predates(restore msg.Time) bool { return s.exists() && s.Since < restore }

// noteRestore halts a sink that is older than a restore, once. It reports whether it did.
func (s *state) noteRestore(at msg.Time) bool {
	if !s.predates(at) {
		return false
	}
	s.Since = at
	s.halt("the data is from a backup", at)
	return true
}

// HaltRestored is topic.HaltRestored for an entity of Kind.
func HaltRestored(snapshot *msg.Snapshot, at msg.Time) ([]msg.Change, error) {
	s, err := stateOf(snapshot)
	if err != nil || !s.noteRestore(at) {
		return nil, err
	}
	s.Serial++
	return s.changes(), nil
}

func (t *turn) set(r *topic.SinkRequest) {
	if !t.exists() {
		t.state = state{Incarnation: t.Incarnation, Serial: t.Serial, Fenced: true}
		if !r.Restored {
			t.Since = max(t.Now, t.restored)
		}
	}
	if t.To != r.Output.To {
		t.To = r.Output.To
		t.Problem = ""
		t.Failures = 0
		t.renew(t.Now)
	}
	t.noteRestore(t.restored)
}

// resume also settles all restores so far. The first server may have begun an incarnation since the halt.
func (t *turn) resume(*topic.SinkRequest) {
	if t.Reason != "" {
		t.renew(t.Now)
	}
	t.Paused = false
	t.Reason = ""
	t.Failures = 0
	t.Since = max(t.Since, t.Now)
}

func (t *turn) seek(r *topic.SinkRequest) {
	if !r.Oldest {
		t.outcome.Err = msg.Invalid("the sink of a view can only write all rows again: seek it to oldest")
		return
	}
	t.report("an operator lets the sink write all rows again")
	t.Problem = ""
	t.Failures = 0
	t.Fenced = true
	t.renew(t.Now)
}

// show has a lag of 1 until all rows are written. Door.Lag has the number.
func (t *turn) show(*topic.SinkRequest) {
	s := topic.SinkStatus{Problem: cmp.Or(t.Reason, t.Problem)}
	if shown := t.shownRefusal(); shown != nil {
		s.Problem, s.Refused = shown.Problem, true
	}
	s.To = t.To
	s.Incarnation = strconv.FormatInt(t.Incarnation, 10)
	s.Paused = t.Paused
	if t.Phase != phaseFollow {
		s.Lag = 1
	}
	t.outcome.Output = msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, &s)}
}

// report logs a text for operators.
func (t *turn) report(text string) {
	name, _, _ := strings.Cut(t.Message.Target.Key, "/")
	t.outcome.Report("sink " + name + ": " + text)
}

// handleEnded takes the result of the activity, and lets another one begin.
func (t *turn) handleEnded() error {
	r := result{Serial: t.Serial}
	if failure := t.Message.Err; failure != nil { // of the engine
		r.Problem = failure.Error()
		r.Refused = t.Refused
		r.Omitted = t.Omitted
	} else if err := json.Unmarshal(t.Message.Payload.Body, &r); err != nil {
		return err
	}
	if r.Skipped != "" {
		t.handleSkipped(r.Skipped)
		return nil
	}

	// Each change of the state replaces the activity, and only the result of the latest one counts.
	if r.Serial != t.Serial || t.Phase == "" || t.Paused {
		return nil
	}

	t.noteRefusals(r.Refused)
	t.noteOmissions(&r)
	t.Serial++
	switch {
	case r.Ahead != 0:
		// The target has later writes than this sink. Another server may own it, and only an operator knows.
		t.Incarnation = max(t.Incarnation, r.Ahead)
		t.halt(r.Problem+" (of another server, or before this data was set back)", t.Now)
		t.report(t.Reason)
	case r.Lost:
		t.report(r.Problem + ": the sink writes all rows again")
		t.Failures++
		t.renew(t.Now)
	case r.Denied && (t.Fenced || !t.Warned):
		t.report(r.Problem + ": the sink writes without fencing until it is sought to oldest")
		t.Fenced, t.Warned = false, true
	case r.Problem != "":
		if r.Problem != t.Problem {
			t.report(r.Problem)
		}
		t.Problem = r.Problem
		t.Failures++
	default:
		t.Phase = r.Phase
		t.Problem = ""
		t.Failures = 0
		t.Hashes = t.Hashes || r.Hashes
	}
	return nil
}
