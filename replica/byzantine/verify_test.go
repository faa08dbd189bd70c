package byzantine

// These tests take valid messages from a run, and make the lies that chance does not find.

import (
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/replica"
)

// afterTwoViews returns n3 as the leader of view 2, after a checkpoint.
func afterTwoViews(t *testing.T, r rig) *Log {
	w, add := r.calm(t)
	for view := range uint64(2) {
		add(1)
		w.Drop = func(_ replica.ID, m replica.Message) bool {
			p := m.Value.(message).Proposal
			return p != nil && p.at().View == view
		}
		add(1)
	}
	add(1)
	return logOf(w, 3)
}

func rejectsEachChange[T any](t *testing.T, value T, valid func(T) bool) {
	t.Helper()
	if !valid(value) {
		t.Fatalf("the honest %T is rejected", value)
	}
	for i := range changesOf(reflect.ValueOf(&value)) {
		changed := clone(value)
		if changesOf(reflect.ValueOf(&changed))[i](); valid(changed) {
			t.Errorf("change %d of a %T is accepted: %+v", i, value, changed)
		}
	}
}

func TestEachPartOfAMessageIsVerified(t *testing.T) {
	for _, r := range rigs[:2] {
		l := afterTwoViews(t, r)
		rejectsEachChange(t, l.offered, l.validProposal)
		rejectsEachChange(t, l.decisions[0], l.validDecision)
		rejectsEachChange(t, l.stable, l.validSnapshot)
		rejectsEachChange(t, l.change.handovers, func(h []handover) bool { return l.validNewView(h, 2) })
	}
}

func TestWellSignedLiesAreRejected(t *testing.T) {
	for _, r := range rigs[:2] {
		l := afterTwoViews(t, r)
		reports, lock := l.change.handovers, highestLock(l.change.handovers)
		propose := func(previous certificate, batch []request) bool {
			s := statement{Kind: l.firstVote(), At: Position{2, previous.slot() + 1}, Digest: digestOf("batch", batch)}
			return l.justified(proposal{certificate{Statement: s}, batch, l.change.opening, previous})
		}
		if !propose(lock.Previous, lock.Batch) {
			t.Errorf("%v: the locked batch is rejected", r)
		}
		few, usurped := clone(l.last), l.offered
		for id := range few.Signatures {
			delete(few.Signatures, id)
			break
		}
		usurped.Votes.Signatures = map[replica.ID][]byte{2: l.peers[2].votes[l.firstVote()].Signature}
		hidden := handover{Report: l.sign(statement{Kind: report, At: Position{View: 3}})}
		for name, accepted := range map[string]bool{
			"another batch in the locked slot": propose(lock.Previous, l.offered.Batch),
			"a batch before the locked slot":   propose(certificate{}, lock.Batch),
			"an entry in another node's name":  propose(l.last, []request{{Node: 1, Signature: l.config.Keys.Sign(request{Node: 1}.digest())}}),
			"too few commits":                  l.certifies(few, commit),
			"an opening as commits":            l.certifies(l.change.opening, commit),
			"a proposal of a follower":         l.validProposal(usurped),
			"too few reports":                  l.validNewView(reports[1:], 2),
			"one report many times":            l.validNewView(slices.Repeat(reports[:1], l.quorum), 2),
			"reports for an earlier view":      l.validNewView(reports, 3),
			"a lock without prepares":          !r.trusted && l.validLock(l.offered),
			"a report that hides a vote":       r.trusted && l.validHandover(hidden, 3),
			"a vote after a report":            r.trusted && l.counter.Bind(Position{2, 99}, Digest{}) != nil,
			"a second vote":                    r.trusted && l.counter.Bind(l.lock().at(), Digest{}) != nil,
			"a counter that goes back":         r.trusted && l.counter.Skip(Position{View: 2}) != nil,
		} {
			if accepted {
				t.Errorf("%v: %s is accepted", r, name)
			}
		}
	}
}

func TestOverlongBatchIsRejectedBeforeItsSignatures(t *testing.T) {
	l := afterTwoViews(t, rigs[0])
	l.config.Keys = nil // a check of a signature panics
	if l.validBatch(slices.Repeat(proposalOf(Position{0, 1}, 0).Batch, 10*pendingMax)) {
		t.Error("the batch is accepted")
	}
}
