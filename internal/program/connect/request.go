package connect

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file has the handlers that set, steer and show a source.

// handleSet makes a source, or changes its rule and keeps its position.
func (t *turn) handleSet(r *request) (any, *msg.Error) {
	exists := t.exists()
	if t.Deleted {
		if err := t.revive(r); err != nil {
			return nil, err
		}
	}
	own := t.own()
	if exists && r.Rule.From != own.rule.From && (r.Rule.IsLog() || own.rule.IsLog()) {
		return nil, t.refuseFrom(r)
	}

	t.outcome.Tail = noting(entry{Map: mapSources, Name: t.name(), From: r.Rule.From})
	switch at := own.position; {
	case !exists:
		t.Serial = max(t.Serial, uint64(t.Now)/uint64(time.Microsecond)) // above the serials of a deleted source with this name
		if r.Startup && t.program.config.Door != nil {
			t.setTwin(twinUnknown)
		}
	case own.rule == *r.Rule:
		return nil, nil
	case r.Bounds != nil && at.ID != "" && r.Bounds.ID != at.ID && r.Rule.From != own.rule.From:
		return nil, t.refuseFrom(r)
	case r.Startup:
		t.report("the rule of the code or of --connect replaces %s", jsonPayload(own.rule).Body)
	}

	t.stopRead()
	if !t.Lost {
		t.Failures, t.Problem = 0, ""
	}
	if exists && own.rule.To != r.Rule.To {
		t.noteFormerKinds()
	}
	own.rule = *r.Rule
	t.put(fieldOwn, keyRule, jsonPayload(r.Rule).Body)

	if r.Bounds != nil && own.position.ID == "" {
		t.moveTo(startOf(r.Bounds, r.Rule.Start == Newest))
	} else if r.Rule.IsLog() && own.position.ID == "" {
		t.beginExport()
	}
	return nil, nil
}

// refuseFrom refuses a rule with another From. A refusal must not stop a server that starts, so that is only logged.
func (t *turn) refuseFrom(r *request) *msg.Error {
	err := msg.Errorf(msg.CodeConflict, "source %s has a position in %s: delete it first, or use another name", t.name(), t.own().rule.From)
	if r.Startup {
		t.report("%s", err.Message)
		return nil
	}
	return err
}

func startOf(b *broker.Bounds, newest bool) broker.Position {
	start := broker.Position{ID: b.ID, Next: b.First}
	if newest {
		start.Next = b.End
	}
	if len(b.Checked) > 0 {
		start.Past.End = b.Checked[0]
	}
	if b.Unread != nil {
		start.Past.End = min(start.Past.End, *b.Unread)
	}
	return start
}

func (t *turn) handleDelete(r *request) (any, *msg.Error) {
	if !r.Force && (t.Open > 0 || t.letters > 0) {
		return nil, msg.Errorf(msg.CodeConflict,
			"source %s has %d open records and %d dead letters: pause it and clear them, or delete it with force", t.name(), t.Open, t.letters)
	}
	t.stopRead()
	t.bequeath()
	if !r.Force && t.hasProgress() {
		t.keepProgress()
	} else {
		t.outcome.Delete = true
	}
	t.outcome.Tail = noting(entry{Map: mapSources, Name: t.name()})
	return nil, nil
}

func (t *turn) handlePause(*request) (any, *msg.Error) {
	t.Paused = t.Message.Handler == handlerPause
	t.Refusals = 0
	t.Retrying = false
	if !t.Paused && t.own().twin != "" && !t.isUnchecked() {
		t.setTwin("")
	}
	t.stopRead()
	return nil, nil
}

// handleSeek moves the position. Records that are read already stay on their way.
func (t *turn) handleSeek(r *request) (any, *msg.Error) {
	if t.own().rule.IsLog() {
		t.report("an operator has moved the position to the oldest events")
		t.beginExport()
		return nil, nil
	}

	at, b := t.own().position, r.Bounds
	if b.ID != at.ID && (r.To == Nearest || (r.Partition != nil && len(b.End) > 1)) {
		return nil, msg.Errorf(msg.CodeConflict, "the topic is not the one of the position: seek all partitions to oldest, newest or a time")
	}
	var next, stamps []uint64
	if b.ID == at.ID { // the source may have read beyond the bounds since they were made, also in a new partition
		next, stamps = slices.Clone(at.Next), slices.Clone(at.Stamps)
	}
	next = append(next, b.First[min(len(next), len(b.First)):]...)

	for p, end := range b.End {
		nearest := max(next[p], b.First[p])
		if t.Lost {
			nearest = min(nearest, end)
		}
		// After a restore of the broker's database, the offsets from Checked on may belong to unread records.
		restored := t.Lost && p < len(b.Checked) && b.Checked[p] < next[p]
		if restored {
			nearest = max(b.Checked[p], b.First[p])
		}

		if r.Partition == nil || int(*r.Partition) == p {
			next[p] = map[string]uint64{Oldest: b.First[p], Newest: end, Nearest: nearest, "": r.Offset}[r.To]
			if p < len(stamps) && (r.To != Nearest || nearest == b.First[p] || restored) { // otherwise nearest would hide a truncation
				stamps[p] = 0
			}
			if restored && b.ID == at.ID && next[p] > b.Checked[p] && r.To != Nearest {
				t.report("the seek skips the offsets %d to %d, which may be unread since the restore: to read them, seek to the first", b.Checked[p], next[p]-1)
			}
		}
	}

	t.stopRead()
	t.Lost = false
	t.Revived = false
	t.Failures = 0
	t.Problem = ""
	t.report("an operator has moved the position from %s to %s", msg.Shortened(fmt.Sprint(at.Next), reasonBytesMax), msg.Shortened(fmt.Sprint(next), reasonBytesMax))

	to := broker.Position{ID: b.ID, Next: next, Stamps: stamps}
	if t.hasDistinctRecords() && len(at.Next) > 0 {
		to.Past = at.Past.AfterSeek(at.Next[0])
	} else {
		to.Past = startOf(b, false).Past
	}
	t.moveTo(to)
	return nil, nil
}

func (t *turn) handleShow(*request) (any, *msg.Error) {
	own := t.own()
	s := Source{Name: t.name(), SourceRule: own.rule, Paused: t.Paused, Open: t.Open, Taken: t.Taken, Skipped: t.Skipped, PassedOn: t.PassedOn,
		DeadLetters: t.letters, Problem: cmp.Or(t.twinProblem(), t.Problem, t.obstacle(), t.blocked(), t.Warning), TopicID: own.position.ID}
	if own.rule.IsLog() {
		s.Lag = new(t.Open + t.Behind)
	}
	for p, next := range own.position.Next {
		s.Partitions = append(s.Partitions, Partition{Partition: p, Next: next})
	}
	former, _ := t.fields.Entry(fieldOwn, keyFormer)
	return struct {
		Source
		Former string `json:"former_kinds,omitempty"` // for package erasure
		Twin   string `json:"twin,omitempty"`         // for the searches of other sources; see isFormerName
		Unread uint64 `json:"unread,omitempty"`       // for the next source of its topic
	}{s, string(former), t.shownTwin(), t.firstUnread()}, nil
}

// obstacle returns why a source waits for something else than its broker, or "".
func (t *turn) obstacle() string {
	at := &t.own().position
	switch {
	case t.hasTooManyLetters():
		return fmt.Sprintf("the source waits, because it has %d dead letters: redeliver or discard them", t.letters)
	case t.Refusal != "":
		return "records wait: " + t.Refusal
	case t.isStuck() && t.own().rule.target().sort == toSignal:
		return fmt.Sprintf("signals are open for over %v: their runs have not begun, or are paused or parked; see holdfast waiting", stuckAfter)
	case t.isStuck():
		return fmt.Sprintf("records are open for over %v: their targets are parked, locked or defer them; see holdfast parked", stuckAfter)
	case len(at.Held) > 0:
		return heldProblem(t.name(), at.Held[0], at.Next[at.Held[0]])
	}
	return ""
}

// stuckAfter is far more than a healthy target needs.
const stuckAfter = 5 * time.Minute

// isStuck reports whether the oldest batch has lacked a receipt for long.
func (t *turn) isStuck() (stuck bool) {
	t.fields.Entries(fieldSent, func(_ string, value []byte) bool {
		var s sent
		mustDecode(value, &s)
		stuck = s.To != toWorkflow && s.Time.Add(stuckAfter) < t.Now // a run may wait in its queue for days
		return false
	})
	return stuck
}
