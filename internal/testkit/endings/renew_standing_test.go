//go:build integration

package endings

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: RenewIfFailed repeats no run whose effects may stand, and still repeats any other failed one.

var renewIfFailed = holdfast.OnConflict(holdfast.RenewIfFailed)

func TestRenewIfFailedRepeatsNoRunWhoseEffectMayStand(t *testing.T) {
	for name, c := range map[string]struct {
		option holdfast.ActivityOption
		undo   func(flow) error
		want   string
	}{
		"unknown outcome":  {option: holdfast.AtMostOnce(), want: "attempt"},
		"refused refund":   {undo: func(ctx flow) error { return errorOf(refuse.Call(ctx, 0)) }, want: "attempt"},
		"refund":           {undo: noting("refund", 0), want: "attempt, refund, attempt, refund"},
		"ordinary timeout": {want: "attempt, attempt"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				if c.option == nil {
					c.option = holdfast.Retry{Attempts: 1}
				}
				s.serve(book.Handle(s.attempts(nil), holdfast.Timeout(time.Second), c.option),
					order.Handle(func(ctx flow, _ void) (void, error) {
						if c.undo != nil {
							ctx.OnFailure(c.undo)
						}
						return callBook(ctx, void{})
					}))

				first := errorOf(order.Call(s.c, "1", void{}, renewIfFailed))
				s.crash()
				second := errorOf(order.Call(s.c, "1", void{}, renewIfFailed))

				if first == nil || second == nil || first.Error() != second.Error() {
					s.Errorf("got %v, and then %v; want the same error", first, second)
				}
				s.wantEffects(c.want)
			})
		})
	}
}

func TestRenewIfFailedLooksPastAStartThatAQueueHasRefused(t *testing.T) {
	pay, line := holdfast.NewWorkflow[string, string]("pay"), holdfast.NewQueue("line")
	inSite(t, func(s *site) {
		s.serve(line.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
			pay.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{Key: "k"} }),
			pay.Handle(func(ctx flow, in string) (string, error) {
				switch in {
				case "wait":
					return "", ctx.Sleep(time.Hour)
				case "fail":
					return "", errRefused
				}
				return in, errorOf(note.Call(ctx, in))
			}))
		s.must(errorOf(pay.Call(s.c, "paid", "charge")))
		_, _ = pay.Call(s.c, "failed", "fail")
		s.must(errorOf(pay.Submit(s.c, "running", "wait")))
		s.must(errorOf(pay.Submit(s.c, "waiting", "wait")))
		for _, id := range []string{"paid", "failed"} {
			w := httptest.NewRecorder()
			livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.Context(), http.MethodPost,
				"http://localhost/v1/workflows/pay/"+id+"?on_conflict=reject_if_open", strings.NewReader(`"other"`)))
			if w.Code != http.StatusTooManyRequests {
				s.Fatalf("got %d %s, want the refusal of the queue", w.Code, w.Body)
			}
		}
		time.Sleep(3 * time.Hour)
		s.crash()

		if got, err := pay.Call(s.c, "paid", "charge", renewIfFailed); got != "charge" || err != nil {
			s.Errorf("got %q, %v; want the result of the completed run", got, err)
		}
		started, err := pay.Submit(s.c, "paid", "charge", renewIfFailed)
		s.must(err)
		if got, err := started.Await(s.c); got != "charge" || err != nil {
			s.Errorf("submitted: got %q, %v; want the result of the completed run", got, err)
		}
		for _, err := range []error{errorOf(pay.Call(s.c, "paid", "other", renewIfFailed)), errorOf(pay.Submit(s.c, "paid", "other", renewIfFailed))} {
			if !errors.Is(err, holdfast.ErrConflict) {
				s.Errorf("with another input: got %v, want a conflict", err)
			}
		}
		s.must(errorOf(pay.Call(s.c, "failed", "retry", renewIfFailed)))
		s.wantEffects("charge, retry")
	})
}
