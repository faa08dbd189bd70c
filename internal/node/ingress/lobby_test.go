package ingress

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// sleeper is a goroutine in lobby.sleep.
type sleeper struct {
	waiter
	done  <-chan struct{}
	awake atomic.Bool
}

func TestSleepEndsExactlyWithItsReplyItsContextOrTheLobby(t *testing.T) {
	cancelled := 0
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) { cancelled += sleepAtRandom(t, seed) })
	}
	if cancelled == 0 {
		t.Error("no sleep has ended with a watched context")
	}
}

// sleepAtRandom returns the number of sleeps that the end of a watched context has ended.
func sleepAtRandom(t *testing.T, seed uint64) (cancelled int) {
	const steps = 2000
	var l lobby
	var all []*sleeper
	random, current := rand.New(rand.NewPCG(seed, 0)), 0
	contexts := []chan struct{}{make(chan struct{}), make(chan struct{}), nil}
	for step := range steps {
		switch choice := random.IntN(100); {
		case step == steps-100:
			l.close()
		case choice < 2:
			current = random.IntN(len(contexts))
		case choice < 4:
			close(contexts[choice%2])
			contexts[choice%2] = make(chan struct{})
		case choice < 60 || len(all) == 0:
			s := &sleeper{waiter: waiter{bell: make(chan struct{}, 1)}, done: contexts[current]}
			all = append(all, s)
			go func() { l.sleep(&s.waiter, s.done); s.awake.Store(true) }()
		case choice < 65:
			all[random.IntN(len(all))].ring() // as the reply to its last request may
		default:
			all[random.IntN(len(all))].Answer(msg.Reply{})
		}
		synctest.Wait()
		all = slices.DeleteFunc(all, func(s *sleeper) bool {
			want := s.answered.Load() || isClosed(s.done) || l.closed.Load()
			if s.awake.Load() != want {
				t.Fatalf("seed %d, step %d: a sleeper is awake: %v, want %v", seed, step, !want, want)
			}
			if s.relies && isClosed(s.done) {
				cancelled++
			}
			return want
		})
	}
	if len(l.sleepers) != 0 || l.relying != 0 {
		t.Errorf("seed %d: the empty lobby has %d sleepers, and %d rely on it", seed, len(l.sleepers), l.relying)
	}
	return cancelled
}

// A lost ring leaves the bubble in a deadlock.
func TestContextThatEndsDuringTheEntryEndsTheSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lobby
		defer l.close()
		w := &waiter{bell: make(chan struct{}, 1)}
		for round := range 1000 {
			ctx, cancel := context.WithCancel(t.Context())
			for range watchAfter - round%2 {
				l.enter(w, ctx.Done())
				l.leave(w)
			}
			go cancel()
			l.sleep(w, ctx.Done())
			if !w.relies || ctx.Err() == nil {
				t.Fatalf("round %d: awake with error %v, watched: %v", round, ctx.Err(), w.relies)
			}
		}
	})
}
