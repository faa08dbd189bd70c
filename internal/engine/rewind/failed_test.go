package rewind

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// failedRun returns a run that has failed with a text, after a step for each error.
func failedRun(text string, errs ...*msg.Error) (*msg.Workflow, *Ledger) {
	w, journal := &msg.Workflow{Status: msg.WorkflowFailed, Err: &msg.Error{Message: text}, Marked: true}, make([]msg.Entry, 1)
	for _, err := range errs {
		journal[0].Steps = append(journal[0].Steps, msg.Step{Kind: msg.StepLocal, Err: err})
	}
	return w, Read(w, journal, nil)
}

func TestFailedStepIsNeitherAHandledErrorNorACompensation(t *testing.T) {
	for text, want := range map[string]msg.StepNumber{"ship: sold out; compensation: no refund": 2, "a bug of its own": 0} {
		_, l := failedRun(text, &msg.Error{Message: "handled"}, &msg.Error{Message: "sold out"}, &msg.Error{Message: "no refund"}, nil)
		if got := l.Failed(); got != want {
			t.Errorf("%s: got step %d, want %d", text, got, want)
		}
	}
}

func TestCancelledRunIsAdvisedToRepeatItsFailedCompensation(t *testing.T) {
	w := &msg.Workflow{Status: msg.WorkflowCancelled, Err: msg.Errorf(msg.CodeCancelled, "cancelled; compensation: no refund"), Marked: true}
	charge := msg.Step{Kind: msg.StepLocal, Err: msg.Errorf(msg.CodeCancelled, "stopped")}
	refund := msg.Step{Kind: msg.StepLocal, Undo: msg.Undo{From: 1}, Err: &msg.Error{Message: "no refund"}}

	_, err := Read(w, []msg.Entry{{Steps: []msg.Step{charge, refund}}}, nil).resolve(w, 0)
	if want := "restart from step 2, at which a compensation or cleanup has failed"; err == nil || !strings.HasSuffix(err.Message, want) {
		t.Errorf("got %v, want the advice %q", err, want)
	}
}

func TestStepThatHasTimedOutIsRepeatedOnlyByForce(t *testing.T) {
	w, l := failedRun("late", nil, msg.Errorf(msg.CodeDeadlineExceeded, "late"))
	step, err := l.resolve(w, 0)
	cut := Cut{Repeats: l.Repeats(step, 0)}
	if step != 2 || err != nil || cut.Refusal(0, nil) == nil || cut.Refusal(msg.RestartForce, nil) != nil {
		t.Errorf("got step %d, %v and %+v; want step 2, and a refusal only without force", step, err, cut.Repeats)
	}
}

func TestActivityWithAnUnknownEffectCountsAsARepeat(t *testing.T) {
	activity, call := msg.Step{Kind: msg.StepActivity}, msg.Step{Kind: msg.StepCall}
	refund := msg.Step{Kind: msg.StepActivity, Undo: msg.Undo{From: 1}}
	for _, c := range []struct {
		step         msg.Step
		code, before string
		repeats      int
		refused      bool
	}{
		{activity, msg.CodeFailed, msg.CodeFailed, 0, false},
		{activity, msg.CodeFailed, msg.CodeDeadlineExceeded, 1, true},
		{activity, msg.CodeUnavailable, "", 1, true},
		{activity, msg.CodeQuarantined, "", 1, true},
		{activity, msg.CodePayloadTooLarge, "", 1, true},
		{activity, msg.CodePanic, msg.CodePanic, 1, false},
		{call, msg.CodePanic, "", 0, false},
		{call, msg.CodeQuarantined, "", 0, false},
		{refund, msg.CodeFailed, "", 0, false},
		{refund, msg.CodeDeadlineExceeded, "", 1, true},
	} {
		w := &msg.Workflow{Status: msg.WorkflowFailed, Err: (&msg.Error{Code: c.code}).OfTask(msg.TaskToken{Nonce: 1, Step: 2}, false, false), Marked: true}
		if c.step.Kind == msg.StepCall {
			w.Err.Impact = msg.ImpactNone
		}
		outcome := msg.Delivery{Kind: msg.DeliveryOutcome, Step: 2, Err: w.Err, Retries: &msg.Retries{Err: &msg.Error{Code: c.before}}}
		l := Read(w, []msg.Entry{{Steps: []msg.Step{{Kind: msg.StepLocal}, c.step}}}, []msg.Delivery{outcome})
		if got := l.Repeats(2, 0); (len(got.Steps) > 0) != c.refused || got.Others != c.repeats {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestPlainErrorWithoutATokenIsRepeatedOnlyByForce(t *testing.T) {
	// Release 0.9.0 has recorded no tokens, so the repeat gets a new one.
	_, l := failedRun("reset", msg.Errorf(msg.CodeFailed, "reset").WithImpact(msg.ImpactNone))
	if got := l.Repeats(1, 0).Steps; len(got) != 1 || got[0].Effect != Unanswered {
		t.Errorf("got %+v, want the failed step", got)
	}
}

func TestEqualStepBeforeTheFailedOneDoesNotTakeItsToken(t *testing.T) {
	token := msg.TaskToken{Nonce: 7, Step: 2}
	_, l := failedRun("reset", nil, msg.Errorf(msg.CodeFailed, "reset").OfTask(token, false, false), nil)
	rule := l.tokensAt(1, 0)
	rule.repairs = true // as after a lock

	if got := rule.offers(); len(got) != 2 || got[0].Token.Nonce != 0 || got[1].Token != token {
		t.Errorf("got %+v, want an empty offer, and then the token", got)
	}
}

// refusedRefund returns a ledger with a lock, a charge, and a refund that the partner has refused.
func refusedRefund(w *msg.Workflow, undo msg.Undo) *Ledger {
	steps := []msg.Step{{Kind: msg.StepLock}, {Kind: msg.StepLocal}, {Kind: msg.StepLocal, Name: "refund", Undo: undo, Err: &msg.Error{Message: "no refund"}}}
	w.Status, w.Marked = msg.WorkflowFailed, true
	return Read(w, []msg.Entry{{Steps: steps}}, nil)
}

func TestOnlyTheRunsOwnFailedCompensationKeepsItsRepairFromAnEarlierStep(t *testing.T) {
	const quoted = "sold out; compensation: no refund"
	const due = "the lock in step 1 cannot be kept; the compensation in step 3 (local refund) has failed, and is still due: finish the compensations in a new run"
	refund, cleanup := msg.Undo{From: 2, Number: 1}, msg.Undo{From: 2, Number: 1, Cleanup: true}
	for name, c := range map[string]struct {
		run     msg.Workflow
		undo    msg.Undo
		refused bool
	}{
		"recorded":            {msg.Workflow{Err: &msg.Error{Message: quoted, Compensations: msg.CompensationsFailed}}, refund, true},
		"in an older format":  {msg.Workflow{Err: &msg.Error{Message: quoted}}, refund, true},
		"a cleanup":           {msg.Workflow{Err: &msg.Error{Message: "sold out; cleanup: no refund"}}, cleanup, false},
		"in a child":          {msg.Workflow{Err: &msg.Error{Message: quoted, Compensations: msg.CompensationsFailedInChild}}, cleanup, false},
		"in an older child":   {msg.Workflow{Err: &msg.Error{Message: quoted}}, cleanup, false},
		"after its tail call": {msg.Workflow{Err: &msg.Error{Message: quoted, Compensations: msg.CompensationsFailed}, Next: msg.Ref{Kind: "next"}}, cleanup, false},
	} {
		l := refusedRefund(&c.run, c.undo)

		step, err := l.resolve(&c.run, msg.RestartForce)

		if c.refused && (err == nil || err.Message != due || l.ShownFailed() != 0) {
			t.Errorf("%s: got step %d, %v and the shown step %d; want the refusal %q", name, step, err, l.ShownFailed(), due)
		}
		if !c.refused && (step != 1 || err != nil) {
			t.Errorf("%s: got step %d and %v, want the step of the lock", name, step, err)
		}
	}
}
