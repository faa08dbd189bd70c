package backup

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// restoredName is a file in a data directory that was restored, or was a follower. It has the time of that, and
// stays. The log cannot have the time: it is a prefix of the server's, and may be encrypted.
const restoredName = "RESTORED"

// heldName is a file beside that one if servers hold the data until its activation. Release 0.9.0 could not read
// the time if the same file said so.
const heldName = "HELD"

// markRestored writes the present time, or one after the data if the clock is behind that.
func markRestored(dir string, until msg.Time, holds bool) error {
	return WriteMark(dir, max(msg.TimeOf(time.Now()), until+1), holds)
}

// markPromoted is markRestored for a follower, whose records may be later than this machine's clock.
func (f *follower) markPromoted() error {
	c := cut{frames: f.frames}
	latest, _, err := c.shorten(context.Background(), f.at.first, f.at.last, msg.Never)
	if err != nil {
		return err
	}
	return markRestored(f.Name(), latest, true)
}

// LatestIn returns the time of the latest record in a log, or the start of 1970. It needs no keys. It reads all
// frames, because each partition has its own time.
func LatestIn(log host.Log) (time.Time, error) {
	var r partition.Reader
	var latest msg.Time
	for f, err := range log.Frames(log.Oldest()) {
		if err == nil {
			err = readHeads(&r, &f, func(h head) { latest = max(latest, h.time) })
		}
		if err != nil {
			return time.Time{}, err
		}
	}
	return time.Unix(0, int64(latest)), nil
}

// WriteMark marks a data directory as restored at a time. The hold is durable first, so no crash leaves a mark without it.
func WriteMark(dir string, at msg.Time, holds bool) error {
	if holds {
		const text = "This data was restored. Servers hold it until its log has the record of holdfast activate.\n"
		if err := feed.WriteFile(filepath.Join(dir, heldName), []byte(text)); err != nil {
			return err
		}
	}
	return feed.WriteFile(filepath.Join(dir, restoredName), []byte(at.Std().UTC().Format(time.RFC3339Nano)+"\n"))
}

// RestoredAt returns the time at which a data directory has left the history of its first server, which may have
// gone further. It returns the present time for a follower, and 0 for a directory that is from no backup.
func RestoredAt(dir string) (msg.Time, error) {
	if isFollower, err := openfiles.Exists(dir, followerName); err != nil {
		return 0, err
	} else if isFollower {
		return msg.TimeOf(time.Now()), nil
	}
	if restored, err := openfiles.Exists(dir, restoredName); !restored {
		return 0, err
	}
	name := filepath.Join(dir, restoredName)
	text, err := textfile.Read(name)
	if err != nil {
		return 0, err
	}
	at, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("%s has %.64q: want the time of the restore, such as 2030-01-31T09:00:00Z", name, text)
	}
	return msg.TimeOf(at), nil
}

// ReadMark is RestoredAt, and also reports whether the mark holds data that has not recorded the restore.
func ReadMark(dir string) (at msg.Time, holds bool, err error) {
	if at, err = RestoredAt(dir); at == 0 {
		return 0, false, err
	}
	holds, err = openfiles.Exists(dir, heldName, followerName)
	return at, holds, err
}

// Successor is the target of a transfer from the directory From. It gets the same mark.
type Successor struct {
	*embedded.Site
	From string
}

// Finish implements host.Site. The time is durable before a server can start.
func (s Successor) Finish(ctx context.Context, t host.Transfer) error {
	at, holds, err := ReadMark(s.From)
	if at != 0 {
		err = WriteMark(s.Name(), at, holds)
	}
	if err != nil {
		return err
	}
	return s.Site.Finish(ctx, t)
}
