//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a restart from the failed step needs force exactly if it may repeat an effect, and begins at the right step.

// wantRestart restarts the failed run, and checks whether that needs force.
func (s *site) wantRestart(needsForce bool) {
	s.Helper()
	time.Sleep(time.Minute)
	s.wantStatus(order, "1", "failed")
	count := s.post("/v1/workflows/order/1/restart?from=failed&force=true&dry_run=true")
	if counted := strings.Contains(count, `"others":1`); counted != needsForce {
		s.Errorf("got the dry run %s, want a repeat: %t", count, needsForce)
	}
	err := order.RestartFrom(s.c, "1", holdfast.FailedStep)
	if errors.Is(err, holdfast.ErrConflict) != needsForce || !needsForce && err != nil {
		s.Errorf("got %v, want a refusal: %t", err, needsForce)
	}
	time.Sleep(time.Minute)
}

func TestCallThatHasCommittedNeedsForce(t *testing.T) {
	box := holdfast.NewEntity[int]("box")
	pay := holdfast.NewUpdate[string, void](box, "pay")
	for way, needsForce := range map[string]bool{"tail call": true, "keep": true, "refuse": false, "refuse as cancelled": false} {
		t.Run(way, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(func(ctx flow, _ void) (void, error) { return pay.Call(ctx, "from", way) }),
					pay.Handle(func(ctx *holdfast.UpdateContext[int], way string) (void, error) {
						ctx.State++
						switch way {
						case "tail call":
							return pay.Tail(ctx, "to", "refuse")
						case "keep":
							return void{}, holdfast.Keep(errRefused)
						case "refuse as cancelled":
							return void{}, holdfast.ErrCancelled
						}
						return void{}, errRefused
					}))
				s.submit(order, "1", 0)
				s.wantRestart(needsForce)
			})
		})
	}
}

func callBook(ctx flow, _ void) (void, error) { return void{}, errorOf(book.Call(ctx, void{})) }

// attempts returns an activity whose calls fail with the errors in turn, and then with the last. For nil, it hangs.
func (s *site) attempts(errs ...error) func(context.Context, void) (string, error) {
	return func(ctx context.Context, _ void) (string, error) {
		err := errs[min(s.count("attempt"), len(errs)-1)]
		if s.effect("attempt"); err == nil {
			<-ctx.Done()
			return "", ctx.Err()
		}
		return "", err
	}
}

func TestActivityWithAnAttemptWithoutResultNeedsForce(t *testing.T) {
	down := errors.New("the partner is down")
	fail := func(s *site) { s.post("/v1/workflows/order/1/steps/1/fail") }
	for name, c := range map[string]struct {
		errs       []error
		option     holdfast.ActivityOption
		then       func(s *site)
		needsForce bool
	}{
		"failed while it hangs":       {[]error{nil}, holdfast.Retry{}, fail, true},
		"failed while a retry hangs":  {[]error{down, nil}, holdfast.Retry{}, fail, true},
		"failed in its pause":         {[]error{down}, holdfast.Retry{First: time.Hour}, fail, false},
		"first of four has timed out": {[]error{nil, down, down, errRefused}, holdfast.Timeout(time.Second), func(*site) {}, true},
		"interrupted by a crash":      {[]error{nil, errRefused}, holdfast.Retry{}, (*site).crash, true},
		"all have failed":             {[]error{down, down, errRefused}, holdfast.Retry{}, func(*site) {}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(callBook), book.Handle(s.attempts(c.errs...), c.option))
				s.submit(order, "1", 5*time.Second)
				c.then(s)
				s.wantRestart(c.needsForce)
			})
		})
	}
}

func TestStepThatWasNeverSentNeedsNoForce(t *testing.T) {
	unserved := holdfast.Parts{book.Handle(func(context.Context, void) (string, error) { return "", nil },
		holdfast.Pool(pool), holdfast.Within(30*time.Second))}
	for name, fn := range map[string]function{
		"large input": func(ctx flow, _ void) (void, error) { return note.Call(ctx, strings.Repeat("x", 9<<20)) },
		"no worker":   callBook,
		"taken id": func(ctx flow, _ void) (void, error) {
			return void{}, errorOf(named.Call(ctx, "taken", "bob"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(fn), unserved, named.Handle(awaitGo))
				s.must(errorOf(named.Submit(s.c, "taken", "ann")))
				s.submit(order, "1", 0)
				s.wantRestart(false)
			})
		})
	}
}

func TestRestartBeginsAtTheFirstStepWhoseErrorTheRunHasReturned(t *testing.T) {
	for name, c := range map[string]struct {
		result  func(first, second error) error
		effects string
	}{
		"both":              {func(first, second error) error { return errors.Join(first, second) }, "1, 2"},
		"both as text":      {func(first, second error) error { return errors.New(fmt.Sprint(first, second)) }, "1, 2"},
		"the first":         {func(first, _ error) error { return first }, "1, 2"},
		"the first, hidden": {func(first, _ error) error { return wordless{first} }, "1, 2"},
		"the second":        {func(_, second error) error { return second }, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				ask := holdfast.NewActivity[string, void]("ask")
				mended := time.Now().Add(time.Minute)
				s.serve(ask.Handle(func(_ context.Context, effect string) (void, error) {
					if time.Now().Before(mended) {
						return void{}, errRefused.Withf("the partner is down")
					}
					s.effect(effect)
					return void{}, nil
				}), order.Handle(func(ctx flow, _ void) (void, error) {
					first, second := errorOf(ask.Call(ctx, "1")), errorOf(ask.Call(ctx, "2"))
					if second == nil && (first == nil || name == "the second") {
						return void{}, nil
					}
					return void{}, c.result(first, second)
				}))
				s.submit(order, "1", 0)
				s.wantRestart(false)
				s.wantEffects(c.effects)
				s.wantStatus(order, "1", "completed")
			})
		})
	}
}

// wordless wraps an error without its text.
type wordless struct{ cause error }

func (wordless) Error() string   { return "the order has failed" }
func (w wordless) Unwrap() error { return w.cause }

func TestRunThatHasStoppedARetryIsRestartedWithoutForce(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(failBeside), book.Handle(s.attempts(errors.New("503")), holdfast.Retry{First: time.Hour}))
		s.submit(order, "1", 0)
		s.wantRestart(false)
		s.wantEffects("attempt, cancel hotel, cancel flight, attempt, cancel hotel, cancel flight")
	})
}

func TestRestartKeepsASentMessageThatHasFailed(t *testing.T) {
	pay := holdfast.NewUpdate[void, void](holdfast.NewEntity[int]("box"), "pay")
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			pay.Send(ctx, "from", void{})
			return void{}, errorOf(refuse.Call(ctx, time.Second))
		}), pay.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (void, error) {
			if ctx.Key() == "to" {
				return void{}, errRefused
			}
			note.Send(ctx, "withdraw")
			return pay.Tail(ctx, "to", void{})
		}))
		s.submit(order, "1", 0)
		s.wantRestart(false)
		s.wantEffects("withdraw")
	})
}
