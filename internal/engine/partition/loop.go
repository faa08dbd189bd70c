package partition

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/stats"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Buffer is the open buffer of a log group, which its loops share. A Committer
// implements it; loops that run on different goroutines need a lock around it.
type Buffer interface {
	Reserve(n int) bool
	Append(now msg.Time, record []byte) msg.Position
	Want(position msg.Position, n int)
	Frame() msg.FrameNumber
}

// Config configures a Loop.
type Config struct {
	Buffer          Buffer
	CheckpointBytes int64 // the growth of the log and the rows after which the loop asks for a publication

	// Foreign reports whether a partition belongs to another log group. Nil: none does.
	Foreign func(msg.Partition) bool
	// Tie returns the epoch of the log group of a foreign partition, if Joint.Tie lets that opening
	// see the records in Buffer now, and otherwise 0. It may be nil.
	Tie func(msg.Partition) msg.Epoch
	// Compress returns a shorter form of a record in the memory of buffer, or only that memory and false. It may be nil.
	// Encrypted records are not compressed, because their sizes would tell about their contents.
	Compress func(buffer, record []byte) (stored []byte, ok bool)
	// Encrypt returns the stored form of a record, in the memory of buffer. Nil: records are plain.
	Encrypt func(buffer []byte, partition uint16, index uint64, time int64, record []byte) []byte
	// Jumps returns the times that the clock has skipped, up to each time that the loop gets. It may be nil.
	Jumps func() msg.Gaps
}

// InputKind is the kind of an Input.
type InputKind uint8

// The kinds of inputs, with the fields that they use.
const (
	InputCommand    InputKind = iota // Partition, Command, Cause
	InputDurable                     // Position: the log is durable up to it
	InputPoisoned                    // Err: the log has failed
	InputPublished                   // Err: the publication for InputFlush has ended; set Output.Flushed
	InputFlush                       // ask for a publication, and wait for it
	InputCheckpoint                  // ask for a publication, however little the log has grown
	InputSweep                       // ask for a publication, because the disk is full
	InputNudge                       // look at the clock again
	InputLoaded                      // Partition, Load
	InputWritten                     // Partition, Err: its batch
	InputBatches                     // each partition makes a batch for a publication; Command.Short: the disk is full
	InputRelieve                     // take rows out of memory if the node holds too many
	InputSettle                      // each partition deletes the rows that it would delete later, and then counts in Stats.Settled
	InputRecord                      // append a record, so that the log gets another frame
	InputMark                        // mark the messages to other log groups, for Stats.Unacknowledged
	InputRaised                      // record the gaps that have waited for the newest format
	inputKinds
)

// Input is an input of a loop.
type Input struct {
	Kind      InputKind
	Partition msg.Partition
	Command   msg.Command
	Cause     msg.Position // the records of the command come after it in the log
	Position  msg.Position
	Load      *engine.Load
	Err       error
}

// Routed is a command for a partition of another loop.
type Routed struct {
	Partition msg.Partition
	Command   msg.Command
	Cause     msg.Position // of the newest record of the loop that sends it
	Tied      msg.Epoch    // not 0: Cause is not durable, and only this opening at this node may get the command
}

// Answer is a reply with its waiter.
type Answer struct {
	Waiter msg.Waiter
	Reply  msg.Reply
}

// Withdrawal names a turn that need not begin. It has no pointer, because the partition may reuse the turn.
type Withdrawal struct {
	Input     msg.Fingerprint
	Partition msg.Partition
	Run       uint64
}

// Output is the result of one turn of a loop. The next turn reuses it.
type Output struct {
	Turns      []*msg.Turn // handlers to run
	Routed     []Routed
	Departing  []Routed       // commands for other log groups; the records that cause them are durable, unless Tied
	Answers    []Answer       // replies to send
	Reports    []msg.Reply    // parked entities and dead letters, for operators
	Tasks      []*msg.TaskRun // activities to run; the records that ask for them are durable
	Interrupts []*msg.TaskRun // activities to interrupt, after Tasks have begun; they may have ended
	Withdrawn  []Withdrawal   // after Turns
	Probes     []*msg.Probe   // for the node or its runners of attempts, after Tasks
	Appended   bool           // the committer has work: new records, or a wait for older ones
	Flushed    bool           // InputFlush is done
	Erased     bool           // a new record has Erases
	ErasedRuns []ErasedRuns   // of those records

	Loads   []Load
	Batches []Batch
	Publish Reason
	Failed  error // the store has failed, and the loop has stopped
}

// ErasedRuns names the erased runs of an ID, or the initialiser of an erased entity. The program may have one in memory.
type ErasedRuns struct {
	Target msg.Ref
	Last   msg.Index // no such run has a higher number
}

func (o *Output) reset() {
	fifo.Clear(&o.Turns)
	fifo.Clear(&o.Routed)
	fifo.Clear(&o.Departing)
	fifo.Clear(&o.Answers)
	fifo.Clear(&o.Reports)
	fifo.Clear(&o.Tasks)
	fifo.Clear(&o.Interrupts)
	fifo.Clear(&o.Loads)
	fifo.Clear(&o.Batches)
	o.Probes, o.Withdrawn = nil, nil
	if o.Erased {
		o.ErasedRuns = nil
	}
	o.Appended, o.Flushed, o.Erased, o.Publish, o.Failed = false, false, false, 0, nil
}

// member is a partition that the loop owns.
type member struct {
	id       msg.Partition
	engine   *engine.Partition
	durable  msg.Index // newest durable record
	due      msg.Time
	stored   msg.Index // of the last record that the published rows had at the start
	settling settling
	marked   []msg.Number // see InputMark
}

// mayShow reports whether a reply may contain the state of the partition up to a
// record now: the log is durable there. It decides for the replies of the loop, and
// for those that executors send (msg.Turn.Direct). Others wait for releaseDurable.
func (m *member) mayShow(index msg.Index) bool {
	return index <= m.durable || invariant.Mutated(invariant.ReleaseEarly)
}

// releaseTurn prepares a turn of the partition for an executor.
func (m *member) releaseTurn(t *msg.Turn) {
	t.Partition = m.id
	t.Direct = t.Direct && m.mayShow(t.Seen)
}

// heldTurn is the turn of a workflow whose local code needs durable records.
type heldTurn struct {
	position msg.Position
	turn     *msg.Turn
}

// Loop steps the partitions that it owns. It is not safe for concurrent use.
type Loop struct {
	config   Config
	members  []*member // by partition; nil: another loop owns it
	owned    []*member
	control  fifo.Queue[Input]        // all inputs but commands; never held up
	commands fifo.Queue[Routed]       // wait while the buffer is full
	pending  fifo.Queue[appended]     // records that are not durable, by position
	answers  fifo.Queue[Answer]       // held until the log is durable
	awaited  fifo.Queue[msg.Position] // by each of the answers, ascending
	tasks    fifo.Queue[heldTask]     // by position
	turns    fifo.Queue[heldTurn]     // by position
	abroad   fifo.Queue[Routed]       // commands for other log groups, held until Cause is durable
	batches  fifo.Queue[heldBatch]    // by position
	batched  uint64                   // Stats.RecordBytes at the last batch
	position msg.Position             // of the last record that this loop appended
	durable  msg.Position
	soonest  msg.Time // earliest time at which a partition is due; 0: none is
	jumped   msg.Time // the partitions need no jump up to this time
	ticked   int      // place in owned at which the next tick begins
	step     engine.Output
	scratch  []byte
	spare    []byte // for Config.Encrypt and Config.Compress
	out      Output
	input    Input // the current one; a local variable would escape, and be allocated
	poisoned error // why the log has failed
	grown    int64 // bytes since the last request for a publication
	stats    Stats
}

// Stats counts the work of a loop.
type Stats struct {
	Steps, Records, RecordBytes uint64
	Held, Pending, Inputs       int // answers, records and inputs that wait
	HeldTasks                   int
	Checkpoints                 uint64 // publications of the log group; the node fills it in
	CheckpointFailures          uint64 // likewise
	Settled                     uint64 // see InputSettle
	Unacknowledged              int    // partitions that still have a message of the last InputMark
}

// Add returns the sum of the numbers of two loops.
func (s Stats) Add(o Stats) Stats {
	s.Steps += o.Steps
	s.Settled += o.Settled
	s.Unacknowledged += o.Unacknowledged
	s.Records += o.Records
	s.RecordBytes += o.RecordBytes
	s.Held += o.Held
	s.HeldTasks += o.HeldTasks
	s.Pending += o.Pending
	s.Inputs += o.Inputs
	s.Checkpoints += o.Checkpoints
	s.CheckpointFailures += o.CheckpointFailures
	return s
}

type appended struct {
	position msg.Position
	member   *member
	index    msg.Index
}

// heldTask is an activity that is held until the log is durable at a position.
type heldTask struct {
	position msg.Position
	run      *msg.TaskRun // nil: it was interrupted
}

// Recovered is a partition as recovery has built it.
type Recovered struct {
	ID         msg.Partition
	Engine     *engine.Partition
	Checkpoint host.Checkpoint // current; zero if there is none
	Erased     msg.Time        // of the first record with Erases after it; 0: there is none
	LastErased msg.Time        // of the last such record
}

// New returns a loop that owns some of all partitions. Call Recover before the
// first turn.
func New(config Config, total int, owned []Recovered) *Loop {
	l := &Loop{config: config, members: make([]*member, total), jumped: latestOf(owned)}
	for _, r := range owned {
		m := &member{id: r.ID, engine: r.Engine, durable: r.Engine.Index(), stored: r.Checkpoint.Start}
		l.members[r.ID] = m
		l.owned = append(l.owned, m)
	}
	return l
}

// NewLoops returns loops that share the partitions of a log group, and CheckpointBytes. Total
// is the number of partitions of all groups.
func NewLoops(config Config, count, total int, all []Recovered) []*Loop {
	config.CheckpointBytes /= int64(count)
	loops := make([]*Loop, count)
	for i := range loops {
		var owned []Recovered
		for p := i; p < len(all); p += count {
			owned = append(owned, all[p])
		}
		loops[i] = New(config, total, owned)
		loops[i].jumped = latestOf(all)
	}
	return loops
}

// Owns reports whether the loop owns a partition.
func (l *Loop) Owns(p msg.Partition) bool { return l.members[p] != nil }

// Recover resumes the work that was in progress when the last process ended.
// Interrupted has, by partition, the inputs that may have ended it: each of them
// has one attempt less.
func (l *Loop) Recover(now msg.Time, epoch msg.Epoch, interrupted map[msg.Partition][]msg.Fingerprint) *Output {
	l.out.reset()
	l.noteJumps(now)
	for _, m := range l.owned {
		l.step.Reset()
		m.engine.Recover(now, epoch, interrupted[m.id], &l.step)
		l.finishStep(m, now, 0)
		if l.schedule(m); m.engine.Index() > m.stored { // or each start would replay more than the last
			l.out.Publish = ReasonGrowth
		}
	}
	return &l.out
}

// AddKinds adds rules to the kind table of a partition.
func (l *Loop) AddKinds(p msg.Partition, now msg.Time, rules []msg.KindRule) *Output {
	l.out.reset()
	l.noteJumps(now)
	l.step.Reset()
	l.members[p].engine.AddKinds(now, rules, &l.step)
	l.finishStep(l.members[p], now, 0)
	return &l.out
}

// Push queues an input for the next turns.
func (l *Loop) Push(in Input) {
	if in.Kind == InputCommand {
		l.PushCommand(in.Partition, &in.Command, in.Cause)
		return
	}
	l.control.Push(in)
}

// PushCommand is Push for an InputCommand. It copies the command.
func (l *Loop) PushCommand(p msg.Partition, c *msg.Command, cause msg.Position) {
	r := l.commands.Add()
	r.Partition, r.Cause = p, cause
	r.Command = *c
}

// Read returns the turn of a read without a turn of the loop. It returns nil if work waits, or
// if the read needs a step: then the caller pushes the command. See engine.Partition.Read.
func (l *Loop) Read(p msg.Partition, c *msg.Command, now msg.Time) *msg.Turn {
	if l.control.Len() > 0 || l.commands.Len() > 0 || l.poisoned != nil || l.hasNewJump() {
		return nil
	}
	if due := l.Due(); due > 0 && due <= now { // after a jump of the clock, the command wakes the loop
		return nil
	}
	c.Now = now
	m := l.members[p]
	t := m.engine.Read(c)
	if t != nil {
		l.stats.Steps++
		m.releaseTurn(t)
	}
	return t
}

// stepRoom is the most that a step appends: a record of the largest turn, and
// small ones beside it.
const stepRoom = 9 << 20

// Ready reports whether a turn has something to do now. If not, it returns how
// long the loop may wait for the next input; 0 is for ever.
func (l *Loop) Ready(now msg.Time) (ready bool, wait time.Duration) {
	if l.control.Len() > 0 {
		return true, 0
	}
	due := l.Due()
	if l.commands.Len() == 0 && (due == 0 || due > now) {
		return false, time.Duration(max(due-now, 0))
	}
	// A full buffer gets room when a frame is durable, which is an input.
	return l.poisoned != nil || l.config.Buffer.Reserve(stepRoom), 0
}

// Turn processes all other inputs and up to budget commands, and does what is
// due. The output is valid until the next turn.
func (l *Loop) Turn(now msg.Time, budget int) *Output {
	l.out.reset()
	if err := l.tryTurn(now, budget); err != nil {
		l.fail(err)
	}
	if l.grown >= l.config.CheckpointBytes {
		l.grown = 0
		l.out.Publish |= ReasonGrowth
	}
	return &l.out
}

// tryTurn returns an error if a step cannot read the store.
func (l *Loop) tryTurn(now msg.Time, budget int) (err error) {
	defer rows.Catch(&err)
	l.noteJumps(now)
	for l.control.Len() > 0 {
		l.input = l.control.Pop()
		controls[l.input.Kind](l, &l.input, now)
	}
	for ; budget > 0 && l.commands.Len() > 0 && (l.poisoned != nil || l.config.Buffer.Reserve(stepRoom)); budget-- {
		l.stepCommand(l.commands.At(0), now) // after a failure of the store, it stays and is refused
		l.commands.Drop()
	}
	l.tick(now)
	return nil
}

// controls has a method for each kind of input but commands.
var controls = [inputKinds]func(*Loop, *Input, msg.Time){
	InputDurable:    (*Loop).releaseDurable,
	InputPoisoned:   (*Loop).poison,
	InputPublished:  func(l *Loop, _ *Input, _ msg.Time) { l.out.Flushed = true },
	InputFlush:      func(l *Loop, _ *Input, _ msg.Time) { l.out.Publish |= ReasonFlush },
	InputCheckpoint: func(l *Loop, _ *Input, _ msg.Time) { l.out.Publish |= ReasonGrowth },
	InputSweep:      func(l *Loop, _ *Input, _ msg.Time) { l.out.Publish |= ReasonRoom },
	InputLoaded:     (*Loop).loaded,
	InputWritten:    (*Loop).written,
	InputBatches:    (*Loop).requestBatches,
	InputRelieve:    (*Loop).relieve,
	InputMark:       (*Loop).markMessages,
	InputSettle:     (*Loop).settle,
	InputRecord:     func(l *Loop, _ *Input, now msg.Time) { l.recordDeletions(l.owned[0], now) },
	InputRaised:     func(l *Loop, _ *Input, now msg.Time) { l.recordGaps(now) },
	InputNudge:      func(*Loop, *Input, msg.Time) {},
}

func (l *Loop) stepCommand(in *Routed, now msg.Time) {
	m := l.members[in.Partition]
	if m == nil {
		invariant.Check(false, "command for partition %d, which another loop owns", in.Partition)
	}
	if l.poisoned != nil {
		l.refuseCommand(&in.Command)
		return
	}
	in.Command.Now = now
	l.step.Reset()
	m.engine.Step(&in.Command, &l.step)
	l.stats.Steps++
	l.finishStep(m, now, in.Cause)
	l.schedule(m)
}

// schedule notes when a partition is due.
func (l *Loop) schedule(m *member) {
	m.due = m.engine.NextDue()
	if m.due > 0 && (l.soonest == 0 || m.due < l.soonest) {
		l.soonest = m.due
	}
}

// refuseCommand answers a request that arrives after the log has failed.
func (l *Loop) refuseCommand(c *msg.Command) {
	if c.Waiter != nil && c.Kind == msg.CommandRequest {
		l.out.Answers = append(l.out.Answers, Answer{c.Waiter, msg.Reply{Err: poisonedError(l.poisoned)}})
	}
}

func poisonedError(cause error) *msg.Error {
	return msg.Errorf(msg.CodeUnavailable,
		"the node's log has failed: %v; the request may have been processed", cause)
}

// finishStep appends the records of a step and then releases its effects. The
// records come after the position cause.
func (l *Loop) finishStep(m *member, now msg.Time, cause msg.Position) {
	if invariant.Mutated(invariant.DeliverBeforeAppend) {
		l.releaseEffects(m)
		fifo.Clear(&l.step.Effects)
	}
	for _, r := range l.step.Records {
		l.appendRecord(m, r, now, cause)
	}
	l.releaseEffects(m)
	l.grown += int64(l.step.Cost)
	if len(l.step.Loads) > 0 || l.step.Batch != nil {
		l.releaseRows(m)
	}
}

func (l *Loop) appendRecord(m *member, r *msg.Record, now msg.Time, cause msg.Position) {
	l.scratch = msg.AppendRecord(l.scratch[:0], r)
	if l.config.Encrypt != nil {
		l.scratch, l.spare = l.config.Encrypt(l.spare, uint16(r.Partition), uint64(r.Index), int64(r.Time), l.scratch), l.scratch
	}
	l.grown += int64(len(l.scratch)) // compression makes a start no shorter
	if l.config.Encrypt == nil && l.config.Compress != nil {
		l.compressRecord()
	}
	l.position = l.config.Buffer.Append(now, l.scratch)
	if l.position <= cause { // Check alone would allocate its arguments each time
		invariant.Check(false, "record at position %d is not after its cause at %d", l.position, cause)
	}
	l.pending.Push(appended{l.position, m, r.Index})
	l.out.Appended = true
	if r.Erases {
		l.out.noteErasure(r)
	}
	l.stats.Records++
	l.stats.RecordBytes += uint64(len(l.scratch))
}

func (o *Output) noteErasure(r *msg.Record) {
	o.Erased = true
	if r.Workflow != nil {
		o.ErasedRuns = append(o.ErasedRuns, ErasedRuns{Target: r.Instance, Last: max(r.Index, r.Workflow.Run)})
	}
}

// compressRecord replaces the record in scratch if it has a shorter form.
func (l *Loop) compressRecord() {
	var shorter bool
	if l.spare, shorter = l.config.Compress(l.spare, l.scratch); shorter {
		l.scratch, l.spare = l.spare, l.scratch
	}
}

func (l *Loop) releaseEffects(m *member) {
	held := 0
	for i := range l.step.Effects {
		held += l.releaseEffect(m, &l.step.Effects[i])
	}
	if held > 0 {
		l.config.Buffer.Want(l.position, held)
		l.out.Appended = true
	}
}

// releaseEffect adds an effect to the output, or holds it until its record is
// durable. It returns how many effects it holds: 0 or 1.
func (l *Loop) releaseEffect(m *member, e *msg.Effect) (held int) {
	switch e.Kind {
	case msg.EffectRun:
		m.releaseTurn(e.Turn)
		if e.Index > m.durable && invariant.Mutated(invariant.StepEarly) {
			e.Index, e.Turn.Seen = 0, 0
		}
		if e.Index > m.durable {
			l.turns.Push(heldTurn{l.position, e.Turn})
			return 1
		}
		e.Turn.Unsettled = e.Turn.Mode == msg.ModeWorkflow && e.Turn.Seen > m.durable && !invariant.Mutated(invariant.HideUnsettled)
		l.out.Turns = append(l.out.Turns, e.Turn)
	case msg.EffectDeliver:
		return l.routeCommand(e.Message.ID.Destination, &msg.Command{Kind: msg.CommandDeliver, Message: e.Message})
	case msg.EffectAck:
		return l.routeCommand(e.Ack.Source, &msg.Command{Kind: msg.CommandAck, Ack: e.Ack})
	case msg.EffectProbe:
		if e.Probe.Runner.Attempt > 0 {
			l.out.Probes = append(l.out.Probes, e.Probe)
			return 0
		}
		return l.routeCommand(e.Probe.To, &msg.Command{Kind: msg.CommandProbe, Probe: e.Probe})
	case msg.EffectReply:
		return l.releaseReply(m, e)
	case msg.EffectReport:
		l.out.Reports = append(l.out.Reports, e.Reply)
	case msg.EffectPerform:
		e.Task.Partition = m.id
		return l.releaseTask(m, e)
	case msg.EffectInterrupt:
		l.interruptTask(e.Task)
	case msg.EffectWithdraw:
		l.out.Withdrawn = append(l.out.Withdrawn, Withdrawal{e.Turn.Fingerprint(), m.id, e.Turn.Run})
	}
	return 0
}

// routeCommand sends a command to another partition. Another log group may outlive records
// of this one, so a command for it is held until they are durable: a message whose record was
// lost would share its number with a later one. A log group that is tied to this one outlives none.
func (l *Loop) routeCommand(p msg.Partition, c *msg.Command) (held int) {
	if l.members[p] != nil {
		l.PushCommand(p, c, l.position)
		return 0
	}
	switch routed := (Routed{Partition: p, Command: *c, Cause: l.position}); {
	case l.config.Foreign == nil || !l.config.Foreign(p):
		l.out.Routed = append(l.out.Routed, routed)
	case l.position <= l.durable,
		invariant.Mutated(invariant.DepartEarly) && c.Kind == msg.CommandDeliver,
		invariant.Mutated(invariant.AckEarly) && c.Kind == msg.CommandAck:
		l.out.Departing = append(l.out.Departing, routed)
	case l.tie(&routed):
		l.out.Departing = append(l.out.Departing, routed)
	case c.Kind == msg.CommandAck, invariant.Mutated(invariant.SkipWant):
		// No caller waits for an acknowledgement. A commit for it alone would delay that of the turn which the message has begun.
		l.abroad.Push(routed)
	default:
		l.abroad.Push(routed)
		return 1
	}
	return 0
}

// tie reports whether a command may leave for another log group before its cause is durable. A probe
// may not, because its receiver passes it on without a record.
func (l *Loop) tie(r *Routed) bool {
	if l.config.Tie != nil && r.Command.Kind != msg.CommandProbe {
		r.Tied = l.config.Tie(r.Partition)
	}
	return r.Tied != 0
}

// releaseReply releases a reply if every record that it has seen is durable.
// Otherwise it holds the reply for the last record of this loop: that is not
// before the newest one seen, and travels in the same frame or the next.
func (l *Loop) releaseReply(m *member, e *msg.Effect) (held int) {
	var answer *Answer
	if m.mayShow(e.Index) {
		answer = fifo.Extend(&l.out.Answers)
	} else {
		l.awaited.Push(l.position)
		answer, held = l.answers.Add(), 1
	}
	answer.Waiter = e.Waiter
	answer.Reply = e.Reply
	return held
}

// releaseTask releases an activity if the record that asks for it is durable,
// and otherwise holds it as releaseReply does: its work cannot be undone.
func (l *Loop) releaseTask(m *member, e *msg.Effect) (held int) {
	if e.Index <= m.durable || invariant.Mutated(invariant.PerformEarly) {
		l.out.Tasks = append(l.out.Tasks, e.Task)
		return 0
	}
	l.tasks.Push(heldTask{l.position, e.Task})
	return 1
}

// interruptTask interrupts an activity. A held one is never released, unless its runner has to
// report on its permit, or on its recall.
func (l *Loop) interruptTask(r *msg.TaskRun) {
	l.out.Interrupts = append(l.out.Interrupts, r)
	for i := range l.tasks.Len() {
		if held := l.tasks.At(i); held.run != nil && held.run.ID() == r.ID() {
			if r.Recalled {
				held.run.Recalled = true
			} else if held.run.Unwanted = true; held.run.Ticket == nil {
				held.run = nil
			}
		}
	}
}

// releaseDurable releases the answers and activities that waited for records
// which are durable now.
func (l *Loop) releaseDurable(in *Input, _ msg.Time) {
	invariant.Check(in.Position >= l.durable, "durable position %d after %d", in.Position, l.durable)
	l.durable = in.Position
	records, answers := 0, 0
	for ; records < l.pending.Len() && l.pending.At(records).position <= l.durable; records++ {
		p := l.pending.At(records)
		p.member.durable = p.index
	}
	l.pending.DropFront(records)
	for answers < l.awaited.Len() && *l.awaited.At(answers) <= l.durable {
		answers++
	}
	l.out.Answers = append(l.out.Answers, l.answers.Front(answers)...)
	l.answers.DropFront(answers)
	l.awaited.DropFront(answers)
	for l.batches.Len() > 0 && l.batches.At(0).position <= l.durable {
		l.out.Batches = append(l.out.Batches, l.batches.Pop().batch)
	}
	for l.abroad.Len() > 0 && l.abroad.At(0).Cause <= l.durable {
		l.out.Departing = append(l.out.Departing, l.abroad.Pop())
	}
	for l.turns.Len() > 0 && l.turns.At(0).position <= l.durable {
		l.out.Turns = append(l.out.Turns, l.turns.Pop().turn)
	}
	for l.tasks.Len() > 0 && l.tasks.At(0).position <= l.durable {
		if run := l.tasks.Pop().run; run != nil {
			l.out.Tasks = append(l.out.Tasks, run)
			if run.Recalled {
				l.out.Interrupts = append(l.out.Interrupts, run)
			}
		}
	}
}

// poison stops the loop after a failed write. It is not known whether the
// pending records are durable, so held activities are dropped.
func (l *Loop) poison(in *Input, _ msg.Time) {
	l.poisoned = in.Err
	l.turns = fifo.Queue[heldTurn]{}
	l.tasks, l.abroad, l.batches = fifo.Queue[heldTask]{}, fifo.Queue[Routed]{}, fifo.Queue[heldBatch]{}
	for l.answers.Len() > 0 {
		l.awaited.Drop()
		l.out.Answers = append(l.out.Answers, Answer{l.answers.Pop().Waiter, msg.Reply{Err: poisonedError(in.Err)}})
	}
}

// tickEffects ends the ticks of a turn, so that timers begin less work than its commands can finish.
const tickEffects = 128

// tick steps the partitions that are due. A partition with more to do is due
// again at once.
func (l *Loop) tick(now msg.Time) {
	if due := l.Due(); due == 0 || due > now {
		return
	}
	l.soonest = 0
	first, effects := l.ticked, 0
	l.ticked = 0
	for n := range l.owned {
		m := l.owned[(first+n)%len(l.owned)]
		if m.due > 0 && m.due <= now && effects < tickEffects && l.config.Buffer.Reserve(stepRoom) {
			l.step.Reset()
			m.engine.Step(&msg.Command{Kind: msg.CommandTick, Now: now}, &l.step)
			effects += len(l.step.Effects)
			if effects >= tickEffects {
				l.ticked = (first + n + 1) % len(l.owned)
			}
			l.finishStep(m, now, 0)
			m.due = m.engine.NextDue()
		}
		if m.due > 0 && (l.soonest == 0 || m.due < l.soonest) {
			l.soonest = m.due
		}
	}
}

// Commands returns the number of commands that wait for a turn.
func (l *Loop) Commands() int { return l.commands.Len() }

// Due returns when the loop needs its next turn, or a little before; 0: never.
func (l *Loop) Due() msg.Time {
	if l.poisoned != nil {
		return 0
	}
	return l.soonest
}

// Idle reports whether no handler runs, nothing is due and every record is
// durable. Inputs that wait for a later time or for an operator do not count,
// and neither do running activities.
func (l *Loop) Idle(now msg.Time) bool {
	due := l.Due()
	return l.control.Len() == 0 && l.commands.Len() == 0 && l.pending.Len() == 0 && l.answers.Len() == 0 && l.tasks.Len() == 0 &&
		l.abroad.Len() == 0 && (due == 0 || due > now) &&
		!slices.ContainsFunc(l.owned, func(m *member) bool { return m.engine.Stats().Running > 0 || m.engine.IsLoading() })
}

// Stats returns the numbers of the loop.
func (l *Loop) Stats() Stats {
	s := l.stats
	s.Held, s.Pending, s.Inputs = l.answers.Len(), l.pending.Len(), l.commands.Len()
	s.HeldTasks, s.Unacknowledged = l.tasks.Len(), l.countUnacknowledged()
	return s
}

// PartitionStats returns the sum of the numbers of the loop's partitions.
func (l *Loop) PartitionStats() (sum stats.Partition) {
	for _, m := range l.owned {
		sum = sum.Add(m.engine.Stats())
	}
	return sum
}
