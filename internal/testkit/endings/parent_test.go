//go:build integration

package endings

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: only the workflow that has started a run cancels or erases it.

var (
	named   = holdfast.NewWorkflow[string, void]("named")
	proceed = holdfast.NewSignal[void](named, "go")
)

func awaitGo(ctx flow, _ string) (void, error) { return proceed.Receive(ctx).Await(ctx) }

// ways has the functions by which a run starts or joins named/shared.
var ways = map[string]function{
	"call": func(ctx flow, _ void) (void, error) {
		ctx.OnFailure(noting("undo", 0))
		return named.Call(ctx, "shared", "ann")
	},
	"wait at the end": func(ctx flow, _ void) (void, error) {
		named.Start(ctx, "shared", "ann", holdfast.OnParentClose(holdfast.WaitForChild))
		return void{}, ctx.Sleep(time.Hour)
	},
	"tail call": func(ctx flow, _ void) (void, error) { return named.Tail(ctx, "shared", "ann") },
}

// starters has the ways in which named/shared begins before order/1 asks for it.
var starters = map[string]func(s *site){
	"itself":         func(*site) {},
	"a client":       func(s *site) { s.must(errorOf(named.Submit(s.c, "shared", "ann"))) },
	"another parent": func(s *site) { s.submit(order, "2", time.Second) },
}

func TestRunStopsOnlyWithTheWorkflowThatHasStartedIt(t *testing.T) {
	ends := map[string]func(*holdfast.ClientContext, string) error{"cancelled": order.Cancel, "terminated": order.Terminate}
	for way, fn := range ways {
		for starter, start := range starters {
			for status, end := range ends {
				t.Run(way+", started by "+starter+", "+status, func(t *testing.T) {
					inSite(t, func(s *site) {
						s.serve(order.Handle(fn), named.Handle(awaitGo))
						start(s)
						s.submit(order, "1", time.Second)
						s.must(end(s.c, "1"))
						time.Sleep(time.Second)
						s.wantStatus(order, "1", status)
						_ = proceed.Submit(s.c, "shared", void{}) // a cancelled run refuses it
						if _, err := named.Result(s.c, "shared"); errors.Is(err, holdfast.ErrCancelled) != (starter == "itself") {
							s.Errorf("got %v from the shared run", err)
						}
					})
				})
			}
		}
	}
}

func TestTailCallOfACancelledRunLeavesARunThatItJoins(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(named.Handle(awaitGo), order.Handle(func(ctx flow, _ void) (void, error) {
			_ = ctx.Sleep(time.Hour) // the next run gets the cancellation
			return named.Tail(ctx, "shared", "ann")
		}))
		starters["a client"](s)
		s.submit(order, "1", time.Second)
		s.must(order.Cancel(s.c, "1"))
		time.Sleep(time.Second)
		s.wantStatus(order, "1", "cancelled")
		s.must(proceed.Submit(s.c, "shared", void{}))
		s.must(errorOf(named.Result(s.c, "shared")))
	})
}

func TestRestartedChildKeepsItsParent(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(ways["call"]), named.Handle(awaitGo))
		s.submit(order, "1", time.Second)
		s.must(named.Restart(s.c, "shared"))
		s.crash()
		s.must(order.Cancel(s.c, "1"))
		if _, err := named.Result(s.c, "shared"); !errors.Is(err, holdfast.ErrCancelled) {
			s.Errorf("got %v, want the child cancelled", err)
		}
	})
}

func TestErasureTakesOnlyTheRunsThatItsTargetHasStarted(t *testing.T) {
	send := func(ctx flow, _ void) (void, error) {
		named.Send(ctx, "shared", "ann")
		return void{}, nil
	}
	for way, fn := range map[string]function{"call": ways["call"], "tail call": ways["tail call"], "send": send} {
		for starter, start := range starters {
			t.Run(way+", started by "+starter, func(t *testing.T) {
				inSite(t, func(s *site) {
					s.serve(order.Handle(fn), named.Handle(awaitGo))
					start(s)
					s.submit(order, "1", time.Second)
					answer := s.post("/v1/erase/order/1?children=true")
					err := proceed.Submit(s.c, "shared", void{})
					own := starter == "itself"
					if errors.Is(err, holdfast.ErrErased) != own || strings.Contains(answer, `"spared":["named/shared"]`) == own {
						s.Errorf("got %s, and then %v from the shared run", answer, err)
					}
				})
			})
		}
	}
}

func TestUnreadSignalsAreReportedAndChangeNoResult(t *testing.T) {
	for next, want := range map[string]string{"": "key=1 signal=go count=2", "2": "key=2 signal=go count=1"} {
		t.Run("next run "+next, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(named.Handle(func(ctx flow, next string) (void, error) {
					if _, err := awaitGo(ctx, ""); err != nil || next == "" {
						return void{}, err
					}
					return named.Tail(ctx, next, "")
				}))
				for range 3 {
					s.must(proceed.Submit(s.c, "1", void{}))
				}
				s.must(errorOf(named.Call(s.c, "1", next)))
				time.Sleep(time.Second)
				if log := s.log.String(); strings.Count(log, "without receiving signals") != 1 || !strings.Contains(log, want) {
					s.Errorf("got the log:\n%s\nwant one report with %s", log, want)
				}
			})
		})
	}
}
