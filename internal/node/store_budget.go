package node

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file bounds the memory for rows, and tells the partitions when memory is short.

// Budget bounds the memory for the rows of all log groups of a process. It is safe for concurrent use.
//
// Invariants:
//
//  1. While the partitions together are within the limit, each may keep any number of bytes. Above it, each may keep
//     an equal share. So a busy partition gets the memory that others do not need.
//  2. Idle partitions learn within lookPause that the limit is passed.
//  3. A strict budget announces a shortage while much more than its limit cannot leave.
//  4. Near a shortage of the process, a part of the limit counts for 1 and 2. So rows that could leave cause no refusal.
type Budget struct {
	// Changed is called when a shortage has begun or ended. It may be nil, and is set before the first use.
	Changed func(short bool, usedBytes int64)
	// Memory is the watch of the process. It may be nil, and is set before the first use.
	Memory interface{ Pressure() int64 }

	limit  int64
	strict bool

	used, partitions atomic.Int64
	looking, short   atomic.Bool
	watched          atomic.Int32 // see loads.watched

	mu       sync.Mutex
	accounts map[*account]struct{}
	over     int // looks in a row that have found too much
}

const (
	lookPause = 100 * time.Millisecond
	// shortLooks is the number of looks after which a shortage begins. Batches free memory sooner.
	shortLooks = 10
	// excessMin is the memory above the limit that never begins a shortage: that of a few thousand requests.
	excessMin = 16 << 20
	// yieldFactor is the number of bytes that the rows give up for each byte of pressure. A shortage would
	// begin at a twentieth of the process's limit, and by default the rows have a fifth.
	yieldFactor = 3
	// keptPart is the part of the limit that the rows never give up.
	keptPart = 4
)

// NewBudget returns a budget of some bytes. Unless it is strict, it never announces a shortage.
func NewBudget(bytes int64, strict bool) *Budget {
	return &Budget{limit: bytes, strict: strict, accounts: map[*account]struct{}{}}
}

// Limit returns the bytes of the budget.
func (b *Budget) Limit() int64 { return b.limit }

// presentLimit returns the limit, less what the rows give up for the rest of the process.
func (b *Budget) presentLimit() int64 {
	if b.Memory == nil {
		return b.limit
	}
	return max(b.limit-yieldFactor*b.Memory.Pressure(), b.limit/keptPart)
}

// Used returns the bytes of state in memory.
func (b *Budget) Used() int64 { return b.used.Load() }

// IsShort reports whether new work is refused. The budget may be nil.
func (b *Budget) IsShort() bool { return b != nil && b.short.Load() }

// account is the part of a budget that one log group uses.
type account struct {
	budget     *Budget
	partitions int64
	used       atomic.Int64
	look       func(changed bool) // is called above the limit, and when a shortage has begun or ended
}

var _ rows.Budget = (*account)(nil)

// Use implements rows.Budget.
func (a *account) Use(bytes int) int {
	b := a.budget
	if bytes != 0 {
		a.used.Add(int64(bytes))
		b.used.Add(int64(bytes))
	}
	used := b.used.Load()
	if used <= b.limit/keptPart { // most calls end here
		return math.MaxInt
	}
	limit := b.presentLimit()
	if used <= limit {
		return math.MaxInt
	}
	if !b.looking.Load() && b.looking.CompareAndSwap(false, true) {
		time.AfterFunc(lookPause, b.look)
	}
	return int(limit / max(b.partitions.Load(), 1))
}

// open adds the account to its budget, before the loops start.
func (a *account) open(look func(changed bool)) {
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	a.look = look
	b.accounts[a] = struct{}{}
	b.partitions.Add(a.partitions)
}

// close gives the memory of an account back, after the loops have ended.
func (a *account) close() {
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, open := b.accounts[a]; open {
		delete(b.accounts, a)
		b.partitions.Add(-a.partitions)
	}
	b.used.Add(-a.used.Swap(0))
}

// look asks all log groups to free memory, and begins or ends a shortage. It repeats itself while the limit is passed.
func (b *Budget) look() {
	b.mu.Lock()
	defer b.mu.Unlock()

	excess := b.used.Load() - b.limit
	allowed := max(b.limit/4, excessMin)
	was := b.short.Load()

	// A shortage begins above the allowed excess, and ends only at half of it.
	b.over++
	if excess <= allowed/2 || (!was && excess <= allowed) {
		b.over = 0
	}

	short := b.strict && b.over >= shortLooks
	b.short.Store(short)
	if short != was && b.Changed != nil {
		b.Changed(short, b.used.Load())
	}
	isOver := b.used.Load() > b.presentLimit()
	if isOver || short != was {
		for a := range b.accounts {
			a.look(short != was)
		}
	}

	if !isOver {
		b.looking.Store(false)
		return
	}
	time.AfterFunc(lookPause, b.look)
}

// announceShortage tells the partitions whether the process or the budget is short of memory.
func (g *group) announceShortage(short bool) {
	g.announcing.Lock()
	defer g.announcing.Unlock()
	short = short || g.config.Rows.Budget.IsShort()
	for _, p := range g.config.Host.Identity().Owned() {
		g.driver.Command(p, msg.Command{Kind: msg.CommandShortage, Short: short})
	}
}

// heavyShare makes a run heavy if its open inputs take a quarter of the memory. A shortage is then not far.
const heavyShare = 4

// heavyRunBytes returns engine.Limits.HeavyRunBytes for the lower of the limits that can cause a shortage.
func (c *Config) heavyRunBytes() int {
	limit := c.Memory.Status().Limit.Bytes
	if b := c.Rows.Budget; b != nil && b.strict && (limit == 0 || b.limit < limit) {
		limit = max(b.limit, heavyShare*excessMin)
	}
	return int(min(limit/heavyShare, math.MaxInt))
}

// logHeavy names the runs whose open inputs fill the memory.
func logHeavy(logger *slog.Logger, f *msg.Findings) {
	for _, run := range f.Heavy {
		facts := []any{"kind", run.Ref.Kind, "key", run.Ref.Key, "activities", run.Activities, "input_bytes", run.Bytes,
			"see", "docs/guide/how-to/scopes.md#wait-for-a-condition"}
		if f.Short {
			logger.Error("short of memory, and the open activities of one run hold much of it: let them finish or cancel the run, and start fewer at a time", facts...)
		} else {
			logger.Warn("the inputs of a run's open activities take over a quarter of the memory: start a few at a time, in a loop with holdfast.When", facts...)
		}
	}
}
