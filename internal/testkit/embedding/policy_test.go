//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: RejectIfOpen and RenewIfFailed start an ID again exactly when their table says so. The family reuses of
// package runs has the whole table, one start at a time.

var (
	rejectIfOpen  = holdfast.OnConflict(holdfast.RejectIfOpen)
	renewIfFailed = holdfast.OnConflict(holdfast.RenewIfFailed)

	bothPolicies = []holdfast.ConflictPolicy{holdfast.RejectIfOpen, holdfast.RenewIfFailed}

	parent = holdfast.NewWorkflow[string, string]("parent") // unlike job, it has no request, and so may have locks
)

// tally counts executions by their inputs, for all nodes of a test.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (y *tally) add(name string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.counts == nil {
		y.counts = map[string]int{}
	}
	y.counts[name]++
	return y.counts[name]
}

func (y *tally) of(name string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.counts[name]
}

// work binds an activity that returns the number of its execution for the input.
func (y *tally) work() holdfast.Part {
	return work.Handle(func(_ context.Context, in string) (string, error) { return strconv.Itoa(y.add(in)), nil })
}

// app has a child that fails, waits for a signal or completes, as its input says. Its parent calls it with a policy.
func (y *tally) app() *holdfast.App {
	return appOf(y.work(),
		child.Handle(func(ctx flow, in string) (string, error) {
			if in == "fail" {
				return "", errDeclined
			}
			number, err := work.Call(ctx, ctx.ID())
			if err == nil && strings.HasPrefix(in, "wait") {
				_, err = release.Receive(ctx).Await(ctx)
			}
			return number, err
		}),
		job.Handle(func(ctx flow, in string) (string, error) {
			words := strings.Fields(in) // the child's ID, its input and the policy
			return child.Call(ctx, words[0], words[1], holdfast.OnConflict(holdfast.ConflictPolicy(words[2])))
		}))
}

var release = holdfast.NewSignal[holdfast.Void](child, "release")

// race lets eight callers call each of some IDs within 20 ms, through all nodes.
func race(nodes []*rig, ids int, call func(c *holdfast.ClientContext, id string, caller int)) {
	random := rand.New(rand.NewPCG(1, 2))
	var callers sync.WaitGroup
	for id := range ids {
		for caller := range 8 {
			delay := time.Duration(random.IntN(20_000)) * time.Microsecond
			callers.Go(func() {
				time.Sleep(delay)
				call(nodes[caller%len(nodes)].c, strconv.Itoa(id), caller)
			})
		}
	}
	callers.Wait()
}

func (y *tally) checkPolicies(t *testing.T, nodes ...*rig) {
	c := nodes[0].c
	for n := range 3 {
		equal(t, must(job.Call(nodes[n%len(nodes)].c, "", "shared a reject_if_open")), strconv.Itoa(n+1))
	}

	race(nodes, 100, func(c *holdfast.ClientContext, id string, _ int) {
		is(t, errorOf(child.Call(c, id, "fail")), errDeclined)
	})
	race(nodes, 100, func(c *holdfast.ClientContext, id string, _ int) {
		equal(t, codeOf(child.Call(c, id, "pay", renewIfFailed)), "1")
	})
	is(t, errorOf(child.Call(c, "0", "pay more", renewIfFailed)), holdfast.ErrConflict)

	var accepted tally
	race(nodes, 50, func(c *holdfast.ClientContext, id string, caller int) {
		if _, err := child.Submit(c, id, fmt.Sprint("wait ", caller), rejectIfOpen); err == nil {
			accepted.add(id)
		} else {
			is(t, err, holdfast.ErrConflict)
		}
	})
	for n := range 50 {
		id := strconv.Itoa(n)
		equal(t, accepted.of(id), 1)
		is(t, release.Submit(c, id, holdfast.None), nil)
		equal(t, must(child.Result(c, id)), "2")
	}
}

func TestRacingStartsGiveAnIDOneNewRun(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var y tally
		y.checkPolicies(t, r.start(y.app()))
	})
}

func TestRacingStartsGiveAnIDOneNewRunInACluster(t *testing.T) {
	var y tally
	y.checkPolicies(t, twoNodes(t, y.app)...)
}

func TestRacingStartsGiveAnIDOneNewRunOnReplicas(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	var y tally
	y.checkPolicies(t, startReplicas(t, func(*rig) *holdfast.App { return y.app() })...)
}

// A slow query keeps the first start from its turn, so that the second one meets the ended run, too.
func TestSubmitReportsTheConflictWithAWaitingStart(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(job.Handle(func(ctx flow, in string) (string, error) {
			peek.Answer(ctx, func(string) (string, error) {
				time.Sleep(time.Second)
				return "", nil
			})
			if in == "fail" {
				return "", errDeclined
			}
			return in, ctx.Sleep(time.Minute)
		})))
		for _, policy := range bothPolicies {
			id, option := string(policy), holdfast.OnConflict(policy)
			is(t, errorOf(job.Call(r.c, id, "fail")), errDeclined)
			var query sync.WaitGroup
			query.Go(func() { must(peek.Call(r.c, id, "")) })
			time.Sleep(time.Millisecond)

			first := must(job.Submit(r.c, id, "a", option))
			equal(t, must(job.Status(r.c, id)).Status, "failed")
			is(t, errorOf(job.Submit(r.c, id, "b", option)), holdfast.ErrConflict)
			_, err := job.Submit(r.c, id, "a", option)
			equal(t, errors.Is(err, holdfast.ErrConflict), policy == holdfast.RejectIfOpen)

			query.Wait()
			equal(t, must(first.Await(r.c)), "a")
			equal(t, len(must(job.Runs(r.c, id))), 2)
		}
		matches(t, r.send("GET /v1/dead-letters", ""), `"dead_letters":\[\]`)
	})
}

func TestConditionalPoliciesOverHTTPAndInTheCommand(t *testing.T) {
	var y tally
	r := newRig(t).start(y.app(), onLoopback)
	const start = "POST /v1/workflows/child/1?wait=1m&on_conflict="
	matches(t, r.send(start+"renew_if_failed", `"fail"`), `^200 .*"failed"`)
	matches(t, r.send(start+"Renew_If_Failed", `"a"`), `^200 .*"result":"1"`)
	matches(t, r.send(start+"renew_if_failed", `"a"`), `^200 .*"result":"1"`)
	matches(t, r.send(start+"renew_if_failed", `"b"`), `^409 .*another input`)
	matches(t, r.send(start+"reject_if_open", `"a"`, "Idempotency-Key", "k"), `^200 .*"result":"2"`)
	equal(t, r.command(`workflow start child 1 "a" --wait --on-conflict reject_if_open`), `completed "3"`)
	equal(t, r.command(`workflow start child 1 "a" --wait --on-conflict renew_if_failed`), `completed "3"`)
	matches(t, r.send(start+"reject_if_open", `"a"`, "Idempotency-Key", "k"), `^200 .*"result":"2"`)

	c := holdfast.Dial("http://" + r.Addr()).With(t.Context())
	waiting := must(child.Submit(c, "1", "wait", rejectIfOpen))
	matches(t, r.send(start+"reject_if_open", `"wait"`), `^409 .*is running`)
	is(t, release.Submit(c, "1", holdfast.None), nil)
	must(child.Result(c, "1"))
	equal(t, must(child.Call(c, "1", "a", rejectIfOpen)), "5")
	equal(t, must(waiting.Await(c)), "4")

	matches(t, r.send("GET /openapi.json", ""), `"reject_if_open",\s*"renew_if_failed"`)
	for _, policy := range bothPolicies {
		name := string(policy)
		matches(t, r.send("POST /v1/workflows/child/1?delay=1s&on_conflict="+name, `""`), "^400 .*remove the delay, or the policy "+name)
		matches(t, r.send("POST /v1/workflows/job/1/requests/ask?start=true&on_conflict="+name, `{}`), "^400 .*use attach or renew")
	}
	matches(t, r.send("POST /v1/workflows/child/1?on_conflict=reject", `"a"`), "^409")
}

func TestMisplacedConditionalPoliciesAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(child.Handle(func(_ flow, in string) (string, error) { return in, nil }).Tombstones(),
			job.Handle(func(ctx flow, policy string) (string, error) {
				return child.Call(ctx, "1", "", holdfast.OnConflict(holdfast.ConflictPolicy(policy)))
			})))
		for _, policy := range bothPolicies {
			id, option := string(policy), holdfast.OnConflict(policy)
			is(t, errorOf(child.Submit(r.c, id, "", option)), holdfast.ErrInvalidArgument)
			matches(t, fmt.Sprint(errorOf(job.Call(r.c, id, id))), "remove Tombstones or the policy "+id)
			is(t, errorOf(job.Submit(r.c, "1", "", option, holdfast.After(time.Hour))), holdfast.ErrInvalidArgument)
			is(t, errorOf(ask.CallWith(r.c, "1", "", job.OrStart(""), option)), holdfast.ErrInvalidArgument)
			is(t, errorOf(job.Status(r.c, "1")), holdfast.ErrNotFound)

			must(r.Client().Conn().Invoke(r.c, client.Request{Operation: client.Erase, Kind: "job", Key: id}))
			is(t, errorOf(job.Submit(r.c, id, "", option)), holdfast.ErrErased)

			source := holdfast.Source("s", holdfast.SourceRule{From: "hook/git", To: job, OnConflict: policy})
			_, err := server.New(server.Config{App: appOf(repliesOnce(), source), Host: must(newRig(t).store.Open()), Listen: server.ListenOff})
			matches(t, fmt.Sprint(err), "want attach or renew")
		}
	})
}

// retriesChild calls one child until it succeeds, or five times. The child fails until its third run.
func (y *tally) retriesChild() holdfast.Parts {
	return holdfast.Parts{y.work(),
		child.Handle(func(ctx flow, _ string) (string, error) {
			number, err := work.Call(ctx, ctx.ID())
			if err = errors.Join(err, ctx.Sleep(time.Minute)); err == nil && number < "3" {
				err = errDeclined
			}
			return number, err
		}),
		job.Handle(func(ctx flow, in string) (result string, err error) {
			for range 5 {
				if result, err = child.Call(ctx, ctx.ID(), in, renewIfFailed); err == nil {
					break
				}
			}
			return result, err
		})}
}

func TestLoopRetriesAFailedChildButNoTerminatedOne(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var y tally
		r.start(appOf(y.retriesChild()))
		equal(t, must(job.Call(r.c, "fails twice", "")), "3")

		stopped := must(job.Submit(r.c, "terminated", ""))
		time.Sleep(time.Second)
		is(t, child.Terminate(r.c, "terminated"), nil)
		is(t, errorOf(stopped.Await(r.c)), holdfast.ErrCancelled)
		equal(t, y.of("terminated"), 1)
	})
}

// Goal: each start has one run despite lost replies, crashes and evictions, also in a queue and under locks.
func TestConditionalStartsSurviveFaults(t *testing.T) {
	counts := touch.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) {
		ctx.State += "x"
		return ctx.State, nil
	})
	binding := func() *holdfast.WorkflowBinding[string] {
		return child.Handle(func(ctx flow, _ string) (string, error) {
			marks, err := touch.Call(ctx, "runs", "")
			if err == nil && len(marks) < 3 {
				err = errDeclined
			}
			return marks, err
		})
	}
	caller := func() *holdfast.WorkflowBinding[string] {
		return parent.Handle(func(ctx flow, _ string) (string, error) {
			for range 4 {
				_, _ = child.Call(ctx, "1", "", renewIfFailed) // the third run completes, and the fourth call gets its result
			}
			return child.Call(ctx, "1", "", rejectIfOpen)
		})
	}
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			got := []string{codeOf(parent.Call(c, "1", ""))}
			for _, key := range []string{"a", "b", "a"} {
				got = append(got, codeOf(child.Call(c, "1", "", rejectIfOpen, holdfast.IdempotencyKey(key))))
			}
			if got := strings.Join(got, " "); got != "xxxx xxxxx xxxxxx xxxxx" {
				w.Fatalf("got %s, want the results of the runs 4, 5, 6 and 5", got)
			}
		})
	}

	line := holdfast.NewQueue("line")
	inLine := holdfast.Parts{line.Options(holdfast.QueueOptions{}), child.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{} })}
	keys := func(string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref("runs")} }
	holdfasttest.Run(t, appOf(counts, binding(), caller()), test, holdfasttest.AllFaults())
	holdfasttest.Run(t, appOf(counts, binding(), caller(), inLine), test, holdfasttest.AllFaults(), holdfasttest.Nodes(2), holdfasttest.Seeds(5))
	holdfasttest.Run(t, appOf(counts, binding().Locks(keys), caller().Locks(keys)), test, holdfasttest.AllFaults(), holdfasttest.Seeds(5))
}

func TestParentHasNoPowerOverTheChildOfAnotherOne(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var y tally
		r.start(y.app())
		owner := must(job.Submit(r.c, "owner", "c wait renew_if_failed"))
		time.Sleep(time.Second)
		joiner := must(job.Submit(r.c, "joiner", "c wait renew_if_failed"))
		is(t, errorOf(job.Call(r.c, "refused", "c wait reject_if_open")), holdfast.ErrConflict)
		time.Sleep(time.Second)
		is(t, job.Cancel(r.c, "joiner"), nil)
		is(t, errorOf(joiner.Await(r.c)), holdfast.ErrCancelled)
		is(t, release.Submit(r.c, "c", holdfast.None), nil)
		equal(t, must(owner.Await(r.c)), "1")

		equal(t, must(job.Call(r.c, "first", "d a reject_if_open")), "1")
		equal(t, must(job.Call(r.c, "later", "d a reject_if_open")), "2")
		matches(t, r.send("POST /v1/erase/job/first?children=true", ""), "^200 .*child/d")
		equal(t, must(child.Result(r.c, "d")), "2")
	})
}

func TestRenewIfFailedHasNoResultOfARunThatHasHandedOver(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(child.Handle(func(ctx flow, in string) (string, error) {
			if ctx.ID() == "first" {
				return child.Tail(ctx, "second", in)
			}
			return "result", nil
		}), job.Handle(func(ctx flow, _ string) (string, error) { return child.Call(ctx, "first", "", renewIfFailed) })))
		equal(t, must(job.Call(r.c, "1", "")), "result")
		for _, err := range []error{errorOf(job.Call(r.c, "2", "")), errorOf(child.Call(r.c, "first", "", renewIfFailed))} {
			is(t, err, holdfast.ErrConflict)
			matches(t, fmt.Sprint(err), "ask child/second instead")
		}
	})
}

func TestChangedPolicyParksTheParent(t *testing.T) {
	callsWith := func(policy holdfast.ConflictPolicy) *holdfast.App {
		return appOf(child.Handle(func(_ flow, in string) (string, error) { return in, nil }),
			job.Handle(func(ctx flow, in string) (string, error) {
				must(child.Call(ctx, "c", in, holdfast.OnConflict(policy)))
				return next.Receive(ctx).Await(ctx)
			}))
	}
	for _, change := range [][2]holdfast.ConflictPolicy{
		{holdfast.Attach, holdfast.RenewIfFailed}, {holdfast.RejectIfOpen, holdfast.Reject}, {holdfast.RejectIfOpen, holdfast.RenewIfFailed},
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			must(job.Submit(r.start(callsWith(change[0])).c, "1", ""))
			time.Sleep(time.Second)
			r.stop()
			is(t, next.Submit(r.start(callsWith(change[1])).c, "1", "done"), nil)
			time.Sleep(time.Second)
			matches(t, must(job.Status(r.c, "1")).Parked, "workflow child/c")

			is(t, job.Accept(r.c, "1"), nil)
			equal(t, must(job.Result(r.c, "1")), "done")
		})
	}
}

// wiresInAChild has a child that wires money, and then fails or waits if its input says so. Its parent fails until it is mended.
func (b *bank) wiresInAChild(mended *atomic.Bool, locks bool) *holdfast.App {
	inner := child.Handle(func(ctx flow, in string) (string, error) {
		if must(work.Call(ctx, "ann")); in == "fail" {
			return "", errDeclined
		}
		if in == "wait" {
			return in, errorOf(release.Receive(ctx).Await(ctx))
		}
		return in, nil
	})
	outer := parent.Handle(func(ctx flow, in string) (string, error) {
		words := strings.Fields(in) // the child's ID, its input and the policy
		_, failure := holdfast.Step(ctx, "check", func(context.Context) (string, error) {
			if words[1] != "fail" && !mended.Load() {
				return "", errDeclined
			}
			return "", nil
		})
		touch.Send(ctx, "key", "") // under locks, the child has to wait for this message
		started := child.Start(ctx, words[0], words[1], holdfast.OnConflict(holdfast.ConflictPolicy(words[2])))
		if words[1] == "wait" { // the parent ends without the reply
			return "", errors.Join(failure, ctx.Sleep(time.Second))
		}
		result, err := started.Await(ctx)
		return result, errors.Join(failure, err)
	})
	if locks {
		keys := func(string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref("key")} }
		inner.Locks(keys)
		outer.Locks(keys)
	}
	return b.app(holdfast.Parts{inner, outer, showsTenant})
}

func TestRepairRepeatsNoWireOfAChildWithAConditionalPolicy(t *testing.T) {
	for _, locks := range []bool{false, true} {
		inBubble(t, func(t *testing.T, r *rig) {
			var b bank
			r.start(b.wiresInAChild(new(atomic.Bool), locks))
			for n, in := range []string{"a fail reject_if_open", "b fail renew_if_failed", "c ok reject_if_open"} {
				id := in[:1]
				is(t, errorOf(parent.Call(r.c, id, in)), errDeclined)
				for _, options := range []string{"", "&dry_run=true", "&restart_children=true"} {
					matches(t, r.send("POST /v1/workflows/parent/"+id+"/restart?from=failed&force=true"+options, ""), `^409 .*step \d \(work\) of child/`+id)
				}
				equal(t, strings.Count(b.calls.String(), "ann;"), n+1)
			}

			// The work of the first parent counts even after another one has used the child's ID.
			is(t, errorOf(parent.Call(r.c, "later", "c ok reject_if_open")), errDeclined)
			matches(t, r.send("POST /v1/workflows/parent/c/restart?from=failed&force=true", ""), `^409 .*step \d \(work\) of child/c;`)
		})
	}
}

func TestRepairKnowsTheWireOfAChildThatHasNeverReplied(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.wiresInAChild(new(atomic.Bool), false))
		is(t, errorOf(parent.Call(r.c, "first", "c wait reject_if_open")), errDeclined)
		time.Sleep(time.Minute) // the child ends as cancelled
		is(t, errorOf(parent.Call(r.c, "later", "c ok reject_if_open")), errDeclined)

		matches(t, r.send("POST /v1/workflows/parent/first/restart?from=failed&force=true", ""), `^409 .*step \d \(work\) of child/c;`)
		equal(t, b.calls.String(), "ann;ann;")
	})
}

func TestRestartKnowsWhichCompletedChildRunsAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		var mended atomic.Bool
		r.start(b.wiresInAChild(&mended, false))
		is(t, errorOf(parent.Call(r.c, "free", "a ok reject_if_open")), errDeclined)
		is(t, errorOf(parent.Call(r.c, "kept", "b ok renew_if_failed")), errDeclined)
		mended.Store(true)

		const free, kept = "POST /v1/workflows/parent/free/restart", "POST /v1/workflows/parent/kept/restart?from=failed&force=true"
		matches(t, r.send(kept+"&dry_run=true", ""), `^200 .*"decision":"keep"`)
		matches(t, r.send(kept, ""), "^202")
		must(parent.Result(r.c, "kept"))
		equal(t, b.calls.String(), "ann;ann;")

		// Step 3 is the mark, and step 4 the child. The plan still knows the policy after a restart from either.
		for n, from := range []string{"1", "3", "4", "1"} {
			matches(t, r.send(free+"?dry_run=true&force=true&from="+from, ""), `^200 .*"decision":"repeat".*its conflict policy`)
			matches(t, r.send(free+"?completed_children=keep&force=true&from="+from, ""), "^409 .*cannot be kept")
			matches(t, r.send(free+"?force=true&from="+from, ""), "^202")
			must(parent.Result(r.c, "free"))
			equal(t, strings.Count(b.calls.String(), "ann;"), n+3)
		}
	})
}

// The wire belongs to another parent, so the repair of the refused one repeats nothing.
func TestParentThatRejectIfOpenHasRefusedCanBeRepaired(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.app(holdfast.Parts{child.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in) }),
			job.Handle(func(ctx flow, _ string) (string, error) { return child.Call(ctx, "c", "slow", rejectIfOpen) })}))
		first := must(job.Submit(r.c, "first", ""))
		time.Sleep(time.Millisecond)
		is(t, errorOf(job.Call(r.c, "second", "")), holdfast.ErrConflict)
		must(first.Await(r.c))
		is(t, job.RestartWith(r.c, "second", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}), nil)
		must(job.Result(r.c, "second"))
		equal(t, b.calls.String(), "slow;slow;")
	})
}
