//go:build integration

package embedding

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// repliesOnce binds a run that replies to one request with its own input, and ends.
func repliesOnce() *holdfast.WorkflowBinding[string] {
	return job.Handle(func(ctx flow, in string) (string, error) {
		asked, err := ask.Receive(ctx).Await(ctx)
		if err == nil {
			asked.Reply(ctx, in, nil)
		}
		return in, err
	})
}

func TestRenewOverHTTP(t *testing.T) {
	r := newRig(t).start(appOf(repliesOnce()), onLoopback)
	const run = "POST /v1/workflows/job/1"
	const request = run + "/requests/ask?start=true&on_conflict="
	c := holdfast.Dial("http://" + r.Addr()).With(t.Context())
	is(t, next.Submit(c, "1", "", holdfast.IfStarted()), holdfast.ErrNotFound)
	first := must(job.Submit(c, "1", "a", renew, holdfast.IdempotencyKey("k")))
	equal(t, r.send(request+"renew", `{"start":"b","input":""}`, "Idempotency-Key", "x"), `200 "a"`)
	equal(t, r.send(request+"renew", `{"start":"c","input":""}`), `200 "c"`)
	equal(t, r.send(request+"renew", `{"start":"d","input":""}`, "Idempotency-Key", "x"), `200 "a"`)
	equal(t, must(first.Await(c)), "a")
	equal(t, must(job.Call(c, "1", "a", renew, holdfast.IdempotencyKey("k"))), "a")
	matches(t, r.send(run+"?on_conflict=renew", `"a"`, "Idempotency-Key", "k"), `^200 {"id":"1","name":"job","status":"completed","result":"a"`)
	equal(t, len(must(job.Runs(c, "1"))), 2)
	matches(t, r.send(run+"?on_conflict=renew&wait=1ms", `"e"`), `^202 .*"running"`)
	matches(t, r.send(request+"replace", `{"start":"f","input":""}`), "^400")
	matches(t, r.send(run+"?on_conflict=renew&delay=1s", `""`), "^400")
	matches(t, r.send(run+"/signals/next?if_started=true&delay=1s", `""`), "^400")
}

// Goal: a call gets the result of its own run despite lost replies, evictions and a later run of the ID.
func TestRenewingCallsSurviveFaults(t *testing.T) {
	app := appOf(job.Handle(func(ctx flow, in string) (string, error) { return in, ctx.Sleep(time.Second) }))
	line := holdfast.NewQueue("line")
	queued := appOf(app, line.Options(holdfast.QueueOptions{}), job.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{} }))
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for _, in := range []string{"a", "b", "a", "c", "b"} {
				if got, err := job.Call(w.UntilAnswered(c), "1", in, renew, holdfast.IdempotencyKey(in)); got != in {
					w.Fatalf("got %q and %v, want %q", got, err, in)
				}
			}
			equal(t, len(must(job.Runs(w.UntilAnswered(c), "1"))), 3)
		})
	}
	holdfasttest.Run(t, app, test, holdfasttest.AllFaults())
	holdfasttest.Run(t, queued, test, holdfasttest.AllFaults(), holdfasttest.Nodes(2), holdfasttest.Seeds(5))
}

func TestConversationOutlastsTheLimitOfCallers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(job.Handle(func(ctx flow, in string) (string, error) {
			for {
				must(ask.Receive(ctx).Await(ctx)).Reply(ctx, in, nil)
			}
		})))
		for n := range 1010 {
			equal(t, must(ask.CallWith(r.c, "1", "", job.OrStart(strconv.Itoa(n)), renew)), "0")
		}
		matches(t, r.send("GET /v1/dead-letters", ""), `"dead_letters":\[\]`)
	})
}

func TestHandlerRenewsARun(t *testing.T) {
	holdfasttest.Once(t, appOf(repliesOnce(), touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
		job.Send(ctx, "1", in, renew)
		return "", nil
	})), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for _, in := range []string{"a", "a", "b"} {
			must(touch.Call(c, "a", in))
			must(touch.Call(c, "a", "a joiner"))
			w.Sleep(c, time.Second)
			equal(t, must(ask.Call(c, "1", "")), in)
		}
		w.Finally("no start is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == 0 })
	})
}

func TestMisplacedConditionsAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(showsTenant, repliesOnce(), child.Handle(func(ctx flow, _ string) (string, error) { return job.Call(ctx, "1", "", renew) }).Tombstones()))
		is(t, errorOf(child.Call(r.c, "1", "")), holdfast.ErrInvalidArgument)
		is(t, errorOf(child.Submit(r.c, "2", "", renew)), holdfast.ErrInvalidArgument)
		is(t, errorOf(job.Submit(r.c, "1", "", renew, holdfast.After(time.Hour))), holdfast.ErrInvalidArgument)
		is(t, errorOf(job.Submit(r.c, "1", "", holdfast.IfStarted())), holdfast.ErrInvalidArgument)
		is(t, errorOf(touch.Submit(r.c, "1", "", holdfast.IfStarted())), holdfast.ErrInvalidArgument)
		is(t, next.Submit(r.c, "1", "", holdfast.IfStarted(), holdfast.After(time.Hour)), holdfast.ErrInvalidArgument)

		must(job.Submit(r.c, "1", "", holdfast.After(time.Hour)))
		is(t, next.Submit(r.c, "1", "", holdfast.IfStarted()), nil)
		must(r.Client().Conn().Invoke(r.c, client.Request{Operation: client.Erase, Kind: "job", Key: "1"}))
		is(t, errorOf(job.Submit(r.c, "1", "", renew)), holdfast.ErrErased)
	})
}

func TestSourceRenewsARun(t *testing.T) {
	t.Setenv("TEST_HOOK_SECRET", "a secret of the test")
	type push struct{ Branch, Commit string }
	build := holdfast.NewWorkflow[push, string]("build")
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(holdfast.NewApp("test", holdfast.Webhook("git", "github", "env:TEST_HOOK_SECRET"),
			holdfast.Source("pushes", holdfast.SourceRule{From: "hook/git", To: build, Key: "data.Branch", OnConflict: holdfast.Renew}),
			build.Handle(func(ctx flow, p push) (string, error) { return p.Commit, ctx.Sleep(time.Minute) })))
		for _, commits := range [][]string{{"a", "b"}, {"c", "d"}} {
			for _, commit := range commits {
				body := must(json.Marshal(push{"main", commit}))
				mac := hmac.New(sha256.New, []byte("a secret of the test"))
				mac.Write(body)
				matches(t, r.send("POST /v1/hooks/git", string(body), "X-GitHub-Delivery", commit, "X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))), "^20")
				time.Sleep(time.Second)
			}
			equal(t, must(build.Result(r.c, "main")), commits[0])
		}
		matches(t, r.send("PUT /v1/sources/pushes", `{"from":"hook/git","to":"workflow/build","on_conflict":"renew"}`), "^20")
		matches(t, r.send("PUT /v1/sources/other", `{"from":"hook/git","to":"topic/t","on_conflict":"renew"}`), "^400 .*can renew")
		matches(t, r.send("PUT /v1/sources/other", `{"from":"hook/git","to":"workflow/build","on_conflict":"replace"}`), "^400 .*attach or renew")
	})
}
