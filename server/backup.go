package server

import (
	"cmp"
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// BackupLogBytesMaxDefault is the default of Config.BackupLogBytesMax.
const BackupLogBytesMaxDefault = 1 << 30

// openFeed returns the host on which a node must run so that backups can read its data. The caller calls serve
// when the node has started, because the clock may be earlier than the data until then, and end before the data is closed.
func (s *Server) openFeed(data host.Host) (_ host.Host, serve, end func()) {
	readable, ok := data.(feed.Host)
	if !ok || s.config.Host != nil {
		return data, func() {}, func() {}
	}
	f := feed.New(feed.Config{
		Host: readable, Dir: s.config.DataDir, Logger: s.config.Logger, LogBytesMax: cmp.Or(s.config.BackupLogBytesMax, BackupLogBytesMaxDefault),
		Now: s.clock.Now,
		RefuseChange: func() *msg.Error {
			ctx, cancel := context.WithTimeout(context.Background(), collectTime)
			defer cancel()
			return s.restore.refuseChange(ctx)
		},
	})
	serve = func() {
		f.Recovered()
		s.metrics.backups.feed.Store(f)
	}
	return f.Host(), serve, func() {
		s.metrics.backups.feed.Store(nil)
		f.Close()
	}
}

// followersGrace is the least time that a shutdown gives to followers, even if handlers have used up its timeout.
const followersGrace = 2 * time.Second

// awaitFollowers lets the backups that are copying get the end of the log, after the node has stopped. A replica has
// no feed by then: its followers continue with the next leader.
func (s *Server) awaitFollowers(shutdown context.Context) {
	f := s.metrics.backups.feed.Load()
	if f == nil {
		return
	}
	deadline, _ := shutdown.Deadline()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(shutdown), max(time.Until(deadline), followersGrace))
	defer cancel()
	for _, target := range f.AwaitFollowers(ctx) {
		s.config.Logger.Warn("a backup has not confirmed the end of the log: before a takeover, start this server again and let it catch up", "target", target)
	}
}

// noBackups returns httpapi.Config.Backups for a server without a data directory.
func noBackups(advice string) httpapi.Backups {
	return func() (*feed.Feed, http.Handler, *msg.Error) { return nil, nil, msg.NotFound("%s", advice) }
}

func (s *Server) ownBackups() (*feed.Feed, http.Handler, *msg.Error) {
	if f := s.metrics.backups.feed.Load(); f != nil {
		return f, nil, nil
	}
	return nil, nil, feed.ErrNotOpen
}

// serveForwarded serves the requests about backups and pools that other replicas forward to the leader.
func (s *Server) serveForwarded(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == httpapi.PoolsPath {
		httpapi.Pools(s.pools).ServeHTTP(w, r)
		return
	}
	if r.URL.Path == targetsPath {
		s.serveTargets(w, r)
		return
	}
	if !httpapi.IsBackupPath(r.URL.EscapedPath()) {
		http.NotFound(w, r)
		return
	}
	httpapi.Backups(s.ownBackups).ServeHTTP(w, r)
}

// backupCollector has the metrics of backups.
type backupCollector struct {
	feed atomic.Pointer[feed.Feed] // nil while no node runs
}

var backupBehind = prometheus.NewDesc("holdfast_backup_behind_seconds",
	"Time since the moment until which a backup or a follower has everything.", []string{"target"}, nil)

// Describe implements prometheus.Collector.
func (*backupCollector) Describe(to chan<- *prometheus.Desc) { to <- backupBehind }

// Collect implements prometheus.Collector.
func (c *backupCollector) Collect(to chan<- prometheus.Metric) {
	f := c.feed.Load()
	if f == nil {
		return
	}
	for _, t := range f.Targets() {
		if !t.Until.IsZero() {
			to <- prometheus.MustNewConstMetric(backupBehind, prometheus.GaugeValue, t.BehindSeconds, t.ID)
		}
	}
}
