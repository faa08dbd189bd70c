package server

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// This file counts the endpoints that a restore has halted, for the log, the overview and the metrics.

const (
	restoredPageKeys = 1000
	restoredPause    = time.Second // after a failure; a replica fails until it has a leader
	restoredRest     = 10          // times the duration of a count lie between two, so that scrapes take a tenth of a processor

	// notedName is a file that says after which restore, and for which feeds, all keys have stored their halted endpoints.
	notedName = "RESTORED-FEEDS"
)

// restoredGauge has the last count for each feed. A scrape asks for the next count, and does not wait for it.
type restoredGauge struct {
	*prometheus.GaugeVec
	scraped chan struct{}
}

func newRestoredGauge(feeds feedMetrics) restoredGauge {
	g := restoredGauge{scraped: make(chan struct{}, 1), GaugeVec: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "holdfast_feed_restored_endpoints",
		Help: "Endpoints that a restore has halted, and that wait to be resumed. It lags by one scrape.",
	}, []string{"feed"})}
	for name := range feeds {
		g.WithLabelValues(name)
	}
	return g
}

// Collect implements prometheus.Collector.
func (g restoredGauge) Collect(to chan<- prometheus.Metric) {
	g.GaugeVec.Collect(to)
	select {
	case g.scraped <- struct{}{}:
	default:
	}
}

// watchRestoredEndpoints counts until no endpoint is halted, which lasts until the next restore, or until ctx ends.
func (s *Server) watchRestoredEndpoints(ctx context.Context) {
	feeds := slices.Sorted(maps.Keys(s.config.feeds))
	if len(feeds) == 0 {
		return
	}

	if s.config.connections.Restored != 0 {
		if !s.restore.awaitActive(ctx) {
			return
		}
		s.noteRestoreOnce(ctx, feeds)
	} else if !s.restored.awaitScrape(ctx) { // a move may have brought halted endpoints
		return
	}

	for first := true; ; first = false {
		began := time.Now()
		total := 0
		for _, name := range feeds {
			count, ok := s.countRestored(ctx, name)
			if !ok {
				return
			}
			s.restored.WithLabelValues(name).Set(float64(count))
			total += count
			if first && count > 0 {
				s.config.Logger.Warn("a restore has halted endpoints: if this server has taken the place of the old one, resume them",
					"feed", name, "endpoints", count, "command", "holdfast feed endpoint resume "+name+" --state restored")
			}
		}

		if total == 0 || !retry.Sleep(ctx, restoredRest*time.Since(began)) || !s.restored.awaitScrape(ctx) {
			return
		}
	}
}

func (g restoredGauge) awaitScrape(ctx context.Context) bool {
	select {
	case <-g.scraped:
		return true
	case <-ctx.Done():
		return false
	}
}

// countRestored tries until it has the number of a feed's halted endpoints, or ctx ends.
func (s *Server) countRestored(ctx context.Context, name string) (count int, ok bool) {
	reader := survey.New(survey.Config{Door: s.gate, Now: s.clock.Now})
	for {
		count, err := reader.CountRestored(ctx, name)
		if err == nil || !retry.Sleep(ctx, restoredPause) {
			return count, err == nil
		}
	}
}

// review remembers after which restore, and for which feeds, all keys have stored their halted endpoints.
type review interface {
	has(stamp string) bool
	store(ctx context.Context, stamp string) error
}

// fileReview is the name of a file with the stamp.
type fileReview string

func (r fileReview) has(stamp string) bool {
	noted, err := textfile.Read(string(r))
	return err == nil && string(noted) == stamp
}

func (r fileReview) store(_ context.Context, stamp string) error {
	return os.WriteFile(string(r), []byte(stamp), 0o600)
}

// noteRestoreOnce makes all keys of some feeds show their halted endpoints to surveys, unless an earlier start has done so.
func (s *Server) noteRestoreOnce(ctx context.Context, feeds []string) {
	var done review = fileReview(filepath.Join(s.config.logDirectory(), notedName))
	if b, ok := s.backend.(*clusterBackend); ok {
		done = clusterReview{b}
	}
	stamp := fmt.Sprintln(s.config.connections.Restored.Std().UTC().Format(time.RFC3339Nano), feeds)
	if done.has(stamp) {
		return
	}

	complete := true
	for _, one := range feeds {
		complete = s.noteRestoreInFeed(ctx, feed.KindPrefix+one) && complete
	}
	if !complete {
		return
	}
	if err := done.store(ctx, stamp); err != nil { // a lost or torn stamp costs only another pass
		s.config.Logger.Warn("the next start will read all keys of the feeds again", "error", err)
	}
}

// noteRestoreInFeed reads each key of a feed, and reports whether all have answered.
func (s *Server) noteRestoreInFeed(ctx context.Context, kind string) (complete bool) {
	complete = true
	for after := ""; ; { // each page begins at a later key
		page := s.askUntilAnswered(ctx, msg.Request{Operation: msg.OperationList, Hidden: true, Target: msg.Ref{Kind: kind}, After: after, Limit: restoredPageKeys})
		if len(page.Keys) == 0 {
			return complete && page.Err == nil
		}
		for _, key := range page.Keys {
			err := s.noteRestoreInKey(ctx, msg.Ref{Kind: kind, Key: key})
			// The overview shows a key that is parked, and its next turn stores the halted endpoints.
			complete = complete && (err == nil || msg.IsParked(err))
		}
		after = page.Keys[len(page.Keys)-1]
	}
}

func (s *Server) noteRestoreInKey(ctx context.Context, key msg.Ref) *msg.Error {
	reply := s.askUntilAnswered(ctx, msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: key, Handler: feed.HandlerShow})
	if reply.Err != nil {
		return reply.Err
	}
	var shown answer.FeedKey
	if err := json.Unmarshal(reply.Payload.Body, &shown); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "decode the answer of %s: %v", key, err)
	}
	for _, e := range shown.Endpoints {
		if e.State == answer.EndpointRestored {
			return s.askUntilAnswered(ctx, *feed.NoteRestore(key)).Err
		}
	}
	return nil
}

// askUntilAnswered repeats a request while that may help, and ctx lasts.
func (s *Server) askUntilAnswered(ctx context.Context, r msg.Request) msg.Reply {
	for {
		reply := s.config.connections.door.Do(ctx, new(r))
		if reply.Err == nil || !reply.Err.Retryable() || msg.IsParked(reply.Err) || !retry.Sleep(ctx, restoredPause) {
			return reply
		}
	}
}
