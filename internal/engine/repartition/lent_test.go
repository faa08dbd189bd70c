package repartition

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a move keeps the order in which a child gives its lent keys back, passes them on and requests them.

// The runs of familyTurn.
const (
	lender   = "lender"
	borrower = "borrower"
)

// lastLock is the step in which the borrower locks its keys for good.
const lastLock = 7

// familyTurn is the program of a run that locks three accounts and starts a child. The child locks them, too, and gives them
// back for an activity, several times. Then it waits for a restart, and ends.
func familyTurn(t *msg.Turn) *msg.Outcome {
	d := t.Deliveries[len(t.Deliveries)-1]
	next, lends := d.Step+1, t.Message.Target.Key == lender
	switch {
	case d.Kind == msg.DeliveryRestart, lends && next == 3:
		return &msg.Outcome{Ended: true}
	case lends && next == 2:
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: flow(borrower), Handler: msg.HandlerRun, Step: next, Hold: true}}}
	case next > lastLock:
		return &msg.Outcome{}
	case next%2 == 0:
		return &msg.Outcome{Steps: []msg.Step{{Kind: msg.StepActivity}}, Tasks: []msg.Task{{Step: next, Activity: "work"}}, Lock: &msg.LockKeys{Release: true}}
	}
	keys := []msg.LockKey{{Ref: account("a")}, {Ref: account("b")}, {Ref: account("c")}}
	return &msg.Outcome{Steps: []msg.Step{{Kind: msg.StepLock}}, Lock: &msg.LockKeys{Step: next, Keys: keys}}
}

func (r *rig) wantLocked(want int, seed uint64) {
	r.Helper()
	got := 0
	for _, p := range r.partitions {
		got += p.Stats().Locked
	}
	if got != want {
		r.Fatalf("seed %d: %d keys are locked, want %d", seed, got, want)
	}
}

func TestChildHasItsLentKeysAfterAMove(t *testing.T) {
	for seed := range uint64(120) {
		r := newRig(t, seed, 4)
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flow(lender), Handler: msg.HandlerRun})
		r.work(20 + int(seed))
		r.move(1 + int(seed%5))
		r.work(400)
		r.wantLocked(6, seed)
	}
}

func TestRestartedChildReleasesItsLentKeysAfterAMove(t *testing.T) {
	for seed := range uint64(40) {
		r := newRig(t, seed, 4)
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flow(lender), Handler: msg.HandlerRun})
		r.work(400)
		restart := r.request(msg.Request{Operation: msg.OperationRestart, Target: flow(borrower), Steps: []msg.StepNumber{lastLock + 1}, Restart: msg.RestartForce})
		if restart.reply == nil || restart.reply.Err != nil {
			t.Fatalf("seed %d: got %+v, want a restart", seed, restart.reply)
		}
		r.work(int(seed % 7))
		r.move(2 + int(seed%6))
		r.work(200)
		r.wantLocked(0, seed)
	}
}

func TestRestartedChildIsRevokedAfterAMove(t *testing.T) {
	for seed := range uint64(60) {
		r := newRig(t, seed, 4)
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flow(lender), Handler: msg.HandlerRun})
		r.work(400)
		r.request(msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: flow(borrower)})
		r.work(int(seed))
		r.move(2 + int(seed%6))
		r.work(800)
		r.wantLocked(6, seed)
		revoked := 0
		for _, p := range r.partitions {
			for _, k := range p.Tables().Locks.Locks("", 0) {
				revoked += len(k.Revoked())
			}
		}
		if revoked != 3 {
			t.Fatalf("seed %d: the first run is revoked at %d keys, want 3", seed, revoked)
		}
	}
}
