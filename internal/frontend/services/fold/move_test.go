package fold

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func moveOf(run msg.Index, deployment string, protocol int) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliverySignal, Name: invoke.RunBatch, Payload: invoke.Move(own, run, deployment, protocol).Payload}
}

func TestMoveSupersedesTheAttemptAndKeepsJournalAndProtocol(t *testing.T) {
	r := entered(t)
	old := r.begin()
	r.turn(old.batch(sideEffect(1)))
	r.turn(moveOf(r.header.Run-1, "dp_stale", 7)).made("")
	old.hears()

	r.turn(moveOf(r.header.Run, "dp_next", 5)).made("")
	equal(t, old.Observe(r.watched()), ErrSuperseded)
	r.turn(old.batch(proposal(1, "4"))).made("local") // it was on its way
	r.turn(moveOf(r.header.Run, "dp_last", 6)).made("")
	equal(t, msg.HeaderOf(r.last.Attributes, invoke.AttributeDeployment), `"dp_last"`)

	next := r.begin()
	equal(t, next.Deployment, "dp_last")
	equal(t, next.Protocol, 5)
	equal(t, len(next.Journal), 3)
}

// Release 0.4.0 skips the field that marks a move. Its fold must have the same batches and steps.
func TestMoveWithoutItsMarkIsIgnored(t *testing.T) {
	r := start(t, invoke.SortExclusive, "k") // it has no task and no batch, which is nearest to a move
	d := moveOf(r.header.Run, "dp_next", 5)
	b, err := invoke.DecodeBatch(d.Payload.Body)
	equal(t, err, nil)
	b.Moves = false
	d.Payload = b.Payload()
	r.turn(d).made("")
	equal(t, r.fold.batches, 0)
}
