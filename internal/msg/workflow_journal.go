package msg

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"
)

// This file lists the values with which the runtime of workflows records its own decisions in a journal: marks, draws, the stops of
// scopes, and the tags of promises. All of them are stored format: open runs replay them, so a value never changes, and neither
// does the behaviour that it stands for.

// JournalMark is a StepPatch that the runtime adds where it takes a way that an earlier release did not have.
// A replay takes that way only if it finds the mark.
type JournalMark struct {
	Name string
	Hash Fingerprint
}

// IsMark reports whether the step is a certain mark.
func (s *Step) IsMark(mark *JournalMark) bool { return s.Kind == StepPatch && s.Hash == mark.Hash }

// The marks within the code of a run.
var (
	// MarkRefusal records that the run has refused a value that would lose data. Without it, the run uses the value.
	MarkRefusal = JournalMark{"refused value", FingerprintOf("refusal")}

	// MarkSelect records that Select reports a refused step as the cancellation from here on.
	// Without it, Select chooses that step.
	MarkSelect = JournalMark{"cancelled select", FingerprintOf("select")}

	// MarkPostponement records that a child under locks starts after the earlier requests of its parent. Up to
	// PostponeTimers timers of PostponeTime follow. Without it, the child starts at once.
	MarkPostponement = JournalMark{"wait for earlier requests", FingerprintOf("postponement")}
)

// PolicyMark returns the mark that precedes a child with a conditional policy. It changes no replay, but tells a restart
// that the child may run again. The hash names the child, because a restart may put other steps between the two.
func PolicyMark(p ConflictPolicy, child string) JournalMark {
	return JournalMark{PolicyMarkPrefix + p.Name(), FingerprintOf("policy", p.Name(), child)}
}

// PolicyMarkPrefix begins the name of each PolicyMark.
const PolicyMarkPrefix = "policy "

// The marks at the end of a run. RulesUnified use only the first three. A new behaviour gets a number of Rules, and no mark.
var (
	// MarkDropped records that the run ends as cancelled, because its function has not awaited a start that the
	// cancellation has refused. Without it, the run succeeds.
	MarkDropped = JournalMark{"cancelled start", FingerprintOf("dropped")}

	// MarkTooLarge records that the run compensates because its result is too large, even if the size or the limit
	// differs in a replay. Without it, only the engine checks the size.
	MarkTooLarge = JournalMark{"result too large", FingerprintOf("limit", "result too large")}

	// MarkStop records that the run stops its work, and waits for it. Timers of StopFinishTime and StopReturnTime may
	// follow. Without it nothing relies on the wait, or, with RulesMarked, compensations run beside that work.
	MarkStop = JournalMark{"stop unfinished work", FingerprintOf("stop")}

	// MarkLateChildren records that the run halts its strands, and waits for the children that they have started
	// while it waited for others. Without it, the run does not wait for them there.
	MarkLateChildren = JournalMark{"await late children", FingerprintOf("late children")}

	// MarkCancelledWait records that a cancellation stops the work for which the run keeps its locks. The timers are
	// those of MarkStop. Without it, the run keeps waiting.
	MarkCancelledWait = JournalMark{"stop awaited work", FingerprintOf("cancelled wait")}

	// MarkLeftover records that a cancelled run under locks limits the work that its compensations and cleanups have
	// not awaited. A timer of LeftoverTime precedes those of MarkStop. Without it, the wait has no bound.
	MarkLeftover = JournalMark{"limit leftover work", FingerprintOf("leftover work")}

	// MarkLateSteps records that a run under locks halts its strands, and waits for the steps that they have started
	// during its last wait. Without it, the locks end before those steps.
	MarkLateSteps = JournalMark{"await late steps", FingerprintOf("late steps")}

	// MarkAttempts records that the run puts off its end for the attempts that scopes have stopped.
	// Without it, the run ends at once.
	MarkAttempts = JournalMark{"await stopped attempts", FingerprintOf("stopped attempts")}
)

// The timers that follow marks.
const (
	StopFinishTime = 10 * time.Second // for attempts after a failure, before their contexts end; most requests take less
	StopReturnTime = 30 * time.Second // for all steps after that; the usual timeout of a request that ignores its context
	LeftoverTime   = 30 * time.Second // the usual timeout of a request
	PostponeTime   = time.Second      // far more than a call takes that has no obstacle
	PostponeTimers = 3                // several, so that an outage uses up only one
)

// ReplyHash is the hash of each StepLocal that answers a request. Such a step runs no code.
var ReplyHash = FingerprintOf("reply")

// Only a StepLocal has its result in Step.Output. Four kinds of steps keep one of these flags there, and a promise its tag.
const (
	outputRead      = "read"
	outputAbandoned = "abandon"
	outputUnderLock = "locked"
	outputAwaited   = "awaited"
)

func (s *Step) hasFlag(kind StepKind, flag string) bool {
	return s.Kind == kind && string(s.Output.Body) == flag
}

// IsRead reports whether the step is known to be a call that changes nothing. Only runs with a seed record that.
func (s *Step) IsRead() bool { return s.hasFlag(StepCall, outputRead) }

// SetRead makes IsRead true for a StepCall.
func (s *Step) SetRead() { s.Output.Body = []byte(outputRead) }

// IsAbandoned reports whether the step starts a child that outlives its parent. The engine ends the other
// children when it ends the parent.
func (s *Step) IsAbandoned() bool { return s.hasFlag(StepChild, outputAbandoned) }

// SetAbandoned makes IsAbandoned true for a StepChild.
func (s *Step) SetAbandoned() { s.Output.Body = []byte(outputAbandoned) }

// IsUnderLock reports whether the step sends its message under the lock of the target. Earlier releases sent
// all messages outside of the lock, so a run must not wait for those.
func (s *Step) IsUnderLock() bool { return s.hasFlag(StepSend, outputUnderLock) }

// SetUnderLock makes IsUnderLock true for a StepSend.
func (s *Step) SetUnderLock() { s.Output.Body = []byte(outputUnderLock) }

// AwaitsAttempts reports whether the step stops activities that still get an outcome, when no function runs for
// them. Otherwise they end at once, as in the journals of earlier releases.
func (s *Step) AwaitsAttempts() bool { return s.hasFlag(StepCancel, outputAwaited) }

// SetAwaitsAttempts makes AwaitsAttempts true for a StepCancel.
func (s *Step) SetAwaitsAttempts() { s.Output.Body = []byte(outputAwaited) }

// PromiseTag returns the stored tag of a StepPromise. It is empty if the promise has the tag of its run.
func (s *Step) PromiseTag() []byte { return s.Output.Body }

// SetPromiseTag gives a StepPromise its stored tag.
func (s *Step) SetPromiseTag(tag []byte) { s.Output.Body = tag }

// The code below defines and encodes the record of a run's ids and random numbers. See docs/design/ids.md#secrets-seeds-and-nonces.

// DrawKind is the type of the values of a draw. The numbers are stored.
type DrawKind uint8

// The draw kinds.
const (
	DrawID     DrawKind = iota // results of NewID
	DrawNumber                 // random numbers
	DrawKey                    // ids of children and invocations that the code has not named
)

// Draw is a series of values that the code of a run has taken between two steps. Each value follows from Seed and
// its number. A draw without a Seed only notes a Count: the values that changed code takes in earlier entries, which
// have none. With a Place, it notes instead that the step after Step follows the values of that place in their strand.
type Draw struct {
	Kind  DrawKind
	Step  StepNumber // the number of steps before it
	Seed  Fingerprint
	First uint64 // the number of its first value, among all values of the kind in the run
	Count uint64
	Names bool // the next step has one of the ids in its idempotency key, or in the id of its child

	// Of ids and numbers, for a restart.
	Place  uint64 // in the code of its strand; it does not depend on the progress of other strands
	Offset uint64 // the number of earlier values of the kind at that place
	Undos  uint32 // the number of compensations that were registered before it
}

// IsUse reports whether the draw only notes a step that follows the values of its place.
func (d *Draw) IsUse() bool { return d.Seed.IsZero() && d.Place != 0 }

// DrawnID returns the id with a number among the values of a seed. Journals depend on this function, so it must not change.
func DrawnID(seed Fingerprint, number uint64) string {
	id := FingerprintOf(binary.AppendUvarint(seed[:], number))
	return hex.EncodeToString(id[:])
}

// NamingDigits is the beginning of an id that a text must contain to name it. Code may shorten ids, but seldom further.
const NamingDigits = 8

// drawBytes is about the size of a draw in a record.
const drawBytes = 48

func appendDraws(b []byte, field FieldNumber, draws []Draw) []byte {
	for i := range draws {
		b = appendDrawElement(b, field, &draws[i])
	}
	return b
}

func appendDrawElement(b []byte, field FieldNumber, d *Draw) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(d.Kind))
	b = AppendUvarintField(b, 2, uint64(d.Step))
	b = AppendFixed16Field(b, 3, d.Seed)
	b = AppendUvarintField(b, 4, d.First)
	b = AppendUvarintField(b, 5, d.Count)
	b = AppendBoolField(b, 6, d.Names)
	b = AppendUvarintField(b, 7, d.Place)
	b = AppendUvarintField(b, 8, d.Offset)
	b = AppendUvarintField(b, 9, uint64(d.Undos))
	return CloseMessage(b, mark)
}

func (d *Decoder) draw() (v Draw) {
	for s := range d.nested("Draw") {
		switch s.Field() {
		case 1:
			v.Kind = DrawKind(s.Enum(uint8(DrawKey)))
		case 2:
			v.Step = StepNumber(s.Uvarint())
		case 3:
			v.Seed = s.Fixed16()
		case 4:
			v.First = s.Uvarint()
		case 5:
			v.Count = s.Uvarint()
		case 6:
			v.Names = s.Bool()
		case 7:
			v.Place = s.Uvarint()
		case 8:
			v.Offset = s.Uvarint()
		case 9:
			v.Undos = s.Uint32()
		default:
			s.Unknown()
		}
	}
	return v
}

// The code below defines the step with which a run stops a scope. See docs/design/ending-runs.md#scopes.

// StoppedAttemptTime bounds the wait for the attempt of a stopped activity. It is the usual timeout of a request
// that ignores its context.
const StoppedAttemptTime = 30 * time.Second

// LabelBytesMax limits the label of a step. It allows two lines of text, and is a quarter of StepInputMax.
const LabelBytesMax = 256

// StopName returns the name of a StepCancel for some sorted steps, such as "steps 2-4, 7". Journals have these names,
// and Step.Stopped reads them.
func StopName(steps []StepNumber, timeout bool) string {
	name := []byte("steps ")
	if len(steps) == 1 {
		name = []byte("step ")
	}

	for n, step := range steps {
		follows := n > 0 && steps[n-1]+1 == step
		switch {
		case follows && n+1 < len(steps) && steps[n+1] == step+1:
			continue
		case follows:
			name = append(name, '-')
		case n > 0:
			name = append(name, ", "...)
		}
		name = strconv.AppendUint(name, uint64(step), 10)
	}

	if timeout {
		name = append(name, " after a timeout"...)
	}
	return string(name)
}

// Stopped returns the steps that a StepCancel with a number names, in order. Activities, timers and promises end with it,
// unless they have an outcome already. Children are only asked to stop. Other kinds of steps name none.
func (s *Step) Stopped(number StepNumber) iter.Seq[StepNumber] {
	return func(yield func(StepNumber) bool) {
		if s.Kind != StepCancel {
			return
		}
		for word := range strings.FieldsSeq(s.Name) {
			first, last := parseSteps(strings.TrimSuffix(word, ","))
			for step := first; step > 0 && step <= last && step < number; step++ {
				if !yield(step) {
					return
				}
			}
		}
	}
}

// parseSteps reads a number or a range. It returns zeros for any other word.
func parseSteps(word string) (first, last StepNumber) {
	from, to, isRange := strings.Cut(word, "-")
	if !isRange {
		to = from
	}
	a, errFirst := strconv.ParseUint(from, 10, 64)
	b, errLast := strconv.ParseUint(to, 10, 64)
	if errFirst != nil || errLast != nil {
		return 0, 0
	}
	return StepNumber(a), StepNumber(b)
}

// EndsWithScope reports whether a StepCancel ends a step of the kind.
func (k StepKind) EndsWithScope() bool {
	return k == StepActivity || k == StepTimer || k == StepPromise
}

// StoppedBy returns the error that histories and restarts have for a step that a StepCancel has ended.
func StoppedBy(stop StepNumber) *Error {
	return Errorf(CodeCancelled, "its scope was stopped in step %d", stop)
}

// The functions below make the tags that promises record. The promise's step has the tag as its output, and PromisesField as its
// value. A promise without one has the tag of its run. See docs/design/ids.md#promises.

// OwnTag returns the stored form of the tag that only one promise has, so that its id gives away no other one.
// Restored is the time of the data's last restore, or 0: the lost server may have given the same step to another question.
func OwnTag(seed Fingerprint, run Index, step StepNumber, restored Time) []byte {
	sum := FingerprintOf("own promise", string(seed[:]), fmt.Sprint(run, step, int64(restored)))
	return sum[:tagBytes]
}

// RestoredTag is OwnTag before RulesDefaults. Only promises in restored data record it, and those of a run share it.
func RestoredTag(seed Fingerprint, restored Time) []byte {
	sum := FingerprintOf("promise", string(seed[:]), strconv.FormatInt(int64(restored), 10))
	return sum[:tagBytes]
}

const tagBytes = 8

// WithTag returns the id with a stored tag. An empty one leaves the tag of the run.
func (p PromiseID) WithTag(stored []byte) PromiseID {
	if len(stored) == tagBytes {
		p.Tag = binary.BigEndian.Uint64(stored)
	}
	return p
}

// StoredTag returns the tag of an open promise in the state of its run, or nil. The state may be nil.
func StoredTag(s *Snapshot, step StepNumber) []byte {
	if s == nil || s.Fields == nil {
		return nil
	}
	tag, _ := s.Fields.Entry(PromisesField, strconv.FormatUint(uint64(step), 10))
	return tag
}
