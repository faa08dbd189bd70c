package vet

import (
	"slices"
	"testing"
)

// Tests of the tables themselves: a name that is misspelt, or that a release of
// Go has removed, would silently find nothing.

func TestEveryRuleHasOneRankAndAdvice(t *testing.T) {
	for i, r := range ranked {
		if r.rank() != i {
			t.Errorf("rule %s is ranked %d and %d", r.name, r.rank(), i)
		}
		if r.name == "" || r.effect == "" || r.use == "" && r.turn == "" {
			t.Errorf("rule %d lacks a word: %+v", i, r)
		}
	}
	for path, entries := range functions {
		for _, e := range entries {
			if !slices.Contains(ranked, e.rule) {
				t.Errorf("%s: rule %s is not ranked", path, e.rule.name)
			}
		}
	}
	for name, r := range variables {
		if !slices.Contains(ranked, r) {
			t.Errorf("%s: rule %s is not ranked", name, r.name)
		}
	}
}

// Only rules about waiting and differing results apply across packages. Otherwise
// callers would be blamed for the internals of a library.
func TestLocksOrderAndOutputInALibraryAreNotReported(t *testing.T) {
	for _, r := range ranked {
		own := slices.Contains([]*rule{once, lock, thread, variable, order, output}, r)
		if r.travels == own {
			t.Errorf("rule %s travels: %t, want %t", r.name, r.travels, !own)
		}
	}
}
