package msg

import (
	"fmt"
	"strings"
)

// This file defines the nouns of restarts: who has acted on a run, which steps are compensations, and
// where earlier runs are kept. See docs/design/restarts.md#cutting-the-journal.

// ReasonBytesMax bounds the stored part of a reason. A few sentences fit.
const ReasonBytesMax = 1 << 10

// HeaderOf returns the value of a header, or "".
func HeaderOf(headers []Header, name string) string {
	for _, h := range headers {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

// Origin is the source of a request or message.
type Origin struct {
	Caller string // name of the client that has logged in
	Sender Ref    // the entity or workflow that has sent it
	Reason string

	Request InvocationID // of a request to a run: the invocation that its reply completes; zero otherwise
}

// OriginOf returns the origin of a message with a sender and marks, or nil if nothing is known.
func OriginOf(sender Ref, marks Marks) *Origin {
	caller := marks.Caller()
	call := &marks.rare().Call
	if caller == "" && call.Reason == "" && sender.Kind == "" && call.Request.IsZero() {
		return nil
	}
	return &Origin{Caller: caller, Sender: sender, Reason: call.Reason, Request: call.Request}
}

// Size returns about how many bytes an origin needs. It may be nil.
func (o *Origin) Size() int {
	if o == nil {
		return 0
	}
	return changeBytes + len(o.Caller) + len(o.Sender.Kind) + len(o.Sender.Key) + len(o.Reason)
}

// Undo names a compensation of a run: a function of OnFailure or Cleanup. The zero value means none.
type Undo struct {
	From    StepNumber // the earliest step that it may undo; at least 1
	Number  uint32     // in the order of registration, from 1
	Cleanup bool
}

// FailedStep is the step of a restart that stands for the step at which the run has failed. It is never
// stored.
const FailedStep = ^StepNumber(0)

// RestartOptions is a set of options of a restart. The numbers are stored.
type RestartOptions uint32

// The options of restarts.
const (
	RestartForce           RestartOptions = 1 << iota // repeat steps that may have taken effect, and keep steps that were undone
	RestartDropSignals                                // leave out the signals that were not received before the step
	RestartChildren                                   // start failed children anew
	RestartKeepCompleted                              // completed children that may have been undone keep their results
	RestartRepeatCompleted                            // such children run again
)

// Has reports whether the set has an option.
func (o RestartOptions) Has(option RestartOptions) bool { return o&option != 0 }

// HasAnswer reports whether the operator has decided about completed children.
func (o RestartOptions) HasAnswer() bool { return o.Has(RestartKeepCompleted | RestartRepeatCompleted) }

// Restart is the content of a DeliveryRestart. It includes that of the earlier ones that the cut has
// removed.
type Restart struct {
	Options RestartOptions
	Undone  StepNumber // the earliest kept step that an earlier run may have undone; 0 means none
	Skipped []Undo     // compensations after the cut that have succeeded in an earlier run
	Drops   []Drop
	Draws   []Draw      // after the cut, for steps that have failed; the new run gets their values again
	Tokens  []KeptToken // likewise, in the order of the steps
}

// Drop removes signals from a run.
type Drop struct {
	Step    StepNumber // they are removed when the run has started this step
	Signals uint64     // the first ones of the run, unless it has received them
}

// Lineage is the part of a Workflow that tells how the run came about and who has stopped it.
type Lineage struct {
	Earlier      uint32         // number of runs that the id had before this one, without the rounds of Tail
	Options      RestartOptions // of the restart that began it
	From         StepNumber     // of that restart; 0 means the beginning
	RestartedBy  *Origin        // of that restart, or of the start that has replaced a run
	CancelledBy  *Origin
	TerminatedBy *Origin
	Renewal      string  // names the restart with RestartChildren that began this run or an ancestor; empty means none
	Verdict      Verdict // of the restart of an ancestor
	Replaced     bool    // a start began it, not a restart; release 0.4.0 has not recorded this
	Superseded   bool    // it was cancelled because another run replaces its parent
	Family       *Family // of an erased id; may be nil
	Erased       bool    // the id has ConditionErased; not before RulesDefaults

	// Restarts before FormatRules have no verdicts. They note here which completed children start anew.
	Undone   string // a hash of each such child of earlier runs
	UndoneAt Time   // of the last turn of the latest of those runs
	Redoes   Time   // RestartMarks.Undone of the start that began this run; it applies to all its children
}

// EarlierPrefix begins the names of the lists with the earlier runs of a workflow. The first item of
// such a list is an encoded Workflow, and the others are its journal. The names sort by age, and after
// those of the other fields.
const EarlierPrefix = `\run `

// EarlierField returns the name of the list with an earlier run.
func EarlierField(run Index) string { return fmt.Sprintf("%s%020d", EarlierPrefix, run) }

// IsEarlierField reports whether a field has an earlier run.
func IsEarlierField(name string) bool { return strings.HasPrefix(name, EarlierPrefix) }

// EarlierRunsMax bounds the earlier runs of an id that are kept, and so their memory. An operator
// seldom needs more attempts.
const EarlierRunsMax = 10

// LineageOrZero returns a copy of the run's lineage, which is zero if it has none.
func (w *Workflow) LineageOrZero() (l Lineage) {
	if w.Lineage != nil {
		l = *w.Lineage
	}
	return l
}

// SetLineage replaces the lineage. Most runs have none, and need no memory for it.
func (w *Workflow) SetLineage(l Lineage) {
	w.Lineage = nil
	if l != (Lineage{}) {
		w.Lineage = new(l)
	}
}
