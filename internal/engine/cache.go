package engine

import (
	"cmp"
	"fmt"
	"math"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/held"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/stats"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/engine/viewrows"
	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// cache makes the memory of a partition a cache of rows (docs/design/rows.md#memory-is-a-cache-of-rows). Batches write the rows
// (cache_batch.go), commands wait for them (cache_commands.go), due rows wake instances (cache_wakeup.go), and idle ones leave
// (cache_evict.go).
//
// Invariants:
//
//  1. Memory wins. An instance stays in memory from a change until its batch is written, also if it is deleted.
//  2. So the store has the present row of each instance that is not in memory, and a step may read it at any time.
//     Loads only keep steps from waiting: no decision depends on them.
//  3. A read that fails ends the step with a rows.Failure. The partition must not be used afterwards.
//  4. The cache commits no record and executes no command. It sees only its cacheEnv of the partition.
type cache struct {
	Rows
	cacheEnv
	keys    rows.Keys
	views   *viewrows.Table
	whole   bool // memory has all instances
	tending bool // tend has work, although no command may come

	clock           chain.List[*instance]         // those with a row; the first is the next to leave
	bytes, reported int                           // of those instances; of all, as the budget knows them
	large           []msg.Ref                     // the large ones among those instances, in order
	snapshot        rows.Reader                   // nil: none was needed since the last batch was written
	sample          int                           // see Partition.Sample
	crowded         bool                          // the disk is full
	pressedUntil    msg.Time                      // see pressedFor
	evictionLists   map[evictionKey]*evictionList // nil: nothing leaves memory

	saving
	paging
	waking
	runIndexing
	openIndexing
}

// cacheEnv has the tables that the cache saves, counts or evicts from, and the four functions that it calls.
type cacheEnv struct {
	*present
	config      *Config
	instances   *instances
	inboxes     *inboxes
	channels    *channel.Table
	answers     *answers.Table
	attempts    *attempts.Table
	deadLetters *deadletter.Table
	locks       *lock.Table
	timers      *timers.Set[*Partition]
	runs        *runTable
	queues      *queues
	held        *held.Queue
	stats       *stats.Partition
	bound       *bindingTable
	revisions   *watch.Revisions

	decode      func(row rows.Value) (*instance, rows.Header, error)
	resume      func(*instance) // continues the work of an instance that has come into memory
	saveHead    func(b []byte, start msg.Index) []byte
	commitEmpty func() // appends a record that changes no instance
}

// Rows configures a partition whose state is in a store.
type Rows struct {
	Source rows.Source // nil: all state is in memory, as for a conversion or a tool that reads old data
	Budget rows.Budget // nil: nothing leaves memory
	IsFull func() bool // reports whether the disk has no room for builds of views; may be nil

	// Tests make these small.
	RowBytes int // of a field, or of the parts of an instance, above which they get rows of their own; default 16 KiB
	PageRows int // instances that one load reads for a list; default 512, at least 2
}

// row describes the rows of an instance in memory.
type row struct {
	link      chain.Link[*instance]
	bytes     int           // of the instance in memory
	partBytes int           // those of its inbox, tasks, tickets and reminders; too many until the next batch
	last      uint64        // number of the last batch that has it
	due       msg.Time      // in its due row; 0: it has none
	used      msg.Time      // owned.used in its row
	stored    bool          // there is a row
	size      openrows.Size // of the entity in that row
	split     *split        // nil: its parts are in that row
	rare      *rareRow      // may be nil
}

// rareRow has the parts of a row that few instances need.
type rareRow struct {
	cleared []string         // prefixes of the rows that the next batch deletes
	open    openrows.Entries // its rows in the index of open work
}

func (r *row) ensureRare() *rareRow {
	if r.rare == nil {
		r.rare = new(rareRow)
	}
	return r.rare
}

// The bytes in memory beside keys and values, as BenchmarkCacheBytes measures them.
const (
	instanceBytes = 455 // the instance, its row, and their places in tables
	ownedBytes    = 200 // with a timer
	headerBytes   = 340
	fieldBytes    = 240 // with a view
	partBytes     = 300 // a task, ticket, reminder or accepted message, with its timer
	inputBytes    = 800 // in a queue
)

func newCache(p *Partition) *cache {
	c := &cache{Rows: p.config.Rows, keys: rows.Keys(p.config.Partition), cacheEnv: cacheEnv{
		present: &p.present, config: &p.config, instances: &p.instances, inboxes: &p.inboxes, channels: p.channels,
		answers: p.answers, attempts: &p.attempts, deadLetters: &p.deadLetters, locks: p.locks,
		timers: &p.timers, runs: &p.runs, queues: &p.queues, held: &p.holding.Queue, stats: &p.stats, bound: p.bound,
		revisions: &p.revisions,
		decode: func(row rows.Value) (*instance, rows.Header, error) {
			l := loader{p: p, Decoder: msg.NewDecoder("row", row.Row)}
			return l.row(row.More)
		},
		resume: func(i *instance) {
			if p.started > 0 {
				p.recoverInstance(i)
			}
		},
		saveHead:    p.saveHead,
		commitEmpty: func() { p.commit(p.record(msg.RecordAck)) },
	}}

	c.views = viewrows.New(c.keys.Table(rows.TableView), c.keys.Table(rows.TableChanged))
	p.indexes.UseRows(c.views)
	p.deadLetters.UseRows(deadletter.Store{Keys: c.keys, Field: sliceDeadLetter, Source: c.Source, Get: c.readRow})
	c.runIndex.Keys = c.keys
	c.openIndex.Keys = c.keys

	c.RowBytes = cmp.Or(c.RowBytes, 16<<10)
	c.PageRows = max(cmp.Or(c.PageRows, 512), 2)
	if c.Budget == nil {
		c.Budget = rows.Keep(math.MaxInt)
	} else {
		c.evictionLists = map[evictionKey]*evictionList{}
	}
	c.next = 1
	c.sent = make([]msg.Number, p.config.Partitions)
	return c
}

// Open reads the head of a new partition with Config.Rows, and the instances that are always in memory.
// The caller then applies the records after Index.
func (p *Partition) Open() (err error) {
	defer rows.Catch(&err)
	c := newCache(p)
	p.cache = c
	c.whole = true

	table := c.keys.Table(rows.TableHead)
	_, stored, err := c.Source.Get(table)
	if err != nil {
		return err
	}
	c.whole = !stored
	c.useAnswerRows(!stored)

	load := func(_, value []byte) bool {
		if err := p.Load(value); err != nil {
			rows.Must(fmt.Errorf("%w: %w", host.ErrCorrupt, err))
		}
		return true
	}

	// Dead letters that have exceeded their limits stay in their rows, so the scan skips them.
	rest := c.keys.Head(rows.HeadDeadLetter, "")
	rows.Must(c.Source.Scan(table, rest, load))
	if c.deadLetters.IsSpilled() {
		rest = rows.End(rest)
	}
	rows.Must(c.Source.Scan(rest, rows.End(table), load))

	c.savedIndex = p.index
	for n := range c.sent {
		c.sent[n] = p.channels.Outboxes[n].Next
	}
	c.loadPinned()
	return nil
}

func (c *cache) useAnswerRows(whole bool) {
	c.answers.UseRows(whole, func(k answers.Key) ([]byte, bool) { return c.readRow(c.keys.Answer(k)) },
		func(err error) {
			rows.Must(fmt.Errorf("%w: partition %d: %w", host.ErrCorrupt, c.config.Partition, err))
		})
}

// isWhole reports whether all instances are in memory. The cache may be nil.
func (c *cache) isWhole() bool { return c == nil || c.whole }

// Snapshot implements field.Snapshots.
func (c *cache) Snapshot() rows.Reader {
	if c.snapshot == nil {
		c.snapshot = c.Source.Snapshot()
	}
	return c.snapshot
}

// loadInstance brings an instance into memory. It returns nil if there is none.
func (c *cache) loadInstance(ref msg.Ref) *instance {
	encoded, found := c.read(c.keys.Of(rows.TableInstance, ref), rows.ReadInstance)
	if !found {
		return nil
	}
	return c.install(encoded)
}

// install puts an instance that rows.ReadInstance has read into memory, and continues its work.
func (c *cache) install(encoded rows.Value) *instance {
	i := c.decodeRow(encoded)
	c.instances.put(i)
	c.clock.Push(&i.row.link, i)
	i.row.partBytes = i.sizeOfParts()
	c.resize(i)
	c.resume(i)
	return i
}

// peekRow returns a copy of an instance that is not in memory, or nil.
func (c *cache) peekRow(ref msg.Ref) *instance {
	if encoded, found := c.read(c.keys.Of(rows.TableInstance, ref), rows.ReadInstance); found {
		return c.decodeRow(encoded)
	}
	return nil
}

// fillEntry brings the entry that a change replaces into memory.
func (c *cache) fillEntry(f *field.Field, key string) {
	if f.Lacks(key) {
		value, found := c.readRow(f.Rows.Prefix + key)
		f.Fill(key, value, found)
	}
}

// resize counts the bytes of an instance that has a row.
func (c *cache) resize(i *instance) {
	bytes := instanceBytes + len(i.ref.Key) + len(i.root.Body) + i.row.partBytes
	for _, f := range i.fields {
		bytes += fieldBytes + f.Held()
	}
	if i.owned != nil {
		bytes += ownedBytes
	}
	if w := i.workflow(); w != nil {
		bytes += headerBytes + len(w.Output.Body) + w.Err.Size() + w.ProgressBytes() + msg.SizeOf(w.Begin)
	}
	before := i.row.bytes
	c.bytes += bytes - before
	i.row.bytes = bytes
	if c.isLarge(bytes) && !c.isLarge(before) && i.row.link.Listed() {
		c.noteLarge(i, true)
	}
}

// usedBytes returns the memory that the partition counts against its budget.
func (c *cache) usedBytes() int {
	bytes := c.bytes + c.views.Bytes() + c.answers.Bytes() + c.channels.Bytes + c.deadLetters.Bytes + (c.queues.waiting+c.queues.aside)*inputBytes
	if c.flying != nil {
		bytes += c.flying.Bytes
	}
	return bytes
}

// reportBytes is the change of the used bytes that is worth a write to memory that all loops share.
const reportBytes = 4 << 10

// keptBytes returns the bytes that the partition may keep now.
func (c *cache) keptBytes() int { return c.report(c.usedBytes()) }

// report gives the used bytes to the budget, and returns keptBytes.
func (c *cache) report(used int) int {
	change := used - c.reported
	if -reportBytes < change && change < reportBytes {
		change = 0
	}
	c.reported += change
	return c.Budget.Use(change)
}

// Relieve lets the next tick take rows out of memory if the node holds too many.
func (p *Partition) Relieve() { p.cache.tending = true }

// evictBatch bounds the rows that one step examines, in about 1 µs each. A step brings fewer into memory.
const evictBatch = 32

// beginTending comes before the held commands of a step. It reports whether the disk has become full.
func (c *cache) beginTending() (crowded bool) {
	crowded = c.crowded
	c.tending = false
	c.crowded = false
	return crowded
}

// tickDue returns the time at which tend has work, or 0.
func (c *cache) tickDue() msg.Time {
	if c.tending {
		return atOnce
	}
	return c.wakeDue()
}

// mayWake reports whether an instance outside of memory may have work. Otherwise wakeDue is 0.
func (c *cache) mayWake() bool {
	return c.wakeUp != nil || c.reviewFrom != "" || c.nextDue != 0 || len(c.lanes) > 0
}

// mayTend reports whether tend may have work without a command. Otherwise tickDue is 0.
func (c *cache) mayTend() bool { return c.tending || c.mayWake() }

// tend does the work of the cache at the end of a step.
func (c *cache) tend() {
	if c.mayWake() {
		c.wake()
	}
	used := c.usedBytes()
	if keep := c.report(used); used > keep {
		c.revisions.Fit(keep)
		c.pressedUntil = c.now.Add(pressedFor)
		c.wanted = c.wanted || c.isPressedByChanges()
		c.tending = c.evict(evictBatch) || c.tending
	}
	if c.flying == nil && c.wantsBatch() {
		c.beginIndexes()
		c.out.Batch = c.save()
	}
}

// read returns a row that memory lacks. If no load has it, the loop waits for the store.
func (c *cache) read(key string, read rows.Read) (rows.Value, bool) {
	if value, found, known := c.held.Fetched(key); known {
		return value, found
	}
	if c.out != nil {
		c.stats.BlockingReads++
	}
	value, found, err := read(c.Source, key)
	rows.Must(err)
	return value, found
}

// readRow is read for a single row.
func (c *cache) readRow(key string) ([]byte, bool) {
	value, found := c.read(key, rows.ReadRow)
	return value.Row, found
}

// beginLoad adds a load to the output of the step.
func (c *cache) beginLoad(l *Load) *Load {
	c.out.Loads = append(c.out.Loads, l)
	c.stats.Loads++
	return l
}

// check compares the counters with the rows of the instances in memory.
func (c *cache) check() {
	count, bytes := 0, 0
	c.instances.order.Scan(func(i *instance) bool {
		if i.row != nil {
			count++
			bytes += i.row.bytes
		}
		return true
	})
	invariant.Check(count == c.clock.Len() && bytes == c.bytes, "%d rows have %d bytes, %d and %d are counted", count, bytes, c.clock.Len(), c.bytes)
	for _, ref := range c.large {
		invariant.Check(c.instances.byRef[ref] != nil, "pages do not read %s, which is not in memory", ref)
	}
}

// learn keeps in memory the entries that a turn has read. The instance may be nil.
func (c *cache) learn(i *instance, fields msg.Fields) {
	if i != nil && field.Learn(i.fields, fields) {
		c.resize(i)
	}
}
