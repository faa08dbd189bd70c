package object

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
	"github.com/holdfast-io/holdfast/replica/sim"
)

type counter = Object[int, int, int]

var counters = replica.NewSystem(func(c *replica.Context, deliver func(Reply[int])) *counter {
	return New(c, func(sum *int, n int) int { *sum += n; return *sum }, func(sum *int, _ int) int { return *sum }, deliver)
}, (*counter).Ask)

// TestRepeatedCommandsRunOnceAndReadsSeeThem has a client that adds 1 and repeats at all nodes,
// so each result must equal its number.
func TestRepeatedCommandsRunOnceAndReadsSeeThem(t *testing.T) {
	s := sim.Scenario[Request[int], Reply[int]]{System: counters, Calm: 3 * time.Second}
	s.Faults = replica.Faults{Crashes: 3, PowerLosses: 1, Cuts: 3, Loss: 0.1, Repetition: 0.2, Reordering: 0.1}
	s.Prepare = func(w *sim.World[Request[int], Reply[int]]) {
		done, turn, floors := 0, replica.ID(0), map[string]int{}
		w.Every(50*time.Millisecond, func() {
			turn++
			floors[turn.String()] = done
			w.Ask(turn%3+1, Request[int]{Client: turn.String()})
			w.Ask(turn%3+1, Request[int]{Client: "writer", Number: uint64(done + 1), Command: 1})
		})
		w.OnDeliver = func(_ replica.ID, r Reply[int]) {
			if r.Error == "" && r.Number > 0 && r.Result != int(r.Number) || r.Result < floors[r.Client] {
				w.Fail(fmt.Errorf("got %+v after %d commands", r, done))
			}
			done = max(done, int(r.Number))
		}
		w.Check = func(h replica.History[Reply[int]]) error {
			if h.Quiet && done < 20 {
				return fmt.Errorf("%d commands are done, want 20", done)
			}
			return nil
		}
	}
	if err := s.Search(fulltest.Count(5, 40)); err != nil {
		t.Error(err)
	}
}

func TestInvalidRequestsGetAnError(t *testing.T) {
	w := sim.New(counters, sim.Config{})
	for i, c := range []struct {
		request Request[int]
		want    string
	}{
		{Request[int]{"a", 2, 5, 0}, "{a 2 5  3}"},
		{Request[int]{"a", 1, 5, 0}, "higher Number"},
		{Request[int]{"", 1, 5, 0}, "invalid Client"},
		{Request[int]{"a", 3, 5, 2}, "another Since"},
		{Request[int]{"b", 1, 5, 7}, "in the future"},
		{Request[int]{}, "{ 0 5  6}"},
	} {
		w.Ask(1, c.request)
		if err := w.Run(time.Second); err != nil || !strings.Contains(fmt.Sprint(w.History().Delivered[0][i:]), c.want) {
			t.Fatalf("%v: got %v, %v, want %q", c.request, w.History().Delivered[0], err, c.want)
		}
	}
}

func TestRemovalKeepsAMajorityThatRuns(t *testing.T) {
	w := sim.New(counters, sim.Config{})
	run := func() {
		if err := w.Run(5 * time.Second); err != nil {
			t.Fatal(err)
		}
	}
	run()
	id := w.Root(1).(*counter).Leader()
	lost, other := id%3+1, (id+1)%3+1
	w.Crash(lost)
	run()
	leader := w.Root(id).(*counter)
	for _, m := range []raft.Member{{ID: other, Role: raft.Removed}, {ID: other, Role: raft.Learner}, {ID: id, Role: raft.Removed}} {
		if err := leader.Change(m); err == nil || !strings.Contains(err.Error(), "1 of 2 voters would run") {
			t.Errorf("%+v: got %v, want a refusal", m, err)
		}
	}
}

// Releases differ in the words of their errors, so their nodes agree only if no error is stored.
func TestErrorsLeaveTheStateUnchanged(t *testing.T) {
	w := sim.New(fourNames(func(*counter) {}), sim.Config{Nodes: 1})
	ask := asker(t, w)
	for _, name := range []string{"a", "b", "c", "d"} {
		ask(Request[int]{name, 3, 1, 0})
	}
	o := w.Root(1).(*counter)
	before := fmt.Sprint(o.snapshot())
	for _, r := range []Request[int]{{"a", 1, 1, 0}, {"a", 4, 1, 1}, {"e", 1, 1, 0}, {"e", 2, 1, 99}} {
		reply := ask(r)
		if after := fmt.Sprint(o.snapshot()); reply.Error == "" || after != before {
			t.Errorf("%v: got %+v and the state %s, want an error and %s", r, reply, after, before)
		}
	}
}
