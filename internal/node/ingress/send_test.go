package ingress_test

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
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

// counter is a deterministic source of bytes.
type counter struct{ next byte }

func (c *counter) Read(b []byte) (int, error) {
	for n := range b {
		c.next++
		b[n] = c.next
	}
	return len(b), nil
}

func TestConnUsesTheClockAndRandomnessOfItsConfig(t *testing.T) {
	door := always(msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "not now")})
	clock := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	var slept []time.Duration
	conn := ingress.NewConnWith(ingress.ConnConfig{
		Door: door, Sessions: client.NewSessionsFrom(&counter{}), Now: func() time.Time { return clock },
		Sleep: func(_ context.Context, d time.Duration) bool {
			clock, slept = clock.Add(d), append(slept, d)
			return true
		},
		Jitter: func(below time.Duration) time.Duration { return below / 2 },
	})
	_, err := conn.Invoke(t.Context(), client.Request{Operation: client.Submit, Kind: "account", Key: "k", Handler: "deposit", Delay: time.Hour})
	if err == nil {
		t.Fatal("got no error")
	}
	first := door.asked[0]
	if want := msg.SessionID([]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}); first.Identity.Session != want {
		t.Errorf("got session %x, want %x", first.Identity.Session, want)
	}
	if want := msg.TimeOf(time.Date(2100, 1, 1, 1, 0, 0, 0, time.UTC)); first.NotBefore != want {
		t.Errorf("the request is delayed until %v, want %v", first.NotBefore.Std(), want.Std())
	}
	if !slices.Equal(slept[:3], []time.Duration{7500 * time.Microsecond, 15 * time.Millisecond, 30 * time.Millisecond}) {
		t.Errorf("the pauses are %v", slept)
	}
	if waited := clock.Sub(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)); waited < time.Minute || waited > time.Minute+time.Second {
		t.Errorf("retries ended after %v, want a minute", waited)
	}
}
