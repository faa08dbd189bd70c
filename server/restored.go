package server

import (
	"path/filepath"
	"time"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// This file tells sinks that their data is from a backup (docs/design/sources-and-sinks.md#sinks).

// logDirectory returns the directory with the log and the checkpoints.
func (c Config) logDirectory() string {
	if c.Replicas != "" {
		return filepath.Join(c.DataDir, raft.CopyName)
	}
	return c.DataDir
}

// readMark returns the time of the data directory's restore or 0, and whether its mark holds the data.
func (c Config) readMark() (at msg.Time, holds bool, err error) {
	if c.DataDir == "" {
		return 0, false, nil
	}
	at, holds, err = backup.ReadMark(c.logDirectory())
	c.warnOfFutureMark(at)
	return at, holds, err
}

func (c Config) warnOfFutureMark(at msg.Time) {
	if at.Std().After(time.Now()) {
		c.withDefaults().Logger.Warn("the time of the restore is in the future: until then, new runs may count as restored, so that their AtMostOnce activities "+
			"do not start; check the clocks of this machine and of those that have written and restored the data", "restored_at", at.Std())
	}
}

// rereadMark reports whether the promotion of a follower has left a later mark, and adopts it then. New has assumed
// its own time, because it cannot open the data, and the follower may have received records since.
func (s *Server) rereadMark() (changed bool, err error) {
	assumed := s.config.connections.Restored
	if assumed == 0 {
		return false, nil
	}
	at, err := backup.RestoredAt(s.config.logDirectory())
	if err != nil || at <= assumed {
		return false, err
	}
	s.config.warnOfFutureMark(at)
	s.config.connections.Restored = at
	return true, nil
}

// haltBefore returns transfer.Config.Amend for a restore at a time; nil for 0.
func haltBefore(at msg.Time) func(msg.Ref, *msg.Snapshot) ([]msg.Change, error) {
	if at == 0 {
		return nil
	}
	return func(of msg.Ref, s *msg.Snapshot) ([]msg.Change, error) {
		if h := msg.HiddenKindOf(of.Kind); h != nil && restoreHalts[h.Prefix] != nil {
			return restoreHalts[h.Prefix](s, at)
		}
		return nil, nil
	}
}

// restoreHalts has the hidden kinds that write to the outside, by msg.HiddenKind.Prefix, with the changes that halt them.
var restoreHalts = map[string]func(*msg.Snapshot, msg.Time) ([]msg.Change, error){
	viewsink.Kind:   viewsink.HaltRestored,
	feed.KindPrefix: feed.HaltRestored,
	topic.Kind: func(s *msg.Snapshot, at msg.Time) ([]msg.Change, error) {
		return topic.HaltRestored(topic.Ref(""), s, at)
	},
}

// markHolds returns node.Config.MarkHolds for the opened data.
func (s *Server) markHolds() func() bool {
	if b, ok := s.backend.(*clusterBackend); ok {
		return b.markHolds
	}
	return func() bool { return s.config.connections.markHolds }
}
