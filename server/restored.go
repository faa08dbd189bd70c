package server

import (
	"path/filepath"
	"strings"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// This file tells sinks that their data is from a backup (docs/adr/0069).

// logDirectory returns the directory with the log and the checkpoints.
func (c Config) logDirectory() string {
	if c.Replicas != "" {
		return filepath.Join(c.DataDir, raft.CopyName)
	}
	return c.DataDir
}

func (c Config) restoredAt() (msg.Time, error) {
	if c.DataDir == "" {
		return 0, nil
	}
	return backup.RestoredAt(c.logDirectory())
}

// haltRestoredSinks returns transfer.Config.Amend for a data directory; nil unless it is from a backup.
func haltRestoredSinks(dir string) (func(msg.Ref, *msg.Snapshot) ([]msg.Change, error), error) {
	at, err := backup.RestoredAt(dir)
	if at == 0 {
		return nil, err
	}
	return func(of msg.Ref, s *msg.Snapshot) ([]msg.Change, error) {
		if of.Kind == viewsink.Kind {
			return viewsink.HaltRestored(s, at)
		}
		if strings.HasPrefix(of.Kind, feed.KindPrefix) {
			return feed.HaltRestored(s, at)
		}
		return topic.HaltRestored(of, s, at)
	}, nil
}
