package survey

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Waiting returns a page of the accepted messages and the activities.
func (r *Reader) Waiting(ctx context.Context, q msg.Survey) (*answer.WaitingPage, *msg.Error) {
	q.Subject = msg.SubjectWaiting
	p, err := r.page(ctx, q)
	if err != nil {
		return nil, err
	}
	items := make([]answer.Item, len(p.Rows))
	err = inParallel(len(items), requestsMax, func(n int) *msg.Error {
		items[n] = r.itemOf(ctx, &p.Rows[n])
		return nil
	})
	return &answer.WaitingPage{Coverage: r.Coverage(), Waiting: items, Total: p.Total, AsOf: p.asOf, Next: p.Cursor()}, err
}

func (r *Reader) itemOf(ctx context.Context, row *msg.Row) answer.Item {
	from, wait := row.Item, &row.Item.Pending
	item := answer.Item{
		Kind: row.Ref.Kind, Key: row.Ref.Key, ID: row.Name, Workflow: r.isWorkflow(row.Ref.Kind), Exists: from.Exists, Name: from.Handler,
		Sender: refText(from.Sender), Input: r.short(from.Input), Since: timeOf(row.Time),
		For: wait.Obstacle.String(), Due: timeOf(wait.Due), Reason: shorten(wait.Reason, messageBytesMax), Attempt: wait.Attempt,
	}

	item.Type = typeOfItem(from, item.Workflow)
	if from.Handler == msg.HandlerRun && (item.Workflow || item.Type == answer.ItemOutcome) {
		item.Name = ""
	}
	item.Request = item.Type == answer.ItemSignal && (wait.Obstacle == msg.ObstacleDeferred || r.isRequest(item.Kind, item.Name))
	r.unwrapItem(&item, from)

	// For an item that waits for a run which does not exist, the time is not when it is due, but when it expires.
	if wait.Obstacle == msg.ObstacleStart && !from.Exists {
		item.Due, item.Expires = item.Expires, item.Due
	}

	for _, h := range wait.Holders {
		item.Holders = append(item.Holders, answer.Target{Kind: h.Holder.Workflow.Kind, Key: h.Holder.Workflow.Key})
	}
	if wait.Err != nil {
		item.Error = new(errorOf(wait.Err))
	}
	if t := wait.Ticket; t != nil {
		item.Queued = &answer.QueuePlace{Queue: t.Queue, Key: t.Key}
	}

	switch held := r.stateOfAttempt(ctx, row); held.Obstacle {
	case msg.ObstacleWorker:
		item.For, item.Pool = held.Obstacle.String(), held.Reason
	case msg.ObstacleQueue:
		item.For = held.Obstacle.String()
	}
	return item
}

func (r *Reader) isRequest(workflow, name string) bool {
	k := r.kind(workflow)
	return k != nil && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool {
		return h.Replies && (h.Name == name || slices.Contains(h.Aliases, name))
	})
}

// stateOfAttempt asks the node about an attempt that runs for its partition: it may wait for a worker, or for room.
func (r *Reader) stateOfAttempt(ctx context.Context, row *msg.Row) (state msg.Pending) {
	if row.Item.Kind != msg.MessageActivityTask || row.Item.Pending.Obstacle != msg.ObstacleRuns {
		return state
	}
	id, _ := msg.ParseItemID(row.Name) // a partition has made it
	request := &msg.Request{Operation: msg.OperationPending, Target: row.Ref, Holder: msg.Holder{Workflow: row.Ref, Run: id.Run}, Steps: []msg.StepNumber{id.Step}}
	if found := r.Do(ctx, request).Pending; len(found) > 0 {
		state = found[0]
	}
	return state
}

var itemTypes = map[msg.MessageKind]string{
	msg.MessageCall: answer.ItemCall, msg.MessageDelete: answer.ItemCall, msg.MessageExists: answer.ItemCall, msg.MessageTailCall: answer.ItemCall,
	msg.MessageSignal: answer.ItemSignal, msg.MessageEventPrepare: answer.ItemEvent, msg.MessageLockRequest: answer.ItemLock,
	msg.MessageReply: answer.ItemOutcome, msg.MessageActivityOutcome: answer.ItemOutcome, msg.MessageCancel: answer.ItemCancellation,
	msg.MessageActivityTask: answer.ItemActivity, 0: answer.ItemRun,
}

func typeOfItem(item *msg.Item, ofWorkflow bool) string {
	switch known := cmp.Or(itemTypes[item.Kind], answer.ItemMessage); {
	case item.Sent:
		return answer.ItemSentActivity
	case ofWorkflow && item.Handler == msg.HandlerRun && (known == answer.ItemCall || known == answer.ItemMessage):
		return answer.ItemStart
	default:
		return known
	}
}

// EndItem ends the item with an id at an instance. The headers name the operator and the reason.
func (r *Reader) EndItem(ctx context.Context, target msg.Ref, id string, marks msg.Marks) *msg.Error {
	parsed, ok := msg.ParseItemID(id)
	if !ok {
		return msg.Invalid("the id is %.100q: want one from the list of waiting work, such as 17 or 17.1", id)
	}
	request := parsed.EndRequest(target)
	request.Marks = marks
	defer r.census.stale.Store(true)
	defer r.partialCensus.stale.Store(true)
	return r.config.Door.Do(ctx, request).Err
}
