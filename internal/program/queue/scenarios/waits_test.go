//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: where queues meet children, locks, Finish and operators, nothing waits for ever and nothing vanishes. Method:
// scripts in simulated worlds, alone and in a cluster, with and without crashes. The workflow w is in the queue q, v is
// in r, f is in none, and g locks an entity.

// act is one action of a script, with the script of the run that it starts.
type act struct {
	Do, Run string
	Script  []act
}

func do(what, run string, script ...act) act { return act{what, run, script} }

type flow struct {
	holdfast.Workflow[[]act, string]
	proceed holdfast.Signal[holdfast.Void]
}

func newFlow(name string) flow {
	w := holdfast.NewWorkflow[[]act, string](name)
	return flow{w, holdfast.NewSignal[holdfast.Void](w, "proceed")}
}

var (
	q, r  = holdfast.NewQueue("q"), holdfast.NewQueue("r")
	flows = map[string]flow{"w": newFlow("w"), "v": newFlow("v"), "f": newFlow("f"), "g": newFlow("g")}
	doors = holdfast.NewEntity[int]("door")
	knock = holdfast.NewUpdate[holdfast.Void, holdfast.Void](doors, "knock")
	ring  = holdfast.NewEvent("ring", func(holdfast.Void) []holdfast.Ref { return []holdfast.Ref{doors.Ref("front")} })
	relay = holdfast.NewUpdate[act, string](doors, "relay")

	wait, finish = act{Do: "wait"}, act{Do: "finish"}
	one          = holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}
	oneOfEachKey = holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1}}
	tight        = holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}
)

func flowOf(run string) (flow, string) {
	name, id, _ := strings.Cut(run, "/")
	return flows[name], id
}

// play runs a script. Its result has an x for each wait that was refused, also in its children.
func play(ctx *holdfast.WorkflowContext, own flow, script []act) (said string, _ error) {
	for _, a := range script {
		var heard string
		var err error
		f, id := flowOf(a.Run)
		switch a.Do {
		case "wait":
			_, err = own.proceed.Receive(ctx).Await(ctx)
		case "call":
			heard, err = f.Call(ctx, id, a.Script)
		case "send":
			f.Send(ctx, id, a.Script)
		case "tail":
			return f.Tail(ctx, id, a.Script)
		case "abandon":
			f.Start(ctx, id, a.Script, holdfast.OnParentClose(holdfast.AbandonChild))
		case "keep":
			f.Start(ctx, id, a.Script, holdfast.OnParentClose(holdfast.WaitForChild))
		case "sleep":
			err = ctx.Sleep(time.Hour)
		case "finish":
			err = ctx.Finish()
		case "relay":
			heard, err = relay.Call(ctx, "back", a)
		case "try":
			_, _ = relay.Call(ctx, "back", a)
		case "raise":
			err = ring.Raise(ctx, holdfast.None)
		case "knock":
			knock.Send(ctx, "front", holdfast.None)
		}
		if errors.Is(err, holdfast.ErrWouldDeadlock) {
			heard, err = "x", nil
		}
		if err != nil {
			return "", err
		}
		said += heard
	}
	return said, nil
}

// ticketOf takes the key from a first action "key".
func ticketOf(script []act) (t holdfast.Ticket) {
	if len(script) > 0 && script[0].Do == "key" {
		t.Key = script[0].Run
	}
	return t
}

func scripts(options holdfast.QueueOptions) program.Program {
	parts := holdfast.Parts{q.Options(options), r.Options(options), flows["w"].InQueue(q, ticketOf), flows["v"].InQueue(r, ticketOf),
		knock.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (holdfast.Void, error) { return holdfast.None, nil }),
		holdfast.On(doors, ring, func(*holdfast.EventContext[int], holdfast.Void) error { return nil }),
		relay.Handle(func(ctx *holdfast.UpdateContext[int], a act) (string, error) {
			f, id := flowOf(a.Run)
			return f.Tail(ctx, id, a.Script)
		})}
	for _, name := range []string{"f", "g", "v", "w"} {
		f := flows[name]
		binding := f.Handle(func(ctx *holdfast.WorkflowContext, script []act) (string, error) { return play(ctx, f, script) })
		if name == "g" {
			binding = binding.Locks(func([]act) []holdfast.Ref { return []holdfast.Ref{doors.Ref("front")} })
		}
		parts = append(parts, binding)
	}
	return holdfast.NewApp("scripts", parts).Program()
}

// operator is the client of a world.
type operator struct {
	*world.Client
	world *world.World
	door  *holdfast.ClientContext
}

// simulate runs a test in worlds of which every second has crashes and moves, and every third a cluster.
func simulate(t *testing.T, options holdfast.QueueOptions, test func(o operator)) {
	t.Helper()
	simulateProgram(t, func() program.Program { return scripts(options) }, test)
}

func simulateProgram(t *testing.T, newProgram func() program.Program, test func(o operator)) {
	t.Helper()
	for seed := range uint64(fulltest.Count(4, 24)) {
		c := world.Config{Seed: seed, Memory: true, Nodes: []int{0, 0, 3}[seed%3], Calm: time.Minute, Bound: time.Hour, Slots: 1,
			Program: newProgram(), NewProgram: func(int) program.Program { return newProgram() }}
		if seed%2 == 1 {
			all := fault.All()
			c.Rates[fault.Crash], c.Rates[fault.Move], c.Rates[fault.Evict] = all[fault.Crash], all[fault.Move], all[fault.Evict]
		}
		w := world.New(c)
		w.Go("operator", func(c *world.Client) {
			c.Stays = true
			test(operator{c, w, holdfast.NewClient(c.Conn()).With(c.Context())})
		})
		if result := w.Run(); result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, result.Violation)
		}
	}
}

// must repeats a request while the node is away.
func (o operator) must(request func() error) {
	err := request()
	for ; errors.Is(err, holdfast.ErrUnavailable); err = request() {
		o.Sleep(100 * time.Millisecond)
	}
	if err != nil {
		o.world.Fail("%v", err)
	}
}

func (o operator) start(run string, script ...act) {
	f, id := flowOf(run)
	o.must(func() error { _, err := f.Submit(o.door, id, script); return err })
}

// hold starts a run, and returns when it waits for its signal.
func (o operator) hold(run string, script ...act) {
	o.start(run, script...)
	o.await(run+" waits", func() bool {
		return slices.ContainsFunc(o.describe(run).PendingSteps, func(s client.PendingStep) bool { return s.Kind == "signal" })
	})
}

func (o operator) proceed(runs ...string) {
	for _, run := range runs {
		f, id := flowOf(run)
		o.must(func() error { return f.proceed.Submit(o.door, id, holdfast.None, holdfast.IdempotencyKey("once")) })
	}
}

func (o operator) await(what string, holds func() bool) {
	for end := o.world.Clock() + 10*time.Minute; !holds(); o.Sleep(time.Second) {
		if o.world.Clock() > end {
			o.world.Fail("not within 10 minutes: %s", what)
		}
	}
}

func (o operator) describe(run string) (d answer.Description[client.PendingStep]) {
	name, id, _ := strings.Cut(run, "/")
	o.must(func() error {
		reply, err := o.Conn().Invoke(o.Context(), client.Request{Operation: client.Describe, Kind: name, Key: id})
		switch e := new(client.Error); {
		case errors.As(err, &e) && e.Code == msg.CodeUnavailable:
			return holdfast.ErrUnavailable
		case err == nil:
			return json.Unmarshal(reply.Body, &d)
		}
		return nil // there is no such run
	})
	return d
}

// results returns the results of runs, joined, when all have completed.
func (o operator) results(runs ...string) (all string) {
	for _, run := range runs {
		var d answer.Description[client.PendingStep]
		o.await(run+" completes", func() bool { d = o.describe(run); return d.Status == "completed" })
		all += strings.Trim(string(d.Result), `"`)
	}
	return all
}

func (o operator) want(what string, got, want any) {
	if got != want {
		o.world.Fail("%s: got %v, want %v", what, got, want)
	}
}

func (o operator) letters() []msg.DeadLetter {
	return o.Do(msg.Request{Operation: msg.OperationDeadLetters, Limit: 10}).DeadLetters
}

func TestOneWaitOfEachCycleThroughPermitsFails(t *testing.T) {
	key := do("key", "acme")
	for name, c := range map[string]struct {
		options holdfast.QueueOptions
		scripts map[string][]act // each begins with wait
		after   []string         // runs that complete, too
	}{
		"Finish behind its own permit": {one, map[string][]act{"w/a": {wait, do("send", "w/c"), finish}}, []string{"w/c"}},
		"Finish of many":               {one, map[string][]act{"w/a": slices.Concat([]act{wait}, sends(70), []act{finish})}, []string{"w/c69"}},
		"Finish in a child":            {one, map[string][]act{"w/a": {wait, do("call", "f/b", do("send", "f/c", do("call", "w/d")), finish)}}, []string{"f/c"}},
		"two queues":                   {one, map[string][]act{"w/a": {wait, do("call", "v/c")}, "v/b": {wait, do("call", "w/d")}}, nil},
		"two queues, by key":           {oneOfEachKey, map[string][]act{"w/a": {key, wait, do("call", "v/c", key)}, "v/b": {key, wait, do("call", "w/d", key)}}, nil},
		"two queues and tail calls": {one, map[string][]act{
			"w/a": {wait, do("call", "f/e", do("tail", "f/g", do("tail", "v/c")))}, "v/b": {wait, do("call", "f/h", do("call", "w/d"))}}, nil},
		"a lock and a permit":                 {one, map[string][]act{"w/a": {wait, do("call", "g/c")}, "g/b": {wait, do("call", "w/d")}}, nil},
		"a lock, a permit and a sent message": {one, map[string][]act{"w/a": {wait, do("knock", ""), finish}, "g/b": {wait, do("call", "w/d")}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, c.options, func(o operator) {
				runs := slices.Sorted(maps.Keys(c.scripts))
				for _, run := range runs {
					o.hold(run, c.scripts[run]...)
				}
				o.proceed(runs...)
				o.want("refused waits", o.results(append(runs, c.after...)...), "x")
			})
		})
	}
}

func sends(count int) (script []act) {
	for n := range count {
		script = append(script, do("send", fmt.Sprint("w/c", n)))
	}
	return script
}

func TestCycleThroughTheTailCallOfAnEntityEnds(t *testing.T) {
	for _, step := range []act{do("relay", "w/c"), do("relay", "f/m", do("call", "w/c"))} {
		simulate(t, one, func(o operator) {
			o.start("w/p", step)
			o.want("refused waits", o.results("w/p"), "x")
		})
	}
}

// unmarked is a program whose journals do not mark a wait in Finish, like those of release 0.3.0.
type unmarked struct{ program.Program }

func (p unmarked) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := p.Program.Turn(ctx, t)
	o.AwaitsFinish = false
	return o
}

func TestFinishOfAnEarlierReleaseGetsTheErrorOfItsDeadlock(t *testing.T) {
	simulateProgram(t, func() program.Program { return unmarked{scripts(one)} }, func(o operator) {
		o.start("w/p", do("send", "w/c"), finish)
		o.want("refused waits", o.results("w/p", "w/c"), "x")
	})
}

func TestRefusedChildOfADeadlockNeverBegins(t *testing.T) {
	simulate(t, one, func(o operator) {
		o.hold("w/a", wait, do("call", "v/c"))
		o.hold("v/b", wait, do("call", "w/d"))
		o.proceed("w/a", "v/b")
		o.want("the results", o.results("w/a", "v/c")+","+o.results("v/b"), ",x")
		o.want("the refused child", o.describe("w/d").Status, "")
	})
}

func TestLineWithOneHolderThatCanContinueIsNoDeadlock(t *testing.T) {
	simulate(t, holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}, func(o operator) {
		o.hold("w/free", wait)
		o.hold("w/a", wait, do("call", "v/c"))
		o.hold("v/a", wait, do("call", "w/d"))
		o.hold("v/b", wait, do("call", "w/e"))
		o.proceed("w/a", "v/a", "v/b")
		o.Sleep(5 * time.Minute)
		o.proceed("w/free")
		o.want("refused waits", o.results("w/a", "v/a", "v/b"), "")
	})
}

func TestDeadlockOfManyHoldersEnds(t *testing.T) {
	const holders = 12
	simulate(t, holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: holders}}, func(o operator) {
		var runs []string
		for n := range holders {
			runs = append(runs, fmt.Sprint("w/", n), fmt.Sprint("v/", n))
			o.hold(runs[2*n], wait, do("call", fmt.Sprint("v/c", n)))
			o.hold(runs[2*n+1], wait, do("call", fmt.Sprint("w/c", n)))
		}
		o.proceed(runs...)
		o.want("refused waits", o.results(runs...), "x")
	})
}

func TestRefusedStartThatNoParentReadsIsADeadLetter(t *testing.T) {
	for name, script := range map[string][]act{
		"abandoned":                   {do("abandon", "w/c")},
		"awaited only at the end":     {do("keep", "w/c")},
		"after an entity's tail call": {do("try", "w/c")},
		"after a tail call":           {do("abandon", "f/t", do("tail", "w/c"))},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, tight, func(o operator) {
				o.hold("w/holder", wait)
				o.start("w/next")
				o.start("f/p", script...)
				var letters []msg.DeadLetter
				o.await("a dead letter", func() bool { letters = o.letters(); return len(letters) > 0 })
				o.proceed("w/holder")
				o.results("f/p", "w/next")
				o.await("the redelivery", func() bool {
					o.Do(msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID})
					return o.describe("w/c").Status == "completed"
				})
			})
		})
	}
}

func TestRepeatedRefusalOfAStartIsOneDeadLetter(t *testing.T) {
	simulate(t, tight, func(o operator) {
		o.hold("w/holder", wait)
		o.start("w/next")
		o.start("f/p", do("try", "w/c"), do("try", "w/c"), do("try", "w/c", finish))
		o.results("f/p")
		o.await("one letter for each input", func() bool { return len(o.letters()) == 2 })
	})
}

func TestAbandonedChildWhoseIDIsTakenIsADeadLetter(t *testing.T) {
	for _, later := range [][]act{nil, {wait}} { // the parent ends in the turn of the start, or in a later one
		simulate(t, one, func(o operator) {
			o.hold("f/c", wait)
			o.start("f/p", append([]act{do("abandon", "f/c", finish)}, later...)...)
			o.await("a dead letter", func() bool { return len(o.letters()) == 1 })
		})
	}
}

func TestPausedRunGivesWayAndKeepsItsAge(t *testing.T) {
	w := flows["w"]
	simulate(t, holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 2}}, func(o operator) {
		o.hold("w/h", wait)
		o.start("w/p", wait)
		o.start("w/n", wait)
		o.must(func() error { return w.Pause(o.door, "p") })
		o.proceed("w/h")
		o.hold("w/n", wait)
		o.start("w/y")
		o.start("w/z") // the backlog is full
		o.must(func() error { return w.Resume(o.door, "p") })
		o.await("the first place", func() bool { place := o.describe("w/p").Queued; return place != nil && place.Position == 1 })
		o.proceed("w/n", "w/p")
		o.results("w/p", "w/y", "w/z")
	})
}

func TestReplacingStartAndRestartPassAFullBacklog(t *testing.T) {
	w := flows["w"]
	simulate(t, tight, func(o operator) {
		for _, run := range []string{"w/a", "w/b"} {
			o.start(run)
			o.results(run)
		}
		o.hold("w/h", wait)
		o.start("w/n")
		o.must(func() error {
			_, err := w.Submit(o.door, "a", []act{finish}, holdfast.OnConflict(holdfast.Replace))
			return err
		})
		o.must(func() error { return w.RestartWith(o.door, "b", holdfast.RestartOptions{Force: true}) })
		o.await("three waiting tickets", func() bool { s, _ := q.Status(o.door, ""); return s.Waiting == 3 })
		o.proceed("w/h")
		o.results("w/a", "w/b", "w/n")
	})
}

func TestDescribeFollowsTheWaitsToTheirCause(t *testing.T) {
	simulate(t, one, func(o operator) {
		wantCause := func(run, want string) {
			o.await(run+" "+want, func() bool { return o.describe(run).Cause.String() == want })
		}
		o.hold("g/l", wait)
		o.hold("w/h", wait, do("call", "g/c"))
		o.start("f/p", do("call", "w/n"))
		wantCause("f/p", "waits for w/n, which waits for a permit of q, held by w/h, which waits for the signal proceed")
		wantCause("w/h", "")
		o.must(func() error { return flows["w"].Pause(o.door, "h") })
		wantCause("w/n", "waits for a permit of q, held by w/h, which is paused")
		o.must(func() error { return flows["w"].Resume(o.door, "h") })
		o.proceed("w/h")
		wantCause("w/n", "waits for a permit of q, held by w/h, which waits for g/c, which waits for the lock of door/front, held by g/l, "+
			"which waits for the signal proceed")
		o.proceed("g/l")
		o.results("f/p")
	})
}

// inspector lets package pending send its requests in a world.
type inspector struct{ operator }

func (inspector) Describe() program.Description { return scripts(one).Describe() }

func (i inspector) Do(_ context.Context, r *msg.Request) msg.Reply { return i.Client.Do(*r) }

func TestQueueIsBlockedOnlyByAHolderThatStandsStill(t *testing.T) {
	simulate(t, one, func(o operator) {
		blockage := func() string {
			if cause := pending.OfQueue(context.Background(), inspector{o}, &answer.Queue{Name: "q", Why: "concurrency"}); cause.IsStuck() {
				return cause.String()
			}
			return ""
		}
		o.hold("f/c", wait)
		o.hold("w/h", wait, do("call", "f/c", wait))
		o.start("w/n")
		o.proceed("w/h")
		o.want("behind a signal", blockage(), "")
		o.must(func() error { return flows["f"].Pause(o.door, "c") })
		o.await("the blockage", func() bool {
			return blockage() == "waits for a permit of q, held by w/h, which waits for f/c, which is paused"
		})
	})
}

func TestLockNamesItsPausedHolder(t *testing.T) {
	simulate(t, one, func(o operator) {
		o.hold("g/l", wait)
		o.must(func() error { return flows["g"].Pause(o.door, "l") })
		const want = "waits for the lock of door/front, held by g/l, which is paused"
		o.await(want, func() bool {
			return pending.OfLock(context.Background(), inspector{o}, msg.Ref{Kind: "door", Key: "front"}).String() == want
		})
	})
}

func TestCauseFollowsAnEvent(t *testing.T) {
	simulate(t, one, func(o operator) {
		o.hold("g/l", wait)
		o.start("f/p", act{Do: "raise"})
		const want = "waits for the lock of door/front, held by g/l, which waits for the signal proceed"
		o.await(want, func() bool { return o.describe("f/p").Cause.String() == want })
		o.proceed("g/l")
	})
}

func TestStartThatTheGuardHasRefusedCanBeRedelivered(t *testing.T) {
	simulate(t, one, func(o operator) {
		o.start("w/p", do("keep", "w/c"))
		o.results("w/p")
		o.await("the redelivery", func() bool {
			for _, letter := range o.letters() {
				o.Do(msg.Request{Operation: msg.OperationRedeliver, Invocation: letter.ID})
			}
			return o.describe("w/c").Status == "completed"
		})
	})
}

func TestCauseFollowsTailCalls(t *testing.T) {
	simulate(t, one, func(o operator) {
		o.hold("f/last", wait)
		o.must(func() error { return flows["f"].Pause(o.door, "last") })
		o.start("w/h", do("call", "f/c", do("tail", "f/last", wait)))
		o.start("f/first", do("tail", "f/last", wait))
		for _, c := range [][2]string{{"w/h", "waits for f/c, which is continued by f/last, which is paused"},
			{"f/first", "waits for its tail call of f/last, which is paused"}, {"f/c", ""}} {
			o.await(c[1], func() bool { return o.describe(c[0]).Cause.String() == c[1] })
		}
		o.must(func() error { return flows["f"].Resume(o.door, "last") })
	})
}

func TestWorkThatItsHolderDoesNotAwaitIsNoCause(t *testing.T) {
	for _, start := range []string{"send", "abandon"} {
		simulate(t, one, func(o operator) {
			o.start("w/h", do(start, "w/c"), act{Do: "sleep"})
			const want = "waits for a permit of q, held by w/h, which waits for its timer in step 2"
			o.await(want, func() bool { return o.describe("w/c").Cause.String() == want })
			o.want("a cycle is shown", strings.Contains(o.describe("w/h").Cause.String(), "cycle"), false)
		})
	}
}

func TestChangedLimitLeavesTheOthersToTheCode(t *testing.T) {
	perKey := func(n int) holdfast.QueueOptions {
		return holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: n}}
	}
	c := world.Config{Memory: true, Program: scripts(perKey(2)), Upgrades: []program.Program{scripts(perKey(5))}}
	c.Rates[fault.Upgrade] = 1
	w := world.New(c)
	w.Go("operator", func(c *world.Client) {
		o := operator{c, w, holdfast.NewClient(c.Conn()).With(c.Context())}
		o.must(func() error { return q.ChangeLimits(o.door, "acme", holdfast.Limits{Weight: 3}) })
		o.await("the limits of the new code, with the weight", func() bool {
			s, _ := q.Status(o.door, "acme")
			return s.Limits == holdfast.Limits{Concurrency: 5, Weight: 3}
		})
	})
	if result := w.Run(); result.Violation != "" {
		t.Fatal(result.Violation)
	}
}
