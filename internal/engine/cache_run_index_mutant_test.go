//go:build invariants

package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

func TestCheckOfTheIndexFindsADeletedRun(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.KeepRunRows)
	if _, err := CheckRunIndex(expiredRun(t)); err == nil {
		t.Errorf("got no error in spite of the bug %q", invariant.KeepRunRows)
	}
}
