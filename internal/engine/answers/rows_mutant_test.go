//go:build invariants

package answers

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestTwinTablesFindRevivedAnswers(t *testing.T) {
	defer invariant.Plant(invariant.None)
	if invariant.Plant(invariant.ReviveAnswers); differenceOfRows(0) == nil {
		t.Error("the tables are equal in spite of the bug")
	}
}
