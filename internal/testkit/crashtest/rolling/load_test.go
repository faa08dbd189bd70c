//go:build integration

package rolling

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

const (
	// callers is the number of callers. Every other one goes through a workflow and a worker.
	callers = 6

	// callPause leaves most of a small machine to the starts of processes.
	callPause = 100 * time.Millisecond

	// attemptTime is the wait for a reply, after which a caller repeats its call at the next server.
	attemptTime = 3 * time.Second
)

// load has callers that each enter the numbers from 0 into a book of their own, with keyed calls.
type load struct {
	t        *testing.T
	servers  []*process
	stopping chan struct{}
	running  sync.WaitGroup

	mu           sync.Mutex
	acknowledged [callers]int
	lastErrors   [callers]error
}

func (s *site) startLoad() {
	l := &load{t: s.t, servers: s.servers, stopping: make(chan struct{})}
	for caller := range callers {
		l.running.Go(func() { l.call(caller) })
	}
	s.t.Cleanup(l.running.Wait)

	s.load = l
	l.awaitProgress()
}

func bookOf(caller int) string { return fmt.Sprint("caller-", caller) }

// call enters numbers until the load stops. It repeats each call until it has the reply, so none stays in doubt.
func (l *load) call(caller int) {
	for number, attempt := 0, caller; l.t.Context().Err() == nil; attempt++ {
		count, err := l.enter(l.servers[attempt%len(l.servers)], caller, number)
		if err == nil {
			number++
			if count != number {
				l.t.Errorf("%s has %d entries after %d calls", bookOf(caller), count, number)
				return
			}
		}

		l.mu.Lock()
		l.acknowledged[caller] = number
		l.lastErrors[caller] = err
		l.mu.Unlock()

		time.Sleep(callPause)
		if err == nil && l.isStopping() {
			return
		}
	}
}

func (l *load) isStopping() bool {
	select {
	case <-l.stopping:
		return true
	default:
		return false
	}
}

func (l *load) enter(p *process, caller, number int) (count int, err error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), attemptTime)
	defer cancel()
	c := p.client.With(ctx)
	book, text := bookOf(caller), strconv.Itoa(number)

	if caller%2 == 0 {
		return add.Call(c, book, text, holdfast.IdempotencyKey(text))
	}
	return relay.Call(c, book+"-"+text, entry{book, text})
}

func (l *load) progress() (acknowledged [callers]int, lastErrors [callers]error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acknowledged, l.lastErrors
}

// awaitProgress waits until each caller has the reply to a call that has begun after this moment.
func (l *load) awaitProgress() {
	l.t.Helper()
	before, _ := l.progress()
	await(l.t, func() error {
		now, lastErrors := l.progress()
		for caller := range callers {
			if now[caller] < before[caller]+2 {
				return errors.Join(fmt.Errorf("%s makes no progress", bookOf(caller)), lastErrors[caller])
			}
		}
		return nil
	})
}

// stopLoad ends the callers, and expects each of their acknowledged calls once.
func (s *site) stopLoad() {
	s.load.awaitProgress()
	close(s.load.stopping)
	s.load.running.Wait()

	acknowledged, _ := s.load.progress()
	for caller, count := range acknowledged {
		for number := range count {
			s.expect(bookOf(caller), strconv.Itoa(number))
		}
	}
	s.t.Logf("the callers have %v acknowledged calls", acknowledged)
}
