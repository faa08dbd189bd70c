// Package check has the helpers of the companions.
package check

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Runs is the number of runs that CancelEverywhere starts.
const Runs = 100

// NoError ends the test if there is an error.
func NoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// CancelEverywhere starts runs with the IDs 0 to Runs-1, and cancels each a little later than the one before, up to
// 50 ms after its start. It returns the number of runs that have completed.
func CancelEverywhere[In, Out any](t *testing.T, w *holdfasttest.World, c *holdfast.ClientContext,
	workflow holdfast.Workflow[In, Out], in In) (completed int) {
	t.Helper()
	for n := range Runs {
		run, err := workflow.Submit(c, fmt.Sprint(n), in)
		NoError(t, err)

		// The moments are dense at first, because a short run ends within milliseconds.
		w.Sleep(c, time.Duration(n*n)*5*time.Microsecond)
		if err := workflow.Cancel(c, run.ID); !errors.Is(err, holdfast.ErrConflict) { // it has ended
			NoError(t, err)
		}

		if _, err := run.Await(c); err == nil {
			completed++
		} else if !errors.Is(err, holdfast.ErrCancelled) {
			t.Fatalf("run %d: %v", n, err)
		}
	}

	if completed == 0 {
		t.Fatal("no run has completed, so no cancellation came near the end")
	}
	return completed
}

// Provider is a partner that has one effect for each key, and ignores a key that it has voided.
type Provider[K comparable] map[K]bool

// Do is the activity with the effect, such as a charge.
func (p Provider[K]) Do(_ context.Context, key K) (holdfast.Void, error) {
	if _, known := p[key]; !known {
		p[key] = true
	}
	return holdfast.None, nil
}

// Void is the activity that undoes it.
func (p Provider[K]) Void(_ context.Context, key K) (holdfast.Void, error) {
	p[key] = false
	return holdfast.None, nil
}

// Count returns the number of effects that still stand.
func (p Provider[K]) Count() (count int) {
	for _, stands := range p {
		if stands {
			count++
		}
	}
	return count
}
