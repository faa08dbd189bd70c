package trend

import "testing"

const samples = 720

func grows(t *testing.T, noise float64, value func(i int) int) bool {
	series := make([]float64, samples)
	for i := range series {
		series[i] = float64(value(i))
	}
	trend, err := Of(series)
	if err != nil {
		t.Fatal(err)
	}
	return trend.Grows(noise)
}

func TestSawtoothLevelsOffUnlessItRidesOnALeak(t *testing.T) {
	for period := 2; period <= samples/3; period += 7 {
		for phase := 0; phase < period; phase += 7 {
			tooth := func(i int) int { return (i + phase) % period * 1000 / period }
			if grows(t, 0, tooth) {
				t.Fatalf("period %d, phase %d: got growth, want none", period, phase)
			}
			if !grows(t, 0, func(i int) int { return tooth(i) + 2*i }) {
				t.Fatalf("period %d, phase %d: got no growth, want that of the leak", period, phase)
			}
		}
	}
}

func TestPulsesLevelOffAtAnyWidth(t *testing.T) {
	for period := 30; period <= samples/3; period += 35 {
		for width := 1; width < period; width += 3 {
			for phase := 0; phase < period; phase += 11 {
				pulse := func(i int) int { return 1 + min((i+phase)%period/width, 1) }
				if grows(t, 0, pulse) {
					t.Fatalf("period %d, width %d, phase %d: got growth, want none", period, width, phase)
				}
			}
		}
	}
}

func TestOnlyLastingGrowthCounts(t *testing.T) {
	for _, c := range []struct {
		name  string
		noise float64
		value func(i int) int
		want  bool
	}{
		{"steady growth", 100, func(i int) int { return i }, true},
		{"steady growth above a base", 0, func(i int) int { return 1000 + i }, true},
		{"growth in stairs", 0, func(i int) int { return i / 200 }, true},
		{"growth that begins late", 0, func(i int) int { return max(500, i) }, true},
		{"higher peaks after each restart", 0, func(i int) int { return i % 4 * i }, true},
		{"a rising floor below equal peaks", 0, func(i int) int { return max(i, i%2*1000) }, true},
		{"nothing", 0, func(int) int { return 0 }, false},
		{"a cache that fills early", 0, func(i int) int { return min(i, samples/3) }, false},
		{"a decline", 0, func(i int) int { return samples - i }, false},
		{"a burst at the end", 0, func(i int) int { return 10 + i/700*1000 }, false},
		{"one more buffer", 16, func(i int) int { return 16 + i/500*16 }, false},
	} {
		if got := grows(t, c.noise, c.value); got != c.want {
			t.Errorf("%s: got growth %v, want %v", c.name, got, c.want)
		}
	}
}

func TestShortSeriesHasNoTrend(t *testing.T) {
	if trend, err := Of(make([]float64, SamplesMin-1)); err == nil {
		t.Errorf("got %v, want an error", trend)
	}
}

func TestFloorsShowALeakAmongBursts(t *testing.T) {
	if bursts := (Trend{Band{100, 200}, Band{100, 900}}); bursts.Floors().Grows(0) {
		t.Errorf("%v: got growth, want none", bursts)
	}
	if leak := (Trend{Band{100, 900}, Band{150, 900}}); !leak.Floors().Grows(0) {
		t.Errorf("%v: got no growth, want some", leak)
	}
}
