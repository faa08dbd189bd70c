package repartition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// asker begins the key of a run that calls "keep" at the note with the rest of its key, and returns the reply.
const asker = "ask "

func askerTurn(t *msg.Turn) *msg.Outcome {
	if d := t.Deliveries[0]; d.Step > 0 {
		return &msg.Outcome{Ended: true, Output: d.Payload, Err: d.Err}
	}
	key := strings.TrimPrefix(t.Message.Target.Key, asker)
	return &msg.Outcome{Sends: []msg.Outgoing{{Target: note(key), Handler: "keep", Step: 1}}}
}

// Goal: a late reply reaches its run or its client, however often the partitions have changed since the request.
// Method: notes store the addresses before, between or after the moves, and each replies with its own key.
func TestLateRepliesReachTheirCallersAfterMoves(t *testing.T) {
	for _, sizes := range [][]int{{4, 7}, {4, 128}, {16, 3}, {8, 3, 8}, {16, 5, 7, 2, 9}} {
		for before := range sizes {
			t.Run(fmt.Sprint(sizes, " stored after ", before), func(t *testing.T) { replyAfterMoves(t, sizes, before) })
		}
	}
}

// replyAfterMoves makes a number of its moves while the requests are on their way.
func replyAfterMoves(t *testing.T, sizes []int, early int) {
	r := newRig(t, 1, sizes[0])
	awaited := map[msg.Ref]msg.InvocationID{} // by note
	for n := range 8 {
		direct, asked := note(fmt.Sprint("c", n)), note(fmt.Sprint("r", n))
		awaited[direct] = r.request(msg.Request{Operation: msg.OperationSubmit, Target: direct, Handler: "keep"}).reply.Invocation
		awaited[asked] = r.request(msg.Request{Operation: msg.OperationSubmit, Target: flow(asker + asked.Key), Handler: msg.HandlerRun}).reply.Invocation
	}
	for _, size := range sizes[1 : 1+early] {
		r.move(size)
	}
	r.work(400)
	for _, size := range sizes[1+early:] {
		r.move(size)
	}
	for n := range 8 {
		for _, key := range []string{fmt.Sprint("c", n), fmt.Sprint("r", n)} {
			r.request(msg.Request{Target: note(key), Handler: "answer", Payload: body(key)})
		}
	}
	r.work(400)
	for ref, id := range awaited {
		if got := r.resultOf(id); got != ref.Key {
			t.Errorf("the caller of %v got %q, want %q", ref, got, ref.Key)
		}
	}
}

// resultOf asks all partitions for a result, as the ingress does.
func (r *rig) resultOf(id msg.InvocationID) (result string) {
	for n := range r.partitions {
		c := new(caller)
		r.step(command{msg.Partition(n), msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationResult, Invocation: id}, Waiter: c}})
		result += string(c.reply.Payload.Body)
	}
	return result
}
