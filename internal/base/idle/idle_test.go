package idle_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/idle"
)

// All times are whole seconds, so that work often comes at the very moment of a stop.
func TestProcessStopsOnlyWithoutWorkAndAllWorkGetsIn(t *testing.T) {
	const idleTime = 3 * time.Second
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			g, random := idle.NewGate(), rand.New(rand.NewPCG(seed, 0))
			var inside, left atomic.Int64
			var stopped atomic.Bool
			var supervisor, work sync.WaitGroup
			supervised, stop := context.WithCancel(t.Context())
			supervisor.Go(func() {
				for g.CloseWhenIdle(supervised, idleTime) {
					if stopped.Store(true); inside.Load() > 0 || time.Since(time.Unix(left.Load(), 0)) < idleTime {
						t.Errorf("seed %d: the gate has closed too early", seed)
					}
					g.Keep()()
					time.Sleep(time.Second)
					select {
					case <-g.Demanded():
					case <-supervised.Done():
						return
					}
					stopped.Store(false)
					g.Open()
				}
			})
			for range 50 {
				time.Sleep(time.Duration(random.IntN(7)) * time.Second)
				lasts := time.Duration(random.IntN(3)) * time.Second
				work.Go(func() {
					leave, _ := g.Enter(t.Context())
					inside.Add(1)
					if time.Sleep(lasts); stopped.Load() || g.Asleep() {
						t.Errorf("seed %d: work is inside a closed gate", seed)
					}
					inside.Add(-1)
					left.Store(time.Now().Unix())
					leave()
				})
			}
			work.Wait()
			if time.Sleep(idleTime + 2*time.Second); !g.Asleep() {
				t.Errorf("seed %d: the gate is still open", seed)
			}
			stop()
			supervisor.Wait() // it would open the gate for the last call
			_, err := g.Enter(supervised)
			if count, entered := g.Count(); err == nil || count != 0 || entered != 51 {
				t.Errorf("seed %d: got %v, and %d of %d inside, want an error, and 0 of 51", seed, err, count, entered)
			}
		})
	}
}
