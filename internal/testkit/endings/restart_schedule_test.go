//go:build integration

package endings

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestRestartedRunsCountForTheOverlapPolicyOfTheirSchedule(t *testing.T) {
	inSite(t, func(s *site) {
		midnight := time.Now().Truncate(24 * time.Hour)
		sleepUntil := func(d time.Duration) { time.Sleep(time.Until(midnight.Add(d))) }
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			if ctx.Now().Before(midnight.Add(150 * time.Minute)) {
				return void{}, errRefused
			}
			_, _ = note.Call(ctx, "run")
			return void{}, ctx.Sleep(time.Hour)
		}))
		s.must(order.PutSchedule(s.c, "hourly", holdfast.Plan{When: holdfast.Cron("0 * * * *"), Overlap: holdfast.SkipOverlap}, void{}))

		// The first restarted run is open at 3:00, and only the second one at 4:00.
		for n, at := range []time.Duration{160 * time.Minute, 190 * time.Minute} {
			sleepUntil(at)
			s.must(order.Restart(s.c, "hourly@"+midnight.Add(time.Duration(n+1)*time.Hour).UTC().Format(time.RFC3339)))
			time.Sleep(time.Minute) // or the crash would repeat the activity
			s.crash()
		}

		sleepUntil(270 * time.Minute)
		s.wantEffects("run, run")
		sleepUntil(310 * time.Minute)
		s.wantEffects("run, run, run")
	})
}
