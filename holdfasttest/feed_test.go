package holdfasttest_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var slips = holdfast.NewFeed[int]("slips")

func appendSlip(ctx *holdfast.UpdateContext[int], n int) (holdfast.Void, error) {
	if slips.Append(ctx, "ada", n); n < 0 {
		return holdfast.None, holdfast.ErrInvalidArgument
	}
	return holdfast.None, nil
}

func TestFollowerGetsTheEntryOfEachSenderOnce(t *testing.T) {
	drawers, gates := holdfast.NewEntity[int]("drawer"), holdfast.NewMachine[int]("gate")
	push := holdfast.NewMessage[int](gates, "push")
	opened := holdfast.NewEvent("opened", func(int) []holdfast.Ref { return []holdfast.Ref{drawers.Ref("a")} })
	app := holdfast.NewApp("shop", slips.Options(holdfast.FeedOptions{For: 10_000 * time.Hour}), ringUp.Handle(appendSlip),
		holdfast.On(drawers, opened, func(ctx *holdfast.EventContext[int], n int) error { slips.Append(ctx, "ada", n); return nil }),
		gates.Handle(gates.State("shut").When(push.Do(func(ctx *holdfast.MachineContext[int], n int) error { slips.Append(ctx, "ada", n); return nil }))),
		sellTwice.Handle(func(ctx *holdfast.WorkflowContext, n int) (holdfast.Void, error) {
			slips.Append(ctx, "ada", n)
			err := ctx.Sleep(time.Second)
			slips.Append(ctx, "ada", n+1)
			return holdfast.None, errors.Join(err, ctx.Finish())
		}))
	world := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			set := slips.SetEndpoint(c, "ada", holdfast.Endpoint{URL: "https://customer.invalid/hook", Secret: "whsec_" + strings.Repeat("A", 32)})
			_, submitted := slips.Submit(c, "ada", 1)
			_, refused := ringUp.Call(c, "a", -1)
			_, called := ringUp.Call(c, "a", 2)
			_, ran := sellTwice.Call(c, "run", 3)
			if err := errors.Join(set, submitted, called, ran, opened.Raise(c, 5), push.Submit(c, "a", 6)); err != nil || refused == nil {
				w.Fatalf("got the errors %v and %v, want only the second", err, refused)
			}
		})
		w.Do(func(c *holdfast.ClientContext) {
			var got []int
			for e, err := range slips.Follow(w.UntilAnswered(c), "ada", "") {
				if err != nil || e.Value < 1 || slices.Contains(got, e.Value) || e.Value == 4 && !slices.Contains(got, 3) {
					w.Fatalf("got %v, %v after %v", e, err, got)
				}
				if got = append(got, e.Value); len(got) == 6 {
					return
				}
			}
		})
		w.Finally("the endpoint has taken six entries", func(s holdfasttest.State) bool {
			list, _ := slips.Endpoints(s.ClientContext, "ada")
			return len(holdfasttest.Appended(s, slips, "ada")) == 6 && len(list) == 1 && list[0].Lag == 0 && list[0].State == "active"
		})
	}
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 50)))
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(fulltest.Count(3, 15)))
}

func TestTurnShowsAppendsAndFailsForInvalidOnes(t *testing.T) {
	r := holdfasttest.Turn(appendSlip, 0, 7)
	if len(r.Sent) != 1 || r.Sent[0].Operation != client.AppendFeed || r.Sent[0].Kind != "slips" || r.Sent[0].Key != "ada" || string(r.Sent[0].Body) != "7" {
		t.Errorf("got %+v, want the append", r.Sent)
	}
	for want, add := range map[string]func(holdfast.Sender){
		"key":           func(s holdfast.Sender) { slips.Append(s, "", 1) },
		"not declared":  func(s holdfast.Sender) { holdfast.Feed[int]{}.Append(s, "a", 1) },
		"at most 65536": func(s holdfast.Sender) { holdfast.NewFeed[string]("f").Append(s, "a", strings.Repeat("x", 64<<10)) },
	} {
		r := holdfasttest.Turn(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) { add(ctx); return 0, nil }, 0, 0)
		if r.Err == nil || !strings.Contains(r.Err.Error(), want) {
			t.Errorf("got error %v, want %q", r.Err, want)
		}
	}
}

func TestInvalidFeedsAreRefused(t *testing.T) {
	var plain holdfast.FeedOptions
	for want, part := range map[string]holdfast.Part{
		"Keep is -1":       slips.Options(holdfast.FeedOptions{Keep: -1}),
		"Keep is 100001":   slips.Options(holdfast.FeedOptions{Keep: 100_001}),
		"For is -1ns":      slips.Options(holdfast.FeedOptions{For: -1}),
		"GiveUpAfter -1ns": slips.Options(holdfast.FeedOptions{GiveUpAfter: -1}),
		"NewFeed":          holdfast.Feed[int]{}.Options(plain),
		"chan int":         holdfast.NewFeed[chan int]("f").Options(plain),
		"bound twice":      holdfast.Parts{slips.Options(plain), holdfast.NewApp("inner", slips.Options(plain))},
		"also a kind":      holdfast.Parts{slips.Options(plain), holdfast.NewUpdate[int, holdfast.Void](holdfast.NewEntity[int]("feed-slips"), "a").Handle(appendSlip)},
	} {
		if err := holdfast.NewApp("shop", part).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}
