package host

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// ErrPurging reports a purge that needs more time, another frame, or a later trim.
var ErrPurging = errors.New("old files are being removed")

// Purger is a Log whose storage may keep the bytes of trimmed frames and of removed files.
type Purger interface {
	// Purge returns nil when no copy of the storage has a byte of a frame below a number, or of a file that
	// was removed. It removes only frames that Trim has allowed. Until then it returns ErrPurging, and the
	// caller appends a frame, trims the log, and repeats the call. Other errors name an obstacle.
	//
	// Purge may run beside all other methods of the Log, but not beside a writer of Snapshots.
	Purge(ctx context.Context, before msg.FrameNumber) error
}

// Purge calls the method of a Purger. It returns nil for another log.
func Purge(ctx context.Context, log Log, before msg.FrameNumber) error {
	if p, ok := log.(Purger); ok {
		return p.Purge(ctx, before)
	}
	return nil
}
