package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a delayed signal reaches no later run if its own run is called off, and survives any other end.
// Method: version 1 of run w awaits a signal, which is sent with a delay. Version 2 awaits one, too.

const calledOffReason = "before the signal was due"

func delayedPing(text string, after time.Duration) msg.Request {
	return msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: "ping", Payload: body(text), NotBefore: startTime.Add(after)}
}

func secondVersion(policy msg.ConflictPolicy) msg.Request {
	return msg.Request{Operation: msg.OperationSubmit, Target: flowRef("w"), Handler: msg.HandlerRun, OnConflict: policy,
		Payload: script(awaitPing, action{Do: "gather"})}
}

var waysToCallOff = map[string]msg.Request{
	"cancellation": {Operation: msg.OperationCancel, Target: flowRef("w")},
	"termination":  {Operation: msg.OperationTerminate, Target: flowRef("w")},
	"replacement":  secondVersion(msg.ConflictReplace),
}

func TestDelayedSignalEndsWithARunThatIsCalledOff(t *testing.T) {
	for name, end := range waysToCallOff {
		t.Run(name, func(t *testing.T) {
			crashAfterEachRecord(t, plainFlowRig, func(t *testing.T, r *rig) {
				r.submitOnce("w", awaitPing)
				r.untilAnswered(delayedPing("approved", time.Hour), "approval")

				for range 2 { // a rig replies even if the crash has lost the later records of a request
					r.untilAnswered(end, "end")
				}
				if end.Operation != msg.OperationSubmit {
					r.untilAnswered(secondVersion(msg.ConflictRejectIfOpen), "second")
				}

				letters := r.wantBuried(calledOffReason, "approved")
				r.advance(2 * time.Hour)
				r.wantStatus("w", "running")
				want(t, r.redeliverLetter(letters[0]), "")
				r.wantCompleted("w", "approved")
			})
		})
	}
}

func TestDelayedSignalOnDiskEndsWithoutABlockingRead(t *testing.T) {
	for name, end := range waysToCallOff {
		t.Run(name, func(t *testing.T) {
			r := plainFlowRig(t)
			r.submitFlow("w", awaitPing)
			signal := r.call(delayedPing("approved", time.Hour)).Invocation
			r.saveAll()
			r.restart(nil)
			before := r.stats().BlockingReads

			want(t, r.call(end), "")

			wantText(t, "blocking reads", "0", r.stats().BlockingReads-before)
			r.wantBuried(calledOffReason, "approved")
			want(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: signal}), msg.CodeConflict)
			r.sameAfterReplay()
		})
	}
}

func TestDelayedSignalEndsWithACancelledRunThatCompletes(t *testing.T) {
	r := plainFlowRig(t)
	r.submitFlow("w", awaitPing)
	signal := r.call(delayedPing("approved", time.Hour)).Invocation
	result := r.request(msg.Request{Operation: msg.OperationResult, Invocation: signal, Wait: true})

	r.together(func() { want(t, r.operate(msg.OperationCancel, "w"), "") })

	r.wantCompleted("w", "go")
	r.wantBuried(calledOffReason, "approved")
	want(t, result.reply(t), msg.CodeConflict)
}

func TestManyDelayedSignalsEndInParts(t *testing.T) {
	for name, end := range waysToCallOff {
		t.Run(name, func(t *testing.T) {
			r := plainFlowRig(t)
			r.submitFlow("w", awaitPing)
			var texts []string
			for n := range partLettersMax + 5 {
				texts = append(texts, fmt.Sprintf("%03d", n))
				want(t, r.call(delayedPing(texts[n], time.Hour)), "")
			}

			r.crashAfter = 1
			for range 2 {
				r.untilAnswered(end, "end")
			}

			r.wantBuried(calledOffReason, texts...)
			r.sameAfterReplay()
		})
	}
}

func TestDelayedSignalReachesTheRunForWhichItIsMeant(t *testing.T) {
	later := secondVersion(msg.ConflictReplace)
	later.NotBefore = startTime.Add(30 * time.Minute)
	for name, meanwhile := range map[string]func(*rig){
		"a restart": func(r *rig) { want(r.t, r.operate(msg.OperationRestart, "w"), "") },
		"the successor of a completed run": func(r *rig) {
			want(r.t, r.signal("w", "first"), "")
			want(r.t, r.call(secondVersion(msg.ConflictRejectIfOpen)), "")
		},
		"a delayed start that replaces the run": func(r *rig) { want(r.t, r.call(later), "") },
		"a delayed start after a termination": func(r *rig) {
			want(r.t, r.call(later), "")
			want(r.t, r.call(delayedPing("too early", 10*time.Minute)), "")
			want(r.t, r.operate(msg.OperationTerminate, "w"), "")
			r.wantBuried(calledOffReason, "too early")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := plainFlowRig(t)
			r.submitFlow("w", awaitPing)
			want(t, r.call(delayedPing("approved", time.Hour)), "")

			meanwhile(r)
			r.advance(2 * time.Hour)

			r.wantCompleted("w", "approved")
		})
	}
}

func TestDelayedSignalReachesTheRetryOfAFailedRun(t *testing.T) {
	r := plainFlowRig(t)
	want(t, r.call(delayedPing("approved", time.Hour)), "")
	r.submitFlow("w", action{Do: "fail"})

	want(t, r.call(secondVersion(msg.ConflictRenewIfFailed)), "")
	r.advance(2 * time.Hour)

	r.wantCompleted("w", "approved")
}

func TestDelayedStartingSignalOutlastsATermination(t *testing.T) {
	starting := flow
	starting.Handlers = append(slices.Clone(flow.Handlers), msg.Handler{Name: "wake", Mode: msg.ModeSignal, StartsRun: true})
	r := newRig(t, 1, Limits{}, starting)
	r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{} }
	r.submitFlow("w")
	wake := delayedPing("next", time.Hour)
	wake.Handler = "wake"
	want(t, r.call(wake), "")

	want(t, r.operate(msg.OperationTerminate, "w"), "")
	r.advance(2 * time.Hour)

	r.wantBuried("")
	r.wantStatus("w", "running")
}
