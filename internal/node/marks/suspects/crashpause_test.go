package suspects

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// chartPause is the default of the chart's crashPauseSeconds.
const chartPause = 660 * time.Second

// kubeletDelay returns the time for which the kubelet delays the restarts of processes that crashed at some ages.
func kubeletDelay(ages []time.Duration) (sum time.Duration) {
	var next time.Duration
	for _, age := range ages {
		if age > 10*time.Minute {
			next = 0
		}
		sum += next
		next = min(max(2*next, 10*time.Second), 5*time.Minute)
	}
	return sum
}

func TestCrashPauseBoundsTheDelaysOfTheKubelet(t *testing.T) {
	const delayMax = 180 * time.Second
	for _, takes := range []time.Duration{time.Millisecond, 300 * time.Millisecond, time.Second, 3 * time.Second} {
		for seed := range uint64(10) {
			crashes := func(pause time.Duration) []time.Duration {
				m := newModel(t, seed, append(many(3, job{takes: time.Hour, task: true}), job{takes: takes, task: true, kills: true}))
				m.crashPause = pause
				m.run(100)
				m.checkVerdicts(seed)
				return m.crashAges
			}

			with, without := crashes(chartPause), crashes(0)

			if first := slices.IndexFunc(with, func(age time.Duration) bool { return age >= chartPause }); first < 0 || first > 5 {
				t.Errorf("a crash after %v, seed %d: got crashes at %v, want a pause after at most 5", takes, seed, with)
			}
			if kubeletDelay(with) > delayMax || kubeletDelay(without) <= delayMax {
				t.Errorf("a crash after %v, seed %d: got delays of %v with the pause and %v without, want %v between them",
					takes, seed, kubeletDelay(with), kubeletDelay(without), delayMax)
			}
		}
	}
}

func TestGatePausesAfterEveryFourthCrash(t *testing.T) {
	var got []uint8
	for deaths := uint8(1); deaths <= 13; deaths++ {
		if NewGate[string](1, []Suspect{{Input: msg.Fingerprint{1}, Deaths: deaths}}).Pause(after(1, chartPause)) {
			got = append(got, deaths)
		}
	}
	if want := []uint8{4, 8, 12}; !slices.Equal(got, want) {
		t.Errorf("got pauses after %v crashes, want after %v", got, want)
	}
	if NewGate[string](1, nil).Pause(after(1, chartPause)) {
		t.Error("got a pause without a crash")
	}
}
