//go:build integration

package endings

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: the unread failure of an update is a dead letter if its work is half done or the code has forgotten it, however
// many waits follow its start. Code that has a reason to ignore a refusal leaves none.

var (
	pouches     = holdfast.NewEntity[int]("pouch")
	movePouch   = holdfast.NewUpdate[void, void](pouches, "move")
	refusePouch = holdfast.NewUpdate[void, void](pouches, "refuse")
	holdPouch   = holdfast.NewWorkflow[void, void]("hold-pouch")
)

// pouchParts have a transfer whose second half is refused, and a run that delays that refusal by an hour.
func pouchParts() holdfast.Parts {
	type pouch = *holdfast.UpdateContext[int]
	return holdfast.Parts{
		movePouch.Handle(func(ctx pouch, none void) (void, error) { return refusePouch.Tail(ctx, "held", none) }),
		refusePouch.Handle(func(_ pouch, none void) (void, error) { return none, errRefused }),
		holdPouch.Handle(func(ctx flow, none void) (void, error) { return none, ctx.Sleep(time.Hour) }).
			Locks(func(void) []holdfast.Ref { return []holdfast.Ref{pouches.Ref("held")} }),
	}
}

// unreadCase is a function that starts an update, and the number of letters that it leaves.
type unreadCase struct {
	run           func(ctx flow, start func() *holdfast.Future[void]) error
	refusal, half int // for an update without an effect, and for half a transfer
}

func unreadCases() map[string]unreadCase {
	type start = func() *holdfast.Future[void]
	pause := func(ctx flow) error { return ctx.Sleep(2 * time.Minute) }
	return map[string]unreadCase{
		"forgotten before a wait": {func(ctx flow, start start) error {
			start()
			return pause(ctx)
		}, 1, 1},
		"forgotten before a cleanup": {func(ctx flow, start start) error {
			ctx.Cleanup(pause)
			start()
			return nil
		}, 1, 1},
		"forgotten after an error": {func(ctx flow, start start) error {
			_, _ = start().Await(ctx)
			start()
			return pause(ctx)
		}, 1, 1},
		"forgotten by a compensation": {func(ctx flow, start start) error {
			ctx.OnFailure(func(ctx flow) error {
				start()
				return pause(ctx)
			})
			return errRefused
		}, 1, 1},
		"left by a failed function": {func(ctx flow, start start) error {
			start()
			return errors.Join(pause(ctx), errRefused)
		}, 0, 1},
		"left after a failed step": {func(ctx flow, start start) error {
			start()
			_, _ = holdfast.Step(ctx, "check", func(context.Context) (void, error) { return void{}, errRefused })
			return pause(ctx)
		}, 0, 1},
		"behind the first error of a list": {func(ctx flow, start start) error {
			first := start()
			start()
			_, _ = first.Await(ctx)
			return pause(ctx)
		}, 0, 1},
		"the loser of a Select": {func(ctx flow, start start) error {
			won := holdfast.Go(ctx, func(flow) (void, error) { return void{}, nil })
			return errors.Join(errorOf(holdfast.Select(ctx, won, start())), pause(ctx))
		}, 0, 1},
		"read after a wait": {func(ctx flow, start start) error {
			started := start()
			err := pause(ctx)
			_, _ = started.Await(ctx)
			return err
		}, 0, 0},
	}
}

func (c unreadCase) order(update holdfast.Update[string, int, void, void]) holdfast.Part {
	return order.Handle(func(ctx flow, none void) (void, error) {
		return none, c.run(ctx, func() *holdfast.Future[void] { return update.Start(ctx, "a", none) })
	})
}

// wantUnreadLetters lets the order end across two crashes, and counts the failures in the dead letters.
func (s *site) wantUnreadLetters(want int) {
	s.Helper()
	s.submit(order, "1", time.Minute)
	s.crash()
	time.Sleep(2 * time.Hour)
	s.crash()
	if letters := s.get("/v1/dead-letters"); strings.Count(letters, "without reading the error") != want {
		s.Errorf("got %s, want %d unread errors", letters, want)
	}
}

func TestUnreadFailureIsADeadLetterIfItIsHalfDoneOrForgotten(t *testing.T) {
	for name, c := range unreadCases() {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(pouchParts(), c.order(refusePouch))
				s.wantUnreadLetters(c.refusal)
			})
			inSite(t, func(s *site) {
				s.serve(pouchParts(), c.order(movePouch))
				s.wantUnreadLetters(c.half)
			})
		})
	}
}

func TestUnreadRefusalOfAnotherApplicationIsADeadLetterOnlyIfItIsForgotten(t *testing.T) {
	for _, name := range []string{"forgotten before a wait", "the loser of a Select", "behind the first error of a list"} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				other := &site{T: s.T, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 1}})}
				other.serve(pouchParts())
				c := unreadCases()[name]
				s.serve(holdfast.Remote("bank", other.server.Client(), pouches), c.order(refusePouch))
				s.wantUnreadLetters(c.refusal)
			})
		})
	}
}

func TestHalfATransferThatFailsAfterItsRunOrPassIsADeadLetter(t *testing.T) {
	for _, passes := range []bool{false, true} {
		inSite(t, func(s *site) {
			firstPassEnds := time.Now().Add(time.Minute)
			s.serve(pouchParts(), order.Handle(func(ctx flow, none void) (void, error) {
				if ctx.Now().After(firstPassEnds) {
					return none, ctx.Sleep(24 * time.Hour)
				}
				movePouch.Start(ctx, "a", none)
				refusePouch.Start(ctx, "held", none)
				if err := ctx.Sleep(2 * time.Minute); err != nil || !passes {
					return none, err
				}
				return order.Tail(ctx, ctx.ID(), none)
			}))
			s.submit(holdPouch, "1", time.Second)
			s.wantUnreadLetters(1)
		})
	}
}

func TestUnreadFailureIsADeadLetterIfItIsHalfDoneOrForgottenInTheSimulator(t *testing.T) {
	check := func(t *testing.T, run holdfast.Part, want int) {
		t.Helper()
		holdfasttest.Run(t, holdfast.NewApp("shop", pouchParts(), run), func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				if _, err := order.Call(w.UntilAnswered(c), "1", void{}); err != nil && !errors.Is(err, errRefused) {
					w.Fatalf("%v", err)
				}
			})
			w.Finally("the letters fit", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == want })
		}, holdfasttest.Seeds(2))
	}
	for name, c := range unreadCases() {
		t.Run(name, func(t *testing.T) {
			check(t, c.order(refusePouch), c.refusal)
			check(t, c.order(movePouch), c.half)
		})
	}
}

// The target of an update that follows the last wait writes the letter, and a replay must know that too.
func TestReplayAddsNoSecondLetterForAnUpdateAfterTheLastWait(t *testing.T) {
	for name, update := range map[string]func(ctx flow){
		"a refusal":       func(ctx flow) { refusePouch.Start(ctx, "held", void{}) },
		"half a transfer": func(ctx flow) { movePouch.Start(ctx, "a", void{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				child := holdfast.NewWorkflow[void, void]("child")
				s.serve(pouchParts(), order.Handle(func(ctx flow, none void) (void, error) { return child.Call(ctx, "1", none) }),
					child.Handle(func(ctx flow, none void) (void, error) {
						update(ctx)
						return none, nil
					}))
				s.submit(holdPouch, "1", time.Hour-15*time.Second)
				s.submit(order, "1", time.Second)
				s.wantStatus(order, "1", "running") // a child waits half a minute for its updates
				s.crash()
				time.Sleep(2 * time.Hour)

				s.wantStatus(order, "1", "completed")
				var list struct {
					Letters []answer.DeadLetter `json:"dead_letters"`
				}
				s.must(json.Unmarshal([]byte(s.get("/v1/dead-letters")), &list))
				if len(list.Letters) != 1 {
					s.Errorf("got the dead letters %+v, want one", list.Letters)
				}
			})
		})
	}
}
