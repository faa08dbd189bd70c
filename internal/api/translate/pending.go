package translate

import (
	"context"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// pendingPage returns the page of pending steps for the parameters of a request. Both
// may be zero.
func pendingPage(after string, limit int) (page pending.Page, err *msg.Error) {
	if page.Limit, err = pageLimit(limit); err != nil {
		return page, err
	}
	if after == "" {
		return page, nil
	}
	number, parseErr := strconv.ParseUint(after, 10, 64)
	if parseErr != nil {
		return page, msg.Invalid("after is %.100q, want the pending_next of the previous page", after)
	}
	page.After = msg.StepNumber(number)
	return page, nil
}

// decodeJournal decodes the entries of a journal for an answer. Their payloads point into the stored entries.
func decodeJournal(stored [][]byte) ([]msg.Entry, *msg.Error) {
	journal := make([]msg.Entry, len(stored))
	for n, item := range stored {
		if err := journal[n].DecodeShared(item); err != nil {
			return nil, unreadableEntry(n, err)
		}
	}
	return journal, nil
}

func unreadableEntry(place int, err error) *msg.Error {
	return msg.Errorf(msg.CodeFailed, "entry %d of the journal: %v", place, err)
}

// pendingSteps returns a page of the steps of a run that have no outcome yet. The reply
// is that to a Describe or History request.
func pendingSteps(ctx context.Context, d Door, target msg.Ref, reply *msg.Reply, page pending.Page) (steps answer.Pending[client.PendingStep], err *msg.Error) {
	if reply.Workflow == nil || reply.Workflow.Status.Ended() {
		return steps, nil
	}
	stored, _ := storedEntries(reply.State)

	// A poll of a wide run's status must not hold its whole decoded journal, which is larger than the run.
	var entry msg.Entry
	journal := func(yield func(*msg.Entry) bool) {
		for n := 0; n < len(stored) && err == nil; n++ {
			if failure := entry.DecodeShared(stored[n]); failure != nil {
				err = unreadableEntry(n, failure)
			} else if !yield(&entry) {
				return
			}
		}
	}
	list := pending.OfEntries(ctx, d, target, reply.Workflow, journal, page)
	if err != nil {
		return steps, err
	}
	if len(list.Steps) == 0 && list.Next == 0 {
		return steps, nil
	}
	addHeartbeats(&list)
	steps.Notable = list.Notable
	steps.PendingSteps, steps.PendingTotal = append([]client.PendingStep{}, list.Steps...), list.Total // [] rather than null
	if list.Next > 0 {
		steps.PendingNext = strconv.FormatUint(uint64(list.Next), 10)
	}
	return steps, nil
}
