//go:build integration

package endings

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
)

// slowHost is a host whose log takes syncTime for each frame while slow is set.
type slowHost struct {
	host.Host
	slow *atomic.Bool
}

func (h slowHost) Log() host.Log { return slowLog{h.Host.Log(), h.slow} }

func (h slowHost) Files() host.Files { return host.FilesOf(h.Host) }

type slowLog struct {
	host.Log
	slow *atomic.Bool
}

func (l slowLog) Append(f *host.Frame) error {
	if l.slow.Load() {
		time.Sleep(syncTime)
	}
	return l.Log.Append(f)
}

const syncTime = 500 * time.Millisecond

// A crash before the first record of a run is durable gives its repeat another seed, so no id may leave before that.
func TestFirstStepGetsAnIDOnlyWhenItsRunIsDurable(t *testing.T) {
	for use, waits := range map[string]bool{"no id": false, "Attempt.ID": true, "NewID": true, "Rand": true, "NewPromise": true} {
		inSite(t, func(s *site) {
			var slow atomic.Bool
			s.wrap = func(h host.Host) host.Host { return slowHost{h, &slow} }
			pay := holdfast.NewWorkflow[void, time.Time]("pay")
			s.serve(pay.Handle(func(ctx flow, _ void) (time.Time, error) {
				switch use {
				case "NewID":
					ctx.NewID()
				case "Rand":
					ctx.Rand().Uint64()
				case "NewPromise":
					holdfast.NewPromise[void](ctx)
				}
				return holdfast.Step(ctx, "charge", func(ctx context.Context) (time.Time, error) {
					if use == "Attempt.ID" {
						holdfast.AttemptFrom(ctx)
					}
					return time.Now(), nil
				})
			}))
			slow.Store(true)
			begun := time.Now()
			charged, err := pay.Call(s.c, "1", void{})
			slow.Store(false)
			if took := charged.Sub(begun); err != nil || took >= syncTime != waits {
				s.Errorf("%s: the step ran after %v, with the error %v; want a wait for the log: %t", use, took, err, waits)
			}
		})
	}
}
