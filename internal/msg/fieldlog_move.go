package msg

import (
	"encoding/json"
	"fmt"
	"strings"
)

// This file records in the field log the moves of the data that have changed affinities.

// movesSlot has a path for each move that has changed affinities: its number, a blank, and its Move in JSON.
const movesSlot Slot = "moves"

// Move has the kinds whose affinities a move of the data has changed.
type Move []FormerAffinity

// FormerAffinity is the affinity that a kind had before a move. It is empty if the kind had none.
type FormerAffinity struct {
	Kind     string `json:"kind"`
	Affinity string `json:"affinity,omitempty"`
}

// MoveRule returns the entry that records another move.
func (l *FieldLog) MoveRule(m Move) KindRule {
	text, _ := json.Marshal(m) // texts have a JSON form
	return fieldChange{Slot: movesSlot, Added: []string{fmt.Sprintf("%06d %s", len(l.Moves()), text)}}.rule()
}

// Moves returns the recorded moves, the oldest first.
func (l *FieldLog) Moves() (moves []Move) {
	for _, path := range l.At(movesSlot, AnyTime) {
		var m Move
		if _, text, _ := strings.Cut(path, " "); json.Unmarshal([]byte(text), &m) == nil {
			moves = append(moves, m)
		}
	}
	return moves
}
