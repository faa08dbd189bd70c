package journal

import "github.com/holdfast-io/holdfast/internal/msg"

// Cursor is the place of a run in its journal. The zero value is the beginning.
type Cursor struct {
	Differences Differences

	entries    int
	steps      msg.StepNumber
	lastStep   msg.StepNumber
	lastFields string
	lastReads  bool
	patches    map[string]way

	// The current entry.
	recorded  []msg.Step
	earlier   msg.StepNumber // the last step before a replayed one
	replaying bool
	cut       bool
	final     bool
	continues bool
}

// BeginReplay moves to a stored entry. If it is cut, the run stops after its steps until a restart is delivered.
// It is final if it is the last one of a run that has ended.
func (c *Cursor) BeginReplay(e *msg.Entry, cut, final bool) {
	c.replaying = true
	c.recorded = e.Steps
	c.earlier = c.steps
	c.cut = cut
	c.final = final
	c.continues = e.Unfinished && !cut
}

// EndReplay follows the last stored entry.
func (c *Cursor) EndReplay() { c.replaying = false }

// BeginTurn moves to a new entry.
func (c *Cursor) BeginTurn() { c.cut, c.continues = false, false }

// Divide lets the next entry continue the new one.
func (c *Cursor) Divide() { c.continues = true }

// EndEntry counts a stored or new entry.
func (c *Cursor) EndEntry() { c.entries++ }

// Take returns the recorded step that stands in the place of a request, or nil if the entry has no further one.
// The caller compares the two, and passes the step.
func (c *Cursor) Take(w *Request) *msg.Step {
	c.SkipPatches(w)
	if len(c.recorded) == 0 {
		return nil
	}
	step := &c.recorded[0]
	c.recorded = c.recorded[1:]
	return step
}

// Pass counts a recorded or new step.
func (c *Cursor) Pass(step *msg.Step) {
	c.steps++
	if step.Kind != msg.StepPatch {
		c.lastStep = c.steps
	}
	c.lastReads = step.IsRead()
	c.lastFields = step.Input.ContentType
}

// Peek returns the next step of the replayed entry that is no patch, or nil.
func (c *Cursor) Peek() *msg.Step {
	if n := c.patchesAhead(); c.replaying && n < len(c.recorded) {
		return &c.recorded[n]
	}
	return nil
}

// SegmentEnd returns the number of the step that Peek returns, or the number after the entry's steps.
func (c *Cursor) SegmentEnd() msg.StepNumber { return c.steps + msg.StepNumber(c.patchesAhead()) + 1 }

func (c *Cursor) patchesAhead() (n int) {
	for n < len(c.recorded) && c.recorded[n].Kind == msg.StepPatch {
		n++
	}
	return n
}

// Entries returns the number of entries that the run has processed.
func (c *Cursor) Entries() int { return c.entries }

// Steps returns the number of the last step.
func (c *Cursor) Steps() msg.StepNumber { return c.steps }

// SegmentStart returns the number of the last step that is no patch.
func (c *Cursor) SegmentStart() msg.StepNumber { return c.lastStep }

// LastReads reports whether the last step is a call that changes nothing.
func (c *Cursor) LastReads() bool { return c.lastReads }

// LastFields returns the content type of the last replayed step's input, which may list the fields of its result.
func (c *Cursor) LastFields() string { return c.lastFields }

// Recorded returns the steps of the replayed entry that the code has not requested yet.
func (c *Cursor) Recorded() []msg.Step { return c.recorded }

// EarlierSteps returns the number of the last step before the replayed entry.
func (c *Cursor) EarlierSteps() msg.StepNumber { return c.earlier }

// Replaying reports whether the current entry is a stored one.
func (c *Cursor) Replaying() bool { return c.replaying }

// IsFinal reports whether the run has ended in the replayed entry.
func (c *Cursor) IsFinal() bool { return c.final }

// IsCut reports whether a restart has cut the current entry.
func (c *Cursor) IsCut() bool { return c.cut }

// AtCut reports whether the run has made all steps that a restart has kept.
func (c *Cursor) AtCut() bool { return c.cut && len(c.recorded) == 0 }

// Continues reports whether the next entry continues the current one.
func (c *Cursor) Continues() bool { return c.continues }

// AtDivision reports whether a replay has reached the place at which its turn was full.
func (c *Cursor) AtDivision() bool { return c.continues && c.replaying && len(c.recorded) == 0 }

// EndsEarly reports whether the current entry ends after its last step, and not where all strands wait.
func (c *Cursor) EndsEarly() bool { return c.cut || c.continues }
