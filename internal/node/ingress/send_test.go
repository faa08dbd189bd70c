package ingress_test

import (
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// recorder is a waiter that records its replies.
type recorder struct{ replies []msg.Reply }

func (r *recorder) Answer(reply msg.Reply) { r.replies = append(r.replies, reply) }

func TestSendRepliesOnce(t *testing.T) {
	for name, operation := range map[string]msg.Operation{
		"one partition": msg.OperationCall, "all partitions": msg.OperationList, "what is parked": msg.OperationParked,
	} {
		p, w := now(msg.Reply{Found: true, Keys: []string{"k"}}), &recorder{}
		request := deposit()
		request.Operation, request.Limit = operation, 2
		same := *request
		want := openIngress(now(msg.Reply{Found: true, Keys: []string{"k"}})).Do(t.Context(), &same)
		abandon := openIngress(p).Send(request, w)
		if len(w.replies) != 1 || !reflect.DeepEqual(w.replies[0], want) {
			t.Errorf("%s: got %+v, want %+v once", name, w.replies, want)
		}
		if abandon(); name != "one partition" && p.commands()[len(p.commands())-1].Kind == msg.CommandLeave {
			t.Errorf("%s: a partition has received a CommandLeave after its reply", name)
		}
	}
}

func TestSendRepliesWithTheReasonOfARefusal(t *testing.T) {
	p, w := never(), &recorder{}
	request := deposit()
	request.Handler = "rob"
	openIngress(p).Send(request, w)()
	if len(w.replies) != 1 || w.replies[0].Err == nil || w.replies[0].Err.Code != msg.CodeNotFound || len(p.commands()) != 0 {
		t.Errorf("got %+v, and %d commands", w.replies, len(p.commands()))
	}
}

func TestAbandonedRequestsAreForgottenByTheirPartition(t *testing.T) {
	p, w := never(), &recorder{}
	request := deposit()
	openIngress(p).Send(request, w)()
	told := p.commands()
	if len(told) != 2 || told[1].Kind != msg.CommandLeave || told[1].Waiter != msg.Waiter(w) ||
		told[1].Request.Invocation != request.Invocation || told[1].partition != told[0].partition {
		t.Errorf("partitions have received %+v", told)
	}
}
