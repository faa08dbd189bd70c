//go:build integration

package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// These tests cover the routes, the limits and the rare ends of requests. The model has the usual ones.

var (
	clerks   = holdfast.NewWorkflow[string, void]("clerk")
	petition = holdfast.NewRequest[string, string](clerks, "petition")
	wakeUp   = holdfast.NewSignal[void](clerks, "wake")
)

// serveClerk does the words of its input: take, reply, wake (wait for the signal), again (a tail call with the rest),
// and others.
func serveClerk(ctx *holdfast.WorkflowContext, words string) (_ void, err error) {
	var asked *holdfast.Asked[string, string]
	for words != "" && err == nil {
		var word string
		switch word, words, _ = strings.Cut(words, " "); word {
		case "take":
			asked, err = petition.Receive(ctx).Await(ctx)
		case "reply":
			asked.Reply(ctx, strings.ToUpper(asked.In), nil)
		case "deny":
			asked.Reply(ctx, "", holdfast.ErrDenied.Withf("not %s", asked.In))
		case "busy":
			asked.Reply(ctx, "", holdfast.ErrResourceExhausted)
		case "closed":
			asked.Reply(ctx, "", holdfast.ErrUnavailable)
		case "flood":
			asked.Reply(ctx, strings.Repeat("x", 9<<20), nil)
		case "wake":
			_, err = wakeUp.Receive(ctx).Await(ctx)
		case "sleep":
			err = ctx.Sleep(time.Second)
		case "again":
			return clerks.Tail(ctx, ctx.ID(), words)
		case "away":
			return clerks.Tail(ctx, "next", words)
		}
	}
	return void{}, err
}

func clerkApp() *holdfast.App { return holdfast.NewApp("office", clerks.Handle(serveClerk)) }

// withClerk runs a test with the run clerk/c.
func withClerk(t *testing.T, words string, test func(d *deployment)) {
	deployed(t, func(d *deployment) {
		d.deploy(clerkApp())
		d.does(`POST workflows/clerk/c "` + words + `"`)
		test(d)
	})
}

// answerTo is the answer to a petition that was sent in the background.
type answerTo struct {
	d     *deployment
	reply string
	err   error
	ended bool
}

// petition sends a request whose key is the beginning of its text.
func (d *deployment) petition(text string) *answerTo {
	a, c := &answerTo{d: d}, d.client()
	go func() {
		a.reply, a.err = petition.Call(c, "c", text, holdfast.IdempotencyKey(text[:min(len(text), 8)]))
		a.ended = true
	}()
	synctest.Wait()
	return a
}

func (a *answerTo) want(reply string, err error) {
	a.d.t.Helper()
	if a.d.pass(time.Millisecond); !a.ended || a.reply != reply || !errors.Is(a.err, err) {
		a.d.t.Errorf("got %.20q and %v (ended: %t), want %.20q and %v", a.reply, a.err, a.ended, reply, err)
	}
}

const petitionPath = "workflows/clerk/c/requests/petition"

func TestHTTPCallerGetsTheReplyOrAKey(t *testing.T) {
	withClerk(t, "take reply take deny take wake reply take", func(d *deployment) {
		d.want("POST "+petitionPath+` "a"`, http.StatusOK, `"A"`)
		d.want("POST "+petitionPath+` "b"`, http.StatusForbidden, "not b")
		status, text := d.ask("POST " + petitionPath + `?wait=1s "c"`)
		var pending struct{ Key, Status string }
		if err := json.Unmarshal([]byte(text), &pending); err != nil || status != http.StatusAccepted || pending.Status != "pending" {
			t.Fatalf("got %d %s, want 202 with a key", status, text)
		}
		d.want("GET "+petitionPath+"/"+pending.Key, http.StatusAccepted, pending.Key)
		d.does("POST workflows/clerk/c/signals/wake")
		d.want("GET "+petitionPath+"/"+pending.Key, http.StatusOK, `"C"`)
		d.want("GET workflows/clerk/c/steps", http.StatusOK, `"reply to petition"`, `"C"`, "not b")
		d.want("POST "+petitionPath+` "d"`, http.StatusConflict, `"unanswered"`)
		d.want("POST "+petitionPath+` "e"`, http.StatusConflict, `"unhandled"`)
		d.want("GET dead-letters", http.StatusOK, `"dead_letters":[]`)
	})
}

func TestBadRequestsAreRefusedAndLeaveNothing(t *testing.T) {
	withClerk(t, "take reply", func(d *deployment) {
		d.want(`POST workflows/clerk/none/requests/petition "a"`, http.StatusNotFound, "there is no workflow clerk/none")
		d.want("GET "+petitionPath+"/unknown", http.StatusNotFound, "never accepted")
		d.want("POST "+petitionPath+" 7", http.StatusBadRequest)
		d.want(`POST workflows/clerk/c/requests/petitoin "a"`, http.StatusNotFound, "did you mean petition")
		d.want("POST workflows/clerk/c/requests/wake", http.StatusNotFound, `no request \"wake\"`)
		d.want(`POST workflows/clerk/c/signals/petition "a"`, http.StatusNotFound, "is a request")
		for body, status := range map[string]int{`"a"`: 400, `{"begin":""}`: 400, `{"start":"","input":7}`: 400, `{"start":7,"input":"a"}`: 400} {
			d.want("POST workflows/clerk/none/requests/petition?start=true "+body, status)
		}
		d.want(`POST workflows/clerk/none/requests/other?start=true {"start":"","input":"a"}`, http.StatusNotFound)
		d.want("POST "+petitionPath+`?start=true {"start":"other","input":"a"}`, http.StatusConflict, "another input")
		d.want("GET workflows/clerk/none", http.StatusNotFound)
		d.want("GET waiting", http.StatusOK, `"waiting":[]`)
		d.want(`POST workflows/clerk/none/requests/petition?start=true {"start":"take reply","input":"a"}`, http.StatusOK, `"A"`)
		if _, err := petition.CallWith(d.client(), "c", "a", tills.OrStart(till{})); !errors.Is(err, holdfast.ErrInvalidArgument) {
			t.Errorf("got %v for the start of another workflow, want invalid_argument", err)
		}
	})
}

func TestSecondReplyParksTheRun(t *testing.T) {
	withClerk(t, "take reply reply", func(d *deployment) {
		a := d.petition("a")
		d.want("GET workflows/clerk/c", http.StatusOK, "Reply was called twice", "request_test.go")
		d.does("POST workflows/clerk/c/terminate")
		a.want("", holdfast.ErrUnanswered)
	})
}

func TestReplyThatIsTooLargeBecomesAnError(t *testing.T) {
	withClerk(t, "take flood take reply", func(d *deployment) {
		d.petition("a").want("", holdfast.ErrTooLarge)
		d.petition(strings.Repeat("b", 7<<20)).want(strings.Repeat("B", 7<<20), nil)
	})
}

func TestTailCallToAnotherIDPassesNoRequestOn(t *testing.T) {
	withClerk(t, "take wake away take reply", func(d *deployment) {
		received, waiting := d.petition("a"), d.petition("b")
		d.does("POST workflows/clerk/c/signals/wake")
		received.want("", holdfast.ErrUnanswered)
		waiting.want("", holdfast.ErrUnhandled)
		d.petition("c").want("", holdfast.ErrUnhandled)
		d.want("GET workflows/clerk/next", http.StatusOK, `"status":"running"`)
	})
}

func TestLargeRequestsPassSeveralTailCalls(t *testing.T) {
	withClerk(t, "wake again take reply again take again"+strings.Repeat(" take reply", 4), func(d *deployment) {
		var answers []*answerTo
		for n := range 6 {
			answers = append(answers, d.petition(fmt.Sprint(n, strings.Repeat("x", 1<<20))))
		}
		d.does("POST workflows/clerk/c/signals/wake")
		for n, a := range answers {
			if n == 1 {
				a.want("", holdfast.ErrUnanswered)
			} else {
				a.want(fmt.Sprint(n, strings.Repeat("X", 1<<20)), nil)
			}
		}
	})
}

func TestRestartFromAStepLeavesOutUnhandledRequests(t *testing.T) {
	withClerk(t, "sleep take reply wake take reply", func(d *deployment) {
		first, second := d.petition("a"), d.petition("b")
		d.pass(time.Minute)
		d.does("POST workflows/clerk/c/cancel")
		first.want("A", nil)
		second.want("", holdfast.ErrUnhandled)
		d.does("POST workflows/clerk/c/restart?force=true&from=1")
		d.pass(time.Minute)
		d.does("POST workflows/clerk/c/signals/wake")
		d.want("GET workflows/clerk/c/steps", http.StatusOK, `"A"`)
		d.petition("c").want("C", nil)
		d.petition("b").want("", holdfast.ErrUnhandled)
	})
}

func TestRestartPassesOnOrDropsTheRequestsThatWait(t *testing.T) {
	withClerk(t, "take reply wake", func(d *deployment) {
		d.does("POST workflows/clerk/c/pause")
		dropped := d.petition("a")
		d.does("POST workflows/clerk/c/restart?drop_signals=true", "POST workflows/clerk/c/pause")
		dropped.want("", holdfast.ErrUnanswered)
		kept := d.petition("b")
		d.does("POST workflows/clerk/c/restart")
		kept.want("B", nil)
	})
}

func TestAnswerOutlastsItsRunAndExpiresWithItsKey(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(holdfast.NewApp("office", clerks.Handle(serveClerk).Retain(time.Minute)))
		d.does(`POST workflows/clerk/c "take wake reply"`)
		a := d.petition("a")
		d.pass(72 * time.Hour) // a pending request does not expire
		d.does("POST workflows/clerk/c/signals/wake")
		a.want("A", nil)
		d.pass(time.Hour)
		d.want("GET workflows/clerk/c", http.StatusNotFound)
		d.petition("a").want("A", nil)
		d.pass(48 * time.Hour)
		d.does(`POST workflows/clerk/c "take deny"`)
		d.petition("a").want("", holdfast.ErrDenied)
	})
}

func TestErasureRemovesRepliesAndEndsWaits(t *testing.T) {
	withClerk(t, "take reply take wake", func(d *deployment) {
		d.petition("a").want("A", nil)
		received := d.petition("b")
		d.does("POST workflows/clerk/c/pause")
		waiting := d.petition("c")
		if err := clerks.Erase(d.client(), "c"); err != nil {
			t.Fatal(err)
		}
		for _, a := range []*answerTo{received, waiting, d.petition("a"), d.petition("d")} {
			a.want("", holdfast.ErrErased)
		}
		d.want("GET "+petitionPath+"/a", http.StatusConflict, `"erased"`)
	})
}

func TestOpenRequestsOfARunAreBounded(t *testing.T) {
	withClerk(t, "wake take reply wake", func(d *deployment) {
		for range msg.OpenRequestsMax {
			d.want("POST "+petitionPath+`?wait=0 "a"`, http.StatusAccepted)
		}
		d.want("POST "+petitionPath+`?wait=0 "a"`, http.StatusTooManyRequests, "1000 requests wait")
		d.does("POST workflows/clerk/c/signals/wake")
		last := d.petition("b")
		d.does("POST workflows/clerk/c/signals/wake")
		last.want("", holdfast.ErrUnhandled)
		d.petition("c").want("", holdfast.ErrUnhandled)
	})
}

func TestRequestsWorkOnEachConnection(t *testing.T) {
	serveOnBoth(t, clerkApp(), func(t *testing.T, c *holdfast.ClientContext) {
		const id = "a/b %2F ü"
		key, start := holdfast.IdempotencyKey("a/b?c"), clerks.OrStart("take reply take deny take")
		for range 2 {
			if got, err := petition.CallWith(c, id, "a", start, key); got != "A" || err != nil {
				t.Errorf("got %q and %v, want the reply", got, err)
			}
		}
		for _, want := range []struct {
			id      string
			start   *holdfast.RunStart
			options []holdfast.CallOption
			err     *holdfast.Error
		}{
			{id, nil, []holdfast.CallOption{key}, holdfast.ErrUnprocessable}, {"none", nil, nil, holdfast.ErrNotFound},
			{"", start, nil, holdfast.ErrInvalidArgument}, {id, new(holdfast.RunStart), nil, holdfast.ErrInvalidArgument},
			{id, nil, nil, holdfast.ErrDenied}, {id, nil, nil, holdfast.ErrUnanswered}, {id, nil, nil, holdfast.ErrUnhandled},
		} {
			_, err := petition.CallWith(c, want.id, "b", want.start, want.options...)
			if got, ok := errors.AsType[*holdfast.Error](err); !ok || got.Code != want.err.Code || got.Class != want.err.Class {
				t.Errorf("got %v, want %v with the class %d", err, want.err, want.err.Class)
			}
		}
	})
}

func TestUntypedClientAsksAgain(t *testing.T) {
	withClerk(t, "take reply", func(d *deployment) {
		d.petition("a").want("A", nil)
		again := client.Request{Operation: client.AskAgain, Kind: "clerk", Key: "c", Handler: "petition", IdempotencyKey: "a"}
		if reply, err := d.server.Client().Conn().Invoke(d.t.Context(), again); string(reply.Body) != `"A"` || err != nil {
			t.Errorf("got %s and %v, want the reply", reply.Body, err)
		}
	})
}

func TestValidateRefusesRequestsWithLocksOrATakenName(t *testing.T) {
	w := holdfast.NewWorkflow[void, void]("w")
	holdfast.NewSignal[void](w, "s")
	holdfast.NewRequest[void, chan int](w, "s")
	do := func(*holdfast.WorkflowContext, void) (void, error) { return void{}, nil }
	wants(t, holdfast.NewApp("app", w.Handle(do).Shares(func(void) []holdfast.Ref { return nil })),
		`request w/s: the name "s" is taken by the signal`, "request w/s: the workflow has Locks, Shares or Requires", "request w/s: output chan int")
}
