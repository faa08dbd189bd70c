package msg

import "time"

// This file lists the values with which the runtime of workflows records its own decisions in a journal. All of them
// are stored format: open runs replay them, so a value never changes, and neither does the behaviour that it stands for.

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
