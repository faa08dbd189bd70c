package holdfasttest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

var (
	sales     = holdfast.NewTopic[int]("sales")
	ringUp    = holdfast.NewUpdate[int, holdfast.Void](holdfast.NewEntity[int]("till"), "ring-up")
	sellTwice = holdfast.NewWorkflow[int, holdfast.Void]("sell-twice")
)

func ringUpSale(ctx *holdfast.UpdateContext[int], amount int) (holdfast.Void, error) {
	if sales.Publish(ctx, ctx.Key(), amount); amount < 0 {
		return holdfast.None, holdfast.ErrInvalidArgument
	}
	return holdfast.None, nil
}

func TestEventsArePublishedOnceWithTheirTurns(t *testing.T) {
	app := holdfast.NewApp("shop", ringUp.Handle(ringUpSale), sellTwice.Handle(func(ctx *holdfast.WorkflowContext, amount int) (holdfast.Void, error) {
		sales.Publish(ctx, ctx.ID(), amount)
		err := ctx.Sleep(time.Minute)
		sales.WithType("again").Publish(ctx, "", amount+1)
		return holdfast.None, errors.Join(err, ctx.Finish())
	}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			err := sales.Submit(c, "web", 1)
			_, flowErr := sellTwice.Call(c, "run", 2)
			_, refused := ringUp.Call(c, "a", -1)
			if _, tillErr := ringUp.Call(c, "a", 4); errors.Join(err, flowErr, tillErr) != nil || refused == nil {
				w.Fatalf("got the errors %v, %v, %v and %v, want only the third", err, flowErr, refused, tillErr)
			}
		})
		w.Finally("the topic has each event once", func(s holdfasttest.State) bool {
			got, ids := "", map[string]bool{}
			for _, e := range holdfasttest.Published(s, sales) {
				got, ids[e.ID] = got+fmt.Sprintln(e.Source, e.Type, e.Key, e.Value, e.Time.Year()), true
			}
			return len(ids) == 4 && got == "/client sales web 1 2026\n/shop/sell-twice sales run 2 2026\n/shop/sell-twice again  3 2026\n/shop/till sales a 4 2026\n"
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(8))
}

func TestTurnShowsEventsAndFailsForInvalidOnes(t *testing.T) {
	r := holdfasttest.Turn(ringUpSale, 0, 7)
	if len(r.Sent) != 1 || r.Sent[0].Operation != client.Publish || r.Sent[0].Kind != "sales" || r.Sent[0].Key != "key" || string(r.Sent[0].Body) != "7" {
		t.Errorf("got %+v, want the event", r.Sent)
	}
	for want, publish := range map[string]func(holdfast.Sender){
		"control characters": func(s holdfast.Sender) { sales.Publish(s, "a\n", 1) },
		"name of a topic":    func(s holdfast.Sender) { holdfast.NewTopic[int]("").Publish(s, "", 1) },
		"not declared":       func(s holdfast.Sender) { holdfast.Topic[int]{}.Publish(s, "", 1) },
		"want at most":       func(s holdfast.Sender) { holdfast.NewTopic[string]("t").Publish(s, "", strings.Repeat("x", 1<<20)) },
	} {
		r := holdfasttest.Turn(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) { publish(ctx); return 0, nil }, 0, 0)
		if r.Err == nil || !strings.Contains(r.Err.Error(), want) {
			t.Errorf("got error %v, want %q", r.Err, want)
		}
	}
}

func TestEventsAreErasedByKeyAndByAge(t *testing.T) {
	holdfasttest.Run(t, holdfast.NewApp("shop", ringUp.Handle(ringUpSale)), func(w *holdfasttest.World) {
		recent := holdfast.NewTopic[int]("recent")
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			err := errors.Join(recent.SetMaxAge(c, time.Minute), recent.Submit(c, "", 0), sales.Submit(c, "ada", 1), sales.Submit(c, "bob", 2))
			erased, eraseErr := sales.Erase(c, "ada")
			if err := errors.Join(err, eraseErr, sales.Submit(c, "ada", 3)); err != nil || erased != 1 {
				w.Fatalf("got %d erased events and error %v, want 1", erased, err)
			}
		})
		w.Eventually("only the other events stay", func(s holdfasttest.State) bool {
			kept := holdfasttest.Published(s, sales)
			return len(kept) == 2 && kept[0].Value == 2 && kept[1].Value == 3 && len(holdfasttest.Published(s, recent)) == 0
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(4))
}
