// Package pacetest is a model of Go's scheduler for tests in virtual time, where real computing takes no time.
//
// Invariants:
//
//  1. Goroutines that compute take turns at the processors, for a time slice each.
//  2. As in a real census, a goroutine counts as computing only once it has had a processor.
package pacetest

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/census"
	"github.com/holdfast-io/holdfast/internal/node/pace"
)

// Machine is a pace.Scheduler. It is safe for concurrent use.
type Machine struct {
	Looks, Censuses atomic.Int64

	places chan struct{}
	mu     sync.Mutex
	counts map[*census.Label]census.Count
}

// New returns an idle machine.
func New(processors int) *Machine {
	return &Machine{places: make(chan struct{}, processors), counts: map[*census.Label]census.Count{}}
}

// Work waits and then computes under a label, which is nil for foreign code.
func (m *Machine) Work(label *census.Label, wait, compute time.Duration) {
	m.count(label, 0, 1)
	time.Sleep(wait)
	m.places <- struct{}{}
	m.count(label, 1, -1)
	for ; compute > pace.Slice; compute -= pace.Slice {
		time.Sleep(pace.Slice)
		<-m.places
		m.places <- struct{}{}
	}
	time.Sleep(compute)
	m.count(label, -1, 0)
	<-m.places
}

// Occupy starts goroutines of foreign code, which compute until stop is called.
func (m *Machine) Occupy(goroutines int) (stop func()) {
	var over atomic.Bool
	var working sync.WaitGroup
	for range goroutines {
		working.Go(func() {
			for !over.Load() {
				m.Work(nil, 0, pace.Slice)
			}
		})
	}
	return func() {
		over.Store(true)
		working.Wait()
	}
}

func (m *Machine) count(label *census.Label, computing, waiting int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counts[label]
	m.counts[label] = census.Count{Computing: c.Computing + computing, Waiting: c.Waiting + waiting}
}

// Processors implements pace.Scheduler.
func (m *Machine) Processors() int { return cap(m.places) }

// Lag implements pace.Scheduler.
func (m *Machine) Lag(sleep time.Duration) time.Duration {
	m.Looks.Add(1)
	began := time.Now()
	m.Work(nil, sleep+time.Microsecond, 0) // it must not wake in the instant between two slices
	return time.Since(began) - sleep
}

// Census implements pace.Scheduler.
func (m *Machine) Census() map[*census.Label]census.Count {
	m.Censuses.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.counts)
}

// Goroutines implements pace.Scheduler.
func (m *Machine) Goroutines() (all int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.counts {
		all += c.Computing + c.Waiting
	}
	return all
}
