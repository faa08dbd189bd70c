//go:build linux || darwin || windows

package object

// This file keeps the program's functions and values from harming the node.

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/replica/codec"
)

// The codec allows 1,000 levels, also for the entry or the reply that these values become a part of.
const (
	// commandDepthMax leaves change room to return a command inside its result.
	commandDepthMax = 900
	// resultDepthMax is the same in all releases, so that all nodes of a group stop at the same result.
	resultDepthMax = 997
)

// copier makes copies that share no memory which could change.
type copier[T any] struct{ isFlat bool }

func newCopier[T any]() copier[T] { return copier[T]{isFlat(reflect.TypeFor[T]())} }

func (c copier[T]) copy(value T) (T, error) {
	if c.isFlat {
		return value, nil
	}
	var copied T
	encoded, err := codec.Encode(value)
	if err == nil {
		err = codec.DecodeShallow(encoded, &copied, resultDepthMax)
	}
	return copied, err
}

// isFlat reports whether an assignment copies all of a value that could change.
func isFlat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct:
		for field := range t.Fields() {
			if !isFlat(field.Type) {
				return false
			}
		}
		return true
	case reflect.Array:
		return isFlat(t.Elem())
	default:
		return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String
	}
}

// recovered runs a function of the program, and returns its panic as an error.
func recovered(name string, run func()) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic in %s: %v\n%s", name, cause, debug.Stack())
		}
	}()
	run()
	return nil
}

// A call of the node from change or see would wait for the step that it is a part of. These functions have
// no context that could mark them, so such a call is recognized by the frame of insideStep on its stack.

var errInsideStep = errors.New("a node was called from change or see, for which it waits: call it afterwards")

// stepsRunning counts the running calls of insideStep. While there is none, no stack needs a look.
var stepsRunning atomic.Int32

// stepFrame is the address to which the function inside insideStep returns.
var stepFrame = func() uintptr {
	var frame [1]uintptr
	insideStep(func() { runtime.Callers(2, frame[:]) })
	return frame[0]
}()

// insideStep runs change or see.
//
//go:noinline
func insideStep(run func()) {
	stepsRunning.Add(1)
	defer stepsRunning.Add(-1)
	run()
}

// isInsideStep reports whether this goroutine is in a call of insideStep.
func isInsideStep() bool {
	if stepsRunning.Load() == 0 {
		return false
	}
	var frames [64]uintptr
	for skip := 0; ; skip += len(frames) {
		count := runtime.Callers(skip, frames[:])
		if slices.Contains(frames[:count], stepFrame) {
			return true
		}
		if count < len(frames) {
			return false
		}
	}
}
