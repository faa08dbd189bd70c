package proxy

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/backlog"
)

func TestBrokenStreamKeepsItsPlaceButProlongsNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answers atomic.Int64
		f := &function{window: backlog.NewWindow(func(context.Context) {
			time.Sleep(time.Second)
			answers.Add(1)
		})}
		defer f.window.Close()
		const places = 4
		j := new(job)
		for range places {
			_ = f.use(j, true, func(f *function) error {
				j.place = f.window.Enter()
				return errBroken
			})
		}
		f.window.Enter()
		if got := answers.Load(); got != 3 {
			t.Errorf("the next command was sent after %d answers, want 3", got)
		}
	})
}
