package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

// Config configures a runtime, and bounds its memory.
type Config struct {
	Logger      func(context.Context) *slog.Logger // of a turn; default: slog.Default
	HotMax      int                                // runs; default 4,096
	HotBytesMax int                                // estimated; default 128 MiB; busy runs with long journals get four times as much
	Unwind      func(func())                       // unwinds a run; default: on another goroutine
	InputType   func(Receiver) InputType           // may be nil, and return nil

	// SameHandler reports whether two names belong to one handler of a kind. It may be nil.
	SameHandler func(kind, name, other string) bool

	// Claim returns the claim of an activity that starts, or nil. An error parks the run. Claim may be nil.
	Claim func(ctx context.Context, activity string, input msg.Payload) (*msg.Claim, error)
}

func (c Config) withDefaults() Config {
	if c.HotMax == 0 {
		c.HotMax = 4096 // × 10 KiB: 40 MiB of runs that wait
	}
	if c.HotBytesMax == 0 {
		c.HotBytesMax = 128 << 20
	}
	if c.Logger == nil {
		c.Logger = func(context.Context) *slog.Logger { return slog.Default() }
	}
	if c.Unwind == nil {
		c.Unwind = func(unwind func()) { go unwind() }
	}
	return c
}

// Definition is a workflow that a program serves.
type Definition struct {
	Name string

	// Run is the function of the workflow. After Tail its result is ignored, unless it
	// is an error.
	Run func(x *Context, input msg.Payload) (msg.Payload, *msg.Error)

	// PanicFails makes a panic the outcome of the workflow. By default a panic parks the
	// workflow, which continues once the code is mended.
	PanicFails bool
	// LocatesPanic ends that outcome's message with the place. It is for a run that leaves no history to show it.
	LocatesPanic bool
	// Relays says that Run returns the error of a run in another application, with the msg.Compensations of that run.
	Relays bool

	// CheckInput returns an error if the type of a run's input has lost one of its fields. Missing is a field that the
	// input of a recorded step has lost, or empty. A run is under way if it follows a pass, or has a journal that fits.
	// CheckInput may be nil.
	CheckInput func(t *msg.Turn, input msg.Payload, missing string, underWay bool) error

	// DeliveryCheck returns the check of the later turns of a run that has replayed some steps. The check returns an error
	// if a delivery has a field that looks renamed. DeliveryCheck may be nil.
	DeliveryCheck func(replayed msg.StepNumber) func(*msg.Turn) error

	// InputAsOf returns the input of a step without the fields that need not match a step of that time. It may be nil.
	InputAsOf func(to Receiver, input msg.Payload, log *msg.FieldLog, at msg.Time) msg.Payload

	// Drops reports whether the input of a step has lost a field on purpose. It may be nil.
	Drops func(to Receiver, field string) bool

	// Requests has the present name of each request under all of its names. It is nil if the workflow has none.
	Requests map[string]string

	// Signals is the same for the signals and requests that have aliases.
	Signals map[string]string

	// Starting has the present names of the signals that start runs.
	Starting []string

	// Edition is that of Run, which new runs take; 0 means the first. Earlier has the others that a journal may name.
	Edition msg.Edition
	Earlier map[msg.Edition]*Definition
}

// Runtime runs workflows. It is safe for concurrent use.
type Runtime struct {
	config   Config
	hot      cache
	stacks   stacks
	counts   counts
	copies   copies
	memory   atomic.Pointer[program.Memory] // nil: no turn is given up for its width
	recovery recovery

	serving  atomic.Bool // between Bound and Evict
	restored msg.Time    // see NoteRestore
	warned   sync.Map    // by workflow and text; see warnOnce

	awaitsReads bool // as release 0.6.0 does; only the test that writes its journals sets this
}

type counts struct {
	resumed, executed, evicted atomic.Uint64
	unwinding                  atomic.Int64
}

// Stats counts runs.
type Stats struct {
	Hot       int    // in memory
	HotBytes  int    // estimated
	Resumed   uint64 // turns that found their run in memory
	Executed  uint64 // turns that have executed a journal
	Evicted   uint64 // runs discarded for lack of room
	Unwinding int64  // runs whose deferred user code has not returned
}

// New returns a runtime.
func New(c Config) *Runtime {
	r := &Runtime{config: c.withDefaults()}
	r.hot.init(r.config.HotMax, r.config.HotBytesMax)
	return r
}

// Bound lowers Config.HotBytesMax, for a server. The room for long runs follows bytesMax also upwards. The runtime then keeps
// idle stacks also without runs, because runs that share a sync end together. The server must call Evict at its end.
func (r *Runtime) Bound(bytesMax int) {
	r.hot.bound(bytesMax)
	r.serving.Store(true)
}

// Stats returns the numbers of runs.
func (r *Runtime) Stats() Stats {
	s := Stats{
		Resumed: r.counts.resumed.Load(), Executed: r.counts.executed.Load(), Evicted: r.counts.evicted.Load(),
		Unwinding: r.counts.unwinding.Load(),
	}
	s.Hot, s.HotBytes = r.hot.size()
	return s
}

// Evict discards all runs in memory. Later turns execute their journals again. After Bound, it marks the end of
// the server, and a turn that ends later keeps no run.
func (r *Runtime) Evict() {
	if r.serving.Swap(false) {
		r.hot.close()
	}
	for _, run := range r.hot.drain() {
		r.unwind(run)
	}
	r.stacks.trim(0)
}

// EvictIdle discards the runs that have had no turn since its last call.
func (r *Runtime) EvictIdle() {
	for _, run := range r.hot.takeIdle() {
		r.counts.evicted.Add(1)
		r.unwind(run)
	}
}

// EvictErased discards the run of an ID that was erased. If a turn of that run is still under way or has yet to begin,
// its end discards the run. Runs with a number above last belong to a later start, and are kept as usual.
func (r *Runtime) EvictErased(target msg.Ref, last msg.Index) {
	if run := r.hot.takeErased(target, last); run != nil {
		r.unwind(run)
	}
}

// EvictPartitions discards the runs of partitions that the node has given up. It would not learn of their erasure.
func (r *Runtime) EvictPartitions(partitions []msg.Partition) {
	for _, run := range r.hot.takePartitions(partitions) {
		r.unwind(run)
	}
}

// Turn runs one turn of a workflow, answers a query, or checks a journal. A check neither uses nor
// keeps a run in memory.
func (r *Runtime) Turn(ctx context.Context, d *Definition, t *msg.Turn) *msg.Outcome {
	if t.NeededKiB > 0 && r.stillLacksMemory(t) {
		return &msg.Outcome{Run: t.Run, Fault: "the run still does not fit into memory", Passing: true, NeededKiB: t.NeededKiB}
	}
	run, resumed := r.takeRun(ctx, d, t)
	kept := false
	defer func() { // also if user code has ended this goroutine
		if !kept {
			r.unwind(run)
		}
		if !kept && !r.serving.Load() {
			hot, _ := r.hot.size()
			r.stacks.trim(hot)
		}
	}()
	run.context = ctx
	r.copies.noteTurn(run)
	run.writer.SetLimits(t)
	run.showRequests(t.State.Fields)
	if !resumed {
		run.context = withMoves(ctx, t.FieldLog)
		run.executeFor(t)
		if run.unfit {
			run = r.withoutOverlooked(ctx, d, t, run)
		}
	}
	if run.failure == nil && run.checkDeliveries != nil {
		run.failure = run.checkDeliveries(t)
	}
	run.failure = cmp.Or(run.failure, run.mistakes.parksNew)
	var outcome *msg.Outcome
	switch {
	case run.failure != nil:
	case t.Checks():
		outcome = &msg.Outcome{Run: t.Run, Unheard: run.mistakes.replayed}
	case t.Mode == msg.ModeQuery:
		outcome = &msg.Outcome{Run: t.Run}
		run.answerQuery(t.Message, outcome)
	default:
		outcome = run.writer.Begin(t, run.last != 0 && run.last == t.Previous)
		run.turn(t, outcome)
		outcome.Received = run.ids.TakeReceipts()
		outcome.Waiting = run.inbox.waiting()
	}
	if outcome != nil && outcome.Tail != nil {
		outcome.Tail.Hold = outcome.Tail.Hold && t.Facts // an earlier release could not continue a tail call under locks
		if t.Queries != nil && outcome.Tail.Target == run.target {
			run.answerWaiting(*t.Queries)
		}
	}
	run.context = context.Background()
	run.writer.End()
	run.showRequests(nil)
	if run.failure != nil {
		return r.parkRun(ctx, run, t)
	}
	if run.isWorthKeeping(t) {
		kept = r.keepRun(ctx, run)
	}
	return outcome
}

// executeFor executes the journal of a turn, and stops the run if it does not fit. Differences do not
// keep a run that has ended from answering queries.
func (r *run) executeFor(t *msg.Turn) {
	if r.failure = r.followEdition(t); r.failure != nil {
		r.unfit = true
		return
	}
	ended := isPast(t.Workflow)
	r.fieldLog = t.FieldLog
	r.execute(t.State.Fields, ended)
	if r.failure != nil && (program.IsOutage(r.failure) || errors.Is(r.failure, errInterrupted)) { // an incomplete replay shows nothing about the code
		return
	}
	if r.failure != nil || !ended || t.Checks() {
		r.failure = r.mismatch(t.Workflow.Begin)
	}
	if !ended && r.definition.CheckInput != nil {
		r.failure = cmp.Or(r.checkInput(t), r.failure)
	}
	if t.FieldLog.HasChanges() && r.definition.DeliveryCheck != nil {
		r.checkDeliveries = r.definition.DeliveryCheck(r.cursor.Steps())
	}
	r.unfit = r.failure != nil && !program.IsOutage(r.failure)
}

// checkInput checks the input in the journal, or that with which the run will begin.
func (r *run) checkInput(t *msg.Turn) error {
	input, missing := r.input, ""
	if begin := t.Workflow.Begin; len(begin) > 0 && begin[0].Kind == msg.DeliveryStart {
		input = begin[0].Payload
	}
	if r.failure != nil {
		missing = r.cursor.Differences.MissingField()
	}
	return r.definition.CheckInput(t, input, missing, r.failure == nil && (t.Workflow.Follows || journalLen(t) > 0))
}

// takeRun returns the run for a turn, which then owns it, and whether it was in memory.
func (r *Runtime) takeRun(ctx context.Context, d *Definition, t *msg.Turn) (found *run, resumed bool) {
	if !t.Checks() {
		found = r.hot.takeRun(t.Message.Target)
	}
	if found != nil && found.fits(t) && (t.Mode != msg.ModeQuery || !found.isPastJournal()) {
		r.counts.resumed.Add(1)
		found.past = isPast(t.Workflow) // it may have been terminated
		return found, true
	}
	if found != nil {
		r.unwind(found)
	}
	return r.freshRun(ctx, d, t), false
}

// freshRun returns a run that has yet to execute the journal of a turn.
func (r *Runtime) freshRun(ctx context.Context, d *Definition, t *msg.Turn) *run {
	r.counts.executed.Add(1)
	run := newRun(r, d, t.Message.Target, t.Workflow.Run, r.config.Logger(ctx))
	run.partition = t.Partition
	run.unwindsPromptly = t.Checks() && ctx.Value(unwindKey{}) != nil
	run.mistakes = mistakes{reports: t.Checks(), children: childrenOf(t.Workflow)}
	run.mistakes.isLikeNew = t.Checks() && ctx.Value(newRunKey{}) != nil
	run.ids = ids.NewSource(t.Workflow.Seed, t.Workflow.Run)
	run.inherits, run.past = inheritsLocks(t), isPast(t.Workflow)
	return run
}

// keepRun adds a run to the cache and unwinds the evicted runs.
func (r *Runtime) keepRun(ctx context.Context, run *run) bool {
	now, target, asCopy := run.now, run.target, run.asCopy // the cache owns a run that it keeps
	oversized := run.hurries && r.hot.exceedsRoom(run)
	if run.oversized = oversized; !oversized { // an oversized run stays among the copies, so that no check doubles it
		run.asCopy = nil
	}
	kept, evicted := r.hot.put(run)
	switch {
	case !kept:
		run.asCopy = asCopy
		r.warnOfReplays(ctx, run, now)
	case !oversized:
		r.copies.remove(target, asCopy)
	}
	for _, old := range evicted {
		if old != run {
			r.counts.evicted.Add(1)
			r.warnOfReplays(ctx, old, now)
			r.unwind(old)
		}
	}
	return kept
}

// warnOfReplays names a long, busy run for which the cache has no room.
func (r *Runtime) warnOfReplays(ctx context.Context, run *run, now msg.Time) {
	if r.hot.warnsOf(run, now) {
		r.config.Logger(ctx).WarnContext(ctx, "a busy run does not fit into memory, so each step replays its journal: shorten it with Tail, or raise --memory",
			"kind", run.target.Kind, "key", run.target.Key, "bytes", run.kept)
	}
}

// parkRun returns the outcome that parks a run, unless the log or a codec is at fault, or the turn was abandoned.
func (r *Runtime) parkRun(ctx context.Context, run *run, t *msg.Turn) *msg.Outcome {
	if errors.Is(run.failure, errNotDurable) || errors.Is(run.failure, errInterrupted) {
		return &msg.Outcome{Run: t.Run, Fault: run.failure.Error(), Passing: true}
	}
	if program.IsOutage(run.failure) {
		return r.Postpone(ctx, t, run.failure)
	}
	if run.past && !t.Checks() {
		return run.refuseQuery(t)
	}
	attributes := []any{"kind", run.target.Kind, "key", run.target.Key, "error", run.failure.Error()}
	if run.stack != nil {
		attributes = append(attributes, "stack", *run.stack)
	}
	if !t.Checks() { // the caller reports, and there may be millions
		r.config.Logger(ctx).ErrorContext(ctx, "workflow cannot continue", attributes...)
	}
	o := &msg.Outcome{Run: t.Run, Fault: run.failure.Error(), Park: t.Mode != msg.ModeQuery, Unfit: run.unfit}
	if wide := (*tooWide)(nil); errors.As(run.failure, &wide) {
		o.NeededKiB = wide.neededKiB
	}
	var m *Mismatch
	if t.Checks() && errors.As(run.failure, &m) {
		o.Output.Body, _ = json.Marshal(m) // strings and numbers always have a JSON form
		o.Accept = m.Acceptance()
	}
	return o
}

// unwind ends the coroutines of a run to free their memory. Deferred user code runs, and
// its requests are ignored.
func (r *Runtime) unwind(run *run) {
	if !run.strands.discard() {
		return
	}
	r.hot.forget(run)
	run.asCopy.noteDiscarded()
	if !run.strands.started() {
		r.copies.remove(run.target, run.asCopy)
		return
	}
	r.counts.unwinding.Add(1)
	unwind := func() {
		defer r.counts.unwinding.Add(-1)
		defer r.copies.remove(run.target, run.asCopy)
		run.strands.unwind()
	}
	if run.unwindsPromptly {
		unwind()
		return
	}
	r.config.Unwind(unwind)
}

// answerQuery answers a query. The user's function runs outside of all coroutines, so it
// can make no requests.
func (r *run) answerQuery(m *msg.Message, into *msg.Outcome) {
	fn := r.queries[m.Handler]
	if m.Handler == msg.HandlerPromise {
		fn = r.aboutPromise(m.Headers)
	} else if r.cursor.Continues() && r.pace.yields > 0 && !r.past { // the engine puts off the queries of a run that goes on
		into.Err = msg.Errorf(msg.CodeConflict, "workflow %v is paused between two steps, where it answers no query: resume it, or read its progress", r.target)
		return
	}
	if fn == nil {
		into.Err = msg.NotFound("workflow %v has no answer to query %s; call Answer at the beginning of its function", r.target, m.Handler)
		return
	}
	defer func() {
		if p := recover(); p != nil {
			stack := attempt.PanicStack()
			r.logger().Error("query panicked", "kind", r.target.Kind, "key", r.target.Key, "query", m.Handler,
				"panic", attempt.PanicText(p), "stack", stack)
			into.Panicked = true
			into.Err = msg.Errorf(msg.CodePanic, "panic in query %s of workflow %v: %s", m.Handler, r.target, stack.Locate(attempt.PanicText(p)))
		}
	}()
	into.Output, into.Err = fn(m.Payload)
}

// aboutPromise returns the function that checks a value for a promise; see
// msg.HandlerPromise.
func (r *run) aboutPromise(headers []msg.Header) func(msg.Payload) (msg.Payload, *msg.Error) {
	exact := false
	var refuse func(msg.Payload, bool) *msg.Error
	for _, h := range headers {
		if h.Name == msg.HeaderExact {
			exact = true
		} else if h.Name == msg.HeaderStep {
			refuse = r.promises[h.Value]
		}
	}
	if refuse == nil {
		return nil
	}
	return func(value msg.Payload) (msg.Payload, *msg.Error) { return msg.Payload{}, refuse(value, exact) }
}

// quiet is a log handler that writes nothing while a journal is executed, or while the run leaves memory.
type quiet struct {
	slog.Handler
	run *run
}

func (q quiet) Enabled(ctx context.Context, level slog.Level) bool {
	return !q.run.cursor.Replaying() && !q.run.strands.dead && q.Handler.Enabled(ctx, level)
}

func (q quiet) WithAttrs(attributes []slog.Attr) slog.Handler {
	return quiet{q.Handler.WithAttrs(attributes), q.run}
}

func (q quiet) WithGroup(name string) slog.Handler { return quiet{q.Handler.WithGroup(name), q.run} }
