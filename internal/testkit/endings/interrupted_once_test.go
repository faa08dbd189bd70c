//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: work that must not repeat is never repeated, and its workflow learns when it may have happened.

var (
	sendWire = holdfast.NewActivity[void, void]("send-wire")
	payout   = holdfast.NewWorkflow[void, string]("payout")

	singleAttempt = holdfast.Retry{Attempts: 1}
)

// wireOutcome names the outcome of a wire as a workflow sees it.
func wireOutcome(err error) string {
	failure, ok := errors.AsType[*holdfast.Error](err)
	switch {
	case !ok:
		return "sent"
	case errors.Is(err, holdfast.ErrOutcomeUnknown):
		return failure.Code + ", unknown"
	}
	return failure.Code
}

// payingOut returns a workflow whose result is the outcome of its wire.
func payingOut(wire func(context.Context) error, options ...holdfast.ActivityOption) holdfast.Part {
	return holdfast.Parts{sendWire.Handle(holdfast.Plain(wire), options...),
		payout.Handle(func(ctx flow, _ void) (string, error) { return wireOutcome(errorOf(sendWire.Call(ctx, void{}))), nil })}
}

// slowWire has its effect at once, and returns after ten seconds.
func (s *site) slowWire(ctx context.Context) error {
	s.effect("wire")
	select {
	case <-time.After(10 * time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *site) beginPayout() {
	s.Helper()
	s.must(errorOf(payout.Submit(s.c, "1", void{})))
	time.Sleep(time.Second)
}

func (s *site) wantPayout(want string) {
	s.Helper()
	if got, err := payout.Result(s.c, "1"); got != want {
		s.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestOnlyADeclaredErrorSaysThatNoWireWentOut(t *testing.T) {
	reset := fmt.Errorf("read: %w", syscall.ECONNRESET)
	for name, c := range map[string]struct {
		err    error
		option holdfast.ActivityOption
		want   string
	}{
		"a broken connection":     {reset, holdfast.AtMostOnce(), "failed, unknown"},
		"a declared error":        {errRefused, holdfast.AtMostOnce(), "refused"},
		"a declared cause":        {errRefused.Withf("no login: %w", reset), holdfast.AtMostOnce(), "refused"},
		"an error of one attempt": {reset, singleAttempt, "failed"},
	} {
		parts := payingOut(func(context.Context) error { return c.err }, c.option)
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(parts)
				s.beginPayout()
				s.crash()
				s.wantPayout(c.want)
			})
			holdfasttest.Once(t, holdfast.NewApp("bank", parts), func(w *holdfasttest.World, client *holdfast.ClientContext) {
				if got, err := payout.Call(client, "1", void{}); got != c.want {
					w.Fatalf("got %q, %v; want %q", got, err, c.want)
				}
			})
		})
	}
}

func TestCrashDoesNotRepeatASingleAttempt(t *testing.T) {
	line := holdfast.NewQueue("line")
	for name, parts := range map[string]holdfast.Parts{
		"alone":      nil,
		"in a queue": {line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), sendWire.InQueue(line, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(parts, payingOut(s.slowWire, singleAttempt))
				s.beginPayout()

				s.crash()

				s.wantPayout("outcome_unknown, unknown")
				s.wantEffects("wire")
			})
		})
	}
}

func TestSingleAttemptBeginsOnceWhereverTheSimulatorCrashes(t *testing.T) {
	wires, unknown := 0, 0
	app := holdfast.NewApp("bank", payingOut(func(context.Context) error {
		wires++
		return nil
	}, singleAttempt))

	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		wires = 0
		w.Do(func(c *holdfast.ClientContext) {
			got, err := payout.Call(c, "1", void{})
			switch {
			case got == "outcome_unknown, unknown" && wires <= 1:
				unknown++
			case got != "sent" || wires != 1:
				w.Fatalf("got %q, %v after %d wires", got, err, wires)
			}
		})
	}, holdfasttest.CrashEverywhere())

	if unknown == 0 {
		t.Error("no crash has met the attempt")
	}
}

func TestActivityThatOnlyFailsFastRunsAgainAfterACrash(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(payingOut(s.slowWire, holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrPanic}}))
		s.beginPayout()

		s.crash()

		s.wantPayout("sent")
		s.wantEffects("wire, wire")
	})
}

func TestSingleAttemptFromAnOlderFormatKeepsItsRule(t *testing.T) {
	inSite(t, func(s *site) {
		s.useFormat7("single-attempt", 2*time.Second) // The server has crashed during the first attempt.
		s.serve(payingOut(s.slowWire, singleAttempt))

		s.wantPayout("sent")
		s.wantEffects("wire")
	})
}

func TestTimeoutOfASingleAttemptIsAnOrdinaryOne(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(payingOut(s.slowWire, singleAttempt, holdfast.Timeout(2*time.Second)))
		s.beginPayout()
		s.wantPayout("deadline_exceeded")
	})
}

func TestRepairOfASingleAttemptNeedsForceOnlyAfterACrash(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				return void{}, errorOf(refuse.Call(ctx, 10*time.Second, singleAttempt))
			}))
			s.submit(order, "1", time.Second)
			if crashes {
				s.crash()
			}
			time.Sleep(time.Minute)
			s.wantStatus(order, "1", "failed")

			err := order.RestartWith(s.c, "1", holdfast.RestartOptions{From: holdfast.FailedStep})

			if errors.Is(err, holdfast.ErrConflict) != crashes || (err != nil) != crashes {
				s.Errorf("crash: %v; the restart got %v", crashes, err)
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestStopWaitsForASingleAttemptUnlessAWorkerHasIt(t *testing.T) {
	for onWorker, want := range map[bool]time.Duration{false: 9 * time.Second, true: 0} {
		inSite(t, func(s *site) {
			s.patience = time.Minute
			if onWorker {
				s.serve(payingOut(s.slowWire, singleAttempt, holdfast.Pool(pool)))
				s.startWorker()
			} else {
				s.serve(payingOut(s.slowWire, singleAttempt))
			}
			s.beginPayout()

			began := time.Now()
			s.must(s.stop())
			if took := time.Since(began).Round(time.Second); took != want {
				s.Errorf("on a worker: %v; the stop took %v, want %v", onWorker, took, want)
			}

			s.start()
			if !onWorker { // The worker knows only the first server.
				s.wantPayout("sent")
			}
			s.wantEffects("wire")
		})
	}
}
