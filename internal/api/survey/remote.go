package survey

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file sums up the requests to other applications (docs/design/calls-between-applications.md#the-calling-side).

// remoteOf returns the application to which the instances of a kind pass requests on, or nil.
func (r *Reader) remoteOf(kind string) *msg.Remote {
	if k := r.kind(kind); k != nil {
		return k.Remote
	}
	return nil
}

// applicationOf returns the name of remoteOf, or "".
func (r *Reader) applicationOf(kind string) string {
	if to := r.remoteOf(kind); to != nil {
		return to.Name
	}
	return ""
}

// isRemoteOutbox reports whether a kind is that of remote outboxes and remote pollers.
func (r *Reader) isRemoteOutbox(kind string) bool {
	return r.remoteOf(kind) != nil && !r.isWorkflow(kind)
}

// remotes returns the other applications.
func (r *Reader) remotes() (all []*msg.Remote) {
	kinds := r.config.Door.Describe().Kinds
	for n := range kinds {
		if kinds[n].Remote != nil && !kinds[n].IsRemoteChild() {
			all = append(all, kinds[n].Remote)
		}
	}
	return all
}

// ownTallies returns the tallies that count as the application's own. An ended remote child only repeats the outcome
// that its parent has got. Of remote outboxes, those that are parked and the dead letters remain, and remoteTroubles has
// their retries.
func (r *Reader) ownTallies(all []msg.Tally) []msg.Tally {
	if len(r.remotes()) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(t msg.Tally) bool {
		if r.isRemoteOutbox(t.Kind) {
			return t.Condition == msg.ConditionNone || t.Condition == msg.ConditionRetrying
		}
		return r.remoteOf(t.Kind) != nil && scan.Ended&(1<<t.Condition) != 0
	})
}

// withoutRemoteChildren returns the rows of an action without the remote children, unless it names their kind or a cause,
// which belongs to one kind. Their parents pass the action on. A terminated remote child could no longer cancel the remote
// run, and none can be restarted. An erasure does not come here, because it must find each copy of a value.
func (r *Reader) withoutRemoteChildren(q msg.Survey, rows []msg.Row) []msg.Row {
	if q.Subject != msg.SubjectRuns || q.Kind != "" || q.Cause != 0 {
		return rows
	}
	remoteChildren := map[string]bool{}
	kinds := r.config.Door.Describe().Kinds
	for n := range kinds {
		remoteChildren[kinds[n].Name] = kinds[n].IsRemoteChild()
	}
	return slices.DeleteFunc(rows, func(row msg.Row) bool { return remoteChildren[row.Ref.Kind] })
}

// remoteTroubles returns one trouble for each application to which requests are in doubt, and then one for each to which
// they are retried.
func (r *Reader) remoteTroubles(c *census) (troubles []answer.Trouble) {
	for _, troubleType := range []string{answer.TroubleInDoubt, answer.TroubleRemote} {
		for _, to := range r.remotes() {
			if trouble := r.remoteTrouble(c, to, troubleType); trouble.Count > 0 {
				troubles = append(troubles, trouble)
			}
		}
	}
	return troubles
}

// remoteTrouble returns the trouble of a type with an application. Its count may be 0.
func (r *Reader) remoteTrouble(c *census, to *msg.Remote, troubleType string) answer.Trouble {
	trouble := answer.Trouble{Type: troubleType, Kind: to.RemoteOutboxKind(), Application: to.Name, First: c.asOf.UTC(), Last: c.asOf.UTC()}
	wantsDoubts := troubleType == answer.TroubleInDoubt
	var texts scan.Sum
	for _, t := range c.Tallies {
		switch {
		case courier.IsDoubt(to, t.Handler) != wantsDoubts:
		case t.Kind == to.RemoteOutboxKind() && t.Condition == msg.ConditionRetrying:
			addRetries(&trouble, to, &t)

			// Deliveries and waits fail with the same texts.
			t.Handler = ""
			t.Cause = scan.CauseOf(t.Condition, msg.Ref{Kind: t.Kind}, "", t.Err)
			texts.Add(&msg.Findings{Tallies: []msg.Tally{t}})
		case t.Cause == 0 && t.Condition != msg.ConditionNone && isLive(t.Condition) && r.applicationOf(t.Kind) == to.Name:
			trouble.Waiting += t.Count
		}
	}

	// A request that waits for a permit is overdue, and is tried as soon as one is free.
	if trouble.NextTry.Before(c.asOf) {
		trouble.NextTry = time.Time{}
	}
	if wantsDoubts { // Its attempts send nothing.
		trouble.Attempts = 0
		trouble.NextTry = time.Time{}
	}
	if trouble.Count > 0 {
		addTexts(&trouble, texts.Tallies)
	}
	return trouble
}

func addRetries(trouble *answer.Trouble, to *msg.Remote, t *msg.Tally) {
	trouble.Count += t.Count
	trouble.Attempts += t.Attempts
	if due := timeOf(t.Due); t.Due > 0 && (trouble.NextTry.IsZero() || due.Before(trouble.NextTry)) {
		trouble.NextTry = due
	}

	// A wait may have begun days before its first failure.
	if courier.IsDelivery(to, t.Handler) && t.First.Std().Before(trouble.First) {
		trouble.First = t.First.Std()
	}
}

// addTexts gives a trouble the most frequent error of its tallies, and the texts of all if they are several.
func addTexts(trouble *answer.Trouble, tallies []msg.Tally) {
	sorting.Slice(tallies, func(a, b msg.Tally) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Cause, b.Cause)) })
	trouble.Error = errorOf(tallies[0].Err)
	if len(tallies) == 1 {
		return
	}
	for _, t := range tallies[:min(len(tallies), textsMax)] {
		trouble.Texts = append(trouble.Texts, answer.TroubleText{Count: t.Count, Message: errorOf(t.Err).Message})
	}
}

// unwrapItem is translate.UnwrapLetter for a message that waits, or the activity that delivers one.
func (r *Reader) unwrapItem(item *answer.Item, from *msg.Item) {
	if request, to := translate.EnclosedRequest(r.config.Door.Describe().Kinds, item.Kind, from.Handler, from.Input); to != nil {
		item.Remote = to
		item.Name = request.Subject
		item.Input = r.short(request.Input)
		item.Sender = refText(request.Sender)
	} else if r.isRemoteOutbox(item.Kind) { // The question of a remote poller has only the keys of starts.
		item.Input = ""
	}
}

// OldestRequest is the time since which a request has waited for the answer of an application.
type OldestRequest struct {
	Application string
	Since       msg.Time // 0 if no request waits
}

// OldestRequests returns the oldest open request for each other application. It reads the stored requests, so
// it is the same at each node and after a restart.
func (r *Reader) OldestRequests(ctx context.Context) ([]OldestRequest, *msg.Error) {
	if len(r.remotes()) == 0 {
		return nil, nil
	}
	return r.census.remoteOutboxes.result(ctx, r, (*Reader).findOldestRequests)
}

// findOldestRequests examines all remote outboxes. An outage may have left millions, so it keeps only one slice at a time.
func (r *Reader) findOldestRequests(ctx context.Context) (all []OldestRequest, examined int, _ *msg.Error) {
	for _, to := range r.remotes() {
		oldest := OldestRequest{Application: to.Name}
		note := func(sum *scan.Sum) {
			for _, row := range sum.Rows {
				if since := courier.OldestRequest(row.State.Root.Body); since > 0 {
					oldest.Since = min(cmp.Or(oldest.Since, since), since)
				}
			}
			sum.Rows = nil
		}

		for _, q := range courier.SurveysOfRemoteOutboxes(to, msg.DepthSummary) {
			sum, err := r.gatherWith(ctx, q, note)
			if err != nil {
				return nil, examined, err
			}
			examined += sum.Examined
		}
		all = append(all, oldest)
	}
	return all, examined, nil
}
