package schedulerlag

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutFollowsALaterPrediction(t *testing.T) {
	const s = time.Second
	for _, test := range []struct{ lasts, want time.Duration }{{s, 5 * s}, {9 * s, 11 * s}, {time.Hour, 5*s + Max}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := WithTimeout(t.Context(), 5*s)
			defer cancel()
			time.Sleep(s)
			latest.Store(int64(Max))
			defer latest.Store(0)
			defer time.AfterFunc(test.lasts, func() { latest.Store(0) }).Stop()
			<-ctx.Done()
			if got := time.Since(began); got != test.want || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Errorf("with a prediction for %v: got %v after %v, want a timeout after %v", test.lasts, ctx.Err(), got, test.want)
			}
		})
	}
}
