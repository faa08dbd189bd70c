//go:build integration

package node_test

// Goal: Close returns in time and reports unfinished work; all callers get a reply, and no
// goroutine remains. Method: the tests close nodes in every state in which Close could get
// stuck. TestMain checks for goroutines.

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestCloseFinishesAdmittedRequests(t *testing.T) {
	r := newRig(t).start()
	began, release := r.blockKey("slow")
	replies := make(chan msg.Reply, 2)
	go func() { replies <- r.do("slow", order{Write: "running", Send: map[string]string{"b": "sent"}}) }()
	<-began
	go func() { replies <- r.do("slow", order{Write: "queued"}) }()
	r.until("the request is queued", func() bool { return r.Stats(context.Background()).Partitions.Queued == 1 })
	closed := make(chan error, 1)
	go func() { closed <- r.Close(context.Background()) }()
	r.until("new requests are refused", func() bool {
		return r.Door().Do(context.Background(), &msg.Request{Operation: msg.OperationParked}).Err == ingress.ErrStopped
	})
	release()
	r.must(<-replies)
	r.must(<-replies)
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
	if err := r.Close(context.Background()); err != nil {
		t.Errorf("second call: %v", err)
	}
	_ = r.host.Close()
	r.start()
	if got := r.Recovery(); got.Records > 0 {
		t.Errorf("%d records were replayed, want a last checkpoint", got.Records)
	}
	if got := append(r.look("slow"), r.look("b")...); fmt.Sprint(got) != "[running queued sent]" {
		t.Errorf("got %v", got)
	}
	r.stop()
}

func TestCloseStopsWaitingWhenItsContextEnds(t *testing.T) {
	r := newRig(t).start()
	began, release := r.blockKey("stuck")
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.do("stuck", order{Write: "x"}) }()
	<-began
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
	defer cancel()
	err := r.Close(ctx)
	if err == nil || !strings.Contains(err.Error(), "1 unfinished handler") {
		t.Errorf("got %v, want an error about one handler", err)
	}
	r.wantCode(<-reply, msg.CodeUnavailable)
	_ = r.host.Close()
	release() // the handler returns after the node is closed
	r.start()
	if got := r.look("stuck"); len(got) > 0 {
		t.Errorf("got %v, want no result of a handler that returned after Close", got)
	}
	r.stop()
}

func TestCloseWithAnEndedContextReturnsAtOnce(t *testing.T) {
	r := newRig(t).start()
	began, release := r.blockKey("stuck")
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.do("stuck", order{Write: "x"}) }()
	<-began
	r.must(r.do("a", order{Write: "x"}))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := r.Close(ctx); err == nil {
		t.Error("got nil, want an error about unfinished work")
	}
	r.wantCode(<-reply, msg.CodeUnavailable)
	release()
	_ = r.host.Close()
	r.start()
	if got := r.look("a"); len(got) != 1 {
		t.Errorf("got %v, want the acknowledged word", got)
	}
	r.stop()
}

func TestCloseDoesNotWaitForAStuckMessage(t *testing.T) {
	t.Parallel()
	r := newRig(t).start()
	began, release := r.blockKey("stuck")
	r.must(r.do("a", order{Send: map[string]string{"stuck": "x"}}))
	<-began
	if err := r.Close(context.Background()); err == nil || !strings.Contains(err.Error(), "1 unfinished handler") {
		t.Errorf("got %v, want an error about one handler", err)
	}
	_ = r.host.Close()
	release()
	r.start()
	r.written("stuck", 1)
	if got := r.Recovery(); got.Records > 2*rigPartitions || got.Interrupted > 0 {
		t.Errorf("got %+v, want a last checkpoint and no attempt counted", got)
	}
	r.stop()
}

// TestCloseStopsEndlessMessages closes a node with two entities that endlessly send to each
// other.
func TestCloseStopsEndlessMessages(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	endless := &endless{script: r.script, turns: make(chan struct{}, 1)}
	if err := r.startAs(endless); err != nil {
		t.Fatal(err)
	}
	r.must(r.do("ping", order{}))
	<-endless.turns
	r.stop()
	for len(endless.turns) > 0 {
		<-endless.turns
	}
	if err := r.startAs(endless); err != nil {
		t.Fatal(err)
	}
	// The frame that was open during the last publication is read again, however many records it has.
	if got := r.Recovery(); got.Frames > rigPartitions {
		t.Errorf("%d frames were replayed, want a last publication", got.Frames)
	}
	<-endless.turns // the entities continue
	r.crash()
}

type endless struct {
	*script
	turns chan struct{}
}

func (e *endless) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	select {
	case e.turns <- struct{}{}:
	default:
	}
	other := map[string]string{"ping": "pong", "pong": "ping"}[t.Message.Target.Key]
	return &msg.Outcome{Run: t.Run, Sends: []msg.Outgoing{{Target: msg.Ref{Kind: "cell", Key: other}, Handler: "do"}}}
}

func TestCloseDoesNotWaitForLaterTimersAndRetries(t *testing.T) {
	r := newRig(t)
	r.config.Limits = engine.Limits{RetryDelay: time.Hour}
	r.start()
	r.must(r.do("a", order{Remind: "later", In: time.Hour}))
	r.must(r.request(&msg.Request{Operation: msg.OperationSubmit, Target: msg.Ref{Kind: "cell", Key: "b"}, Handler: "do", Payload: payload(order{Panic: true})}))
	r.until("the message waits for its second attempt", func() bool {
		s := r.Stats(context.Background()).Partitions
		return s.Panics == 1 && s.Queued == 1
	})
	began := time.Now()
	r.stop()
	if took := time.Since(began); took > 900*time.Millisecond {
		t.Errorf("stopping took %v", took)
	}
}

func TestStatsReturnsWhileTheNodeWorksAndCloses(t *testing.T) {
	r := newRig(t).start()
	var wait sync.WaitGroup
	for n := range 8 {
		wait.Go(func() {
			for range 200 {
				r.Stats(context.Background())
			}
		})
		wait.Go(func() {
			for range 50 {
				r.do(fmt.Sprint(n), order{Write: "x"})
			}
		})
	}
	r.stop()
	wait.Wait()
	r.Stats(context.Background())
}

func TestStatsCountTurnsRecordsAndRequests(t *testing.T) {
	r := newRig(t)
	r.config.Loops = 3
	r.start()
	began, release := r.blockKey("slow")
	for n := range 20 {
		r.must(r.do(fmt.Sprint(n), order{Write: "x", Send: map[string]string{fmt.Sprint("to-", n): "y"}}))
		r.look(fmt.Sprint(n))
	}
	r.settled()
	s := r.Stats(context.Background())
	r.until("the records of acknowledgements are durable", func() bool {
		s = r.Stats(context.Background())
		return s.Log.Durable == s.Log.Appended
	})
	if p := s.Partitions; p.Entities != 40 || p.Turns != 40 || p.Reads != 20 || p.OutboxMessages != 0 {
		t.Errorf("got %+v, want 40 entities, 40 turns, 20 reads and no messages", p)
	}
	if l := s.Log; l.Records != s.Loops.Records || l.Frames == 0 || l.Durable != l.Appended || l.Records < 40 || l.SyncSeconds <= 0 {
		t.Errorf("got %+v for the log and %+v for the loops, want equal numbers of records, all durable", l, s.Loops)
	}
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.do("slow", order{}) }()
	<-began
	if s := r.Stats(context.Background()); s.Inflight != 1 || s.Partitions.Running != 1 {
		t.Errorf("got %d requests and %d turns, want one of each", s.Inflight, s.Partitions.Running)
	}
	release()
	r.must(<-reply)
	r.stop()
	if s := r.Stats(context.Background()); s.Loops.Checkpoints == 0 || s.Inflight != 0 {
		t.Errorf("got %+v after closing, want the last checkpoints", s.Loops)
	}
}

func (*endless) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "nothing here")
}
