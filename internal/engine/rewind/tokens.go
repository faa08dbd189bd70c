package rewind

import "github.com/holdfast-io/holdfast/internal/msg"

// This file decides which failed steps keep their Attempt.ID when a restart repeats them.

// tokenRule judges the steps that one restart does not keep.
type tokenRule struct {
	*Ledger
	from      msg.StepNumber
	repairs   bool // the restart begins where the run has failed
	functions functionTable
}

func (l *Ledger) tokensAt(from msg.StepNumber, options msg.RestartOptions) *tokenRule {
	return &tokenRule{Ledger: l, from: from, repairs: from > 0 && from == l.FromFailed(options), functions: l.functions()}
}

// coverOf returns the cover of a step of the run's function. Nothing undoes the step of a compensation.
func (t *tokenRule) coverOf(n msg.StepNumber) Cover {
	if t.steps[n-1].undo.From > 0 {
		return Uncovered
	}
	return t.functions.covering(n).cover
}

// keptBy returns the token that a step keeps, or the zero value. After a refund, a partner would skip a charge with the
// old one. A restart from an earlier step is the operator's way to get a new one.
func (t *tokenRule) keptBy(n msg.StepNumber) msg.TaskToken {
	if (n != t.from && !t.repairs) || t.coverOf(n) >= Compensated {
		return msg.TaskToken{}
	}
	return t.steps[n-1].token
}

// effectOf returns the reason why the repeat of a step needs force, or 0.
func (t *tokenRule) effectOf(n msg.StepNumber) Effect {
	switch s := &t.steps[n-1]; {
	case s.isEffect() && s.hasSucceeded():
		return Succeeded
	case s.mayHaveEffect(), s.isActivity() && s.err.Has(msg.CodeOutcomeUnknown):
		return Possible
	case !s.hasPlainError(), t.keptBy(n).Nonce != 0:
		return 0
	case n == t.from && t.coverOf(n) == Compensated: // the compensation was registered for this very case
		return 0
	}
	return Unanswered
}

// hasPlainError reports whether an activity has ended without an answer that rules out its effect.
func (s *ledgerStep) hasPlainError() bool {
	isPlain := func(e *msg.Error) bool { return e != nil && (e.Code == msg.CodeFailed || e.Code == msg.CodePanic) }
	if !s.isActivity() || s.err == nil {
		return false
	}
	if s.err.Stored { // A declared refusal is an answer. The plain error of an update says nothing about the activity's earlier work.
		return isPlain(s.err)
	}
	return isPlain(s.err) || s.err.OnlySeemsAnswer() || (s.err.Class.InvitesRetry() && s.retries != nil && isPlain(s.retries.Err))
}

// offers returns msg.Restart.Tokens.
func (t *tokenRule) offers() (list []msg.KeptToken) {
	// The new run finds a token by the hash of its step, so equal steps before the last one that keeps a token get an entry, too.
	last := map[msg.Fingerprint]msg.StepNumber{}
	for n := t.from; int(n) <= len(t.steps); n++ {
		if t.keptBy(n).Nonce != 0 {
			last[t.steps[n-1].hash] = n
		}
	}

	for n := t.from; int(n) <= len(t.steps); n++ {
		if s := &t.steps[n-1]; n <= last[s.hash] {
			list = append(list, msg.KeptToken{Step: n, Name: s.name, Hash: s.hash, Token: t.keptBy(n)})
		}
	}
	return list
}

// noteToken notes the token in the error, or nil, of a step. A child's token belongs to one of the child's own steps.
func (s *ledgerStep) noteToken(err *msg.Error) {
	if err != nil && s.isActivity() {
		s.token = err.Token
	}
}
