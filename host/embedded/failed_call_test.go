package embedded

import (
	"errors"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// failOnce lets the first operation that matches fail.
func failOnce(disk *simdisk.Disk, matches func(simdisk.Op) bool) {
	failed := false
	disk.Intercept(func(op simdisk.Op) (fault simdisk.Fault) {
		if !failed && matches(op) {
			failed = true
			fault.Err = syscall.EIO
		}
		return fault
	})
}

func TestTrimGoesOnAfterAFailedSyncOfItsDirectory(t *testing.T) {
	disk := simdisk.NewDisk(1)
	config := simulatedConfig(disk)
	config.Logger = slog.New(slog.DiscardHandler)
	h := mustOpenHost(t, config)
	appendFrames(t, h, 40, 1000)

	failOnce(disk, func(op simdisk.Op) bool { return op.Kind == simdisk.OpSyncDir })
	must(t, h.log.Trim(40))
	if len(h.log.segments) == 1 {
		t.Fatal("got one segment, want more after the failure")
	}

	must(t, h.log.Trim(40))
	if got := len(h.log.segments); got != 1 {
		t.Errorf("got %d segments after the next trim, want 1", got)
	}
	mustClose(t, h)
}

// Without its marks, a start cannot tell that the log has lost frames.
func TestStartFailsIfItCannotReadTheMarks(t *testing.T) {
	for _, kind := range []simdisk.OpKind{simdisk.OpOpen, simdisk.OpRead, simdisk.OpSize} {
		disk := simulatedDirectory(t, true)
		failOnce(disk, func(op simdisk.Op) bool { return op.Kind == kind && filepath.Base(op.Name) == marksName })

		h, err := Open(simulatedConfig(disk))
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("%v: got %v, want the error of the disk", kind, err)
		}
		if err == nil {
			mustClose(t, h)
		}
	}
}
