package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// failures counts the rows on which an action fails, by reason.
type failures struct {
	Failed   int
	Reasons  []sharedReason // in the order of their first rows
	Unlisted int            // of Failed: the server describes only the first failures of an action on all that match

	IsUnknown bool // the only request of the action may have taken effect

	// Nothing is decided about that request, so its next try needs the same idempotency key. An earlier one may have taken effect.
	isUndecided bool
}

// sharedReason stands for the errors whose messages differ only in ids and numbers.
type sharedReason struct {
	Code, Message string // of the first subject
	RunPage       string // as in problem
	Count         int
	Subjects      []string // none if the action has only one

	cause msg.Cause
}

// addCall counts the error of a call of a plan.
func (f *failures) addCall(p *plan, index int, err error) {
	var subject string
	if len(p.calls) > 1 {
		subject = p.Subjects[index]
	}
	failure := problemOf(err)
	f.addReason(subject, failure)
	if len(p.calls) == 1 && p.bulk == nil {
		f.IsUnknown, f.isUndecided = failure.isUnknown, failure.isUnknown || failure.isRetryable
	}
}

// addBulk counts the failures of an action on all that match.
func (f *failures) addBulk(bulk *answer.Bulk) {
	for _, row := range bulk.Failures {
		f.addReason(row.Kind+"/"+row.Key, &problem{Code: row.Error.Code, Message: row.Error.Message})
	}

	unlisted := bulk.Failed - len(bulk.Failures)
	f.Unlisted += unlisted
	f.Failed += unlisted
}

func (f *failures) addReason(subject string, p *problem) {
	cause := scan.CauseOf(msg.ConditionFailed, msg.ParseRef(subject), "", &msg.Error{Code: p.Code, Message: p.Message})
	at := slices.IndexFunc(f.Reasons, func(r sharedReason) bool { return r.cause == cause })
	if at < 0 {
		at = len(f.Reasons)
		f.Reasons = append(f.Reasons, sharedReason{Code: p.Code, Message: p.Message, RunPage: p.RunPage, cause: cause})
	}

	f.Failed++
	f.Reasons[at].Count++
	if subject != "" {
		f.Reasons[at].Subjects = append(f.Reasons[at].Subjects, subject)
	}
}

// runReplaced returns the refusal of an action on a run that is no longer the present one.
func runReplaced(t target) *problem {
	return &problem{
		Status: http.StatusConflict, Code: msg.CodeConflict, RunPage: ui("workflows", t.kind, t.key),
		Message: "this run of " + t.String() + " was replaced by a later one",
	}
}

// hasReplacedRun reports whether a reason is one of runReplaced.
func (f *failures) hasReplacedRun() bool {
	return slices.ContainsFunc(f.Reasons, func(r sharedReason) bool { return r.RunPage != "" })
}

// explainConflict returns runReplaced for the conflict of a call whose run has gone since the question, and else the error.
// The server's message has numbers of runs, which no page shows.
func (v *visit) explainConflict(p *plan, index int, err error) error {
	if !hasStatus(err, http.StatusConflict) || p.Shown.Preconditions == nil || !p.Shown.Preconditions[index].Has("run") {
		return err
	}

	t := targetOf(url.Values{"target": v.r.Form["target"][index:]})
	var present stepPage
	if v.api.get(set(v1("workflows", t.kind, t.key, "steps"), "limit", 1), &present) != nil {
		return err
	}
	isSameLoop := present.LaterPass && slices.ContainsFunc(p.Shown.Starts, present.StartedAt.Equal)
	if isSameLoop && !p.repeats || fmt.Sprint(present.Run) == p.Shown.Preconditions[index].Get("run") { // only a restart tells passes apart
		return err
	}
	return runReplaced(t)
}
