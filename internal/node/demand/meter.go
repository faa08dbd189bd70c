package demand

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
)

// keysMax is the number of keys from which a meter forgets those without work. Callers choose the names of
// services and actor types.
const keysMax = 10_000

// Meter has the demand of a server. It is safe for concurrent use.
type Meter struct {
	mu      sync.Mutex
	since   time.Time // all work after it is in tallies
	tallies map[Key]*tally
	crowded int // the number of tallies from which the next one makes room

	epochs  []uint64        // of the log groups of a cluster; nil: the server is alone
	covered map[uint16]span // by log group
	nodes   map[string]part // by node
}

// tally is the demand of a key.
type tally struct {
	count   int
	last    time.Time           // of the last work at this server or its proxies
	learnt  time.Time           // of the last work at another node
	heard   time.Time           // of the last report of a proxy, at any node; zero: there was none
	reports map[string]reported // by proxy
}

type reported struct {
	count int
	at    time.Time
}

// NewMeter returns a Meter that has watched nothing.
func NewMeter() *Meter {
	return &Meter{since: time.Now(), tallies: map[Key]*tally{}, covered: map[uint16]span{}, nodes: map[string]part{}}
}

// Restart begins all idle times anew. A server calls it when it begins to serve.
func (m *Meter) Restart() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since = time.Now()
}

// Add changes the work of a key at this server.
func (m *Meter) Add(k Key, delta int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tallyOf(k)
	t.count += delta
	t.last = time.Now()
}

// Report replaces the work at a proxy.
func (m *Meter) Report(k Key, proxy string, r Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, now := m.tallyOf(k), time.Now()
	if t.reports == nil {
		t.reports = map[string]reported{}
	}
	if r.Active || r.Count > 0 || t.reports[proxy].count > 0 {
		t.last = now
	}
	t.hear(now)
	t.expire(now)
	t.reports[proxy] = reported{r.Count, now}
}

// hear notes a report of a proxy. The time before it is not idle if no proxy has reported in it.
func (t *tally) hear(at time.Time) {
	if at.Sub(t.heard) > silenceMax {
		t.last = later(t.last, at)
	}
	t.heard = later(t.heard, at)
}

// expire forgets silent proxies. Their work may have lasted until then.
func (t *tally) expire(now time.Time) {
	maps.DeleteFunc(t.reports, func(_ string, r reported) bool {
		silent := now.Sub(r.at) > silenceMax
		if silent && r.count > 0 {
			t.last = later(t.last, r.at.Add(silenceMax))
		}
		return silent
	})
}

// own returns the work at this server and its proxies.
func (t *tally) own(now time.Time) int {
	t.expire(now)
	count := t.count
	for _, r := range t.reports {
		count += r.count
	}
	return count
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (m *Meter) tallyOf(k Key) *tally {
	if t := m.tallies[k]; t != nil {
		return t
	}
	if len(m.tallies) >= max(m.crowded, keysMax) {
		maps.DeleteFunc(m.tallies, func(_ Key, t *tally) bool { return t.count == 0 && t.heard.IsZero() })
		m.since = time.Now()
		m.crowded = 2 * len(m.tallies)
	}
	m.tallies[k] = new(tally)
	return m.tallies[k]
}

// Read returns the demand. A problem, which may be nil, makes it unknown.
func (m *Meter) Read(problem error) Answer {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	elsewhere := m.elsewhere(now)
	a := Answer{Demand: []Entry{}, Unknown: m.uncovered(now)}
	if problem != nil {
		a.Unknown = problem.Error()
		m.since = now
	}

	for k, t := range m.tallies {
		e := Entry{Key: k, Count: t.own(now) + elsewhere[k], Unknown: k.NeedsReports() && now.Sub(t.heard) > silenceMax}
		e.IdleMS = now.Sub(later(later(t.last, t.learnt), m.since)).Milliseconds()
		a.Demand = append(a.Demand, e)
		delete(elsewhere, k)
	}
	for k, count := range elsewhere { // this node has made room since it learnt of them
		a.Demand = append(a.Demand, Entry{Key: k, Count: count})
	}

	sorting.Slice(a.Demand, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Of, b.Of), cmp.Compare(a.Name, b.Name)) })
	a.IdleMS = now.Sub(m.since).Milliseconds()
	a.seal()
	return a
}
