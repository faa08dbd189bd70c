//go:build invariants

package recovery

import (
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
)

func TestRigSeesATrimAfterAFailedPublication(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.TrimUnpublished)
	r := newPublisherRig(t, 0)
	if r.err = host.ErrFull; r.round(partition.ReasonFlush, 10) == 1 {
		t.Error("the log has all frames in spite of the bug")
	}
}
