package suspects

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

const (
	// crashesMin is the number of dead owners in a row from which runs wait for their marks.
	// A single death is mostly that of a machine, and should not slow the next owner down.
	crashesMin = 2

	// CalmAfter is how long a node must live with a log group before its crashes are forgotten.
	// The runs that began in this time must have ended or survived, too, because a culprit may be slow;
	// calmMax bounds the wait for them.
	CalmAfter = time.Minute
	calmMax   = time.Hour

	// storedMax is the number of marks that a node stores, the same as in the memory of a host.
	storedMax = 512
)

// Ticket names a run in a Ledger. Later runs have higher tickets, and none has 0.
type Ticket uint64

// Ledger lists the runs in progress at a node of a cluster that has taken over from dead nodes.
// Marks in memory do not reach the next owner, so the node stores them in the cluster.
//
// The node calls TakeOver before it acquires a log group, and Begin and End around user code.
// It stores each result of Marks by host.Cluster.Mark, one at a time, and calls Calm from time
// to time. The zero value is ready to use. A Ledger is not safe for concurrent use.
type Ledger struct {
	crashes uint32   // the highest count of a log group since the node was calm
	since   msg.Time // of the last takeover
	runs    []noted  // by ticket; the limits of executors and activities bound it
	last    Ticket   // of the last run
	taken   Ticket   // of the last run that Marks has covered
	changed bool     // a run has ended or survived since the last call of Marks
}

// noted is a run in progress.
type noted struct {
	marks.Found
	ticket   Ticket
	at       msg.Time
	survived bool
}

// TakeOver notes host.Ownership.Crashes of a log group that the node is about to acquire.
func (l *Ledger) TakeOver(now msg.Time, crashes uint32) {
	if crashes > 0 && !invariant.Mutated(invariant.ForgetCrashes) {
		l.crashes, l.since = max(l.crashes, crashes), now
	}
}

// Active reports whether the node has to call Begin for its runs.
func (l *Ledger) Active() bool { return l.crashes > 0 }

// Begin notes a run. If wait is true, the run must not start before the node has tried to store
// marks that cover its ticket.
func (l *Ledger) Begin(now msg.Time, p msg.Partition, input msg.Fingerprint, trial msg.Trial) (ticket Ticket, wait bool) {
	l.last++
	l.runs = append(l.runs, noted{marks.Found{Partition: p, Input: input, Trial: trial}, l.last, now, false})
	return l.last, l.crashes >= crashesMin
}

// End notes the end of a run.
func (l *Ledger) End(ticket Ticket) {
	if n, found := l.find(ticket); found {
		l.runs, l.changed = slices.Delete(l.runs, n, n+1), true
	}
}

// Survive ends the row of deaths of an input's run, which stays marked; see msg.TaskRun.Survival.
func (l *Ledger) Survive(input msg.Fingerprint) {
	for n := range l.runs {
		if r := &l.runs[n]; r.Input == input {
			r.Trial.Deaths = 0
			r.survived = true
			l.changed = true
		}
	}
}

func (l *Ledger) find(ticket Ticket) (int, bool) {
	return slices.BinarySearchFunc(l.runs, ticket, func(r noted, t Ticket) int { return cmp.Compare(r.ticket, t) })
}

// Marks returns the marks to store next, and the last ticket that they cover. It reports false
// if there is nothing new to store. If there are too many runs, the oldest have no mark.
func (l *Ledger) Marks() (memory []byte, covered Ticket, ok bool) {
	if l.crashes < crashesMin || l.taken == l.last && !l.changed {
		return nil, 0, false
	}
	first, _ := l.find(l.taken + 1)
	end := min(first+storedMax, len(l.runs))
	if l.taken, l.changed = l.last, false; end < len(l.runs) {
		l.taken = l.runs[end].ticket - 1
	}
	for _, r := range slices.Backward(l.runs[max(0, end-storedMax):end]) {
		memory = marks.Append(memory, r.Partition, r.Input, r.Trial, r.at)
	}
	return memory, l.taken, true
}

// Calm reports, once, that the node has survived its takeovers. The node then calls
// host.Cluster.Calm, and starts the runs that wait.
func (l *Ledger) Calm(now msg.Time) bool {
	end := after(l.since, CalmAfter)
	isDoubtful := func(r noted) bool { return r.at < end && !r.survived }
	if !l.Active() || now < end || now < after(l.since, calmMax) && slices.ContainsFunc(l.runs, isDoubtful) {
		return false
	}
	l.crashes = 0
	return true
}
