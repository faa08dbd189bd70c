package share

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestClockListsAJumpOfOverAnHourAtItsFirstReading(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		happens func(c *Clock, shift func(time.Duration))
		want    []time.Duration
	}{
		"a jump":       {func(_ *Clock, shift func(time.Duration)) { shift(day) }, []time.Duration{day}},
		"an hour":      {func(_ *Clock, shift func(time.Duration)) { shift(time.Hour) }, nil},
		"an idle week": {func(*Clock, func(time.Duration)) { time.Sleep(7 * day) }, nil},
		"a step back":  {func(_ *Clock, shift func(time.Duration)) { shift(-day) }, nil},
		"small jumps": {func(_ *Clock, shift func(time.Duration)) {
			for n := range time.Duration(5) {
				shift(n * 40 * time.Minute)
				time.Sleep(time.Minute)
			}
		}, nil},
		"a jump after a step back has passed": {func(_ *Clock, shift func(time.Duration)) {
			shift(-3 * time.Hour)
			time.Sleep(7 * time.Hour)
			shift(0)
		}, []time.Duration{3 * time.Hour}},
		"a jump that a peer has seen":  {func(c *Clock, _ func(time.Duration)) { c.Raise(c.Time().Add(day)) }, []time.Duration{day}},
		"data from the future":         {func(c *Clock, _ func(time.Duration)) { c.Reset(c.Time().Add(day)) }, nil},
		"the first time of a database": {func(c *Clock, _ func(time.Duration)) { c.Follow(c.Time().Add(day), time.Now()) }, nil},
		"a jump of a database": {func(c *Clock, _ func(time.Duration)) {
			c.Follow(c.Time(), time.Now())
			c.Follow(c.Time().Add(day), time.Now())
		}, []time.Duration{day}},
		"a follower's jump that was corrected": {func(c *Clock, shift func(time.Duration)) {
			data := c.Time()
			shift(day)
			c.Time()
			shift(0)
			c.Reset(data)
		}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock, shift := shifted()
			go clock.Watch(t.Context(), slog.New(slog.DiscardHandler))
			time.Sleep(time.Second)

			c.happens(clock, shift)
			now := clock.Time()

			var got []time.Duration
			for _, jump := range clock.Jumps() {
				got = append(got, time.Duration(jump.To-jump.From))
			}
			if !slices.Equal(got, c.want) || (len(got) > 0 && clock.Jumps().End() != now) {
				t.Errorf("%s: got the jumps %v at %d, want the lengths %v", name, clock.Jumps(), now, c.want)
			}
		})
	}
}

func TestFollowersJumpIsAGapAfterTheDataWhenItLeads(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		jump  time.Duration
		wrong time.Duration // the lead of the follower's clock at its takeover, two days later
	}{
		"a long jump":                 {30 * day, 30 * day},
		"a jump that the data passed": {day, day},
		"a jump corrected in part":    {30 * day, 20 * day},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock, shift := shifted()
			clock.Time()
			shift(c.jump)
			clock.Time()
			time.Sleep(2 * day)
			shift(c.wrong)

			data := msg.TimeOf(time.Now())
			want := msg.Gaps{{From: data, To: data.Add(c.wrong)}}
			for attempt := range 2 { // the first term ends before it has written
				clock.Reset(data)
				if got := clock.Jumps(); !slices.Equal(got, want) {
					t.Errorf("%s, term %d: got %v, want %v", name, attempt+1, got, want)
				}
			}

			data = clock.Time()
			time.Sleep(day)
			clock.Reset(data)
			if got := clock.Jumps(); len(got) > 0 {
				t.Errorf("%s: got %v, want an outage after the gap to count", name, got)
			}
		})
	}
}
