package workflow_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// This file plays the engine and the partners of one generated run. It does not use workflowtest, whose partners
// answer before any timer fires, and whose improvements must not change the recorded hashes.

// recordedTurnsMax ends the recording of a run that waits for something that never comes.
const recordedTurnsMax = 80

// recording is a generated run, with a trace of all that the runtime has returned, logged and waited for.
type recording struct {
	dice       dice
	code       generated
	definition workflow.Definition
	runtime    *workflow.Runtime
	trace      strings.Builder

	facts                     bool
	bytesMax                  int
	cancels, deploys, forgets bool
	restarts                  int    // that are left
	unifiedFrom               uint64 // the turn from which data with facts has msg.FormatRules; 0 means never
	defaultsFrom              uint64 // likewise for msg.FormatDefaults
	afterTurn                 func() // may be nil

	header   msg.Workflow
	journal  msg.Journal
	requests map[string][]byte
	arrived  []msg.Delivery
	open     []msg.StepNumber // steps for which a partner owes an outcome
	timers   []msg.Reminder
	signals  []string // that the run awaits
	now      msg.Time
	turns    uint64
	previous uint64
	parked   bool
}

func newRecording(seed int) *recording {
	d := dice{rand.NewPCG(uint64(seed), 1)}
	w := &recording{dice: d, now: 1e18, requests: map[string][]byte{}, facts: !d.oneIn(4), bytesMax: pick(d, 0, 0, 400, 2000),
		cancels: d.oneIn(2), deploys: d.oneIn(5), forgets: d.oneIn(2), restarts: pick(d, 0, 1, 2)}
	block := generateBlock(d, strings.Fields(pick(d, themes...)), pick(d, 2, 2, 10), 2)
	w.code = generated{Block: block, Locks: d.oneIn(2), Tails: d.oneIn(6), Large: d.oneIn(8)}
	w.definition = workflow.Definition{Name: "w", Run: w.code.run, PanicFails: !d.oneIn(4), Edition: pick[msg.Edition](d, 0, 0, 0, 0, 2)}
	if d.oneIn(2) {
		w.definition.Requests = map[string]string{"request": "request"}
	}
	logger := slog.New(slog.NewTextHandler(&w.trace, &slog.HandlerOptions{ReplaceAttr: withoutTimeAndStack}))
	w.runtime = workflow.New(workflow.Config{Logger: func(context.Context) *slog.Logger { return logger }, Unwind: func(unwind func()) { unwind() }})
	if d.oneIn(8) {
		w.runtime.NoteRestore(w.now.Add(2 * time.Millisecond))
	}
	w.header = msg.Workflow{Run: 1, Status: msg.WorkflowRunning, Marked: true}
	if w.facts {
		w.header.Seed = msg.FingerprintOf(strconv.Itoa(seed))
	}
	if d.oneIn(3) {
		w.header.Callers = []msg.ReplyTo{waitingParent}
		w.header.Hold = pick(d, msg.Holder{}, msg.Holder{Workflow: waitingParent.Target, Run: 1})
	}
	w.arrived = []msg.Delivery{{Kind: msg.DeliveryStart}}
	return w
}

var waitingParent = msg.ReplyTo{Target: msg.Ref{Kind: "parent", Key: "p"}, Run: 1, Step: 1}

func withoutTimeAndStack(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey || a.Key == "stack" {
		return slog.Attr{}
	}
	return a
}

// record runs the program of a seed to its end.
func record(seed int) *recording { return newRecording(seed).play() }

func (w *recording) play() *recording {
	defer w.runtime.Evict()
	for range recordedTurnsMax {
		if w.parked || w.header.Status.Ended() && !w.restart() {
			break
		}
		w.disturb()
		for len(w.arrived) == 0 && !w.header.Yielded || w.dice.oneIn(4) {
			w.arrive()
		}
		w.takeTurn()
		if w.afterTurn != nil {
			w.afterTurn()
		}
	}
	return w
}

// AwaitRun implements program.Durability.
func (w *recording) AwaitRun(_ context.Context, _ msg.Ref, run msg.Index) error {
	fmt.Fprintf(&w.trace, "waits for the log of run %d\n", run)
	return nil
}

// HasEnded implements program.Durability.
func (*recording) HasEnded(context.Context, msg.Ref, msg.Index) bool { return false }

// withRequests is a journal together with the open requests of its run.
type withRequests struct {
	msg.Journal
	requests map[string][]byte
}

func (f withRequests) Entry(_, key string) ([]byte, bool) {
	value, ok := f.requests[key]
	return value, ok
}

// ask gives the runtime a turn, and adds its outcome to the trace.
func (w *recording) ask(mode msg.Mode, handler string, deliveries []msg.Delivery) *msg.Outcome {
	w.turns++
	rules := msg.RulesMarked
	if w.facts && w.unifiedFrom > 0 && w.turns >= w.unifiedFrom {
		rules = msg.RulesUnified
		if w.defaultsFrom > 0 && w.turns >= w.defaultsFrom {
			rules = msg.RulesDefaults
		}
	}
	o := w.runtime.Turn(program.WithDurability(context.Background(), w), &w.definition, &msg.Turn{
		Run: w.turns, Previous: w.previous, Mode: mode, Now: w.now, Deliveries: deliveries,
		Message: &msg.Message{Target: msg.Ref{Kind: "w", Key: "1"}, Handler: handler}, Workflow: new(w.header),
		State:    msg.Snapshot{Exists: true, Fields: withRequests{w.journal, w.requests}},
		BytesMax: w.bytesMax, ResultBytesMax: w.bytesMax, Facts: w.facts, Rules: rules,
	})
	if o != nil && !rules.Defaults() {
		o.Waiting = nil // No journal has this count, and the releases with those rules made none.
	}
	fmt.Fprintf(&w.trace, "%q %s\n\t%s\n", handler, describe(deliveries), describe(o))
	return o
}

// disturb does what operators, clients and a lack of memory do between two turns.
func (w *recording) disturb() {
	d := w.dice
	w.now = w.now.Add(time.Millisecond)
	w.facts = w.facts || d.oneIn(20)
	if w.forgets && d.oneIn(2) {
		w.runtime.Evict()
	}
	if w.cancels && !w.header.Cancelling && d.oneIn(5) {
		w.header.Cancelling = true
		w.arrived = append(w.arrived, msg.Delivery{Kind: msg.DeliveryCancel})
	}
	if len(w.journal) == 0 || len(w.header.Begin) > 0 {
		return
	}
	switch {
	case d.oneIn(6):
		w.ask(msg.ModeQuery, "seen", nil)
	case w.deploys && !w.header.Unfinished && d.oneIn(3):
		w.deploy()
	case d.oneIn(20):
		w.restart()
	}
}

// deploy changes the code. It accepts the differences if it can, and otherwise goes back to the old code.
func (w *recording) deploy() {
	next := w.code
	next.Block = edited(w.dice, next.Block)
	w.definition.Run = next.run
	w.runtime.Evict()
	switch o := w.ask(msg.ModeQuery, msg.HandlerCheck, nil); {
	case o.Accept != nil:
		w.header.Begin = []msg.Delivery{*o.Accept}
		w.code = next
	case o.Fault == "":
		w.code = next
	}
	w.definition.Run = w.code.run
}

// restart tries to begin a new run from a step, and reports whether it has.
func (w *recording) restart() bool {
	if w.restarts == 0 {
		return false
	}
	w.restarts--
	step := pick(w.dice, msg.FailedStep, msg.StepNumber(1+w.dice.below(len(stepsOf(w.journal))+1)))
	if h := &w.header; h.Err != nil && len(h.Err.Steps) > 0 && w.dice.oneIn(2) {
		step = pick(w.dice, h.Err.Steps...) // often a step of a compensation
	}
	options := pick(w.dice, 0, 0, msg.RestartForce, msg.RestartForce|msg.RestartDropSignals)

	// The recorded operator lets a repair drop a cancellation, and begin before a failed compensation.
	header := w.header
	header.Cancelling = false
	if header.Err != nil {
		header.Err = header.Err.WithCompensations(msg.CompensationsIntact)
	}
	cut, err := rewind.Before(step, options, &header, w.journal, w.arrived)
	if err != nil || (!options.Has(msg.RestartForce) && isRisky(&cut, step)) {
		return false
	}
	w.header = msg.Workflow{Run: w.header.Run + 1, Status: msg.WorkflowRunning, Marked: true, Begin: cut.Begin, Cancelling: cut.Cancelling,
		Seed: w.header.Seed, Callers: w.header.Callers, Hold: w.header.Hold}
	w.journal = cut.Journal
	w.arrived = nil
	w.open, w.timers = nil, nil
	return true
}

// isRisky reports whether the recorded operator leaves out a restart that it does not force.
func isRisky(cut *rewind.Cut, step msg.StepNumber) bool {
	repeats := slices.ContainsFunc(slices.Concat(cut.Repeats.Steps, cut.Repeats.Calls), func(r rewind.Repeat) bool { return r.Effect != rewind.Unanswered })
	return len(cut.Hazards) > 0 || (step == msg.FailedStep && repeats)
}

// arrive lets a partner answer, a timer fire, or a client send a signal.
func (w *recording) arrive() {
	d := w.dice
	switch {
	case d.oneIn(10) || len(w.signals) > 0 && d.oneIn(2) || len(w.open)+len(w.timers) == 0:
		signal := msg.Delivery{Kind: msg.DeliverySignal, Name: pick(d, append([]string{"a"}, w.signals...)...), Payload: text(strconv.Itoa(d.below(100)))}
		if signal.Name == "request" {
			signal.By = &msg.Origin{Request: msg.NewInvocationID(1, 1, d.source.Uint64())}
		}
		w.arrived = append(w.arrived, signal)
	case len(w.timers) > 0 && (len(w.open) == 0 || d.oneIn(3)):
		slices.SortStableFunc(w.timers, func(a, b msg.Reminder) int { return cmp.Compare(a.Due, b.Due) })
		step, _ := strconv.Atoi(w.timers[0].Name) // another name changes the hash
		w.now = max(w.now, w.timers[0].Due)
		w.timers = w.timers[1:]
		w.arrived = append(w.arrived, msg.Delivery{Kind: msg.DeliveryOutcome, Step: msg.StepNumber(step)})
	default:
		outcome := msg.Delivery{Kind: msg.DeliveryOutcome, Step: pick(d, w.open...)}
		switch d.below(16) {
		case 0, 1:
			outcome.Err = msg.Errorf("declined", "by a partner").WithImpact(msg.ImpactNone)
		case 2:
			outcome.Err = msg.Errorf(msg.CodeWouldDeadlock, "the work goes on").WithImpact(msg.ImpactOngoing)
		default:
			outcome.Payload = text(strconv.Itoa(d.below(100)))
		}
		w.close(outcome.Step)
		w.arrived = append(w.arrived, outcome)
	}
}

func (w *recording) close(step msg.StepNumber) {
	w.open = slices.DeleteFunc(w.open, func(open msg.StepNumber) bool { return open == step })
}

// takeTurn runs a turn, and records it unless a crash loses it.
func (w *recording) takeTurn() {
	var deliveries []msg.Delivery
	if !w.header.Unfinished || w.header.Yielded {
		deliveries = slices.Concat(w.header.Begin, w.arrived)
	}
	o := w.ask(msg.ModeWorkflow, msg.HandlerRun, deliveries)
	w.parked = o.Fault != ""
	if w.parked || w.forgets && w.dice.oneIn(10) {
		return
	}
	if !w.header.Unfinished || w.header.Yielded {
		w.header.Begin, w.arrived = nil, nil
	}
	w.journal = append(w.journal, entryOf(w.now, deliveries, o))
	w.previous = o.Run
	for _, d := range deliveries {
		if id := d.By.RequestID(); !id.IsZero() {
			w.requests[string(id[:])] = nil
		}
	}
	for _, id := range o.Received {
		w.requests[string(id[:])] = []byte(msg.RequestReceived)
	}
	w.applyWork(o)
	w.applyHeader(o)
}

func (w *recording) applyWork(o *msg.Outcome) {
	w.signals = o.AwaitsSignals
	w.open = append(w.open, o.Promises...)
	for _, out := range o.Sends {
		if out.Step != 0 {
			w.open = append(w.open, out.Step)
		}
	}
	for _, task := range o.Tasks {
		if !task.Silent {
			w.open = append(w.open, task.Step)
		}
	}
	if o.Lock != nil && !o.Lock.Release {
		w.open = append(w.open, o.Lock.Step)
	}
	for _, step := range o.Stop {
		w.close(step)
	}
	w.timers = slices.DeleteFunc(w.timers, func(r msg.Reminder) bool { return slices.Contains(o.Forget, r.Name) })
	w.timers = append(w.timers, o.Remind...)
}

func (w *recording) applyHeader(o *msg.Outcome) {
	h := &w.header
	h.Unfinished, h.Yielded = o.Unfinished, o.Yielded
	h.Attributes = o.Attributes
	h.Err = o.Err
	switch {
	case !o.Ended:
	case o.Err == nil:
		h.Status = msg.WorkflowCompleted
	case o.Err.Code == msg.CodeCancelled && h.Cancelling:
		h.Status = msg.WorkflowCancelled
	default:
		h.Status = msg.WorkflowFailed
	}
}

func entryOf(now msg.Time, deliveries []msg.Delivery, o *msg.Outcome) []byte {
	return msg.AppendEntry(nil, &msg.Entry{Time: now, Deliveries: deliveries, Steps: o.Steps, Draws: o.Draws, Unfinished: o.Unfinished,
		AwaitsSignals: o.AwaitsSignals, AwaitsSteps: o.AwaitsSteps, AwaitsFinish: o.AwaitsFinish, Unawaited: o.Unawaited, Rules: o.Rules, Undoing: o.Undoing})
}

func stepsOf(journal msg.Journal) []string { return workflowtest.Journal(journal).Steps() }
