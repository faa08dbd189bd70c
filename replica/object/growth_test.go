package object

import "testing"

func TestBufferOfASnapshotFitsAGrowingStateAndASteadyOne(t *testing.T) {
	for name, c := range map[string]struct{ before, last, next int }{
		"growing":   {1000, 2000, 4000},
		"steady":    {2000, 2000, 2000},
		"shrinking": {3000, 2000, 2000},
	} {
		g := growth{appliedBytes: 1000}
		g.note(c.before, c.last)
		g.appliedBytes = 2000

		if got := g.expect(c.last); got < c.next || got > c.next+c.next/16 {
			t.Errorf("%s: got %d bytes, want a little more than %d", name, got, c.next)
		}
	}
}
