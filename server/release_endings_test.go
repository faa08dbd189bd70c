//go:build integration

package server

import (
	"errors"
	"maps"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// These runs of the slipway are in the middle of their endings: each function has returned, and the run still waits
// for something. Never change what they store or ask for.

// slipwayEnding has the code of a run, the way to its wait, and its end.
type slipwayEnding struct {
	code   fittingLeg
	locked bool

	after   string // the note that the writer waits for, without the run's id
	trigger string // what the writer posts to the run then, if anything
	shows   string // a text in the history of the waiting run

	signalled []string // the runs that need a signal, each without this run's id
	status    string
	rack      []string // the crates that the run stows, in order
	activity  activityFate
}

// activityFate is activityKept if an activity has another attempt after the data was opened. Zero means no check.
type activityFate int

const (
	activityKept activityFate = iota + 1
	activityStopped
)

const (
	bySignal = "signal"
	byCancel = "cancel"
)

var slipwayEndings = map[string]slipwayEnding{
	"compensating": {code: (*fitting).compensate, after: " attempt", shows: "caulk",
		status: "failed", rack: []string{"undone first", "undone", "clean"}, activity: activityKept},
	"cleaning": {code: (*fitting).cleanSlowly, after: " waits",
		signalled: []string{""}, status: "completed", rack: []string{"clean"}},
	"dropping": {code: (*fitting).dropStart, after: " waits", trigger: byCancel, shows: "cancelled start",
		signalled: []string{""}, status: "cancelled", rack: []string{"cancelled", "undone", "clean"}, activity: activityStopped},
	"keeping": {code: (*fitting).keepChild, after: "-idle waits",
		signalled: []string{"-idle"}, status: "completed", rack: []string{"clean"}},
	"keeping-late": {code: (*fitting).keepLateChild, after: "-idle waits", shows: "await late children",
		signalled: []string{"-idle"}, status: "completed", rack: []string{"done"}},
	"failing": {code: (*fitting).failDuringAttempt, after: " attempt", trigger: bySignal, shows: "stop unfinished work",
		status: "failed", rack: []string{"undone", "clean"}, activity: activityStopped},
	"cancelling": {code: (*fitting).failDuringAttempt, after: " attempt", trigger: byCancel, shows: "stop unfinished work",
		status: "cancelled", rack: []string{"undone", "clean"}, activity: activityStopped},
	"orphaning": {code: (*fitting).failDuringChild, after: "-slow-to-stop waits", trigger: bySignal, shows: "stop unfinished work",
		signalled: []string{"-slow-to-stop"}, status: "failed", rack: []string{"undone", "clean"}},
	"stopping": {code: (*fitting).cleanAfterStop, after: " attempt", trigger: bySignal, shows: `"kind":"cancel"`,
		status: "completed", rack: []string{"clean"}, activity: activityStopped},
	"tailing": {code: (*fitting).tailAfterStop, after: " attempt", trigger: bySignal, shows: "await stopped attempts",
		status: "completed", rack: []string{"tail"}, activity: activityStopped},

	"held-loser": {code: (*fitting).leaveLoser, locked: true, after: " attempt", shows: "clean",
		status: "completed", rack: []string{"sent", "clean"}, activity: activityKept},
	"held-late": {code: (*fitting).leaveLateStep, locked: true, after: " attempt", shows: "await late steps",
		status: "completed", activity: activityKept},
	"held-cancelled": {code: (*fitting).leaveAttempt, locked: true, after: " attempt", trigger: byCancel, shows: "stop awaited work",
		status: "completed", activity: activityStopped},
	"held-failing": {code: (*fitting).failDuringAttempt, locked: true, after: " attempt", trigger: bySignal, shows: "stop unfinished work",
		status: "failed", rack: []string{"undone", "clean"}, activity: activityStopped},
	// The retry of its activity and the limit of its wait are both overdue, so either may come first.
	"held-leftover": {code: (*fitting).leaveWorkOfCleanup, locked: true, after: " waits", trigger: byCancel, shows: "limit leftover work",
		status: "cancelled", rack: []string{"undone", "clean"}},
	"held-lending": {code: (*fitting).lend, locked: true, after: "-first waits", trigger: bySignal, shows: "KEY-held-lending-second",
		signalled: []string{"-second", "-first"}, status: "completed", rack: []string{"sent", "KEY-held-lending-first", "left", "KEY-held-lending-second", "left"}},
}

// unifiedEndings have the differences of runs whose functions have returned under the rules of format 7.
var unifiedEndings = map[string]func(*slipwayEnding){
	"dropping":       func(e *slipwayEnding) { e.shows = "stow" },
	"keeping-late":   func(e *slipwayEnding) { e.shows = "KEY-keeping-late-idle" },
	"tailing":        func(e *slipwayEnding) { e.shows = "stop unfinished work" },
	"held-late":      func(e *slipwayEnding) { e.shows = "caulk" },
	"held-cancelled": func(e *slipwayEnding) { e.shows = "stop unfinished work" },
	"held-leftover":  func(e *slipwayEnding) { e.shows = `"kind":"timer"` },
	// A loser now has a limit too, which is as overdue as its retry.
	"held-loser": func(e *slipwayEnding) { e.activity = 0 },
}

// endings returns the endings as the data of this pier has them.
func (p *pier) endings() map[string]slipwayEnding {
	if !p.hasJetty {
		return slipwayEndings
	}
	endings := maps.Clone(slipwayEndings)
	for leg, change := range unifiedEndings {
		e := endings[leg]
		change(&e)
		endings[leg] = e
	}
	return endings
}

func (e slipwayEnding) workflow() string {
	if e.locked {
		return "drydock"
	}
	return "refit"
}

// register adds a compensation and a cleanup, which show in the run's rack.
func (f *fitting) register(ctx *holdfast.WorkflowContext) {
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { return f.stow(ctx, "clean") })
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return f.stow(ctx, "undone") })
}

func (f *fitting) compensate(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := f.startCaulk(ctx, "").Await(ctx)
		return err
	})
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return f.stow(ctx, "undone first") })
	return errLost.Withf("rotten")
}

func (f *fitting) cleanSlowly(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	ctx.Cleanup(f.wait)
	return nil
}

func (f *fitting) cleanAfterCancel(ctx *holdfast.WorkflowContext) error {
	return errors.Join(f.cleanSlowly(ctx), f.wait(ctx))
}

// dropStart ignores its cancellation. The run is cancelled all the same, because a start was refused.
func (f *fitting) dropStart(ctx *holdfast.WorkflowContext) error {
	_ = f.cleanAfterCancel(ctx)
	_, err := holdfast.Select(ctx, f.startCaulk(ctx, ""))
	f.startChild(ctx, "idle", holdfast.OnParentClose(holdfast.WaitForChild))
	return f.stow(ctx.WithoutCancel(), failureCode(holdfast.None, err))
}

func (f *fitting) keepChild(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	f.startChild(ctx, "idle", holdfast.OnParentClose(holdfast.WaitForChild))
	return nil
}

// duringNextWait runs work in a strand, as soon as the caller waits.
func duringNextWait(ctx *holdfast.WorkflowContext, work func(*holdfast.WorkflowContext)) {
	holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		_, err := holdfast.When(ctx, func() bool { return true }).Await(ctx)
		work(ctx)
		return holdfast.None, err
	})
}

func (f *fitting) keepLateChild(ctx *holdfast.WorkflowContext) error {
	err := f.stow(ctx, "done")
	kept := holdfast.OnParentClose(holdfast.WaitForChild)
	f.startChild(ctx, "prompt", kept)
	duringNextWait(ctx, func(ctx *holdfast.WorkflowContext) { f.startChild(ctx, "idle", kept) })
	return err
}

// failDuringAttempt has a strand whose next step must never begin.
func (f *fitting) failDuringAttempt(ctx *holdfast.WorkflowContext) error {
	holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
		id, err := f.startCaulk(ctx, stubborn).Await(ctx)
		return id, errors.Join(err, f.stow(ctx, "halted"))
	})
	return f.failAtSignal(ctx)
}

func (f *fitting) failDuringChild(ctx *holdfast.WorkflowContext) error {
	f.startChild(ctx, "slow-to-stop")
	return f.failAtSignal(ctx)
}

func (f *fitting) failAtSignal(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	if err := f.wait(ctx); err != nil {
		return err
	}
	return errLost.Withf("rotten")
}

func (f *fitting) stopAttempt(ctx *holdfast.WorkflowContext) error {
	scope, stop := ctx.WithCancel()
	defer stop()
	f.startCaulk(scope, stubborn)
	return f.wait(ctx)
}

func (f *fitting) cleanAfterStop(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	return f.stopAttempt(ctx)
}

// tailAfterStop passes its values on to a run that returns them.
func (f *fitting) tailAfterStop(ctx *holdfast.WorkflowContext) error {
	if err := f.stopAttempt(ctx); err != nil {
		return err
	}
	_, err := handOver.Tail(ctx, f.name(), f.book)
	return err
}

func (f *fitting) leaveLoser(ctx *holdfast.WorkflowContext) error {
	f.register(ctx)
	_, err := holdfast.Select(ctx, f.startCaulk(ctx, ""), wrap.Start(ctx, crateOf("winner")))
	stow.Send(ctx, f.name(), crateOf("sent"))
	return err
}

func (f *fitting) leaveLateStep(ctx *holdfast.WorkflowContext) error {
	wrap.Start(ctx, crateOf("early"))
	duringNextWait(ctx, func(ctx *holdfast.WorkflowContext) { f.startCaulk(ctx, "") })
	return nil
}

func (f *fitting) leaveAttempt(ctx *holdfast.WorkflowContext) error {
	f.startCaulk(ctx, stubborn)
	return nil
}

func (f *fitting) leaveWorkOfCleanup(ctx *holdfast.WorkflowContext) error {
	ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
		f.startCaulk(ctx, "")
		return nil
	})
	return f.failAtSignal(ctx)
}

// lend starts two children that need its key. The first waits for a message under the lock, and the second for the first.
func (f *fitting) lend(ctx *holdfast.WorkflowContext) error {
	borrower := itinerary{f.Key, "borrower", f.Cargo}
	stow.Send(ctx, f.name(), crateOf("sent"))
	drydock.Start(ctx, f.name()+"-first", borrower)
	err := f.wait(ctx)
	drydock.Start(ctx, f.name()+"-second", borrower)
	return err
}

// borrow has an effect before it waits, or it would let its sibling go first.
func (f *fitting) borrow(ctx *holdfast.WorkflowContext) error {
	_, entered := stow.Call(ctx, f.Cargo, crateOf(ctx.ID()))
	waited := f.wait(ctx)
	_, left := stow.Call(ctx, f.Cargo, crateOf("left"))
	return errors.Join(entered, waited, left)
}

// fillEndings brings each run to its wait, and leaves a message behind each lock.
func (v stevedore) fillEndings() {
	v.t.Helper()
	for leg, e := range v.pier.endings() {
		v.startFitting(e.workflow(), leg)
	}
	for leg, e := range v.pier.endings() {
		v.awaitNotes(leg + e.after)
		if e.locked {
			v.do("POST entities/rack/KEY-"+leg+"/stow/send", crateText("behind"), "KEY-behind-"+leg)
		}
	}
	for leg, e := range v.pier.endings() {
		switch e.trigger {
		case bySignal:
			v.refloat(e.workflow(), leg, "return")
		case byCancel:
			v.do("POST workflows/"+e.workflow()+"/KEY-"+leg+"/cancel", "", "KEY-cancel-"+leg)
		}
	}
	for leg, e := range v.pier.endings() {
		v.await("workflows/"+e.workflow()+"/KEY-"+leg+"/history", e.shows)
	}
}

// wantEndingsOpen fails if a run has got past the wait that the data is meant to have.
func (v stevedore) wantEndingsOpen() {
	v.t.Helper()
	for leg, e := range v.pier.endings() {
		if got := v.do("GET workflows/"+e.workflow()+"/KEY-"+leg, "", ""); strings.Contains(got, `"status":"`+e.status+`"`) {
			v.t.Errorf("%s has ended before the data was taken: %s", leg, got)
		}
	}
}

func (v stevedore) finishEndings() {
	v.t.Helper()
	for leg, e := range v.pier.endings() {
		for _, run := range e.signalled {
			v.refloat(e.workflow(), leg+run, "end")
		}
	}
	for leg, e := range v.pier.endings() {
		v.wantEnding(leg, e)
	}
	v.wantFitted("refit", "keeping-idle", nil)
	v.wantFitted("refit", "keeping-late-idle", nil)
	v.await("workflows/refit/KEY-orphaning-slow-to-stop", `"status":"cancelled"`)
	v.wantRack("orphaning-slow-to-stop", "undone", "clean")
}

func (v stevedore) wantEnding(leg string, e slipwayEnding) {
	v.t.Helper()
	run := "workflows/" + e.workflow() + "/KEY-" + leg
	v.await(run, `"status":"`+e.status+`"`)
	switch e.status {
	case "completed":
		v.wantFitted(e.workflow(), leg, nil)
	case "failed":
		v.await(run, `"code":"lost","message":"rotten"`)
	}
	if e.activity != 0 {
		v.wantCaulked(leg, e.activity == activityKept)
	}
	if e.locked {
		e.rack = append(e.rack, "behind")
	}
	v.wantRack(leg, e.rack...)
}
