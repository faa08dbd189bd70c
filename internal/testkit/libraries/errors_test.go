package libraries

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/oauth2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"gorm.io/gorm"

	"github.com/holdfast-io/holdfast"
)

// clientTimeout is only used with mocks that never reply, so no result depends on its length.
const clientTimeout = 50 * time.Millisecond

// httpCalls has one call of each library that speaks HTTP.
var httpCalls = map[string]func(context.Context, mock) error{
	"anthropic": errorOf(askAnthropic),
	"aws":       errorOf(receiveFromQueue),
	"go-openai": errorOf(askGoOpenAI),
	"http":      errorOf(download),
	"minio":     errorOf(statObject),
	"oauth2":    errorOf(exchangeCode),
	"openai":    errorOf(askOpenAI),
	"slack":     errorOf(readChannel),
	"stripe":    errorOf(createIntent),
}

func errorOf[T any](call func(context.Context, mock) (T, error)) func(context.Context, mock) error {
	return func(ctx context.Context, m mock) error {
		_, err := call(ctx, m)
		return err
	}
}

// verdict says how often a failing activity ran, and which errors its workflow could match.
type verdict struct {
	Attempts        int32
	Failed, Unknown bool
}

// requireVerdict runs a failing activity in each place. Its workflow passes the text of the error on, as the reason for a refund.
func requireVerdict[T any](t *testing.T, call func(context.Context) (T, error), option holdfast.ActivityOption, want verdict) {
	for _, where := range places {
		t.Run(string(where), func(t *testing.T) {
			var attempts atomic.Int32
			wire := holdfast.NewActivity[void, T]("wire")
			refund := holdfast.NewActivity[string, void]("refund")
			payout := holdfast.NewWorkflow[void, verdict]("payout")
			d := deploy(t, t.TempDir(), where,
				wire.Handle(func(ctx context.Context, _ void) (T, error) {
					attempts.Add(1)
					return call(ctx)
				}, where.with(option)...),
				refund.Handle(func(context.Context, string) (void, error) { return holdfast.None, nil }),
				payout.Handle(func(ctx *holdfast.WorkflowContext, _ void) (verdict, error) {
					_, failure := wire.Call(ctx, holdfast.None)
					if failure == nil {
						return verdict{}, errors.New("the call has succeeded")
					}
					_, err := refund.Call(ctx, failure.Error())
					return verdict{Failed: errors.Is(failure, holdfast.ErrFailed), Unknown: errors.Is(failure, holdfast.ErrOutcomeUnknown)}, err
				}))

			got, err := payout.Call(d.client, id, holdfast.None)

			check(t, err)
			got.Attempts = attempts.Load()
			if got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

var (
	twice = holdfast.Retry{First: time.Millisecond, Attempts: 2}

	retried        = verdict{Attempts: 2, Failed: true}
	outcomeUnknown = verdict{Attempts: 1, Failed: true, Unknown: true}
)

func TestErrorsOfHTTPLibrariesReachTheWorkflow(t *testing.T) {
	rejection := reply(http.StatusBadRequest, `{"error":{"type":"invalid_request_error","message":"no such account"}}`)
	latin1Page := reply(http.StatusBadGateway, "<h1>Dienst nicht verf\xfcgbar</h1>")

	for _, c := range []struct {
		name    string
		handler http.HandlerFunc
		timeout time.Duration
		option  holdfast.ActivityOption
		want    verdict
	}{
		{"timeout at most once", neverReply, clientTimeout, holdfast.AtMostOnce(), outcomeUnknown},
		{"timeout", neverReply, clientTimeout, twice, retried},
		{"rejection at most once", rejection, 0, holdfast.AtMostOnce(), outcomeUnknown},
		{"rejection", rejection, 0, twice, retried},
		{"page in Latin-1", latin1Page, 0, twice, retried},
	} {
		for library, call := range httpCalls {
			t.Run(c.name+"/"+library, func(t *testing.T) {
				m := newMock(t, c.handler)
				m.client.Timeout = c.timeout

				requireVerdict(t, func(ctx context.Context) (void, error) { return holdfast.None, call(ctx, m) }, c.option, c.want)
			})
		}
	}
}

func TestARefusedResultOfAtMostOnceIsAnUnknownOutcome(t *testing.T) {
	m := newMock(t, reply(http.StatusOK, tokenReply))
	exchange := func(ctx context.Context) (*oauth2.Token, error) { return exchangeCode(ctx, m) }

	requireVerdict(t, exchange, holdfast.AtMostOnce(), outcomeUnknown)
}

func TestAStatusOfGRPCIsRetriedLikeAnyPlainError(t *testing.T) {
	call := dialPartner(t, func(context.Context) (*grpcResponse, error) {
		return nil, status.Error(codes.InvalidArgument, "no such account")
	})

	requireVerdict(t, call, twice, retried)
}

// TestADeadlineOfGRPCIsAnUnknownOutcome covers the status of gRPC, which
// does not match context.DeadlineExceeded.
func TestADeadlineOfGRPCIsAnUnknownOutcome(t *testing.T) {
	call := dialPartner(t, func(ctx context.Context) (*grpcResponse, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})

	t.Run("own deadline", func(t *testing.T) {
		requireVerdict(t, func(ctx context.Context) (*grpcResponse, error) {
			ctx, cancel := context.WithTimeout(ctx, clientTimeout)
			defer cancel()
			return call(ctx)
		}, holdfast.AtMostOnce(), outcomeUnknown)
	})

	for _, where := range places {
		t.Run("Timeout/"+string(where), func(t *testing.T) {
			var begun atomic.Int32
			attempt := func(ctx context.Context, _ void) (*grpcResponse, error) {
				begun.Add(1)
				return call(ctx)
			}
			wire := holdfast.NewActivity[void, *grpcResponse]("wire")
			payout := holdfast.NewWorkflow[void, *grpcResponse]("payout")
			d := deploy(t, t.TempDir(), where,
				wire.Handle(attempt, where.with(holdfast.AtMostOnce(), holdfast.Timeout(clientTimeout))...),
				payout.Handle(func(ctx *holdfast.WorkflowContext, in void) (*grpcResponse, error) { return wire.Call(ctx, in) }))

			// The partner gets the deadline too, and its reply races with the timer of the attempt.
			for begun.Load() < 20 {
				_, err := payout.Call(d.client, "", holdfast.None)

				// On a busy machine, the timeout can pass before the function is called.
				notBegun := err != nil && strings.Contains(err.Error(), "could not begin")
				if !notBegun && !errors.Is(err, holdfast.ErrOutcomeUnknown) {
					t.Fatalf("got %v, want an unknown outcome", err)
				}
			}
		})
	}
}

func TestAMissingRowIsRetriedUnlessItsErrorIsDeclared(t *testing.T) {
	db := openShop(t)
	find := func(ctx context.Context) (*Order, error) {
		order := new(Order)
		return order, db.WithContext(ctx).First(order, 404).Error
	}
	findAndDeclare := func(ctx context.Context) (*Order, error) {
		order, err := find(ctx)
		if errors.Is(err, gorm.ErrRecordNotFound) {
			return nil, holdfast.ErrNotFound.Withf("%w", err)
		}
		return order, err
	}

	t.Run("plain", func(t *testing.T) { requireVerdict(t, find, twice, retried) })
	t.Run("declared", func(t *testing.T) { requireVerdict(t, findAndDeclare, twice, verdict{Attempts: 1}) })
}
