// Package heap makes the garbage collector run less often in a server with a small heap.
//
// By default, Go starts a collection when the heap has doubled since the last one. A server
// with little state has a live heap of a few megabytes and allocates hundreds per second, so
// it would collect all the time, and each collection scans the stacks of all waiting
// requests. Keep lets the heap grow to Floor first.
//
// Invariants:
//
//  1. The goal of the heap is at least Floor, and at least twice the live heap.
//  2. Keep does nothing if GOGC or GOMEMLIMIT is set.
//
// The package is only for programs, because it changes the whole process; a library must not
// call it.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Floor is the smallest goal of the heap, in bytes.
const Floor = 64 << 20

// growthMax is the largest value for GOGC. The size of a nearly empty heap varies too much
// to compute a higher value from it.
const growthMax = 800

var once sync.Once

// Keep keeps the goal of the heap at or above Floor until the process ends.
func Keep() {
	once.Do(func() {
		if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
			return
		}
		watch(&keeper{percent: 100})
	})
}

type keeper struct{ percent int }

// sentinel is an unreachable object whose finalizer runs after each collection. It is larger
// than the objects that Go allocates together, because those are freed together too.
type sentinel struct {
	keeper *keeper
	_      [64]byte
}

func watch(k *keeper) {
	runtime.SetFinalizer(&sentinel{keeper: k}, func(s *sentinel) {
		s.keeper.adjust(live())
		watch(s.keeper)
	})
}

func live() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// adjust sets GOGC for a live heap of the size. It ignores small changes, because setting
// GOGC stops the world.
func (k *keeper) adjust(live uint64) {
	percent := growth(live)
	if percent*10 >= k.percent*9 && percent*10 <= k.percent*11 {
		return
	}
	k.percent = percent
	debug.SetGCPercent(percent)
}

// growth returns the value of GOGC for a live heap of the size.
func growth(live uint64) int {
	if live == 0 {
		return growthMax
	}
	return int(min(max(int64(Floor)*100/int64(live)-100, 100), growthMax))
}
