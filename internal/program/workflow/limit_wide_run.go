package workflow

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file gives up the turn of a run whose open steps and strands would exhaust the memory
// (docs/design/memory-pressure.md#runs-that-are-too-wide). It also keeps such a wide run from being in memory twice.
//
// Invariants:
//
//  1. Only a turn that makes its run wider is given up, and only after a measurement. A replay ends only if its turn is abandoned.
//  2. A run is measured at most once for each portion by which it grows, and only if it takes over half of the limit,
//     or was cancelled while it did.
//  3. The places of the checks follow from the journal, so the repeat of a turn meets the same ones.
//  4. After a cancellation, a run may keep its width and finish its loops, unless those would end the process.
//  5. A large run is at most a turn and a portion ahead of its log, because a measurement misses the attempts that wait for that.
//  6. For recoveryTime after a large run is loaded, each measurement counts the attempts that have yet to begin again.
//  7. A measurement for a shortage counts the goroutines of the queued attempts that are about to begin.

// The estimated memory of the parts of a run, in the runtime, the partition and the activity pool together.
const (
	stepBytes    = 4 << 10
	waitBytes    = 1 << 10  // a timer or a promise
	strandBytes  = 1 << 10  // before it has begun
	stackBytes   = 15 << 10 // of a strand that has begun
	refusalBytes = 512      // a future with its error
	sharedBytes  = 128      // only the code's own future
	attemptBytes = 2 << 10  // the part of stepBytes for an attempt
	runningBytes = 10 << 10 // beside stepBytes, for the goroutine of an attempt that runs in this process
)

// The least memory that a replay takes for the parts of a run.
const (
	replayedBytesMin = 512 // an open step or a strand
	stackBytesMin    = 4 << 10
)

const (
	// portions is the number of checks while a run grows by the limit.
	portions = 64
	// portionBytesMin keeps ordinary runs from reading the limit.
	portionBytesMin = 1 << 20
	// cleanupPortions is the growth of a cancelled run that is never stopped. Its strands may all set a timer, for example.
	cleanupPortions = 4
	// marginPortions is the distance between the beginning and the end of a shortage.
	marginPortions = 4
	// aheadPortions is the width up to which a run does not wait for its log.
	aheadPortions = 4
	// recoveryAttempts of a turn take seven seconds, in which the activities of a recovered run begin.
	recoveryAttempts = 4
	recoveryTime     = 7 * time.Second
	// recoveryRunning is the number of those that may run at once, by the default of the pool.
	recoveryRunning = 10_000
	// largeInputBytes is the size from which an input counts beside stepBytes.
	largeInputBytes = 256
	// inputCopies are those in the task, in the store's batch, and in the running function.
	inputCopies = 3
)

// width is the part of a run that follows its growth.
type width struct {
	checkedAt  int // the lowest estimate since the last check
	portion    int // 0 before the first check
	added      int // bytes that the steps of this turn will take once it is recorded
	recovering int // bytes that earlier activities may still take

	// The activities that the run has sent. It does not learn of their end, so the engine counts those that are open.
	sent, sentBytes int
	openTasks       int

	hasInputs    bool // the current entry has deliveries
	takesReplies bool // see run.takeReplies
	awaitsReply  bool // likewise

	atCancellation int
	refusedBytes   int
	shared         map[bool]*Future // by the argument lasting of refuse; nil unless the cancellation is msg.WideCancellation
	childError     *msg.Error       // the latest one that children share
}

// recovery has the memory that the activities of the largest run that was loaded lately may still take. It belongs to
// the runtime: the first turn after a load may be too short to be measured, and parking discards the run.
type recovery struct{ largest atomic.Pointer[recoveringRun] }

type recoveringRun struct {
	bytes int
	until msg.Time
}

// note counts a run that was just loaded, unless a larger one still counts.
func (r *recovery) note(bytes int, now msg.Time) {
	for bytes >= portionBytesMin {
		last := r.largest.Load()
		if last.bytesAt(now) >= bytes || r.largest.CompareAndSwap(last, &recoveringRun{bytes, now.Add(recoveryTime)}) {
			return
		}
	}
}

func (r *recoveringRun) bytesAt(now msg.Time) int {
	if r == nil || now >= r.until {
		return 0
	}
	return r.bytes
}

// beginTurn notes the beginning of a turn.
func (w *width) beginTurn(t *msg.Turn, inputBytes int, recent *recovery) {
	w.added, w.openTasks = 0, int(t.OpenTasks)

	// Just after a start, a measurement misses the attempts that the node has yet to queue. Each start would add steps.
	if t.Previous == 0 && t.Attempt <= recoveryAttempts {
		recent.note(attemptBytes*w.openTasks+runningBytes*min(w.openTasks, recoveryRunning)+inputBytes/inputCopies, t.Now)
	}
	w.recovering = recent.largest.Load().bytesAt(t.Now)
}

// tooWide is the failure of a turn that this file has given up.
type tooWide struct {
	steps, strands int
	cancelled      bool
	neededKiB      uint32 // see msg.Outcome
}

func (e *tooWide) Error() string {
	remedy := "cancel"
	if e.cancelled {
		remedy = "terminate"
	}
	return fmt.Sprintf("its %d open steps and %d strands do not fit into memory: raise the server's limit, or %s the run and "+
		"start a few at a time (docs/guide/how-to/scopes.md#wait-for-a-condition)", e.steps, e.strands, remedy)
}

// WatchMemory lets the runtime give up turns that would exhaust the memory.
func (r *Runtime) WatchMemory(m program.Memory) { r.memory.Store(&m) }

// openBytes estimates the memory of the run's strands and open steps, without the sent activities.
func (r *run) openBytes() int {
	return r.work.bytes() + strandBytes*len(r.strands.coroutines) + stackBytes*r.strands.begun
}

// stepBytesOf estimates the memory of an open step, without its input.
func stepBytesOf(kind msg.StepKind) int {
	if kind == msg.StepTimer || kind == msg.StepPromise {
		return waitBytes
	}
	return stepBytes
}

// noteInput counts the input of a step that is about to be opened.
func (r *run) noteInput(step msg.StepNumber, input msg.Payload) {
	if len(input.Body) >= largeInputBytes {
		bytes := inputCopies * len(input.Body)
		r.work.addInput(step, bytes)
		r.width.added += bytes
	}
}

// noteSentActivity counts an activity for which the run does not wait.
func (r *run) noteSentActivity(input msg.Payload) {
	bytes := stepBytes + inputCopies*len(input.Body)
	r.width.sent++
	r.width.sentBytes += bytes
	r.width.added += bytes
	r.checkWidth()
}

// noteRefusedStep counts a future that the cancellation has refused, and that the code may keep.
func (r *run) noteRefusedStep() {
	if r.width.shared != nil {
		r.width.refusedBytes += sharedBytes
	} else {
		r.width.refusedBytes += refusalBytes
	}
	r.checkWidth()
}

// errorToKeep returns the error, or nil, for the future of a step that has ended. The children of a cancelled wide run
// mostly end alike, and an error for each would nearly double what the run keeps of them.
func (r *run) errorToKeep(f *Future, err *msg.Error) *msg.Error {
	own, w := r.end.stepError(f.step, err), &r.width
	if own == nil || w.shared == nil || f.kind != msg.StepChild || f.state != stepNormal {
		return own
	}

	if own.Steps = nil; !reflect.DeepEqual(own, w.childError) {
		w.childError = own
	}
	f.state = stepSharing
	return w.childError
}

// checkWidth follows each growth of the run. It does not return if the turn has to be given up.
func (r *run) checkWidth() {
	w := &r.width
	bytes := r.openBytes() + w.sentBytes + w.refusedBytes
	w.checkedAt = min(w.checkedAt, bytes)
	if bytes-w.checkedAt >= max(w.portion, portionBytesMin) {
		w.checkedAt = bytes
		r.checkMemory()
	}
}

// checkMemory is checkWidth for a run that has grown by a portion.
func (r *run) checkMemory() {
	watched := r.runtime.memory.Load()
	if watched == nil {
		return
	}
	w, memory := &r.width, *watched
	limit := memory.LimitBytes()
	if limit == 0 {
		return
	}

	w.portion = int(min(limit/portions, 1<<30)) // an int may have 32 bits
	if r.asCopy != nil || r.openBytes() > copyPortions*w.portion {
		r.runtime.noteCopy(r)
		if r.cursor.Replaying() && r.context.Err() != nil {
			r.fail(errInterrupted)
		}
	}
	if r.cursor.Replaying() {
		return
	}

	bytes, sent := r.openBytes(), min(w.sent, w.openTasks+len(r.writer.Outcome().Tasks))
	if sent > 0 {
		bytes += w.sentBytes / w.sent * sent
	}
	if bytes > aheadPortions*w.portion {
		r.writer.Outcome().Widens = true
	}

	bytes += runningBytes * w.countAttempts(memory)

	// The estimate drops the steps that a cancellation has stopped, although the code keeps their futures.
	isWide := w.shared != nil || int64(bytes+w.refusedBytes) > limit/2
	if !isWide || !r.lacksMemory(memory) {
		return
	}

	steps, strands := len(r.work.open), len(r.strands.coroutines)
	needed := replayedBytesMin*(steps+strands) + stackBytesMin*r.strands.begun + w.added + w.portion
	r.fail(&tooWide{steps: steps + sent, strands: strands, cancelled: r.isCancelled(), neededKiB: uint32(needed >> 10)})
}

// countAttempts returns the most attempts of the run that have a goroutine, or are about to get one.
func (w *width) countAttempts(memory program.Memory) int {
	if w.recovering > 0 { // the pool may not have them yet
		return min(w.openTasks, recoveryRunning)
	}
	running, coming := memory.Attempts()
	return min(w.openTasks, running+coming)
}

// stillLacksMemory reports whether the repeat of a turn would be given up again. Its replay could begin a shortage for nothing.
func (r *Runtime) stillLacksMemory(t *msg.Turn) bool {
	memory := r.memory.Load()
	return memory != nil && !t.Workflow.Cancelling && isShortWith(*memory, int64(t.NeededKiB)<<10)
}

// isShortWith reports whether memory is short, or will be with some more bytes and the attempts that are about to begin.
// A run can open steps far faster than those get their goroutines.
func isShortWith(memory program.Memory, bytes int64) bool {
	_, coming := memory.Attempts()
	return memory.IsShortWith(bytes + runningBytes*int64(coming))
}

// lacksMemory measures the memory, and reports whether the run cannot grow until its next check.
func (r *run) lacksMemory(memory program.Memory) bool {
	w := &r.width
	if r.isCancelled() && r.openBytes()+w.sentBytes <= w.atCancellation+cleanupPortions*w.portion {
		return memory.IsExhausted()
	}

	// Parking frees the futures of steps, but not their inputs. Without a margin, those would keep a later shortage from ending.
	margin := min(r.work.inputBytes, marginPortions*w.portion)
	return isShortWith(memory, int64(w.added+w.recovering+w.portion+margin))
}

// noteCancellation notes the width of a run whose cancellation is about to end its steps.
func (r *run) noteCancellation(name string) {
	if r.isCancelled() {
		return
	}
	r.width.atCancellation = r.openBytes() + r.width.sentBytes
	if name == msg.WideCancellation {
		r.width.shared = map[bool]*Future{}
	}
}

// refusesStrand reports whether a cancellation refuses Go. Code that has got the cancellation starts its strands on purpose.
func (x *Context) refusesStrand(r *run) bool {
	return r.width.shared != nil && !x.shielded && !r.strands.current.notice.told
}

// Copies of a wide run. The run must not be in memory twice. But after a start, its check and its turn both replay its journal, and
// a discarded run keeps its strands until they are unwound.

const (
	// copyPortions is the width from which a second copy of a run waits: a sixteenth of the limit.
	copyPortions = 4
	// leaveWaitMax ends the wait for a copy that is discarded or abandoned, because its user code may never return.
	leaveWaitMax = 10 * time.Second
)

// errInterrupted ends the replay of a wide run whose turn was abandoned. The repeat of that turn needs its memory.
var errInterrupted = errors.New("the replay was interrupted")

// copies has the wide runs that are outside of the cache, or oversized. It is safe for concurrent use.
type copies struct {
	mu sync.Mutex
	of map[msg.Ref]*wideCopy
}

// wideCopy is what a replay knows of another copy of its run.
type wideCopy struct {
	discarded chan struct{}   // closed when its strands begin to unwind
	gone      chan struct{}   // closed by copies.remove
	abandoned <-chan struct{} // of the context of its latest turn; under the lock of copies
}

// noteDiscarded notes that the strands of the copy, which may be nil, begin to unwind.
func (w *wideCopy) noteDiscarded() {
	if w != nil {
		close(w.discarded)
	}
}

// await waits until the copy has gone, or has been leaving for too long. One that is still in use gets no such limit:
// its replay is slowest when memory is short, and a second copy would then end the process.
func (w wideCopy) await(ctx context.Context) {
	select {
	case <-w.discarded:
	case <-w.abandoned:
	case <-w.gone:
	case <-ctx.Done():
	}
	select {
	case <-time.After(leaveWaitMax):
	case <-w.gone:
	case <-ctx.Done():
	}
}

// noteCopy notes a wide run. A replay first frees the memory of the cache's oversized run, which may be its other copy.
func (r *Runtime) noteCopy(wide *run) {
	if wide.asCopy != nil {
		return
	}
	if wide.cursor.Replaying() {
		old := r.hot.beginWideReplay()
		defer r.hot.endWideReplay()
		if old != nil {
			r.counts.evicted.Add(1)
			r.unwind(old)
		}
	}
	r.copies.add(wide)
}

// add notes a wide run. A replay first waits until no other copy of its run is noted. It is left out if its turn is abandoned.
func (c *copies) add(r *run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other := c.of[r.target]; other != nil && r.cursor.Replaying(); other = c.of[r.target] {
		known := *other
		c.mu.Unlock()
		known.await(r.context)
		c.mu.Lock()

		if r.context.Err() != nil {
			return
		}
		if c.of[r.target] == other { // otherwise another replay may have taken its place
			break
		}
	}

	if c.of == nil {
		c.of = map[msg.Ref]*wideCopy{}
	}
	r.asCopy = &wideCopy{discarded: make(chan struct{}), gone: make(chan struct{}), abandoned: r.context.Done()}
	c.of[r.target] = r.asCopy
}

// noteTurn notes the context of a run that begins a turn. An oversized run stays among the copies for several.
func (c *copies) noteTurn(r *run) {
	if r.asCopy == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.asCopy.abandoned = r.context.Done()
}

// remove forgets a copy, which may be nil: its strands have ended, or the cache has room for it.
func (c *copies) remove(target msg.Ref, w *wideCopy) {
	if w == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of[target] == w {
		delete(c.of, target)
	}
	close(w.gone)
}
