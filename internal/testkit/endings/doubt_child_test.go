//go:build integration

package endings

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a restored run starts no remote work that the lost server may have started under another ID.

func TestRunFromABackupParksBeforeAStrandStartsARemoteChild(t *testing.T) {
	for name, then := range map[string]func(flow, int) error{
		"an empty ID":    dispatchLine,
		"an ID of NewID": func(ctx flow, line int) error { return errorOf(dispatch.Call(ctx, "parcel-"+ctx.NewID(), line)) },
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, inTwoStrands(then), func(x *trade) {
				x.loseAndRestore(0)
				status, err := order.Status(x.c, "1")
				if x.must(err); !strings.Contains(status.Parked, "a strand starts work in dispatch under a generated id") {
					x.Errorf("got %+v, want the run parked before its child", status)
				}
				if got := x.count("dispatch 0") + x.count("dispatch 1"); got != 1 {
					x.Errorf("got %d dispatches, want only that of the lost server", got)
				}
			})
		})
	}
}

func TestRunFromABackupParksBeforeAStrandUsesAGeneratedRemoteKey(t *testing.T) {
	for name, then := range map[string]func(flow, int) error{
		"a call": func(ctx flow, line int) error { return errorOf(debit.Call(ctx, ctx.NewID(), line)) },
		"a message": func(ctx flow, line int) error {
			debit.Send(ctx, ctx.NewID(), line)
			return nil
		},
		"an idempotency key": func(ctx flow, line int) error {
			return errorOf(debit.Call(ctx, "ann", line, holdfast.IdempotencyKey(ctx.NewID())))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, inTwoStrands(then), func(x *trade) {
				x.loseAndRestore(0)
				x.wantEffects("debit 0")
				status, err := order.Status(x.c, "1")
				if x.must(err); !strings.Contains(status.Parked, "a strand starts work in remote.payments under a generated id") {
					x.Errorf("got %+v, want the run parked before its request", status)
				}
			})
		})
	}
}

func TestOneResumeFreesAllStrandsOfARunFromABackup(t *testing.T) {
	inTrade(t, inTwoStrands(func(ctx flow, line int) error {
		return errors.Join(dispatchLine(ctx, line), ctx.Sleep(time.Duration(line+1)*20*time.Minute), dispatchLine(ctx, line+2))
	}), func(x *trade) {
		x.loseAndRestore(1)
		x.must(order.Resume(x.c, "1"))
		time.Sleep(time.Minute)
		x.must(x.stop())
		x.openShop()
		time.Sleep(time.Hour)
		x.wantStatus(order, "1", "completed")

		// A run that begins after the restore needs none.
		x.submit(order, "2", 2*time.Hour)
		x.wantStatus(order, "2", "completed")
	})
}
