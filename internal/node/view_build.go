package node

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// buildsPause is the time between two looks at the builds of a log group, while any run.
const buildsPause = 500 * time.Millisecond

// rebuildWait bounds one request to all partitions, of which some may be moving.
const rebuildWait = 30 * time.Second

// buildLog writes the beginning and the end of each rebuild of a view in a log group to the log. It misses one that
// ends before its first look. It also begins the rebuild of a view whose sample has outdated rows.
type buildLog struct {
	group   *group
	wake    chan struct{}
	replies chan msg.Reply
	stop    context.CancelFunc
	done    chan struct{}
	begun   map[string]time.Time // by view
	paused  bool                 // by a full disk, at the last look

	sampling bool            // a partition had not compared its samples at the last look
	outdated map[string]bool // the views whose rebuild has not begun in all partitions
	asked    map[string]bool // those whose rebuild has
	code     string          // the version of the code
}

// startBuildLog starts the buildLog of a group that runs.
func startBuildLog(g *group) *buildLog {
	ctx, stop := context.WithCancel(context.Background())
	b := &buildLog{group: g, wake: make(chan struct{}, 1), replies: make(chan msg.Reply, 1), stop: stop, done: make(chan struct{}), begun: map[string]time.Time{}}
	b.outdated = map[string]bool{}
	b.asked = map[string]bool{}
	b.code = g.config.Program.Describe().CodeVersion

	go func() {
		defer close(b.done)
		if !g.activation.await(ctx) {
			return
		}
		for ctx.Err() == nil {
			b.look(ctx)
			b.rebuildOutdated(ctx)
			if len(b.begun) > 0 {
				b.notePause()
			}

			if len(b.begun) > 0 || b.sampling || len(b.outdated) > 0 {
				retry.Sleep(ctx, buildsPause)
				continue
			}
			select {
			case <-b.wake:
			case <-ctx.Done():
			}
		}
	}()
	return b
}

// noteOutdated notes and logs a build whose sample has outdated rows. It also notes a repair that this code has
// asked for earlier, because that process may have ended before all partitions had the request.
func (b *buildLog) noteOutdated(build *view.Build) {
	c := &b.group.config
	switch {
	case c.RebuildView == nil || b.outdated[build.View]:
	case build.Outdated:
		b.outdated[build.View] = true
		c.Logger.Warn("an index has changed without a new version, so its view is rebuilt: if each deployment says this, the index depends on more than its arguments",
			"view", build.View, "kind", build.Kind, "key", build.Differs)
	case build.Repair != "" && build.Repair == b.code && build.Version != "" && !b.asked[build.View]:
		b.outdated[build.View] = true
	}
}

// rebuildOutdated begins the rebuilds in all partitions, because the samples of the others may have missed the change.
// After a failure, the next look tries again, which the partitions that have the request ignore.
func (b *buildLog) rebuildOutdated(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rebuildWait)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(b.outdated)) {
		if b.group.config.RebuildView(ctx, name) == nil {
			b.asked[name] = true
			delete(b.outdated, name)
		}
	}
}

// notePause logs when a full disk begins to pause the builds.
func (b *buildLog) notePause() {
	c, err := &b.group.config, b.group.publisher.Room()
	if err != nil && !b.paused {
		c.Logger.Warn("the rebuild of views pauses until there is room", "group", c.Host.Identity().Group, "error", err)
	}
	b.paused = err != nil
}

// close may be called on nil, and twice.
func (b *buildLog) close() {
	if b != nil {
		b.stop()
		<-b.done
	}
}

// note looks at the builds again if a view.Control, which a partition has got, may begin one. It may be called on nil.
func (b *buildLog) note(control []byte) {
	var c view.Control
	if b != nil && json.Unmarshal(control, &c) == nil && c.Action != view.ActionNone && c.Feed.Name == "" {
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
}

// Answer implements msg.Waiter.
func (b *buildLog) Answer(r msg.Reply) { b.replies <- r }

// look asks each partition for its builds, and logs the changes.
func (b *buildLog) look(ctx context.Context) {
	identity := b.group.config.Host.Identity()
	running := map[string]bool{}
	done := map[string]int{}
	b.sampling = false
	for _, p := range identity.Owned() {
		var status view.Status
		b.group.driver.Command(p, msg.Command{Kind: msg.CommandRequest, Request: new(view.Control).Request(p), Waiter: b})
		select {
		case r := <-b.replies:
			if json.Unmarshal(r.Payload.Body, &status) != nil {
				return // it has refused, and gets asked again
			}
		case <-ctx.Done():
			return
		}

		b.sampling = b.sampling || status.Sampling
		for _, build := range status.Builds {
			b.noteOutdated(&build)
			running[build.View] = running[build.View] || build.Running
			done[build.View] += build.Done
		}
	}

	logger := b.group.config.Logger.With("group", identity.Group)
	for _, name := range slices.Sorted(maps.Keys(b.begun)) {
		if !running[name] {
			logger.Info("view rebuilt", "view", name, "done", done[name], "took_ms", time.Since(b.begun[name]).Milliseconds())
			delete(b.begun, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(running)) {
		if _, isKnown := b.begun[name]; running[name] && !isKnown {
			logger.Info("rebuilding a view: only stale queries are answered until that ends", "view", name, "done", done[name])
			b.begun[name] = time.Now()
		}
	}
}
