package console

import (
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
}

// sharedReason stands for the errors whose messages differ only in ids and numbers.
type sharedReason struct {
	Code, Message string // of the first subject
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
	f.addReason(subject, failure.Code, failure.Message)
	f.IsUnknown = failure.isUnknown && len(p.calls) == 1 && p.bulk == nil
}

// addBulk counts the failures of an action on all that match.
func (f *failures) addBulk(bulk *answer.Bulk) {
	for _, row := range bulk.Failures {
		f.addReason(row.Kind+"/"+row.Key, row.Error.Code, row.Error.Message)
	}

	unlisted := bulk.Failed - len(bulk.Failures)
	f.Unlisted += unlisted
	f.Failed += unlisted
}

func (f *failures) addReason(subject, code, message string) {
	cause := scan.CauseOf(msg.ConditionFailed, msg.ParseRef(subject), "", &msg.Error{Code: code, Message: message})
	at := slices.IndexFunc(f.Reasons, func(r sharedReason) bool { return r.cause == cause })
	if at < 0 {
		at = len(f.Reasons)
		f.Reasons = append(f.Reasons, sharedReason{Code: code, Message: message, cause: cause})
	}

	f.Failed++
	f.Reasons[at].Count++
	if subject != "" {
		f.Reasons[at].Subjects = append(f.Reasons[at].Subjects, subject)
	}
}
