package main

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestOrderCanBeCancelledOnlyForAMinute(t *testing.T) {
	for _, test := range []struct {
		after time.Duration
		err   error
		left  int
	}{
		{after: 59 * time.Second, err: holdfast.ErrCancelled, left: 5},
		{after: 61 * time.Second, left: 4},
	} {
		holdfasttest.Once(t, app(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
			_, err := Restock.Call(c, "tea", 5)
			check.NoError(t, err)
			check.NoError(t, Packed.Submit(c, "o-1", "parcel", holdfast.After(time.Hour)))
			run, err := Orders.Submit(c, "o-1", Order{"tea", 450})
			check.NoError(t, err)

			w.Sleep(c, test.after)
			check.NoError(t, Orders.Cancel(c, "o-1"))
			_, err = run.Await(c)
			if left, _ := Left.Call(c, "tea", holdfast.None); !errors.Is(err, test.err) || left != test.left {
				t.Errorf("after %v: got %v and %d teas, want %v and %d", test.after, err, left, test.err, test.left)
			}
		})
	}
}
