//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

// The deadline and the rules for the figures are those of the rush of holdfast bench.
const (
	rushWorkload = "order-workflow5"
	rushCallers  = 64 // their rate is the capacity
	rushFactor   = 2  // times the capacity; afterwards it divides the capacity

	rushSeconds     = 10
	steadySeconds   = rushSeconds * 3 / 5 // the end of the rush; at first even a plain queue is short enough
	deadlineSeconds = 2
	calmSeconds     = 3  // in a row, so that one good second is no recovery
	recoverySeconds = 25 // at most; a plain queue that keeps its speed is empty after 20
)

// rushResult has the figures of one rush.
type rushResult struct {
	Capacity  float64 `json:"capacity_per_second"`
	Offered   float64 `json:"offered_per_second"` // requests that really began during the rush
	LagP99    float64 `json:"lag_p99_ms"`         // from the time at which a request was due to its beginning
	Timely    float64 `json:"timely_share"`       // of the requests that were due during the rush
	Failed    float64 `json:"failed_share"`       // likewise: refusals and other errors before the deadline
	Kept      float64 `json:"kept_share"`         // timely replies in the last steadySeconds, as a share of the capacity
	Recovered bool    `json:"recovered"`
	Recovery  float64 `json:"recovery_seconds"` // recoverySeconds+1 unless Recovered
}

// arrival is one request. Its times count from the start of the rush.
type arrival struct {
	due, began, ended time.Duration
	served            bool
}

func (a arrival) deadline() time.Duration { return a.due + deadlineSeconds*time.Second }

func (a arrival) timely() bool { return a.served && a.ended < a.deadline() }

// rush is an open load: its requests are due at fixed times, and do not wait for earlier replies.
// The rate and the deadline bound the requests in flight.
type rush struct {
	capacity float64
	call     func(ctx context.Context, number int) error

	start   time.Time
	mu      sync.Mutex
	seconds [rushSeconds + recoverySeconds + calmSeconds][]arrival // by the second in which they are due
	wrong   error
}

// rushOrders sends a rush of workflows. If the capacity is 0, it measures that first.
func rushOrders(ctx context.Context, to *connection, capacity float64, duration time.Duration) (sample, error) {
	if capacity == 0 {
		measured, err := newLoad(rushWorkload, rushCallers).measure(ctx, to, duration)
		if err != nil {
			return sample{}, err
		}
		capacity = measured.Rate
	}
	var placed [rushCallers]order.Order
	for i := range placed {
		placed[i] = order.New(i, order.Lines)
	}
	r := rush{capacity: capacity, call: func(ctx context.Context, number int) error {
		return to.orders.ship(ctx, "rush-"+strconv.Itoa(number), &placed[number%len(placed)])
	}}
	return r.run(ctx)
}

// run sends requests until the system has recovered, or its time for that is over.
func (r *rush) run(ctx context.Context) (sample, error) {
	var requests sync.WaitGroup
	r.start = time.Now()
	for number, current := 0, 0; ctx.Err() == nil; number++ {
		due := r.due(number)
		second := int(due / time.Second)
		if second >= len(r.seconds) {
			break
		}
		time.Sleep(due - time.Since(r.start))
		if second > current {
			current = second
			if _, recovered := r.recovery(); recovered {
				break
			}
		}
		r.mu.Lock()
		index := len(r.seconds[second])
		r.seconds[second] = append(r.seconds[second], arrival{due: due})
		r.mu.Unlock()
		requests.Go(func() {
			a, err := r.send(ctx, number)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.seconds[second][index] = a
			if errors.Is(err, errWrong) {
				r.wrong = err
			}
		})
	}
	requests.Wait()
	if err := errors.Join(context.Cause(ctx), r.wrong); err != nil {
		return sample{}, err
	}
	return r.judge(), nil
}

func (r *rush) due(number int) time.Duration {
	seconds := float64(number) / (rushFactor * r.capacity)
	if seconds > rushSeconds {
		seconds = rushSeconds + (seconds-rushSeconds)*rushFactor*rushFactor
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
}

// send makes one request. A caller that begins late has less time left.
func (r *rush) send(ctx context.Context, number int) (arrival, error) {
	a := arrival{due: r.due(number), began: time.Since(r.start)}
	ctx, cancel := context.WithDeadline(ctx, r.start.Add(a.deadline()))
	defer cancel()
	err := r.call(ctx, number)
	a.ended = time.Since(r.start)
	a.served = err == nil
	return a, err
}

// recovery returns the seconds from the end of the rush to the first calmSeconds in each of which
// nine requests in ten were timely. A pending request is not timely yet.
func (r *rush) recovery() (seconds int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	calm := 0
	for i, second := range r.seconds[rushSeconds:] {
		calm++
		if len(second) == 0 || 10*count(second, arrival.timely) < 9*len(second) {
			calm = 0
		}
		if calm == calmSeconds {
			return i + 1 - calmSeconds, true
		}
	}
	return recoverySeconds + 1, false
}

func (r *rush) judge() sample {
	const end = rushSeconds * time.Second
	all := slices.Concat(r.seconds[:rushSeconds]...)
	var lags []time.Duration
	for _, a := range all {
		lags = append(lags, a.began-a.due)
	}
	slices.Sort(lags)
	offered := count(all, func(a arrival) bool { return a.began < min(end, a.deadline()) })
	failed := count(all, func(a arrival) bool { return !a.served && a.ended < a.deadline() })
	kept := count(all, func(a arrival) bool { return a.timely() && end-steadySeconds*time.Second <= a.ended && a.ended < end })
	seconds, recovered := r.recovery()
	return sample{Operations: len(all), Rush: &rushResult{
		Capacity:  r.capacity,
		Offered:   float64(offered) / rushSeconds,
		LagP99:    milliseconds(lags[len(lags)*99/100]),
		Timely:    float64(count(all, arrival.timely)) / float64(len(all)),
		Failed:    float64(failed) / float64(len(all)),
		Kept:      float64(kept) / (steadySeconds * r.capacity),
		Recovered: recovered,
		Recovery:  float64(seconds),
	}}
}

func count(all []arrival, matches func(arrival) bool) (n int) {
	for _, a := range all {
		if matches(a) {
			n++
		}
	}
	return n
}
