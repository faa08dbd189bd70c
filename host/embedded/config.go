package embedded

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// Defaults and bounds. docs/design/data-directory.md explains the sizes.
const (
	// frameBytesMaxDefault is twice the largest record.
	frameBytesMaxDefault = 16 << 20
	// segmentBytesDefault is a compromise: a larger segment is created less often,
	// which takes two syncs, but a start reads all of the last one (about 30 ms).
	segmentBytesDefault = 64 << 20
	// firstSegmentBytesDefault keeps the first start short and an idle directory
	// small: 1 MiB, and 16 MiB for the spare file.
	firstSegmentBytesDefault = 1 << 20
	// lockWaitDefault is longer than a restart takes: when a supervisor starts the new
	// process, the old one may still be stopping.
	lockWaitDefault = 5 * time.Second
	// partitionsMax is the limit of the whole system.
	partitionsMax = 1024
)

// Config configures a Host. Dir and Identity are required; all other fields have
// defaults.
type Config struct {
	// Dir is the data directory. Open creates it if it does not exist.
	Dir string
	// Identity must equal the identity with which the directory was created.
	Identity host.Identity

	// FrameBytesMax is the largest payload of a frame; default 16 MiB.
	FrameBytesMax int
	// SegmentBytes is the size of a log segment; default 64 MiB. The first segments
	// are smaller, but each except the first of a start has room for the largest frame.
	SegmentBytes int64
	// FirstSegmentBytes is the size of the first segment of each start; default 1 MiB.
	FirstSegmentBytes int64

	// AcceptLoss allows Open to continue without frames at the end of the log. It must
	// equal the range in the *host.LossError of an earlier Open.
	AcceptLoss host.Loss

	// LockWait is how long Open waits for another process to close the directory;
	// default 5 s. If it is negative, Open does not wait.
	LockWait time.Duration

	// InheritOwner gives each file that root creates the owner of its directory, so that a tool which
	// root runs on existing data does not lock the server out. It has no effect if FS is set.
	InheritOwner bool

	// Logger gets the failures of work in the background; default slog.Default().
	Logger *slog.Logger

	// FS is the file system; default the machine's.
	FS FS
	// Random is the source of salts; default crypto/rand.
	Random io.Reader
	// Now is the clock for retries on a full disk; default time.Now.
	Now func() time.Time
	// Background runs work beside the caller; default in a new goroutine. It may also
	// run the work before it returns.
	Background func(work func())

	copied      bool        // see OpenCopy
	first       *host.Frame // of a new copy; may be nil
	systemClock bool        // Now is time.Now
}

// withDefaults returns the configuration with all defaults applied.
func (c Config) withDefaults() Config {
	if c.FrameBytesMax == 0 {
		c.FrameBytesMax = frameBytesMaxDefault
	}
	if c.SegmentBytes == 0 {
		c.SegmentBytes = segmentBytesDefault
	}
	if c.FirstSegmentBytes == 0 {
		c.FirstSegmentBytes = min(firstSegmentBytesDefault, c.SegmentBytes)
	}
	if c.LockWait == 0 {
		c.LockWait = lockWaitDefault
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.FS == nil {
		c.FS = osFS{}
		if c.InheritOwner && os.Geteuid() == 0 {
			c.FS = inheritingFS{}
		}
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	if c.Now == nil {
		c.Now, c.systemClock = time.Now, true
	}
	if c.Background == nil {
		c.Background = func(work func()) { go work() }
	}
	return c
}

// Validate returns an error that names every invalid field.
func (c Config) Validate() error {
	var mistakes []error
	mistake := func(ok bool, format string, args ...any) {
		if !ok {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	mistake(c.Dir != "", "Dir is empty: set it to the data directory")
	mistake(c.Identity.Partitions >= 1 && c.Identity.Partitions <= partitionsMax,
		"Identity.Partitions is %d: it must be from 1 to %d", c.Identity.Partitions, partitionsMax)
	mistake(c.FrameBytesMax >= 0 && c.FrameBytesMax <= 1<<30,
		"FrameBytesMax is %d: it must be from 0 (the default) to %d", c.FrameBytesMax, 1<<30)
	mistake(c.SegmentBytes == 0 || c.SegmentBytes >= 2*pageBytes,
		"SegmentBytes is %d: it must be 0 (the default) or at least %d", c.SegmentBytes, 2*pageBytes)
	mistake(c.FirstSegmentBytes == 0 || c.FirstSegmentBytes >= 2*pageBytes,
		"FirstSegmentBytes is %d: it must be 0 (the default) or at least %d", c.FirstSegmentBytes, 2*pageBytes)
	return errors.Join(mistakes...)
}

// spareBytes returns the size of the spare file to prepare while a segment of the
// current size is in use: twice that size, at most SegmentBytes, and at least enough
// for the largest frame.
func (c *Config) spareBytes(current int64) int64 {
	bytes := min(2*current, c.SegmentBytes)
	return roundUp(max(bytes, pageBytes+int64(c.FrameBytesMax)+2*itemHeaderBytes))
}

// startBytes returns the room that a start needs before it can remove old files: for a
// manifest and the first segment. Checkpoints leave this room free.
func (c *Config) startBytes() int64 { return roundUp(c.FirstSegmentBytes + c.FirstSegmentBytes/8) }

// roundUp rounds a size up to whole pages.
func roundUp(bytes int64) int64 { return (bytes + pageBytes - 1) / pageBytes * pageBytes }

// since returns the time since a result of Now.
func (c *Config) since(t time.Time) time.Duration {
	if c.systemClock {
		return time.Since(t) // reads one clock, and time.Now two
	}
	return c.Now().Sub(t)
}
