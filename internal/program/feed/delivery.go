package feed

import (
	"cmp"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file begins the attempts of endpoints, and takes their results.

const (
	pauseFirst        = time.Second // doubles with each failure
	pauseMax          = time.Hour   // so a dead endpoint costs about a hundred attempts
	giveUpDefault     = 72 * time.Hour
	lostAfter         = time.Hour   // see abandon
	lostAfterSteering = time.Minute // longer than an attempt runs
)

// attempt is the input of a task, and with the result its output. It is also the dead letter of a skipped entry. Its
// JSON is stored and shown, so it has no value and no secret.
type attempt struct {
	Endpoint string `json:"endpoint"`
	Ticket   string `json:"ticket,omitempty"`
	Skipped  string `json:"skipped,omitempty"` // id of the entry

	Delivered uint64        `json:"delivered,omitempty"` // entries
	Problem   string        `json:"problem,omitempty"`   // of the next one
	Gone      bool          `json:"gone,omitempty"`
	Pause     time.Duration `json:"pause,omitempty"` // for which the receiver has asked
	Slow      bool          `json:"slow,omitempty"`
}

// abandon ends an old attempt that neither waits nor runs. Its result may have been skipped or quarantined.
func (t *turn) abandon(e *endpoint, age time.Duration) {
	if e.Ticket != "" && e.Issued.Add(age) <= t.Now && t.program.batches.find(t.Message.Target, &attempt{Endpoint: e.name, Ticket: e.Ticket}) == nil {
		e.Ticket = ""
		e.excuse(e.Issued, t.Now)
	}
}

// advance counts the entries that an endpoint has missed, and begins an attempt if one is due.
func (t *turn) advance(e *endpoint) error {
	t.keepTrace()
	t.abandon(e, lostAfter)
	if e.Ticket != "" { // the attempt may still deliver trimmed entries
		return nil
	}

	if trimmed := t.root.Trimmed.Number; e.Done < trimmed {
		if !e.Missing {
			t.report(e, "misses entries from number %d on, which were trimmed: mend it, or raise Keep and For", e.Done+1)
		}
		t.count(Missed, trimmed-e.Done)
		e.Missed += trimmed - e.Done
		e.Done = trimmed
		e.Missing = true
	}

	// Forget the failures only when the endpoint has caught up. Otherwise a dead
	// endpoint of a busy key would never be switched off.
	if e.Done == t.root.Last.Number {
		e.forgive()
	}

	if e.Halted != "" || e.Due > t.Now || e.Done == t.root.Last.Number {
		return nil
	}

	e.endPause(t.Now)
	limit := PageEntriesMax
	if e.Failures > 0 {
		limit = 1
	}
	e.Ticket = program.NewID(t.ctx)
	e.Issued = t.Now
	e.Steered = false
	e.Moved = false
	return t.begin(e, &attempt{Endpoint: e.name, Ticket: e.Ticket}, e.Done, limit)
}

func (t *turn) begin(e *endpoint, a *attempt, after uint64, limit int) error {
	entries, err := t.entriesAfter(after, limit)
	traces, untraced := t.tracesAfter(after, len(entries))
	task := msg.Task{Activity: activityPost, Handler: handlerPosted, Retry: remote.AttemptsRetry, Input: msg.Payload{Body: jsonOf(a)}}
	if !t.program.batches.put(place{t.Message.Target, e.name}, a.Skipped, &batch{ticket: a.Ticket, to: *e, entries: entries, traces: traces, made: t.Now}) {
		task.Due = t.Now.Add(slowAfter)
	}
	if e.Slow {
		task.Activity = activityPostSlow
	}
	t.outcome.Tasks = append(t.outcome.Tasks, task)
	return cmp.Or(err, untraced)
}

func (t *turn) report(e *endpoint, format string, arguments ...any) {
	t.outcome.Report("endpoint " + e.name + " " + fmt.Sprintf(format, arguments...))
}

func (t *turn) handlePosted(a *attempt) error {
	t.count(Delivered, a.Delivered)
	if a.Problem != "" {
		t.count(Failed, 1)
	}

	t.outcome.Exempt = true
	if a.Skipped != "" && a.Delivered == 0 {
		t.sendLetter(a.Endpoint, a.Skipped, cmp.Or(a.Problem, "the redelivery was interrupted, and the receiver may have the entry"))
	}

	// Only the result of the endpoint's present attempt counts.
	e := t.endpoint(a.Endpoint)
	if e == nil || e.Ticket != a.Ticket {
		return nil
	}
	e.Ticket = ""
	e.excuse(e.Issued.Add(lostAfterSteering), t.Now) // a later result has waited for the server

	// An operator may have changed the endpoint during the attempt. Its failure then does
	// not count, and after a move, neither does its progress.
	if a.Delivered > 0 && !e.Moved {
		e.Done += a.Delivered
		e.Missing = false
		e.Slow = a.Slow
		e.trouble = trouble{}
	}
	if a.Problem != "" && !e.Steered {
		t.fail(e, a)
	}
	return t.finish()
}

// fail sets the reminder for the next attempt, or switches an endpoint off.
func (t *turn) fail(e *endpoint, a *attempt) {
	e.Slow = a.Slow
	e.trouble = trouble{Failures: e.Failures + 1, Failed: e.Done + 1, Problem: a.Problem, Began: cmp.Or(e.Began, t.Now)}
	end := e.Began.Add(cmp.Or(t.feed.GiveUpAfter, giveUpDefault))
	if a.Gone || t.Now >= end {
		e.Halted = answer.EndpointOff
		t.count(SwitchedOff, 1)
		t.report(e, "is switched off: %s; mend it, and use holdfast feed endpoint resume", a.Problem)
		return
	}

	if e.Failures == 1 {
		t.report(e, "has begun to fail: %s", a.Problem)
	}

	// The pause doubles with each failure. It ends by the time of giving up,
	// unless the receiver has asked for a longer one.
	pause := min(pauseFirst<<min(e.Failures-1, 16), pauseMax)
	pause -= pause / 1024 * time.Duration(msg.FingerprintOf(a.Ticket)[0]) // up to a quarter, to spread endpoints that fail together
	e.Due = max(min(t.Now.Add(pause), end), t.Now.Add(a.Pause))
	e.Asked = a.Pause > 0
	t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: handlerRetry + "-" + e.name, Handler: handlerRetry, Due: e.Due, Payload: msg.Payload{Body: jsonOf(e.name)}})
}

func (t *turn) handleRetry(name *string) error {
	t.outcome.Exempt = true
	e := t.endpoint(*name)
	if e == nil {
		return nil
	}
	e.endPause(t.Now)
	return t.finish()
}

func (e *endpoint) endPause(now msg.Time) {
	e.excuse(e.Due, now)
	e.Due, e.Asked = 0, false
}

// excuse keeps the time by which a retry is late from counting towards Feed.GiveUpAfter. The receiver may have been
// healthy while the server was off.
func (e *endpoint) excuse(due, now msg.Time) {
	if e.Began != 0 && due != 0 && due < now {
		e.Began += now - due
	}
}

// skip takes any failure for a refusal, as topics do (docs/design/sources-and-sinks.md#a-refused-item-stops-only-itself).
func (t *turn) skip(r *EndpointRequest, e *endpoint) error {
	if e.Failed != e.Done+1 || e.Failed <= t.root.Trimmed.Number {
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "endpoint %q has no entry that has failed: there is nothing to skip", e.name)
		return nil
	}
	if shown, invalid := ParsePosition(r.After); r.After != "" && (invalid != nil || shown.Number != e.Done) {
		t.outcome.Err = msg.Errorf(msg.CodeConflict, "endpoint %q has moved on from %.100s: look at the entry that fails now first", e.name, r.After)
		return nil //nolint:nilerr // the caller gets the outcome; an error would be a fault of the turn
	}
	failed, err := t.entry(e.Failed)
	if err == nil {
		t.sendLetter(e.name, Position{e.Failed, failed.Tag}.String(), e.Problem)
		e.move(e.Failed)
	}
	return err
}

func (t *turn) sendLetter(name, id, problem string) {
	letter := msg.Payload{Body: jsonOf(attempt{Endpoint: name, Skipped: id, Problem: problem})}
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: handlerSkipped, Payload: letter})
}

// handleSkipped makes the dead letter, or redelivers it: one try, beside the endpoint's order.
func (t *turn) handleSkipped(a *attempt) error {
	if err := t.hideOverdue(); err != nil {
		return err
	}
	p, _, err := t.locate(a.Skipped)
	switch e := t.endpoint(a.Endpoint); {
	case t.Message.ID.Number > 0: // a dead letter that is delivered again has no number
	case p == t.root.Trimmed:
		a.Problem = "not redelivered, because the key does not keep it: discard the letter"
	case e == nil || e.Halted != "":
		a.Problem = "not redelivered, because the endpoint is halted or removed: let it run, or discard the letter"
	default:
		return t.begin(e, &attempt{Endpoint: e.name, Ticket: program.NewID(t.ctx), Skipped: a.Skipped}, p.Number-1, 1)
	}
	t.outcome.Err = msg.Errorf(msg.CodeFailed, "an operator has skipped entry %s for endpoint %s: %s", a.Skipped, a.Endpoint, a.Problem)
	t.outcome.DeadLetter = t.outcome.Err.Message
	return err
}
