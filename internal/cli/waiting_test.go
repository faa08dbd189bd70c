//go:build integration

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an operator can see and end work that has outlived its sender, or waits for a run. Method: commands against a
// real server, which is deployed again without the code.

// postApp has an activity that blocks in a queue with one permit, and reports when it begins and when it is interrupted.
func postApp(events chan<- string) *holdfast.App {
	queue, box := holdfast.NewQueue("post"), holdfast.NewEntity[int]("box")
	mail, bounce := holdfast.NewActivity[string, holdfast.Void]("mail"), holdfast.NewActivity[string, holdfast.Void]("bounce")
	bill := holdfast.NewWorkflow[string, holdfast.Void]("bill")
	holdfast.NewSignal[int](bill, "paid")
	return holdfast.NewApp("notes",
		queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		mail.Handle(func(ctx context.Context, to string) (holdfast.Void, error) {
			events <- "began " + to
			<-ctx.Done()
			events <- "interrupted " + to
			return holdfast.None, ctx.Err()
		}),
		mail.InQueue(queue, func(string) holdfast.Ticket { return holdfast.Ticket{} }),
		bounce.Handle(func(context.Context, string) (holdfast.Void, error) { return holdfast.None, errors.New("no route") }),
		holdfast.NewUpdate[string, holdfast.Void](box, "post").Handle(func(ctx *holdfast.UpdateContext[int], to string) (holdfast.Void, error) {
			ctx.State++
			bounce.Send(ctx, to)
			return holdfast.None, nil
		}),
		bill.Handle(func(ctx *holdfast.WorkflowContext, to string) (holdfast.Void, error) {
			mail.Send(ctx, to)
			return holdfast.None, nil
		}))
}

func waitingItems(t *testing.T, s *server.Server, arguments ...string) answer.WaitingPage {
	t.Helper()
	var page answer.WaitingPage
	if err := json.Unmarshal([]byte(mustRun(t, s, append([]string{"waiting", "--json"}, arguments...)...)), &page); err != nil {
		t.Fatal(err)
	}
	return page
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), text) {
			t.Errorf("got %s, want %q in it", got, text)
		}
	}
}

func TestFailOfASentActivityLetsItsQueueGoOn(t *testing.T) {
	t.Parallel()
	events := make(chan string, 4)
	s, stop := serve(t, t.TempDir(), postApp(events))
	defer stop()
	mustRun(t, s, "workflow", "start", "bill", "p", `"first"`, "--wait")
	<-events
	mustRun(t, s, "workflow", "start", "bill", "n", `"next"`, "--wait")
	wantTexts(t, mustRun(t, s, "waiting"), `sent activity mail "first"`, "running bill n", "waits in queue post")
	mustRun(t, s, "workflow", "fail", "bill", "p", "1")
	if got := <-events + ", " + <-events; got != "interrupted first, began next" {
		t.Errorf("got %s, want the end of the first function, and then the next", got)
	}
	wantTexts(t, mustRun(t, s, "dead-letters"), `bill p mail "first"`, "an operator has ended activity mail")
	mustRun(t, s, "workflow", "fail", "bill", "n", "1") // or the shutdown waits its whole time
}

func TestWaitingWorkKeepsItsAgeAndIsEndedWithoutItsCode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, stop := serve(t, dir, postApp(nil))
	mustRun(t, s, "workflow", "signal", "bill", "acme/typo", "paid", "12")
	mustRun(t, s, "workflow", "signal", "bill", "acme/typo", "paid", "13")
	mustRun(t, s, "call", "box", "a", "post", `"nobody"`)
	mustRun(t, s, "delete", "box", "a")
	mustRun(t, s, "send", "box", "b", "post", `"later"`, "--delay", "1h")
	before := waitingItems(t, s).Waiting
	wantTexts(t, mustRun(t, s, "waiting", "--limit", "1", "--all"), "signal paid 12", "signal paid 13", "its run has not started; a dead letter at",
		`sent activity bounce "nobody"`, "delayed until")
	if page := waitingItems(t, s, "--for", "start", "--order", "newest", "--limit", "1"); page.Total != 2 || page.Waiting[0].Input != "13" || page.Waiting[0].Exists {
		t.Errorf("got %+v, want the second of two signals without a run", page)
	}
	stop()

	s, stop = serve(t, dir, oldNotes())
	defer stop()
	after := waitingItems(t, s).Waiting
	if len(before) != 4 || len(after) != 4 {
		t.Fatalf("got %+v and then %+v, want four items", before, after)
	}
	for n, item := range after {
		if item.ID != before[n].ID || !item.Since.Equal(before[n].Since) || item.Since.IsZero() {
			t.Errorf("got %+v after the start, want the id and time of %+v", item, before[n])
		}
	}
	mustRun(t, s, "waiting", "end", "bill", "acme/typo", after[0].ID)
	for id, text := range map[string]string{after[0].ID: "not_found: nothing waits at bill/acme/typo", "1.x": "invalid_argument: the id is"} {
		wantTexts(t, runAt(t, s.Addr(), "", "waiting", "end", "bill", "acme/typo", id).stderr, text)
	}
	wantTexts(t, runAt(t, s.Addr(), "", "waiting", "--for", "ever").stderr, "--for ever: want one of answered, deferred")
	wantTexts(t, mustRun(t, s, "bulk", "waiting", "end", "--kind", "box"), "2 matched, 2 done")
	wantTexts(t, mustRun(t, s, "dead-letters"), "bill acme/typo paid 12", `box a bounce "nobody"`, `box b post "later"`)
	if left := waitingItems(t, s).Waiting; len(left) != 1 || left[0].Input != "13" {
		t.Errorf("got %+v, want only the second signal", left)
	}
}

func TestBulkEndKeepsTheOrderOfTheSignalsOfARun(t *testing.T) {
	t.Parallel()
	s, stop := serve(t, t.TempDir(), postApp(nil))
	defer stop()
	var want []string
	for n := 100; n < 140; n++ {
		want = append(want, "paid "+strconv.Itoa(n))
		mustRun(t, s, "workflow", "signal", "bill", "late", "paid", strconv.Itoa(n))
	}
	wantTexts(t, mustRun(t, s, "bulk", "waiting", "end", "--for", "start"), "40 matched, 40 done")
	letters := strings.Join(strings.Fields(mustRun(t, s, "dead-letters")), " ")
	if got := regexp.MustCompile(`paid 1\d\d`).FindAllString(letters, -1); !slices.Equal(got, want) {
		t.Errorf("got the letters %v, want %v", got, want)
	}
}

func TestRequestInDoubtShowsNoNextAttempt(t *testing.T) {
	cause := &answer.Error{Code: holdfast.ErrOutcomeUnknown.Code, Message: "charge of account/a is in doubt"}
	item := answer.Item{For: "retrying", Due: time.Now().Add(24 * time.Hour), Attempt: 2, Error: cause, Remote: new(answer.RemoteTarget)}
	if got := itemState(&item); got != cause.Message {
		t.Errorf("got %q, want %q", got, cause.Message)
	}
}
