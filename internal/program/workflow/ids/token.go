package ids

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file gives a step that a restart repeats the token that it had when it failed.

// KeptToken returns the token that a restart offers to an activity or a local step. Each of them must ask once, also
// in a replay, because an offer serves one step.
func (s *Source) KeptToken(number msg.StepNumber, step *msg.Step) (msg.TaskToken, bool) {
	if s.draws == nil || len(s.draws.tokens) == 0 {
		return msg.TaskToken{}, false
	}

	// Mended code may change the step's input. Without strands, its number and name still identify it. With them,
	// the step of another strand may get there first, and its partner would skip it as a repeat.
	offers := s.draws.tokens
	at := slices.IndexFunc(offers, func(k msg.KeptToken) bool { return k.Hash == step.Hash })
	if at < 0 && !s.branched {
		at = slices.IndexFunc(offers, func(k msg.KeptToken) bool { return k.Step == number && k.Name == step.Name })
	}
	if at < 0 {
		return msg.TaskToken{}, false
	}

	token := offers[at].Token
	s.draws.tokens = slices.Delete(offers, at, at+1)
	return token, token.Nonce != 0
}

// TaskToken returns the token of the activity of a step.
func (s *Source) TaskToken(run msg.Index, number msg.StepNumber, step *msg.Step) msg.TaskToken {
	if token, ok := s.KeptToken(number, step); ok {
		return token
	}
	return msg.TaskToken{Nonce: s.TaskNonce(run, step), Step: number}
}
