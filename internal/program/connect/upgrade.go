package connect

import (
	"errors"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
	"github.com/holdfast-io/holdfast/internal/program/members"
)

// This file holds back the first signals of a source while a node has release 0.3.0, which sends no receipts for them.
// With Outcome.Novel, a webhook would refuse deliveries, and a startup request would wait behind a refused batch.

// checkSending returns the reason why records have to wait, or nil. It has no text while the first check runs.
func (t *turn) checkSending(rule *SourceRule) *msg.Error {
	if rule.OnConflict == conflictRenew && !t.Rules.Unified() {
		return msg.RenewTooEarly(msg.ConflictRenew)
	}
	if rule.target().sort == toService {
		return t.findCallee(rule)
	}

	c := &t.program.config
	if err := c.checkTarget(rule); err != nil || c.Members == nil || rule.target().sort != toSignal {
		return err
	}

	// Signals wait until all nodes support them. The source stores that result, and does not ask again.
	if _, found := t.fields.Entry(fieldOwn, keyUpgraded); found {
		return nil
	}
	switch err := c.Members.Poll(rollout.SourceSignals); {
	case errors.Is(err, members.ErrPending):
		return &msg.Error{Code: msg.CodeUnavailable}
	case err != nil:
		return msg.Errorf(msg.CodeUnavailable, "signals wait: %v", err)
	}
	t.Refusal = "" // it would stay for as long as a signal is open
	t.put(fieldOwn, keyUpgraded, []byte{1})
	return nil
}
