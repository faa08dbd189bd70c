package demand

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var cart, mail = Key{OfCloudstate, "cart"}, Key{OfPool, "mail"}

// entryOf returns the demand of a key, which is unknown if the answer is.
func entryOf(k Key, a Answer) Entry {
	e := Entry{Key: k, IdleMS: a.IdleMS}
	if at := slices.IndexFunc(a.Demand, func(e Entry) bool { return e.Key == k }); at >= 0 {
		e = a.Demand[at]
	}
	e.Unknown = e.Unknown || a.Unknown != ""
	return e
}

func expect(t *testing.T, m *Meter, k Key, after time.Duration, count int, idle time.Duration, unknown bool) {
	t.Helper()
	time.Sleep(after)
	if got, want := entryOf(k, m.Read(nil)), (Entry{k, count, idle.Milliseconds(), unknown}); got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestIdleTimeBeginsWithTheLastWorkOrTheLastGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter()
		expect(t, m, mail, time.Minute, 0, time.Minute, false)
		m.Add(mail, 2)
		expect(t, m, mail, time.Minute, 2, 0, false)
		m.Add(mail, -2)
		expect(t, m, mail, time.Minute, 0, time.Minute, false)
		m.Restart()
		expect(t, m, mail, time.Second, 0, time.Second, false)
		if e := entryOf(mail, m.Read(errors.New("not ready"))); !e.Unknown || e.IdleMS != 0 {
			t.Errorf("got %#v, want an unknown demand", e)
		}
		expect(t, m, mail, time.Second, 0, time.Second, false)
	})
}

func TestMeterForgetsIdleKeysButNotTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, busy := NewMeter(), Key{OfPool, "busy"}
		time.Sleep(time.Hour)
		m.Add(busy, 1)
		m.Add(mail, 0)
		for n := range keysMax {
			m.Add(KAR("app", true, fmt.Sprint(n)), 0)
		}
		expect(t, m, mail, time.Second, 0, time.Second, false)
		if list := m.Read(nil).Demand; len(list) > 3 || list[len(list)-1] != (Entry{Key: busy, Count: 1}) {
			t.Errorf("got %d entries, want few, with the busy one", len(list))
		}
	})
}

func TestReportsOfProxiesAddUpAndSilenceIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, other := NewMeter(), NewMeter()
		m.Add(cart, 1)
		expect(t, m, cart, 0, 1, 0, true)
		m.Report(cart, "a", Report{Count: 2})
		m.Report(cart, "b", Report{Count: 4})
		other.Learn("m", m.Share(nil))
		expect(t, m, cart, 0, 7, 0, false)
		expect(t, other, cart, 0, 7, 0, false)
		m.Add(cart, -1)
		for range 7 { // b has ended
			time.Sleep(time.Second)
			m.Report(cart, "a", Report{})
			other.Learn("m", m.Share(nil))
		}
		expect(t, m, cart, 0, 0, 2*time.Second, false)
		expect(t, other, cart, 0, 0, 2*time.Second, false)
		m.Report(cart, "a", Report{Active: true})
		expect(t, m, cart, time.Second, 0, time.Second, false)
		expect(t, m, cart, silenceMax, 0, 0, true)
		expect(t, other, cart, 0, 0, 0, true)
		m.Report(cart, "c", Report{})
		expect(t, m, cart, time.Second, 0, time.Second, false)
	})
}

// Work comes and goes, log groups move with their work, and nodes do not hear each other for a while.
func TestClusterNeverCallsWorkIdleThatIsOlderThanTheReports(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random, nodes := rand.New(rand.NewPCG(seed, 0)), []*Meter{NewMeter(), NewMeter(), NewMeter()}
			owners, epochs, work := []int{0, 1}, []uint64{1, 1}, []int{0, 0}
			var worked []time.Time
			cut := -1
			for step := range 400 {
				g, calm := random.IntN(2), step >= 380
				switch n := random.IntN(40); {
				case calm:
					cut = -1
				case n == 0:
					nodes[owners[g]].Add(mail, -work[g])
					owners[g], epochs[g] = random.IntN(3), epochs[g]+1
					nodes[owners[g]].Add(mail, work[g])
				case n < 4:
					cut = random.IntN(6)
				case n < 6 || n < 20 && work[g] > 0:
					nodes[owners[g]].Add(mail, 1-2*work[g])
					work[g] = 1 - work[g]
				case n == 20:
					nodes[owners[g]].Add(mail, 1)
					nodes[owners[g]].Add(mail, -1)
					worked = append(worked, time.Now())
				}
				if work[0]+work[1] > 0 {
					worked = append(worked, time.Now())
				}
				exchange(nodes, owners, epochs, cut)
				time.Sleep(ReportEvery)
				for n, m := range nodes {
					e := entryOf(mail, m.Read(nil))
					hidden := func(at time.Time) bool {
						return time.Since(at) > silenceMax && time.Since(at).Milliseconds() < e.IdleMS
					}
					if slices.ContainsFunc(worked, hidden) || step == 399 && (e.Unknown || e.Count != work[0]+work[1] || e.Count == 0 && e.IdleMS < 10_000) {
						t.Fatalf("seed %d, step %d: node %d has %#v, with the work %v", seed, step, n, e, work)
					}
				}
			}
		})
	}
}

// exchange lets all nodes report. One of them may be cut off.
func exchange(nodes []*Meter, owners []int, epochs []uint64, cut int) {
	for from, m := range nodes {
		own := map[uint16]uint64{}
		for g, owner := range owners {
			if owner == from {
				own[uint16(g)] = epochs[g]
			}
		}
		m.Follow(slices.Clone(epochs))
		text := m.Share(own)
		for to, other := range nodes {
			if to != from && to != cut && from != cut {
				other.Learn(fmt.Sprint(from), text)
			}
		}
	}
}
