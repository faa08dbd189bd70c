//go:build integration

package endings

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// payment returns a workflow that passes a value to an activity in a pool.
func payment[In any](s *site, in In) holdfast.Part {
	pay := holdfast.NewActivity[In, void]("pay")
	return holdfast.Parts{
		order.Handle(func(ctx flow, _ void) (void, error) { return pay.Call(ctx, in) }),
		pay.Handle(func(_ context.Context, got In) (void, error) {
			s.effect(fmt.Sprint(got))
			return void{}, nil
		}, holdfast.Pool(pool)),
	}
}

func TestWorkerReadsNoRenamedFieldAsZero(t *testing.T) {
	type sent struct{ Cents, Fee int }
	type renamed struct {
		Amount int `json:",omitempty"`
		Fee    int
	}
	type fewer struct{ Cents int }
	for want, worker := range map[string]func(*site) holdfast.Part{
		"":      func(s *site) holdfast.Part { return payment(s, renamed{}) },
		"{500}": func(s *site) holdfast.Part { return payment(s, fewer{}) },
	} {
		inSite(t, func(s *site) {
			s.serve(payment(s, sent{500, 1}))
			s.app = holdfast.NewApp("shop", worker(s))
			s.startWorker()
			s.submit(order, "1", time.Minute)
			s.wantEffects(want)
			status, err := order.Status(s.c, "1")
			s.must(err)
			if want == "" && status.Pending[0].Attempt < 2 {
				s.Errorf("got %+v, want an attempt that has failed", status.Pending)
			}
		})
	}
}
