//go:build integration

package endings

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a request to another application that may be a repeat is recognised, or else waits for an operator.

// inTwoStrands returns an order that appraises each of its two lines in a strand, and then goes on with that line.
func inTwoStrands(then func(ctx flow, line int) error) function {
	return func(ctx flow, _ void) (void, error) {
		var strands []*holdfast.Future[void]
		for line := range 2 {
			strands = append(strands, holdfast.Go(ctx, func(ctx flow) (void, error) {
				if _, err := appraise.Call(ctx, line); err != nil {
					return void{}, err
				}
				return void{}, then(ctx, line)
			}))
		}
		return void{}, errors.Join(errorOf(strands[0].Await(ctx)), errorOf(strands[1].Await(ctx)))
	}
}

func debitLine(ctx flow, line int) error { return errorOf(debit.Call(ctx, "ann", line)) }

func dispatchLine(ctx flow, line int) error { return errorOf(dispatch.Call(ctx, "", line)) }

func (x *trade) wantError(want error) {
	x.Helper()
	if _, err := order.Result(x.c, "1"); !errors.Is(err, want) {
		x.Errorf("the order has ended with %v, want %v", err, want)
	}
}

func TestLinesThatARestoreHasSwappedAreInDoubt(t *testing.T) {
	inTrade(t, inTwoStrands(debitLine), func(x *trade) {
		x.loseAndRestore(0)
		x.endDoubt("its generated key has had another input")
		x.must(x.stop())
		x.openShop()
		x.endDoubt("an earlier key of its run has had another input")
		x.wantEffects("debit 0")
		x.wantError(holdfast.ErrOutcomeUnknown)

		// Steps 1 and 2 are the appraisals.
		x.must(order.RestartWith(x.c, "1", holdfast.RestartOptions{From: 3, Force: true}))
		x.wantError(nil)
		time.Sleep(time.Second)
		if first, second := x.count("debit 0"), x.count("debit 1"); first != 2 || second != 1 {
			x.Errorf("got %d and %d debits after the restart, want each line once more", first, second)
		}
	})
}

func TestRunBegunUnderOlderRulesHasItsSwappedLinesInDoubt(t *testing.T) {
	inTrade(t, inTwoStrands(debitLine), func(x *trade) {
		x.useFormat7("two-lines", 4*time.Second)
		x.loseAndRestore(0)
		x.endDoubt("its generated key")
		x.endDoubt("an earlier key")
		x.wantEffects("debit 0")
	})
}

func TestRedeliveryRepeatsMessagesThatARestoreHasSwapped(t *testing.T) {
	inTrade(t, inTwoStrands(func(ctx flow, line int) error {
		debit.Send(ctx, "ann", line)
		return nil
	}), func(x *trade) {
		x.loseAndRestore(0)
		x.endDoubt("its generated key")
		x.redeliver(1) // It waits behind the other line, and is not in doubt.
		x.endDoubt("an earlier key")
		x.wantEffects("debit 0, debit 1")
	})
}

func TestRestoreStopsNoRequestThatIsRecognised(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(flow, int) error
		slowLine int64
		want     string
	}{
		"the same order": {debitLine, 1, "debit 0, debit 1"},
		"a key for each line": {func(ctx flow, line int) error {
			return errorOf(debit.Call(ctx, "ann", line, holdfast.IdempotencyKey(fmt.Sprint("line-", line))))
		}, 0, "debit 0, debit 1"},
		"a payer for each line": {func(ctx flow, line int) error {
			return errorOf(debit.Call(ctx, fmt.Sprint("payer-", line), line))
		}, 0, "debit 0, debit 1"},
		"an ID for each line": {func(ctx flow, line int) error {
			return errorOf(dispatch.Call(ctx, fmt.Sprint("line-", line), line))
		}, 0, "dispatch 0, dispatch 1"},
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, inTwoStrands(c.then), func(x *trade) {
				x.loseAndRestore(c.slowLine)
				x.wantEffects(c.want)
				x.wantStatus(order, "1", "completed")
			})
		})
	}
}

func TestHandlersErrorAndAKeyOfTheProgramStayAnswers(t *testing.T) {
	for name, function := range map[string]function{
		"a handler": func(ctx flow, _ void) (void, error) { return debit.Call(ctx, "ann", -1) },
		"a key": func(ctx flow, _ void) (void, error) {
			debit.Send(ctx, "ann", 1, holdfast.IdempotencyKey("k"))
			return debit.Call(ctx, "ann", 2, holdfast.IdempotencyKey("k"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, function, func(x *trade) {
				x.openShop()
				x.submit(order, "1", time.Minute)
				x.wantStatus(order, "1", "failed")
				x.wantError(holdfast.ErrUnprocessable)
			})
		})
	}
}

func TestRepeatGetsItsAnswerAfterTheTypeOfItsInputHasChanged(t *testing.T) {
	retyped := holdfast.NewWorkflow[string, void]("dispatch").Handle(func(flow, string) (void, error) { return void{}, nil })
	ignored := debitText.Handle(func(*holdfast.UpdateContext[int], string) (void, error) { return void{}, nil })
	inTrade(t, func(ctx flow, _ void) (void, error) {
		debit.Send(ctx, "ann", 1)
		if err := ctx.Sleep(time.Second); err != nil {
			return void{}, err
		}
		return dispatch.Call(ctx, "", 2)
	}, func(x *trade) {
		x.openShop()
		x.loseAnswers()
		x.submit(order, "1", time.Minute)
		x.port.Close()
		x.kill(x.payments)
		x.payments.app = holdfast.NewApp("payments", retyped, ignored, x.notes())
		x.fault.Store(nil)
		x.openPayments()

		x.wantEffects("debit 1, dispatch 2")
		x.wantStatus(order, "1", "completed")
		x.redeliver(0)

		// A new request is refused, and leaves its key free.
		key := holdfast.IdempotencyKey("new")
		if _, err := debit.Submit(x.payments.c, "ann", 1, key); !errors.Is(err, holdfast.ErrInvalidArgument) {
			x.Errorf("got %v for a new number, want an invalid argument", err)
		}
		x.must(errorOf(debitText.Submit(x.payments.c, "ann", "one", key)))
	})
}

func TestRepeatAfterTheRetentionIsInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		function function
		effect   string
		repeat   func(*trade)
	}{
		"a call":  {function: func(ctx flow, _ void) (void, error) { return void{}, debitLine(ctx, 1) }, effect: "debit 1"},
		"a child": {function: func(ctx flow, _ void) (void, error) { return void{}, dispatchLine(ctx, 1) }, effect: "dispatch 1"},
		"a key of the program": {effect: "debit 1", function: func(ctx flow, _ void) (void, error) {
			return debit.Call(ctx, "ann", 1, holdfast.IdempotencyKey("k"))
		}},
		"a message": {effect: "debit 1", repeat: func(x *trade) { x.redeliver(1) }, function: func(ctx flow, _ void) (void, error) {
			debit.Send(ctx, "ann", 1)
			return void{}, nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, c.function, func(x *trade) {
				x.openShop()
				x.loseAnswers()
				x.submit(order, "1", time.Minute)
				x.kill(x.site)
				x.fault.Store(nil)
				x.outlastKeys()

				// Payments has the time of its dropped keys after a stop and after a crash, and the shop has the doubt.
				x.must(x.payments.stop())
				x.openPayments()
				x.kill(x.payments)
				x.openPayments()
				x.openShop()
				time.Sleep(time.Minute)
				x.kill(x.site)
				x.openShop()
				x.endDoubt("--retention")
				x.wantEffects(c.effect)

				if c.repeat != nil {
					c.repeat(x)
				} else {
					x.wantError(holdfast.ErrOutcomeUnknown)
					x.must(order.RestartWith(x.c, "1", holdfast.RestartOptions{From: 1, Force: true}))
				}
				x.wantEffects(c.effect + ", " + c.effect)
			})
		})
	}
}

func TestRepeatOfAnAttemptThatTheShopHasNotOutlivedIsInDoubt(t *testing.T) {
	for name, end := range map[string]func(*trade){
		"a crash": func(x *trade) { x.kill(x.site) },
		"a stop":  func(x *trade) { x.must(x.stop()) },
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, func(ctx flow, _ void) (void, error) { return void{}, debitLine(ctx, 1) }, func(x *trade) {
				handler := x.payments.server.Handler()
				x.fault.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					handler.ServeHTTP(httptest.NewRecorder(), r)
					<-r.Context().Done() // The answer is still on its way when the shop ends.
				})))
				x.openShop()
				x.submit(order, "1", time.Second)
				end(x)
				x.fault.Store(nil)
				x.outlastKeys()

				x.openShop()
				x.wantEffects("debit 1")
				x.endDoubt("--retention")
			})
		})
	}
}

func TestBacklogThatHasNotArrivedOutlastsTheRetention(t *testing.T) {
	refuse := func(status int, outcome, body string) func(*trade) {
		return func(x *trade) {
			x.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Holdfast-Outcome", outcome)
				w.WriteHeader(status)
				fmt.Fprint(w, body)
			})))
		}
	}
	for name, obstruct := range map[string]func(*trade){
		"a refused connection": func(x *trade) { x.port.Close() },
		"an expired token":     refuse(http.StatusUnauthorized, "refusal", `{"error":{"code":"unauthenticated"}}`),
		"a 429":                refuse(http.StatusTooManyRequests, "", "slow down"),
		"later":                refuse(http.StatusServiceUnavailable, "", `{"error":{"code":"unavailable"},"retry_after":5}`),
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, func(ctx flow, _ void) (void, error) { return void{}, debitLine(ctx, 1) }, func(x *trade) {
				x.openShop()
				obstruct(x)
				x.submit(order, "1", time.Minute)
				x.kill(x.site)
				time.Sleep(time.Minute)
				x.openShop()
				x.outlastKeys()
				x.wantEffects("")

				x.fault.Store(nil)
				x.must(x.payments.stop())
				x.openPayments()
				x.wantEffects("debit 1")
				x.wantStatus(order, "1", "completed")
			})
		})
	}
}
