//go:build integration

package baddays_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

// The witness counts starts and overlaps from a file to which functions append lines while they run. A kill
// loses no line, and all times are from one clock. It counts only what is certain, so a slow machine can hide
// a violation, but cannot make one up:
//
//   - A function runs at least from its first line until its last.
//   - It has started between the beginning of its Timeout and its first line.
//   - A frozen process may exceed a limit, so the lines of a function count only until it is silent for frozen.
//   - A run is unfinished at least from the first line of its functions until the first one is done, also through kills.

const (
	sightingEvery = 20 * time.Millisecond
	frozen        = 400 * time.Millisecond // less than the half lease that a worker has to end its attempts

	queueOfRuns = "few" // its permits belong to runs, and not to their attempts
)

// sighting is a line of the file. Times are since 1970.
type sighting struct {
	Call            string // names one call of the function
	Queue, Key, Run string
	Earliest, At    time.Duration
	Done            bool // the function returns its result
}

// line begins with the line break, because a kill may have cut the line before it.
func (s sighting) line() []byte {
	text, _ := json.Marshal(s) // texts and numbers have a JSON form
	return append([]byte{'\n'}, text...)
}

// call is what the witness knows of one call, or of one run in queueOfRuns.
type call struct {
	sighting               // the first, with Done of the last
	last     time.Duration // it has run until then
}

// readCalls returns the calls in the text of the file.
func readCalls(text []byte) (calls []call) {
	index := map[string]int{}
	for line := range bytes.Lines(text) {
		var s sighting
		if json.Unmarshal(line, &s) != nil {
			continue // it is empty or cut
		}
		if s.Queue == queueOfRuns {
			s.Call = s.Run
		}
		n, known := index[s.Call]
		if !known {
			n, index[s.Call], calls = len(calls), len(calls), append(calls, call{s, s.At})
		}
		c, isRun := &calls[n], s.Queue == queueOfRuns
		if isRun && c.Done {
			continue // the run may have ended
		}
		if c.Done = s.Done; isRun || s.At-c.last < frozen {
			c.last = s.At
		}
	}
	return calls
}

// limit is a limit of a queue, or of one key.
type limit struct {
	queue, key string
	most       int
	per        time.Duration // zero: of the concurrency
}

func (l limit) String() string {
	if l.per == 0 {
		return fmt.Sprintf("%s/%s: %d at once", l.queue, cmp.Or(l.key, "*"), l.most)
	}
	return fmt.Sprintf("%s/%s: %d in %v", l.queue, cmp.Or(l.key, "*"), l.most, l.per)
}

// peak returns the largest group of calls that have certainly run at one time, or started in one window.
func (l limit) peak(calls []call) (largest []call) {
	calls = slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.Queue != l.queue || l.key != "" && c.Key != l.key })
	for _, first := range calls {
		var group []call
		for _, c := range calls {
			overlaps, inWindow := c.At <= first.At && first.At <= c.last, first.Earliest <= c.Earliest && c.At < first.Earliest+l.per
			if l.per == 0 && overlaps || l.per > 0 && inWindow {
				group = append(group, c)
			}
		}
		if len(group) > len(largest) {
			largest = group
		}
	}
	return largest
}

func TestWitnessCountsOnlyCertainStartsAndOverlaps(t *testing.T) {
	for _, c := range []struct {
		name  string
		limit limit
		calls [][]time.Duration // milliseconds: the earliest start, and then each line
		want  int
	}{
		{"calls overlap", limit{}, [][]time.Duration{{0, 0, 300}, {100, 100, 200}, {150, 150}, {301, 301}}, 3},
		{"a frozen call counts no longer", limit{}, [][]time.Duration{{0, 0, 100, 900, 950}, {920, 920}}, 1},
		{"other keys do not count", limit{key: "other"}, [][]time.Duration{{0, 0}}, 0},
		{"a window begins at any start", limit{per: time.Second}, [][]time.Duration{{0, 0}, {900, 900}, {1000, 1000}, {1899, 1899}}, 3},
		{"a late first line is no late start", limit{per: time.Second}, [][]time.Duration{{0, 600}, {1000, 1000}}, 1},
	} {
		text := []byte(`{"Call":"cut`)
		for n, times := range c.calls {
			for _, at := range times[1:] {
				text = append(text, sighting{Call: fmt.Sprint(n), Earliest: times[0] * time.Millisecond, At: at * time.Millisecond}.line()...)
			}
		}
		if got := c.limit.peak(readCalls(text)); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d calls", c.name, got, c.want)
		}
	}
}

func TestWitnessCountsARunThroughItsCallsUntilOneIsDone(t *testing.T) {
	var text []byte
	for n, s := range []sighting{
		{Run: "a", At: 0}, {Run: "b", At: 1, Done: true}, {Run: "a", At: 2, Done: true}, // a is silent between two calls
		{Run: "c", At: 3}, {Run: "a", At: 4}, {Run: "b", At: 4, Done: true}, // calls that their runs have left behind
	} {
		s.Call, s.Queue, s.At = fmt.Sprint(n), queueOfRuns, s.At*time.Second
		text = append(text, s.line()...)
	}
	if got := (limit{queue: queueOfRuns}).peak(readCalls(text)); len(got) != 2 || got[0].Run != "a" || got[1].Run != "b" {
		t.Errorf("got %+v, want the runs a and b", got)
	}
}
