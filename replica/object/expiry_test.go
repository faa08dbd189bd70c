package object

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

var errTwice = errors.New("a command runs twice")

// fourNames is a counter with room for four clients. It calls plant before each command.
func fourNames(plant func(*counter)) replica.System[Request[int], Reply[int]] {
	return replica.NewSystem(func(c *replica.Context, deliver func(Reply[int])) (o *counter) {
		o = New(c, func(sum *int, n int) int { plant(o); *sum += n; return *sum }, func(sum *int, _ int) int { return *sum }, deliver)
		o.names.limit = 4
		c.Bound("names", 4, func() int { return max(len(o.names.byName), o.names.byAge.Len()) })
		return o
	}, (*counter).Ask)
}

// crowd has clients that read, send two commands, and repeat them much later.
// Each command adds 1, so a second run has another result.
func crowd(plant func(*counter)) sim.Scenario[Request[int], Reply[int]] {
	s := sim.Scenario[Request[int], Reply[int]]{System: fourNames(plant), Calm: 2 * time.Second}
	s.Storm, s.Faults = 2*time.Second, replica.Faults{Crashes: 3, PowerLosses: 1, Cuts: 2, Loss: 0.1, Repetition: 0.2, Reordering: 0.1}
	s.Prepare = func(w *sim.World[Request[int], Reply[int]]) {
		turn, expired, since, results := replica.ID(0), 0, map[string]uint64{}, map[string]int{}
		ask := func(r Request[int]) { turn++; w.Ask(turn%3+1, r) }
		send := func(client string, number uint64) {
			for _, delay := range []time.Duration{0, 70 * time.Millisecond, 600 * time.Millisecond} {
				w.After(delay, func() { ask(Request[int]{client, number, 1, since[client]}) })
			}
		}
		w.Every(50*time.Millisecond, func() { ask(Request[int]{Client: w.Now().String()}) })
		w.OnDeliver = func(_ replica.ID, r Reply[int]) {
			command := fmt.Sprint(r.Client, "/", r.Number)
			switch first, ran := results[command]; {
			case r.Error == Expired:
				expired++
			case r.Error == superseded:
			case r.Error != "":
				w.Fail(errors.New(r.Error))
			case ran && first != r.Result:
				w.Fail(fmt.Errorf("%w: %s has the results %d and %d", errTwice, command, first, r.Result))
			case r.Number == 0:
				since[r.Client] = r.Index
				send(r.Client, 1)
			case !ran && r.Number == 1:
				send(r.Client, 2)
				fallthrough
			default:
				results[command] = r.Result
			}
		}
		w.Check = func(h replica.History[Reply[int]]) error {
			if h.Quiet && (len(results) < 40 || expired < 10) {
				return fmt.Errorf("%d commands have run and %d have expired, want 40 and 10", len(results), expired)
			}
			return nil
		}
	}
	return s
}

func TestNoCommandRunsTwiceWithFourNames(t *testing.T) {
	if err := crowd(func(*counter) {}).Search(fulltest.Count(5, 60)); err != nil {
		t.Error(err)
	}
}

func TestPlantedObjectWithoutAFloorIsFound(t *testing.T) {
	if err := crowd(func(o *counter) { o.state.Floor = 0 }).Run(); !errors.Is(err, errTwice) {
		t.Errorf("got %v, want %v", err, errTwice)
	}
}

// asker returns a function that sends a request to n1, and returns the reply.
func asker(t *testing.T, w *sim.World[Request[int], Reply[int]]) func(Request[int]) Reply[int] {
	return func(r Request[int]) Reply[int] {
		t.Helper()
		before := len(w.History().Delivered[0])
		w.Ask(1, r)
		if err := w.RunUntil(5*time.Second, func() bool { return len(w.History().Delivered[0]) > before }); err != nil {
			t.Fatal(err)
		}
		return w.History().Delivered[0][before]
	}
}

func TestOldestClientWithSinceExpiresAlsoAfterASnapshot(t *testing.T) {
	w := sim.New(fourNames(func(*counter) {}), sim.Config{Nodes: 1})
	ask := asker(t, w)
	first := ask(Request[int]{}).Index
	for i, name := range []string{"c", "b", "a", "c"} {
		ask(Request[int]{name, uint64(i + 1), 1, first})
	}
	ask(Request[int]{"old", 1, 1, 0})
	o := w.Root(1).(*counter)
	o.restore(o.snapshot())
	later := ask(Request[int]{}).Index
	for _, step := range []struct {
		request      Request[int]
		error, names string
	}{
		{Request[int]{"d", 1, 1, later}, "", "a c d old"},
		{Request[int]{"b", 2, 1, first}, Expired, "a c d old"},
		{Request[int]{"b", 1, 1, later}, "", "b c d old"},
		{Request[int]{"b", 2, 1, first}, "the Client has used another Since", "b c d old"}, // of the name's first life
		{Request[int]{"c", 5, 1, first}, "", "b c d old"},                                  // below the floor, but known
		{Request[int]{"x", 1, 1, 0}, "", "b c old x"},
		{Request[int]{"y", 1, 1, 0}, "", "c old x y"},
		{Request[int]{"z", 1, 1, 0}, "", "old x y z"},
		{Request[int]{"more", 1, 1, 0}, "there are too many clients", "old x y z"},
	} {
		got, names := ask(step.request).Error, strings.Join(slices.Sorted(maps.Keys(o.names.byName)), " ")
		if !strings.HasPrefix(got, step.error) || (got == "") != (step.error == "") || names != step.names {
			t.Fatalf("%v: got %q and the names %s, want %q and %s", step.request, got, names, step.error, step.names)
		}
	}
}

// TestStoredObjectsOpen starts a node from stores with a snapshot, and the entry of dee after it.
// Release 0.3.0 has written the first file, in the encoding of 0.2.0.
func TestStoredObjectsOpen(t *testing.T) {
	for name, cases := range map[string]map[Request[int]]Reply[int]{
		"stores-0.3.0.json": {
			{"ann", 7, 1, 0}: {"ann", 7, 100, "", 0},
			{"dee", 2, 1, 0}: {"dee", 2, 76633, "", 65538},
		},
		"stores-since.json": {
			{"dee", 1, 1, 8}: {"dee", 1, 6, "", 10},
			{"e", 1, 1, 2}:   {"e", 1, 5, "", 7},
			{"a", 1, 1, 2}:   {"a", 1, 0, Expired, 12},
		},
	} {
		var stores replica.Stores
		text, err := os.ReadFile("testdata/" + name)
		if err = errors.Join(err, json.Unmarshal(text, &stores)); err != nil {
			t.Fatal(err)
		}
		for request, want := range cases {
			if got := askStored(t, counters, stores, request); got != want {
				t.Errorf("%s, %v: got %v, want %v", name, request, got, want)
			}
		}
	}
}

// askStored steps a single node until it replies.
func askStored[R any](t *testing.T, system replica.System[Request[int], Reply[R]], stores replica.Stores, r Request[int]) Reply[R] {
	n := system.Boot(replica.Setup{Self: 1, Nodes: []replica.ID{1}, Stores: stores, Choose: func(int) int { return 0 }})
	inputs := []replica.Input{{Kind: replica.Start}, {Kind: replica.Request, Value: r}}
	for i := range 1000 {
		e, bug := n.Step(inputs[i])
		if bug != nil {
			t.Fatal(bug)
		}
		if len(e.Delivers) > 0 {
			return e.Delivers[0].(Reply[R])
		}
		if n.Unsynced() {
			inputs = append(inputs, replica.Input{Kind: replica.Synced})
		}
		for _, a := range e.Alarms {
			inputs = append(inputs, replica.Input{Kind: replica.Fire, Path: a.Path})
		}
	}
	t.Fatal("the node does not reply")
	return Reply[R]{}
}
