package recovery

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Enter does the format conversion of each log group, between acquiring its log and its first record. Afterwards, the
// group has rows and at least msg.FormatServedMin. After an error, the group must not be served.
//
// Enter calls load between the conversion and the raise. Load recovers the partitions and checks the program, so that
// a program which does not fit the data leaves its format alone.
func Enter(ctx context.Context, c Conversion, load func() error) error {
	if host.FilesOf(c.Host) == nil {
		return fmt.Errorf("%w: host %q has no files: give its wrapper the method Files", host.ErrIncompatible, c.Host.Capabilities().Name)
	}

	// The number of the format cannot tell: a cluster's tables may have it while a group still has checkpoints.
	hasRows, err := HasRows(c.Host)
	if err != nil {
		return fmt.Errorf("read the manifest: %w", err)
	}
	if !hasRows {
		err := Convert(ctx, c)
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, host.ErrFull) {
			return fmt.Errorf("convert the data: %w; a conversion needs room for a second copy of the state", err)
		}
		if err != nil {
			return fmt.Errorf("convert the data: %w", err)
		}
	}

	if err := load(); err != nil {
		return err
	}
	return raiseToServed(ctx, c.Host)
}

// raiseToServed gives the data the oldest format that this release writes.
func raiseToServed(ctx context.Context, h host.Host) error {
	if err := host.Raise(ctx, h, msg.FormatServedMin); err != nil {
		return fmt.Errorf("raise the data to format %d: %w", msg.FormatServedMin, err)
	}
	return nil
}
