package server

import (
	"context"
	"io/fs"
	"os"
	runtimemetrics "runtime/metrics"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// describeNode returns a function that adds the figures of this process to an overview.
func (s *Server) describeNode() func(*answer.Overview) {
	started := time.Now().UTC()
	return func(o *answer.Overview) {
		heap := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		runtimemetrics.Read(heap)
		o.StartedAt, o.MemoryBytes = started, int64(heap[0].Value.Uint64())
		o.Warnings = append(s.clockWarnings(), s.config.private.warnings(o)...)
		o.Replicated = s.config.Replicas != ""
		o.MemoryLimitBytes = s.memory.Status().Limit.Bytes
		if o.Census != nil { // its word on this node may be old
			o.MemoryShort = o.MemoryShort && s.config.Cluster != "" || s.memory.Status().Short || s.stores.rows.Budget.IsShort()
		}
		s.metrics.node.describeWrites(o)
		if s.config.DataDir != "" {
			o.DiskBytes = directoryBytes(s.config.DataDir)
		}
	}
}

// describeWrites adds the writes of the log, the time of the last checkpoint, the stores and the held work to an overview.
func (c *nodeCollector) describeWrites(o *answer.Overview) {
	if saved := c.checkpoint.Load(); saved > 0 {
		o.SavedAt = time.Unix(0, saved).UTC()
	}
	if n := c.node.Load(); n != nil {
		ctx, cancel := context.WithTimeout(context.Background(), collectTime)
		defer cancel()
		s := n.Stats(ctx)
		o.Format = s.Format
		if o.Format > 0 { // a replica that follows has no log group open
			o.Store = c.stores.describe(&s)
		}
		o.Overload = describeOverload(&s)
		o.CrashPause = s.CrashPause
		log := s.Totals().Log
		o.Writes, o.WriteMicroseconds = log.Frames, uint64(log.SyncSeconds*1e6)
	}
}

// directoryBytes returns the size of the files in a directory. It skips those that are deleted
// meanwhile.
func directoryBytes(directory string) (bytes int64) {
	_ = fs.WalkDir(os.DirFS(directory), ".", func(_ string, entry fs.DirEntry, err error) error { // the function returns no error
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}
