//go:build integration && linux

package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	pairs = 16 // their accounts are at all nodes of a cluster
	// roundCalls is the number of calls in which a caller uses each pair with each verb.
	roundCalls = 3 * pairs
	callPause  = 50 * time.Millisecond
	callsMax   = 20_000 // of one caller: more than it can make in the waits of a row
	// slowCall is the time above which a call counts as a wait. Normal calls take a few milliseconds.
	slowCall = 500 * time.Millisecond
)

// styles are the kinds of clients. There is one of each for each order of the addresses.
var styles = []struct {
	name     string
	deadline time.Duration
	options  []client.HTTPOption
}{
	{name: "patient", deadline: time.Hour},
	{name: "hasty", deadline: time.Second},
	{name: "http", deadline: time.Hour, options: []client.HTTPOption{client.OnlyHTTP()}},
}

// caller makes one call after another, and repeats each until it succeeds. So no outcome stays unknown.
type caller struct {
	name     string
	client   *holdfast.Client
	deadline time.Duration

	history []porcupine.Operation // load.mu guards this and the next
	failure error                 // the last one of the current call
}

// load is the traffic of all callers.
type load struct {
	began    time.Time
	callers  []*caller
	stopping chan struct{}
	running  atomic.Int64
	mu       sync.Mutex
}

func startLoad(s *site) *load {
	l := &load{began: time.Now(), stopping: make(chan struct{})}
	addresses := []string{s.a.address(), s.b.address(), s.c.address()}
	for first, n := range s.nodes() {
		list := strings.Join(slices.Concat(addresses[first:], addresses[:first]), ",")
		for _, style := range styles {
			l.callers = append(l.callers, &caller{name: style.name + "-" + n.name, client: holdfast.Dial(list, style.options...), deadline: style.deadline})
		}
	}
	var calling sync.WaitGroup
	s.t.Cleanup(calling.Wait)
	l.running.Store(int64(len(l.callers)))
	for number, c := range l.callers {
		calling.Go(func() {
			defer l.running.Add(-1)
			defer c.client.Conn().(io.Closer).Close()
			l.work(s.t.Context(), c, number)
		})
	}
	return l
}

// now returns the time of the histories.
func (l *load) now() int64 { return int64(time.Since(l.began)) }

func (l *load) work(ctx context.Context, c *caller, number int) {
	verbs := []verb{verbDeposit, verbTransfer, verbRead}
	for i := number; i < callsMax; i++ {
		l.complete(ctx, c, operation{id: fmt.Sprint(c.name, "-", i), verb: verbs[i%len(verbs)], pair: pair(i % pairs), side: number % 2})
		select {
		case <-time.After(callPause):
		case <-l.stopping:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (l *load) complete(ctx context.Context, c *caller, o operation) {
	for began := l.now(); ; {
		attempt, cancel := context.WithTimeout(ctx, c.deadline)
		seen, err := o.call(c.client.With(attempt))
		cancel()
		l.mu.Lock()
		c.failure = err
		if err == nil {
			c.history = append(c.history, porcupine.Operation{Input: o, Output: seen, Call: began, Return: l.now()})
		}
		l.mu.Unlock()
		if err == nil || !retry.Sleep(ctx, callPause) {
			return
		}
	}
}

// nextRound returns a check that passes when each caller has begun and finished a round from now on.
func (l *load) nextRound() func() error {
	since := l.now()
	return func() (err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range l.callers {
			if first := len(c.history) - roundCalls; first < 0 || c.history[first].Call < since {
				err = errors.Join(err, fmt.Errorf("%s waits after %d calls: %w", c.name, len(c.history), cmp.Or(c.failure, errNoResponse)))
			}
		}
		return err
	}
}

var errNoResponse = errors.New("no response")

// pauseSince returns the longest time that a caller was without service, and the name of that caller. Slow calls add up,
// so a client that runs into the same fault again and again does not look well served.
func (l *load) pauseSince(since int64) (pause time.Duration, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.callers {
		var longest, sum time.Duration
		for _, o := range c.history {
			took := time.Duration(o.Return - max(o.Call, since))
			longest = max(longest, took)
			if took > slowCall {
				sum += took
			}
		}
		if waited := max(longest, sum); waited > pause {
			pause, name = waited, c.name
		}
	}
	return pause, name
}

// stop lets the callers finish their calls, and returns a check that passes when they have.
func (l *load) stop() func() error {
	close(l.stopping)
	return func() error {
		if running := l.running.Load(); running > 0 {
			return fmt.Errorf("%d callers wait", running)
		}
		return nil
	}
}

// checkHistory returns the number of calls. The callers must have stopped.
func (l *load) checkHistory(t *testing.T) (calls int) {
	var histories [pairs][]porcupine.Operation
	for _, c := range l.callers {
		for _, o := range c.history {
			p := o.Input.(operation).pair
			histories[p] = append(histories[p], o)
			calls++
		}
	}
	for p, history := range histories {
		if result := porcupine.CheckOperationsTimeout(pairModel, history, *patience); result != porcupine.Ok {
			t.Errorf("the history of pair %d is %s, want it linearizable: %+v", p, result, history)
		}
	}
	return calls
}
