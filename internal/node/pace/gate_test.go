package pace_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/pace"
	"github.com/holdfast-io/holdfast/internal/node/pace/pacetest"
)

// Goal: the invariants of a gate. Method: callers and a node that does a turn in each millisecond, in virtual time.

const capacity = 1000 // turns a second

type node struct {
	*pace.Gate
	queue   *pace.AdmissionQueue
	handler string // that stream calls
	turns   chan queuedTurn
	callers sync.WaitGroup

	mu      sync.Mutex
	arrived []*msg.Request
	counts  map[string]int
}

type queuedTurn struct {
	turn  *msg.Turn
	since time.Time
}

type caller chan msg.Reply

func (c caller) Answer(r msg.Reply) { c <- r }

func withNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		kind := msg.Kind{Name: "order", Handlers: []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}, {Name: "get", Mode: msg.ModeRead}}}
		n := &node{Gate: pace.NewGate([]msg.Kind{kind}, pacetest.New(1), slog.New(slog.DiscardHandler)), turns: make(chan queuedTurn, 1<<16), counts: map[string]int{}}
		n.queue, n.handler = n.AdmissionQueue(kind.Name), "add"
		var working sync.WaitGroup
		working.Go(n.work)
		test(t, n)
		n.callers.Wait()
		n.Stop()
		close(n.turns)
		working.Wait()
	})
}

func (n *node) work() {
	for next := range n.turns {
		n.queue.Waited(time.Since(next.since))
		n.queue.Taken()
		time.Sleep(time.Second / capacity)
		n.queue.Took(time.Second / capacity)
		if next.turn.Awaited {
			next.turn.Waiter.Answer(msg.Reply{})
		} else {
			n.count(next.turn.Message.Handler)
		}
	}
}

func (n *node) Release(t *msg.Turn) {
	n.queue.Queued(t)
	n.turns <- queuedTurn{t, time.Now()}
}

func (n *node) Command(_ msg.Partition, c msg.Command) {
	switch {
	case c.Shed:
		c.Waiter.Answer(msg.Reply{Err: msg.Overloaded()})
	case c.Kind == msg.CommandRequest && c.Request.Deadline > 0 && c.Request.Deadline < msg.TimeOf(time.Now()):
		c.Waiter.Answer(msg.Reply{Err: msg.Errorf(msg.CodeDeadlineExceeded, "the deadline has passed")})
	case c.Kind == msg.CommandRequest:
		n.mu.Lock()
		n.arrived = append(n.arrived, c.Request)
		n.mu.Unlock()
		n.Release(&msg.Turn{Awaited: true, Waiter: c.Waiter})
	}
}

func (n *node) offer(c msg.Command) {
	if n.IsOpen() || !n.Take(n, 0, &c, msg.TimeOf(time.Now())) {
		n.Command(0, c)
	}
}

func (n *node) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[what]++
}

// takeCounts returns the results since its last call.
func (n *node) takeCounts() map[string]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := n.counts
	n.counts = map[string]int{}
	return counts
}

func update(key any) *msg.Request {
	return &msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: "order", Key: fmt.Sprint(key)}, Handler: "add"}
}

// send makes a request, and returns the function that waits for its result.
func (n *node) send(r *msg.Request, patience time.Duration, tells bool) (wait func() string) {
	if tells {
		r.Deadline = msg.TimeOf(time.Now().Add(patience))
	}
	reply := make(caller, 1)
	n.offer(msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: reply})
	return func() string {
		select {
		case got := <-reply:
			if got.Err != nil {
				return "refused"
			}
			return "served"
		case <-time.After(patience):
			n.offer(msg.Command{Kind: msg.CommandLeave, Request: r, Waiter: reply})
			return "late"
		}
	}
}

// stream sends calls whose callers leave after two seconds, and returns the results of that time.
func (n *node) stream(rate, seconds int, tells bool) map[string]int {
	for range rate * seconds {
		r := update(time.Now().UnixNano())
		r.Handler = n.handler
		wait := n.send(r, 2*time.Second, tells)
		n.callers.Go(func() { n.count(wait()) })
		time.Sleep(time.Second / time.Duration(rate))
	}
	return n.takeCounts()
}

func TestRushIsServedNearCapacityAndEnds(t *testing.T) {
	for _, tells := range []bool{true, false} {
		withNode(t, func(t *testing.T, n *node) {
			n.stream(2*capacity, 5, tells)
			patient := n.send(update("patient"), 20*time.Second, tells)
			n.callers.Go(func() { n.count("patient " + patient()) })
			got := n.stream(2*capacity, 15, tells)
			if got["served"] < 15*capacity*9/10 || got["patient served"] != 1 {
				t.Errorf("deadlines %v: got %v, want 90%% of the capacity, and the patient caller", tells, got)
			}
			if tells && got["refused"] < 9*got["late"] || !tells && got["refused"] > 0 {
				t.Errorf("deadlines %v: got %v, want refusals for just the calls with deadlines", tells, got)
			}
			n.stream(capacity/2, 3, tells)
			if got := n.stream(capacity/2, 2, tells); len(got) != 1 || !n.IsOpen() || n.Stats()[0].Shedding {
				t.Errorf("deadlines %v: got %v and %+v after the rush, want an open gate", tells, got, n.Stats())
			}
		})
	}
}

func TestScriptIsRefusedOnlyForAWhileAfterATimeout(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		end := time.Now().Add(25 * time.Second)
		for key := range capacity * 3 / 2 { // each waits for 1.5 of its 2 s
			n.callers.Go(func() {
				for time.Now().Before(end) {
					n.count(n.send(update(key), 2*time.Second, true)())
				}
			})
		}
		time.Sleep(5 * time.Second)
		if got := n.takeCounts(); len(got) != 1 {
			t.Errorf("got %v from delay alone, want all served", got)
		}
		n.send(update("hasty"), 1400*time.Millisecond, true)()
		time.Sleep(10 * time.Second)
		if got := n.takeCounts(); got["refused"] == 0 {
			t.Errorf("got %v after a timeout, want refusals", got)
		}
		n.callers.Wait()
		if got := n.takeCounts(); len(got) != 1 {
			t.Errorf("got %v long after the timeout, want all served", got)
		}
	})
}

func TestRequestsOfAKeyKeepTheirOrderInARush(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		for number := range 16 * capacity {
			r := update(number * number % 4099)
			r.Limit = number
			if number%50 == 0 {
				r.Operation = msg.OperationSubmit
			}
			wait := n.send(r, time.Second, number%2 == 0)
			n.callers.Go(func() { n.count(wait()) })
			time.Sleep(time.Second / capacity / 2)
		}
		n.callers.Wait()
		n.Stop()
		last := map[msg.Ref]int{}
		for _, r := range n.arrived {
			if before, known := last[r.Target]; known && before >= r.Limit {
				t.Errorf("request %d of %v has come after %d", r.Limit, r.Target, before)
			}
			last[r.Target] = r.Limit
		}
		if got := n.takeCounts(); got["refused"] == 0 {
			t.Errorf("got %v, want refusals", got)
		}
	})
}

func TestCallsStartsAndWakeUpsTakeTurns(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		for entries, name := range []string{"start", "wake"} {
			for range 5000 {
				if turn := (&msg.Turn{Entries: uint32(entries), Message: &msg.Message{Handler: name}}); !n.queue.Hold(n, turn) {
					n.Release(turn)
				}
			}
		}
		first := n.stream(2*capacity, 2, true)
		if min(first["start"], first["wake"], first["served"]) < 2*capacity/6 {
			t.Errorf("got %v, want a sixth of the turns for each", first)
		}
		time.Sleep(time.Minute)
		if rest := n.takeCounts(); first["start"]+rest["start"] != 5000 || first["wake"]+rest["wake"] != 5000 {
			t.Errorf("got %v and %v, want each turn once", first, rest)
		}
	})
}

func TestPacedKindTricklesWhileReadsPassAndStopReleasesAll(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.SetPaced([]string{"order"})
		for key := range 100 {
			n.send(update(key), time.Hour, false)
		}
		read := update(99)
		read.Handler = "get"
		if got := n.send(read, 10*time.Millisecond, false)(); got != "served" {
			t.Errorf("the read is %s, want it served", got)
		}
		time.Sleep(time.Second + 100*time.Millisecond) // between the fourth release and the fifth
		if got, want := n.Stats(), []pace.Stats{{Kind: "order", Calls: 96}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		n.Stop()
		if len(n.arrived) != 101 || !n.IsOpen() {
			t.Errorf("%d requests have arrived after Stop, want 101", len(n.arrived))
		}
	})
}
