package libraries

import (
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/libraries/payments"
)

// script is a mock of Stripe that gives its replies in order, and then succeeds. It notes the idempotency keys.
type script struct {
	mutex   sync.Mutex
	replies []http.HandlerFunc
	keys    []string
}

func (s *script) serve(w http.ResponseWriter, r *http.Request) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.keys = append(s.keys, r.Header.Get("Idempotency-Key"))

	next := reply(http.StatusOK, intentReply)
	if len(s.replies) > 0 {
		next, s.replies = s.replies[0], s.replies[1:]
	}
	next(w, r)
}

// count returns the number of requests, and of the payments that Stripe would make of them.
func (s *script) count() (requests, distinct int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return len(s.keys), len(slices.Compact(slices.Clone(s.keys)))
}

func stripeError(status int, kind string) http.HandlerFunc {
	return reply(status, `{"error":{"type":"`+kind+`","code":"mock","message":"a reason"}}`)
}

func breakConnection(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// deployShop runs the guide's example, and returns a function that pays for a new order.
func deployShop(t *testing.T, stripe *script) (pay func() (payments.Receipt, error)) {
	order := holdfast.NewWorkflow[payments.Payment, payments.Receipt]("order")
	d := deploy(t, t.TempDir(), inServer,
		payments.Bind(dummyKey, stripeConfig(newMock(t, stripe.serve))),
		order.Handle(payments.Pay))

	return func() (payments.Receipt, error) {
		return order.Call(d.client, "", payments.Payment{Customer: "cus_1", Method: "pm_1", Cents: 2000})
	}
}

func TestTheGuidesExampleRetriesWithOneKeyForEachPayment(t *testing.T) {
	stripe := &script{replies: []http.HandlerFunc{
		breakConnection,
		stripeError(http.StatusConflict, "idempotency_error"),
		stripeError(http.StatusTooManyRequests, "invalid_request_error"),
		reply(http.StatusBadGateway, "<h1>Bad Gateway</h1>"),
	}}
	pay := deployShop(t, stripe)

	for range 2 {
		got, err := pay()
		if want := (payments.Receipt{Intent: "pi_1", Status: "succeeded"}); err != nil || got != want {
			t.Fatalf("got %+v and %v, want %+v", got, err, want)
		}
	}

	if requests, distinct := stripe.count(); requests != 6 || distinct != 2 {
		t.Errorf("got %d requests with %d keys, want 6 with 2", requests, distinct)
	}
}

func TestTheGuidesExampleDoesNotRetryAFinalAnswer(t *testing.T) {
	for want, answer := range map[*holdfast.Error]http.HandlerFunc{
		payments.ErrDeclined: stripeError(http.StatusPaymentRequired, "card_error"),
		payments.ErrRejected: stripeError(http.StatusBadRequest, "invalid_request_error"),
	} {
		t.Run(want.Code, func(t *testing.T) {
			stripe := &script{replies: []http.HandlerFunc{answer}}
			pay := deployShop(t, stripe)

			_, err := pay()

			if requests, _ := stripe.count(); !errors.Is(err, want) || requests != 1 {
				t.Errorf("got %v after %d requests, want %v after one", err, requests, want)
			}
		})
	}
}

func TestTheGuidesExampleKeepsItsKeyInARestart(t *testing.T) {
	// The first request may have paid, and the second one fails the run.
	stripe := &script{replies: []http.HandlerFunc{breakConnection, stripeError(http.StatusBadRequest, "invalid_request_error")}}
	order := holdfast.NewWorkflow[payments.Payment, payments.Receipt]("order")
	d := deploy(t, t.TempDir(), inServer, payments.Bind(dummyKey, stripeConfig(newMock(t, stripe.serve))), order.Handle(payments.Pay))
	if _, err := order.Call(d.client, "7", payments.Payment{Customer: "cus_1", Method: "pm_1", Cents: 2000}); !errors.Is(err, payments.ErrRejected) {
		t.Fatalf("got %v, want %v", err, payments.ErrRejected)
	}

	check(t, order.RestartWith(d.client, "7", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
	_, err := order.Result(d.client, "7")

	if requests, distinct := stripe.count(); err != nil || requests != 3 || distinct != 1 {
		t.Errorf("got %v after %d requests with %d keys, want 3 with one key", err, requests, distinct)
	}
}
