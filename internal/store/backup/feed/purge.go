package feed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// silentAfter is the time without a report after which a target counts as stopped.
const silentAfter = 5 * time.Second

// Release stops keeping the log for the targets that lack data from before a time, unless they are copying.
// They get a gap. A target that is backed up regularly is never so far behind.
func (l *watchedLog) Release(before time.Time) {
	f := l.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, t := range f.registry.Targets {
		if !f.keepsFor(t) || !t.Until.Before(before) || f.holds[t.ID] != nil {
			continue
		}
		f.registry.Targets[i].Next = 0
		f.save()
		f.config.Logger.Warn("the log is no longer kept for a backup, which will have a gap: erased data has to leave it; back up more often",
			"target", t.ID)
	}
}

// keepsFor reports whether the log has files that only a target needs. The caller holds the lock.
func (f *Feed) keepsFor(t answer.BackupTarget) bool {
	return t.Next != 0 && f.config.Host.LogBytes(msg.FrameNumber(t.Next), f.trimmed) != 0
}

// Purge implements host.Purger. It takes no frame from a target, and names one that is in its way.
func (l *watchedLog) Purge(ctx context.Context, before msg.FrameNumber) error {
	err := host.Purge(ctx, l.Log, before)
	if !errors.Is(err, host.ErrPurging) {
		return err
	}

	f := l.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.registry.Targets {
		if !f.keepsFor(t) {
			continue
		}
		if f.holds[t.ID] == nil && f.config.Now().Sub(t.Seen) > silentAfter {
			return fmt.Errorf("the log is kept for the backup %s (see holdfast backup status): run that backup, or holdfast backup forget %[1]s", t.ID)
		}
		err = fmt.Errorf("%w: the backup %s has to copy the log first (see holdfast backup status)", host.ErrPurging, t.ID)
	}
	return err
}
