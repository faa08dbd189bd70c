package world

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

func TestFullDiskExcusesAStartOnlyWhileThereAreFaults(t *testing.T) {
	for _, err := range []error{host.ErrFull, fmt.Errorf("%w: %w", host.ErrPoisoned, host.ErrFull)} {
		for _, calm := range []bool{false, true} {
			if got := (&World{calm: calm}).excused(err, 0); got == calm {
				t.Errorf("%v in a world that is calm: %v: got an excuse: %v, want %v", err, calm, got, !calm)
			}
		}
	}
}
