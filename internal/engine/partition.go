package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/change"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/engine/stats"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/engine/views"
	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Partition is the state of one partition. It is not safe for concurrent use.
type Partition struct {
	config Config
	kinds  map[string]*kind // shared with other partitions
	bound  *bindingTable
	called recentHandler

	// Durable: the fold of the records.
	time        msg.Time // of the latest record
	epoch       msg.Epoch
	instances   instances
	inboxes     inboxes
	channels    *channel.Table
	answers     *answers.Table // with the waiters for replies, which are volatile
	attempts    attempts.Table
	deadLetters deadletter.Table
	rules       sorted.Map[msg.KindRule]
	indexes     views.Table // the settings of views
	locks       *lock.Table // with the prepared events
	recorded    recordedExpiry

	// Volatile: rebuilt by Recover.
	timers                     timers.Set[*Partition]
	runs                       runTable
	queues                     queues
	quiescence                 quiescence
	activation                 activation
	aging                      chain.List[*input] // inputs whose messages are only in the outboxes of their senders, oldest first
	parked                     sorted.Map[*instance]
	checks                     checks
	deadlocks                  deadlocks
	tickets                    ticketBook
	indexer                    indexer
	builder                    builder
	views                      scan.Views
	watchers, progressWatchers watch.Watchers
	revisions                  watch.Revisions
	cache                      *cache // nil: the partition has no rows
	holding                    holding
	leftovers                  fifo.Queue[leftover]
	scratch                    []byte        // for the encoding of journal entries
	groups                     []*group      // free
	sifted                     *siftedPasses // may be nil
	externals                  externals
	stats                      stats.Partition
	memory                     memoryPressure
	verified                   msg.Index // see verifySome

	// Of the step in progress.
	load stepLoad
	present

	hasStreams bool // a task has opened a stream; until then no record needs settleStreams

	awaited watch.Starts // volatile
}

// present is the position of a partition, which its parts read.
type present struct {
	index   msg.Index // of the last record; durable
	now     msg.Time  // of the step in progress
	started msg.Time  // of Recover; 0 before
	out     *Output   // nil between steps, and while records are replayed

	inactive bool       // see activation
	expiry   msg.Expiry // see timers_retention.go
}

// kind is a kind that the application serves.
type kind struct {
	msg.Kind
	handlers map[string]*handler // by name and alias
	fieldLog *msg.FieldLog       // of the log group; may be nil

	coversOthers bool // its name is the affinity of another kind
}

type handler = msg.Handler

// recentHandler is the last handler that was found, with its kind. It saves lookups by name.
type recentHandler struct {
	kind    *kind
	handler *handler // nil: there is none
}

// find returns the handler of a kind with a name or alias, or nil.
func (r *recentHandler) find(kinds map[string]*kind, kind, name string) *handler {
	if r.kind == nil || r.kind.Name != kind {
		r.kind, r.handler = kinds[kind], nil
	}
	if r.kind != nil && (r.handler == nil || r.handler.Name != name) {
		r.handler = r.kind.handlers[name]
	}
	return r.handler
}

func newKind(k msg.Kind) *kind {
	served := &kind{Kind: k, handlers: map[string]*handler{}}
	for _, h := range k.Handlers {
		entry := &h
		served.handlers[h.Name] = entry
		for _, alias := range h.Aliases {
			served.handlers[alias] = entry
		}
	}
	if k.Form == msg.FormWorkflow {
		served.handlers[msg.HandlerPromise] = &handler{Name: msg.HandlerPromise, Mode: msg.ModeQuery}
	}
	return served
}

func (k *kind) isWorkflow() bool { return k != nil && k.Form == msg.FormWorkflow }
func (k *kind) isForeign() bool  { return k != nil && k.Foreign }
func (k *kind) isWide() bool     { return k != nil && k.Wide }

func (k *kind) isMachine() bool { return k != nil && k.Form == msg.FormMachine }

// New returns an empty partition. Load and Apply fill it, Recover starts it.
func New(c Config) *Partition { return NewAll(c, []msg.Partition{c.Partition})[0] }

// NewAll is New for several partitions. They share the tables of the program, which each step reads: a
// copy for each partition would not stay in the processor's cache.
func NewAll(c Config, ids []msg.Partition) (all []*Partition) {
	c.Limits = c.Limits.WithDefaults()
	kinds := map[string]*kind{}
	for _, k := range c.Kinds {
		kinds[k.Name] = newKind(k)
	}
	for _, k := range c.Kinds {
		if owner := kinds[k.Affinity]; owner != nil && k.Affinity != k.Name {
			owner.coversOthers = true
		}
	}
	bound := newBindingTable(kinds, c.Events, c.Activities)
	locks := lock.New(lock.Config{Partitions: c.Partitions, Kinds: c.Kinds, Events: c.Events, HoldersMax: c.Limits.WaitersMax})
	for _, c.Partition = range ids {
		all = append(all, newPartition(c, bound, locks.For(c.Partition)))
	}
	return all
}

func newPartition(c Config, bound *bindingTable, locks *lock.Table) *Partition {
	p := &Partition{
		config: c, kinds: bound.kinds, bound: bound, locks: locks,
		instances: newInstances(), timers: timers.New[*Partition](),
	}
	limits := &p.config.Limits
	p.channels, p.answers = channel.New(c.Partition, c.Partitions, limits), answers.New(limits)
	p.attempts, p.deadLetters = attempts.New(limits), deadletter.New(limits)
	p.queues.locks, p.deadlocks.p, p.holding.p = p.locks, p, p
	p.quiescence.p = p
	p.tickets = ticketBook{present: &p.present, count: &p.stats.Tickets, channels: p.channels, locks: locks, timers: &p.timers, log: p}
	p.memory = memoryPressure{present: &p.present, limits: limits, instances: &p.instances}
	indexed := views.Config{Partition: c.Partition, Partitions: c.Partitions, Indexes: c.Indexes, Code: c.CodeVersion}
	if c.Index != nil {
		indexed.Kinds = c.Kinds
	}
	p.indexes, p.indexer, p.builder = views.New(indexed), indexer{config: &p.config, report: p.reportView}, builder{p: p}
	return p
}

// Index returns the index of the last record.
func (p *Partition) Index() msg.Index { return p.index }

// Stats returns the counters of the partition.
func (p *Partition) Stats() stats.Partition {
	s := p.stats
	s.OutboxBytes, s.Running = p.channels.Bytes, p.runs.len()
	s.Queued, s.Aside = p.queues.waiting, p.queues.aside
	s.Locked, s.LockRequests = p.locks.Locked(), p.locks.Requests
	s.Prepared = p.locks.Prepared()
	s.Parked, s.Unfit, s.Timers = p.parked.Len(), p.checks.unfit, p.timers.Len()
	s.Answers, s.AnswerBytes, s.OldestAnswer = p.answers.Len(), p.answers.Bytes(), p.answers.Oldest()
	if s.Cached = len(p.instances.byRef); p.cache != nil {
		s.CacheBytes, s.Held, s.Stalled = p.cache.usedBytes(), p.holding.Len(), p.holding.Stalled()
	}
	for i := range p.channels.Outboxes {
		s.OutboxMessages += p.channels.Outboxes[i].Count
	}
	return s
}

// steps holds the method of each kind of command.
var steps = [msg.CommandCount]func(*Partition, *msg.Command){
	msg.CommandRequest:   (*Partition).stepRequest,
	msg.CommandLeave:     (*Partition).stepLeave,
	msg.CommandRead:      (*Partition).stepRead,
	msg.CommandDeliver:   (*Partition).stepDeliver,
	msg.CommandAck:       (*Partition).stepAck,
	msg.CommandOutcome:   (*Partition).stepOutcome,
	msg.CommandAbandon:   (*Partition).stepAbandon,
	msg.CommandTick:      (*Partition).stepTick,
	msg.CommandProbe:     (*Partition).stepProbe,
	msg.CommandTask:      stepTaskOrClaim,
	msg.CommandHeartbeat: (*Partition).stepHeartbeat,
	msg.CommandResend:    (*Partition).stepResend,
	msg.CommandShortage:  (*Partition).stepShortage,
	msg.CommandHold:      stepHold,
	msg.CommandSettle:    stepSettle,

	msg.CommandRecordRestore: stepRecordRestore,
	msg.CommandActivate:      stepActivate,
}

// Step executes a command. It adds records and effects to out. The records are already
// applied to the state; the caller writes them to the log, and carries out each effect when
// the records that it depends on are durable.
func (p *Partition) Step(c *msg.Command, out *Output) {
	p.beginStep(c.Now, out)
	p.load = stepLoad{records: len(out.Records)}
	switch {
	case p.inactive && p.activation.intercept(c):
	case p.cache != nil:
		p.holding.step(c)
	default:
		steps[c.Kind](p, c)
	}
	p.out = nil
	if invariant.Enabled {
		p.verifySome()
	}
}

// beginStep sets the time and the output of a step. The time never runs backwards, even if
// the clock does.
func (p *Partition) beginStep(now msg.Time, out *Output) {
	p.now, p.out = max(now, p.time, p.now), out
	p.instances.recent = nil // that of the last step has left the processor's cache, and is rarely the right one
}

// record returns a new record, which the caller fills and passes to commit.
func (p *Partition) record(kind msg.RecordKind) *msg.Record {
	r := p.out.newRecord()
	r.Kind, r.Partition, r.Time = kind, p.config.Partition, p.now
	if kind == msg.RecordEpoch {
		r.CodeVersion = p.config.CodeVersion
	}
	return r
}

// recordOf returns a new record about an instance.
func (p *Partition) recordOf(i *instance) *msg.Record {
	r := p.record(msg.RecordStep)
	r.Instance = i.ref
	return r
}

// commit applies a record to the state and adds it to the output of the step, from which
// the caller of Step writes it to the log. Every change of durable state goes through here.
// Then commit delivers the messages that may leave now.
func (p *Partition) commit(r *msg.Record) {
	if invariant.Enabled {
		invariant.Check(!p.inactive || r.Kind == msg.RecordKinds, "a record before the activation")
	}
	if p.tickets.concernsTickets(r) {
		permits{p, p.instance(r.Instance)}.settleTickets(r)
	}
	if p.hasStreams {
		p.settleStreams(r)
	}
	if p.recorded.isStale {
		r.Expiry = new(p.expiry)
	}
	r.Pruned = max(r.Pruned, p.prunable())
	p.channels.WriteAcks(r)
	r.Index = p.index + 1
	change.Chain(r)
	if indexes := p.indexes.OfKind(r.Instance.Kind); indexes != nil {
		p.foldIndexed(r, indexes)
	} else {
		p.fold(r)
	}
	p.indexer.supply(nil)
	p.out.Records = append(p.out.Records, r)
	if p.watchers.Has(r.Instance) {
		p.replyWatchers(r)
	}
	if r.Workflow != nil && p.progressWatchers.Has(r.Instance) {
		p.replyProgress(r)
	}
	if !p.awaited.IsEmpty() {
		p.wakeAwaits(r)
	}
	for _, id := range r.Consumed {
		p.acknowledge(id)
		p.channels.NoteGap(id.Source)
	}
	for _, id := range r.Acked {
		p.deliverOutbox(id.Destination)
	}
	for _, m := range r.Outbox {
		p.deliverOutbox(m.ID.Destination)
	}
}

// prunable returns the index up to which the next record deletes answers, or 0.
func (p *Partition) prunable() msg.Index {
	if p.inactive {
		return 0
	}
	return p.answers.Prunable(p.now, p.expiry.Gaps)
}

// deliverOutbox sends the messages to a partition that the window of the channel allows.
func (p *Partition) deliverOutbox(destination msg.Partition) {
	if p.inactive {
		return
	}
	for m := p.channels.Deliverable(destination); m != nil; m = p.channels.Deliverable(destination) {
		p.out.deliver(m)
	}
}

// findInstance returns the instance of a ref, or nil. One from the store comes into memory.
func (p *Partition) findInstance(ref msg.Ref) *instance {
	i := p.instances.get(ref)
	if i == nil && !p.cache.isWhole() {
		return p.cache.loadInstance(ref)
	}
	return i
}

// instance returns the instance of a ref, which it creates if there is none. If no record
// changes the new instance, releaseInstance removes it.
func (p *Partition) instance(ref msg.Ref) *instance {
	if i := p.findInstance(ref); i != nil {
		return i
	}
	return p.instances.add(ref, p.kinds[ref.Kind])
}

// releaseInstance frees the volatile part of an idle instance, and removes the instance if
// no record has changed it. An instance with a state keeps the number of its faults,
// because the state may be their reason.
func (p *Partition) releaseInstance(i *instance) {
	if i.live != nil {
		if !i.live.idle() || i.live.faults > 0 && i.index > 0 {
			return
		}
		p.instances.freeLive(i)
	}
	if i.index == 0 {
		p.instances.remove(i)
	}
}

// replyIndex returns the index of the record that a reply about an instance depends on. If
// there is no instance, that is the latest record, which may have removed it.
func (p *Partition) replyIndex(i *instance) msg.Index {
	if i == nil || i.index == 0 {
		return p.index
	}
	return i.index
}

// partitionOf returns the partition to which an entity belongs.
func (p *Partition) partitionOf(ref msg.Ref, affinity string) msg.Partition {
	return p.locks.Place(ref, affinity)
}
