package pending

import (
	"context"
	"fmt"
	"reflect"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: a page has exactly the steps without an outcome, however many there are.
// Method: written journals, and a server that counts its requests.

// fakeServer returns the given states of steps, and counts its requests.
type fakeServer struct {
	states map[msg.StepNumber]msg.Pending
	asked  int
}

func (*fakeServer) Describe() program.Description {
	return program.Description{Kinds: []msg.Kind{{Name: "order", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: "approve", Mode: msg.ModeSignal}}}}}
}

func (s *fakeServer) Do(_ context.Context, r *msg.Request) (reply msg.Reply) {
	s.asked++
	for _, step := range r.Steps {
		if x, ok := s.states[step]; ok {
			x.Step = step
			reply.Pending = append(reply.Pending, x)
		}
	}
	return reply
}

func lines(l List) (steps []string) {
	for _, s := range l.Steps {
		steps = append(steps, fmt.Sprint(s.Step, " ", s.Kind, " ", s.Name))
	}
	return steps
}

var running = &msg.Workflow{Run: 4, Status: msg.WorkflowRunning}

func TestOnlyStepsWithoutAnOutcomeArePending(t *testing.T) {
	journal := []msg.Entry{
		{Steps: []msg.Step{
			{Kind: msg.StepLocal, Name: "price"}, {Kind: msg.StepActivity, Name: "pay"}, {Kind: msg.StepActivity, Name: "stopped"},
			{Kind: msg.StepSend, Name: "order/7 approve"}, {Kind: msg.StepSend, Name: "mail"}, {Kind: msg.StepSend, Name: "stock/a b put"},
			{Kind: msg.StepCall, Name: "stock/a b take"}, {Kind: msg.StepPatch, Name: "new"}, {Kind: msg.StepPromise},
		}, AwaitsSignals: []string{"old"}},
		{Deliveries: []msg.Delivery{{Kind: msg.DeliveryOutcome, Step: 9}}, AwaitsSignals: []string{"approve"}},
	}
	server := &fakeServer{states: map[msg.StepNumber]msg.Pending{2: {Attempt: 3}}}
	got := Of(t.Context(), server, msg.Ref{Kind: "order", Key: "1"}, running, journal, Page{Limit: 10})
	want := []string{"2 activity pay", "6 send put", "7 call take", "0 signal approve"}
	if !reflect.DeepEqual(lines(got), want) || got.Total != len(want) || got.Next != 0 {
		t.Errorf("got %q of %d, then %d, want %q", lines(got), got.Total, got.Next, want)
	}
	if target := got.Steps[2].Target; target.Key != "a b" {
		t.Errorf("got target %+v, want the whole key", target)
	}
	if ended := Of(t.Context(), server, msg.Ref{}, &msg.Workflow{Status: msg.WorkflowCompleted}, journal, Page{Limit: 10}); ended.Total != 0 {
		t.Errorf("got %+v of a run that has ended", ended)
	}
}

func TestPageRequestsOnlyTheStatesOfItsOwnSteps(t *testing.T) {
	const open = 50_000
	journal := []msg.Entry{{Steps: make([]msg.Step, open)}}
	for n := range journal[0].Steps {
		journal[0].Steps[n] = msg.Step{Kind: msg.StepCall, Name: "stock/a take"}
	}
	server := &fakeServer{}
	after, pages := msg.StepNumber(0), 0
	for ; pages == 0 || after > 0; pages++ {
		list := Of(t.Context(), server, msg.Ref{Kind: "order", Key: "1"}, running, journal, Page{After: after, Limit: 10_000})
		if list.Total != open || len(list.Steps) != 10_000 || list.Steps[0].Step != uint64(after)+1 {
			t.Fatalf("after %d: got %d of %d steps", after, len(list.Steps), list.Total)
		}
		after = list.Next
	}
	if pages != 5 || server.asked != open+pages {
		t.Errorf("got %d pages and %d requests, want 5 and one for each page and step", pages, server.asked)
	}
}

func TestPageOfAWideRunCopiesNoOtherSteps(t *testing.T) {
	const open, bytesMax = 100_000, 1 << 20
	for _, kind := range []msg.StepKind{msg.StepTimer, msg.StepCall} {
		journal := []msg.Entry{{Steps: make([]msg.Step, open)}}
		for n := range journal[0].Steps {
			journal[0].Steps[n].Kind = kind
		}
		server := &fakeServer{states: map[msg.StepNumber]msg.Pending{1: {}}}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		list := Of(t.Context(), server, msg.Ref{Kind: "order", Key: "1"}, running, journal, Page{Limit: 1, Notable: true})
		runtime.ReadMemStats(&after)
		if bytes := after.TotalAlloc - before.TotalAlloc; bytes > bytesMax || list.Total != open || list.Next != 1 {
			t.Errorf("%s: got %d steps and the next after %d with %d bytes, want %d, 1 and at most %d", kind, list.Total, list.Next, bytes, open, bytesMax)
		}
	}
}

// withoutQueues is a server whose queues never answer.
type withoutQueues struct{ *fakeServer }

func (s withoutQueues) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if r.Target.Kind != msg.QueueKind {
		return s.fakeServer.Do(ctx, r)
	}
	<-ctx.Done()
	return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "away")}
}

func TestQueueThatIsAwayDelaysAPageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waits := msg.Pending{Ticket: &msg.Ticket{Claim: msg.Claim{Queue: "mail", Key: "acme"}}}
		server := withoutQueues{&fakeServer{states: map[msg.StepNumber]msg.Pending{1: waits, 2: waits}}}
		journal, began := []msg.Entry{{Steps: []msg.Step{{Kind: msg.StepActivity}, {Kind: msg.StepActivity}}}}, time.Now()
		got := Of(t.Context(), server, msg.Ref{Kind: "order", Key: "1"}, running, journal, Page{Limit: 10})
		if place := got.Steps[1].Queued; time.Since(began) != placeWaitMax || place.Queue != "mail" || place.Key != "acme" {
			t.Errorf("got %+v after %v, want the queue and the key after %v", place, time.Since(began), placeWaitMax)
		}
	})
}
