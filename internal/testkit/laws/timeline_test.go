package laws

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-io/holdfast/internal/api/console/timeline"
)

var start = time.Unix(1e9, 0)

func TestLaterTimesAreNeverFurtherLeft(t *testing.T) {
	moment := rapid.Map(rapid.Int64Range(0, int64(400*time.Hour)), func(n int64) time.Time { return start.Add(time.Duration(n)) })
	rapid.Check(t, func(t *rapid.T) {
		end, a, b := moment.Draw(t, "end"), moment.Draw(t, "a"), moment.Draw(t, "b")
		axis := timeline.New(rapid.SliceOf(moment).Draw(t, "times"), end, rapid.Bool().Draw(t, "even"))
		if a.After(b) {
			a, b = b, a
		}
		if x, y := axis.At(a), axis.At(b); !(timeline.Begin <= x && x <= y+1e-9) || (y > timeline.End+1e-9) != b.After(end) {
			t.Fatalf("got %v and %v", x, y)
		}
	})
}

func TestShortStepIsVisibleBesideALongWait(t *testing.T) {
	short, end := start.Add(200*time.Millisecond), start.Add(72*time.Hour)
	if got := timeline.New([]time.Time{start, short}, end, false).At(short) - timeline.Begin; got < 5 {
		t.Errorf("uneven: got a width of %v, want at least 5%%", got)
	}
	if got := timeline.New([]time.Time{start, short}, end, true).At(start.Add(36 * time.Hour)); got != (timeline.Begin+timeline.End)/2 {
		t.Errorf("even: got the middle at %v", got)
	}
}
