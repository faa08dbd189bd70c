package console

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/timeline"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// troublesShown limits each list of causes on the first screen.
	troublesShown = 8
	// recent is the time for which a failed run is in the headline.
	recent = 24 * time.Hour
)

// summary is the data of the first screen.
type summary struct {
	answer.Overview
	health `json:"-"`

	Headline   []clause         `json:"-"`
	Needs      []answer.Trouble `json:"-"`
	Acceptable map[string]bool  `json:"-"` // by cause
	Hidden     int              `json:"-"` // causes that do not fit into Needs
	Failures   []answer.Trouble `json:"-"`
	Ordinary   []answer.Trouble `json:"-"` // the first of Expected
	Shares     []share          `json:"-"`
	Rate       int              `json:"-"`
	Spark      string           `json:"-"` // SVG path of the last rates
	Disk       disk             `json:"-"`
}

// clause is a part of the headline: all troubles of one type.
type clause struct {
	Separator string
	Type      string
	Count     int
	AtLeast   bool // Count may be too low
	Causes    []answer.Trouble
}

// share is a part of the bar of active runs.
type share struct {
	Condition string
	Count     int
	X, Width  timeline.Percent
}

func (v *visit) now(p *page, _ []string) (err error) {
	h := v.readHealth(&p.Overview)
	s := &summary{Overview: p.Overview, health: h, Failures: troublesOf(p.Overview, answer.TroubleFailed)}
	current := p.Overview
	current.Troubles = currentTroubles(p.Overview)
	s.Headline, s.Shares = headline(current, s.Paused()), sharesOf(s.Workflows)
	s.Needs, s.Failures = first(troublesShown, current.Troubles), first(troublesShown, s.Failures)
	s.Ordinary = first(troublesShown, s.Expected)
	s.Hidden = len(current.Troubles) - len(s.Needs)
	s.Rate, s.Spark = v.rates.draw()
	s.Disk = v.rates.lastDisk()
	p.Data, p.Live = s, p.Address
	s.Acceptable, err = v.acceptableCauses(s.Overview, s.Needs)
	return err
}

// currentTroubles leaves out the causes of which no run has failed recently.
func currentTroubles(o answer.Overview) []answer.Trouble {
	return slices.DeleteFunc(slices.Clone(o.Troubles), func(t answer.Trouble) bool {
		return t.Type == answer.TroubleFailed && o.AsOf.Sub(t.Last) > recent
	})
}

func first[T any](n int, items []T) []T { return items[:min(n, len(items))] }

// Runs returns the number of runs in the given conditions.
func (s *summary) Runs(is string) int { return countRuns(s.Workflows, "", is) }

// countRuns counts the runs that the filters name and is select. An empty filter selects all.
func countRuns(counts []answer.RunCount, name, is string) (sum int) {
	conditions := strings.Split(is, ",")
	for _, c := range counts {
		group := answer.IsEnded
		if slices.Contains(activeConditions, c.Condition) {
			group = answer.IsActive
		}
		if (name == "" || name == c.Name) && (is == "" || slices.Contains(conditions, c.Condition) || slices.Contains(conditions, group)) {
			sum += c.Count
		}
	}
	return sum
}

var activeConditions = []string{answer.IsRunning, answer.IsAwaiting, answer.IsRetrying, answer.IsParked, answer.IsPaused, answer.IsSleeping}

func troublesOf(o answer.Overview, types ...string) []answer.Trouble {
	return slices.DeleteFunc(slices.Clone(o.Troubles), func(t answer.Trouble) bool { return !slices.Contains(types, t.Type) })
}

// Paused returns the number of paused queues.
func (s *summary) Paused() (count int) {
	for _, q := range s.Queues {
		if q.Paused {
			count++
		}
	}
	return count
}

// blockedQueues returns the number of queues with a stuck holder.
func blockedQueues(o answer.Overview) (count int) {
	for _, q := range o.Queues {
		if q.Cause.IsStuck() {
			count++
		}
	}
	return count
}

func unreceivedRequests(o answer.Overview) (count int) {
	for _, r := range o.UnreceivedRequests {
		count += r.Count
	}
	return count
}

func headline(o answer.Overview, pausedQueues int) (clauses []clause) {
	clauses = unservedClauses(o.UnservedPools)
	if len(o.StalledPools) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "stalled", Count: len(o.StalledPools)})
	}
	if blocked := blockedQueues(o); blocked > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "blocked", Count: blocked})
	}
	clauses = append(clauses, connectionClauses(o.Connections)...)
	if count := unreceivedRequests(o); count > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "unreceived", Count: count})
	}
	if len(o.EndpointsOff) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: answer.EndpointOff, Count: len(o.EndpointsOff)})
	}
	if len(o.EndpointsRestored) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: answer.EndpointRestored, Count: len(o.EndpointsRestored)})
	}
	if len(o.EndpointsFailing) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "endpoints_failing", Count: len(o.EndpointsFailing)})
	}
	if len(o.EndpointsPaused) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: "endpoints_paused", Count: len(o.EndpointsPaused)})
	}
	if len(o.EntriesMissed) > 0 {
		clauses = append(clauses, clause{Separator: ", ", Type: answer.EndpointMissed, Count: len(o.EntriesMissed)})
	}
	for _, troubleType := range []string{answer.TroubleParked, answer.TroubleDeadLetter, answer.TroubleInDoubt, answer.TroubleRemote, answer.TroubleRetrying, answer.TroubleFailed, answer.TroubleNoCode} {
		c := clause{Separator: ", ", Type: troubleType, Causes: troublesOf(o, troubleType)}
		for _, t := range c.Causes {
			c.Count += t.Count
		}
		if c.Count > 0 {
			clauses = append(clauses, c)
		}
	}
	if pausedQueues > 0 {
		clauses = append(clauses, clause{Type: answer.IsPaused, Count: pausedQueues})
	}
	if len(clauses) > 0 {
		clauses[len(clauses)-1].Separator, clauses[0].Separator = ", and ", ""
	}
	return clauses
}

func sharesOf(counts []answer.RunCount) (shares []share) {
	const gap = 0.4 // also the least width
	total, x := countRuns(counts, "", answer.IsActive), timeline.Percent(0)
	for _, condition := range activeConditions {
		if count := countRuns(counts, "", condition); count > 0 {
			width := 100 * timeline.Percent(count) / timeline.Percent(total)
			shares = append(shares, share{condition, count, min(x, 100-gap), max(width-gap, gap)})
			x += width
		}
	}
	return shares
}

// ratesKept is the number of points in the line of rates.
const ratesKept = 60

// rates has the handlers per second between the overviews that visitors have read.
type rates struct {
	mutex     sync.Mutex
	at        time.Time
	handled   uint64
	missing   int // log groups that are not in handled
	perSecond []float64

	writes, writeMicroseconds uint64
	disk                      disk
}

// disk describes the writes of the log between two overviews, or else since the start of the node.
type disk struct {
	Mean      time.Duration // of the last writes, if there were none between the overviews
	Known     bool          // Mean is measured
	PerSecond int
	Recent    bool // PerSecond is known
}

// addWrites measures the writes since the last overview, if that was recent.
func (r *rates) addWrites(o answer.Overview, elapsed time.Duration) {
	if r.disk.Recent = elapsed <= time.Minute && o.Writes >= r.writes && o.WriteMicroseconds >= r.writeMicroseconds; !r.disk.Recent {
		r.writes, r.writeMicroseconds = 0, 0
	}
	writes := o.Writes - r.writes
	if writes > 0 {
		r.disk.Mean, r.disk.Known = time.Duration((o.WriteMicroseconds-r.writeMicroseconds)/writes)*time.Microsecond, true
	}
	r.disk.PerSecond = int(float64(writes)/elapsed.Seconds() + 0.5)
	r.writes, r.writeMicroseconds = o.Writes, o.WriteMicroseconds
}

func (r *rates) lastDisk() disk {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.disk
}

func (r *rates) add(o answer.Overview) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	handled, elapsed := o.Counters.Turns+o.Counters.Reads, o.AsOf.Sub(r.at)
	switch {
	case elapsed < refreshEvery/2:
		return
	case elapsed > time.Minute, len(o.Unavailable) != r.missing:
		r.perSecond = nil
	case handled >= r.handled:
		r.perSecond = append(r.perSecond[max(len(r.perSecond)-ratesKept+1, 0):], float64(handled-r.handled)/elapsed.Seconds())
	}
	r.addWrites(o, elapsed)
	r.at, r.handled, r.missing = o.AsOf, handled, len(o.Unavailable)
}

// draw returns the last rate, and a path in a box of 100 by 31 that is empty before the first rate.
func (r *rates) draw() (last int, path string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	command := "M"
	for i, rate := range r.perSecond {
		path += fmt.Sprintf("%s%d %.1f", command, 100*i/max(len(r.perSecond)-1, 1), 30-28*rate/max(slices.Max(r.perSecond), 1))
		last, command = int(rate+0.5), "L"
	}
	return last, path
}
