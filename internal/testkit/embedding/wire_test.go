//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the rules of AtMostOnce that concern operators and single faults. Method: a bank notes each call, and acts as its input says.

type bank struct{ calls livetest.Buffer }

func (b *bank) wire(ctx context.Context, in string) (string, error) {
	fmt.Fprint(&b.calls, in, ";")
	switch in {
	case "error":
		return "", errors.New("the bank is closed")
	case "unavailable":
		return "", holdfast.RetryAfter(holdfast.ErrUnavailable, time.Second)
	case "panic":
		panic("secret")
	case "hang":
		<-ctx.Done()
		return "", ctx.Err()
	case "slow":
		time.Sleep(time.Second)
	}
	return in, nil
}

// app has no Carry, which would hide that AtMostOnce needs a format.
func (b *bank) app(caller holdfast.Part, options ...holdfast.ActivityOption) *holdfast.App {
	return holdfast.NewApp("test", caller, work.Handle(b.wire, append(options, holdfast.AtMostOnce())...))
}

// codeOf returns the code of an error, or else the result.
func codeOf(result string, err error) string {
	if failure, ok := errors.AsType[*holdfast.Error](err); ok {
		return failure.Code
	}
	return must(result, err)
}

// submitEach starts a run for each input, which is also its ID.
func (r *rig) submitEach(inputs ...string) {
	for _, in := range inputs {
		must(job.Submit(r.c, in, in))
		synctest.Wait()
	}
}

func TestOwnErrorsAreFinalAndOtherEndsAreUnknown(t *testing.T) {
	for in, want := range map[string]string{"error": "failed", "unavailable": "unavailable", "panic": "outcome_unknown", "hang": "outcome_unknown"} {
		inBubble(t, func(t *testing.T, r *rig) {
			var b bank
			r.start(b.app(callsWork, holdfast.Timeout(time.Minute)))
			_, err := job.Call(r.c, "1", in)
			equal(t, codeOf("", err), want)
			equal(t, errors.Is(err, holdfast.ErrDeadline), false)
			matches(t, r.send("GET /v1/workflows/job/1/steps", ""), `"code":"`+want)
			matches(t, r.send("POST /v1/workflows/job/1/restart?from=failed", ""), "^409 .*may have taken effect")
			equal(t, b.calls.String(), in+";")
			matches(t, r.send("POST /v1/workflows/job/1/restart?from=failed&force=true", ""), "^202")
			equal(t, codeOf(job.Result(r.c, "1")), want)
			equal(t, b.calls.String(), in+";"+in+";")
		})
	}
}

func TestBacklogSurvivesAForcedStop(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.app(callsWork, holdfast.Concurrency(1))).submitEach("hang", "a")
		r.stop()
		r.start(appOf(callsWork, work.Handle(b.wire))) // a task keeps the option
		is(t, errorOf(job.Result(r.c, "hang")), holdfast.ErrOutcomeUnknown)
		equal(t, codeOf(job.Result(r.c, "a")), "a")
		equal(t, b.calls.String(), "hang;a;")
		matches(t, r.send("GET /metrics", ""), "holdfast_unknown_outcomes_total 1")
	})
}

func TestBacklogSurvivesADrainAndAMissingBinding(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		app := b.app(callsWork, holdfast.Concurrency(1))
		r.start(app).submitEach("slow", "a")
		is(t, r.Drain(r.c), nil)
		synctest.Wait()
		r.stop()
		r.start(appOf(callsWork))
		time.Sleep(time.Minute)
		r.stop()
		r.start(app)
		equal(t, codeOf(job.Result(r.c, "slow"))+codeOf(job.Result(r.c, "a")), "slowa")
		equal(t, b.calls.String(), "slow;a;")
	})
}

func TestRefusalDuringADrainLosesNoOutcome(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := appOf(callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
			time.Sleep(time.Second)
			if in == "declined" {
				_, err := job.Call(r.c, "other", "") // as any other caller in the process
				is(t, err, holdfast.ErrUnavailable)
				return "", errors.New(in)
			}
			_, err := job.Call(holdfast.ClientFrom(ctx), "other", "")
			is(t, err, holdfast.ErrUnavailable)
			return in, nil
		}, holdfast.AtMostOnce()))
		r.start(app).submitEach("paid", "declined")
		is(t, r.Drain(r.c), nil)
		r.stop()
		r.start(new(bank).app(callsWork))
		equal(t, codeOf(job.Result(r.c, "paid")), "paid")
		equal(t, codeOf(job.Result(r.c, "declined")), "failed")
	})
}

func TestFailedStepIsUnknownOnlyIfItHasBegun(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.app(callsWork, holdfast.Concurrency(1))).submitEach("hang", "a")
		matches(t, r.send("POST /v1/workflows/job/a/steps/1/fail", ""), "^202")
		matches(t, r.send("POST /v1/workflows/job/hang/steps/1/fail", ""), "^202")
		equal(t, codeOf(job.Result(r.c, "a")), "failed")
		equal(t, codeOf(job.Result(r.c, "hang")), "outcome_unknown")
		matches(t, r.send("POST /v1/workflows/job/a/restart?from=failed", ""), "^202")
		equal(t, codeOf(job.Result(r.c, "a")), "a")
	})
}

func TestEachRedeliveryRunsOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.app(touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
			work.Send(ctx, in)
			return "", nil
		})))
		must(touch.Call(r.c, "1", "panic"))
		for n := range 3 {
			time.Sleep(time.Minute)
			equal(t, b.calls.String(), strings.Repeat("panic;", n+1))
			letters := r.send("GET /v1/dead-letters", "")
			matches(t, letters, "outcome_unknown")
			id := regexp.MustCompile(`"id":"([^"]+)"`).FindStringSubmatch(letters)[1]
			matches(t, r.send("POST /v1/dead-letters/"+id+"/redeliver", ""), "^20")
		}
	})
}

func TestMisplacedOptionsFailValidation(t *testing.T) {
	var b bank
	for want, option := range map[string]holdfast.ActivityOption{
		"AtMostOnce and Retry": holdfast.Retry{}, "AtMostOnce and Local": holdfast.Local(), "WorkerKey is an option of a call": holdfast.WorkerKey(""),
	} {
		matches(t, fmt.Sprint(b.app(callsWork, option).Validate()), want)
	}
}

func callsWorkWith(option holdfast.ActivityOption) holdfast.Part {
	return job.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in, option) })
}

func TestMisplacedOptionsParkTheRun(t *testing.T) {
	var b bank
	queue := holdfast.NewQueue("tellers")
	withKey := callsWorkWith(holdfast.WorkerKey(""))
	inQueue := holdfast.Parts{withKey, queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), work.InQueue(queue, nil)}
	inStep := job.Handle(func(ctx flow, in string) (string, error) {
		return holdfast.Step(ctx, "inline", func(ctx context.Context) (string, error) { return b.wire(ctx, in) }, holdfast.AtMostOnce())
	})
	for want, app := range map[string]*holdfast.App{
		"AtMostOnce and Retry":            b.app(callsWorkWith(holdfast.Retry{})),
		"AtMostOnce and Local":            b.app(callsWorkWith(holdfast.Local())),
		"work: AtMostOnce is an option":   b.app(callsWorkWith(holdfast.AtMostOnce())),
		"inline: AtMostOnce is an option": b.app(inStep),
		"needs an activity with a Pool":   b.app(withKey),
		"WorkerKey and InQueue":           b.app(inQueue, holdfast.Pool("p")),
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(app).submitEach("a")
			matches(t, must(job.Status(r.c, "a")).Parked, want)
		})
	}
	equal(t, b.calls.String(), "")
}

func inDirectory(dir string) server.Option {
	return func(c *server.Config) {
		c.DataDir = dir
		c.Partitions = 2
	}
}

// wiresMore wires its input, then sends one payment, and then wires two at once.
var wiresMore = job.Handle(func(ctx flow, in string) (string, error) {
	first := codeOf(work.Call(ctx, in))
	if in == "hang" {
		return first, nil
	}
	work.Send(ctx, "sent")
	third := work.Start(ctx, "third")
	fourth := work.Start(ctx, "fourth")
	return first + " " + codeOf(third.Await(ctx)) + " " + codeOf(fourth.Await(ctx)), nil
})

// awaitHeld returns the step at which a restore has parked a run.
func (r *rig) awaitHeld(id string) (step string) {
	livetest.Eventually(r.t, "a held step", func() bool {
		_, err := fmt.Sscanf(must(job.Status(r.c, id)).Parked, "step %s (activity work) may have run before the restore", &step)
		return err == nil
	})
	return step
}

func TestRunsFromABackupRepeatNothingWithoutAnOperator(t *testing.T) {
	var before, after bank
	archive := t.TempDir()
	restored := filepath.Join(t.TempDir(), "data")
	r := newRig(t).start(before.app(wiresMore, holdfast.Concurrency(1)), inDirectory(t.TempDir()), onLoopback)
	must(job.Submit(r.c, "begun", "hang"))
	livetest.Eventually(t, "the first call", func() bool { return before.calls.String() != "" })
	must(job.Submit(r.c, "waiting", "first"))
	livetest.Eventually(t, "the second task", func() bool { return strings.Contains(r.command("workflow steps job waiting"), "activity") })
	matches(t, r.command("backup --to "+archive), "has everything until")
	is(t, job.Terminate(r.c, "begun"), nil)
	equal(t, must(job.Result(r.c, "waiting")), "first third fourth")
	r.stop()
	matches(t, fmt.Sprint(command(t, "restore --activate --from "+archive+" --data "+restored)), "has everything until")

	r.start(after.app(wiresMore), inDirectory(restored))
	equal(t, must(job.Result(r.c, "begun")), "outcome_unknown")
	r.awaitHeld("waiting")
	r.stop()
	r.start(after.app(wiresMore), inDirectory(restored), onLoopback)
	equal(t, r.awaitHeld("waiting"), "3")
	matches(t, r.command("workflow steps job waiting"), "pending parked: the data is from a backup")
	matches(t, r.command("workflow retry job waiting 3"), "resume the run, or fail the step")
	matches(t, r.send("GET /v1/dead-letters", ""), "outcome_unknown.*from a backup")
	equal(t, after.calls.String(), "")
	r.command("workflow resume job waiting")
	equal(t, r.awaitHeld("waiting"), "4")
	matches(t, r.send("POST /v1/workflows/job/waiting/steps/4/fail", ""), "^202")
	equal(t, must(job.Result(r.c, "waiting")), "outcome_unknown third outcome_unknown")
	equal(t, after.calls.String(), "third;")
	equal(t, must(job.Call(r.c, "new", "first")), "first third fourth")
}
