package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// restAfter is the time without a record after which a log group is at rest.
	restAfter = 15 * time.Second
	// A pass is followed by a pause of passPauseFactor times its length, within these bounds. After the longest
	// one, a log group need not be at rest, if it writes too little to publish by itself.
	passPauseFactor = 100
	passPauseMin    = time.Minute
	passPauseMax    = 10 * time.Minute
	// busyPauseMax bounds the pause of a log group that never rests. Its own compactions do not reach deleted rows that
	// lie apart from new ones, such as expired runs with ascending IDs.
	busyPauseMax = time.Hour
	// compactionsMax bounds the requests that wait for the next pass.
	compactionsMax = 64
)

// compactable is a store whose deleted rows keep their room; see package lsm.
type compactable interface {
	Compact(ctx context.Context, publish func() error) (before, after int64, err error)
	Purge(ctx context.Context, publish func() error, progress func(done, total int)) (before, after int64, err error)
}

// compaction is a request with msg.OperationCompact.
type compaction struct {
	*msg.Survey
	waiter msg.Waiter
}

// compactor frees the room of deleted state when too few writes follow to do so (docs/design/rows.md#reclaiming-disk-space), and
// runs purges. It answers no request after its group has stopped: the relay repeats them, or the ingress fails them.
type compactor struct {
	group    *group
	store    compactable
	requests chan compaction
	notices  chan compaction
	step     atomic.Pointer[string] // of an unfinished purge, for operators
	stop     context.CancelFunc
	running  sync.WaitGroup
	purging
}

// startCompactor returns nil for a group without a compactable store.
func startCompactor(g *group) *compactor {
	store, ok := g.store.(compactable)
	if !ok {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &compactor{group: g, store: store, requests: make(chan compaction, compactionsMax), notices: make(chan compaction, compactionsMax), stop: stop}
	c.told = map[int]msg.Time{}
	c.running.Go(func() { c.run(ctx) })
	c.running.Go(func() { c.takeNotices(ctx) })
	return c
}

// cancel ends the waits for publications, for which the closing of the store would wait. It may be called on nil.
func (c *compactor) cancel() {
	if c != nil {
		c.stop()
	}
}

// wait follows cancel. It may be called on nil.
func (c *compactor) wait() {
	if c != nil {
		c.running.Wait()
	}
}

func (c *compactor) request(s *msg.Survey, w msg.Waiter) {
	queue := c.requests
	switch s.Name {
	case answer.CompactStatus:
		status := answer.CompactionStatus{PendingSeconds: c.group.pendingErasure().Seconds()}
		if step := c.step.Load(); step != nil {
			status.Steps = []string{*step}
		}
		w.Answer(replyWith(status))
		return
	case answer.CompactNotice:
		queue = c.notices
	}
	if c.group.activation.isHeld() {
		w.Answer(msg.Reply{Err: msg.ErrNotActivated})
		return
	}
	select {
	case queue <- compaction{new(*s), w}:
	default:
		w.Answer(msg.Reply{Err: msg.Errorf(msg.CodeResourceExhausted, "%d requests wait for a compaction: repeat this one later", compactionsMax)})
	}
}

// writes has the counts by which the compactor sees the work of its group.
type writes struct {
	position     msg.Position
	publications uint64
}

func (c *compactor) look() writes {
	w := writes{publications: c.group.published.done.Load()}
	c.group.buffer.With(func(log *partition.Committer) { w.position = log.Stats().Appended })
	return w
}

// passPause returns the pause after a pass of some length, given the last two looks at the log group.
func passPause(took time.Duration, seen, now writes) time.Duration {
	switch {
	case now == seen:
		return min(max(passPauseFactor*took, passPauseMin), passPauseMax)
	case now.publications == seen.publications:
		return passPauseMax
	default:
		return min(max(passPauseFactor*took, passPauseMax), busyPauseMax)
	}
}

func (c *compactor) run(ctx context.Context) {
	if !c.group.activation.await(ctx) { // a purge writes records
		return
	}

	var seen writes
	var passed msg.Position  // 0 at first, because the last owner may have left garbage
	var lasted time.Duration // the last pass
	ended := time.Now()
	duties := time.Tick(c.dutyPause())
	rest := time.After(restAfter)

	for {
		select {
		case <-ctx.Done():
			return
		case first := <-c.requests:
			c.serve(ctx, first)
			continue
		case <-duties:
			c.doDuty(ctx)
			continue
		case <-rest:
			rest = time.After(restAfter)
		}

		now := c.look()
		due := time.Since(ended) >= passPause(lasted, seen, now)
		seen = now
		if !due || now.position == passed {
			continue
		}

		took, err := c.pass(ctx)
		ended, lasted = time.Now(), took
		if err == nil {
			passed = now.position
		} else if ctx.Err() == nil {
			c.group.config.Logger.Warn("the room of deleted state was not freed: trying again later", "error", err)
		}
	}
}

// serve answers all requests that wait with one purge.
func (c *compactor) serve(ctx context.Context, first compaction) {
	requests := []compaction{first}
	for range len(c.requests) {
		requests = append(requests, <-c.requests)
	}

	var err error
	anew := c.group.duty.look().fresh != 0 || slices.ContainsFunc(requests, func(r compaction) bool { return r.Name != answer.CompactResume })
	if anew || c.group.pendingErasure() > 0 {
		err = c.purge(ctx, anew)
	}
	if ctx.Err() != nil {
		return
	}

	reply := replyWith(c.sizes)
	if group := c.group.config.Host.Identity().Group; err != nil && c.before != 0 && !errors.Is(err, host.ErrFenced) {
		// A client must not repeat the request by itself, which would rewrite all rows again.
		reply = msg.Reply{Err: msg.CompactionPending(int(group), err)}
	} else if err != nil {
		reply = msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "log group %d was not compacted: %v", group, err)}
	}
	for _, r := range requests {
		r.waiter.Answer(reply)
	}
}

func replyWith(value any) msg.Reply {
	body, _ := answer.Encode(value) // texts and numbers have a JSON form
	return msg.Reply{Payload: msg.Payload{Body: body}}
}

// alone calls work while no other log group of the node rewrites its rows.
func (c *compactor) alone(ctx context.Context, work func() error) error {
	select {
	case c.group.compacting <- struct{}{}:
		defer func() { <-c.group.compacting }()
		return work()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pass compacts the ranges with much garbage. The log that is kept for the last changes of entities goes too, if the
// pass has freed half as much.
func (c *compactor) pass(ctx context.Context) (took time.Duration, err error) {
	err = c.alone(ctx, func() error {
		began := time.Now()
		before, after, err := c.store.Compact(ctx, func() error { return c.publish(ctx, partition.ReasonGrowth) })
		if err == nil && before-after >= c.group.publisher.KeepBytes/2 {
			err = c.publish(ctx, partition.ReasonFlush)
		}
		took = time.Since(began)
		return err
	})
	return took, err
}

// publish waits for a publication of all changes up to now.
func (c *compactor) publish(ctx context.Context, why partition.Reason) error {
	result := make(chan error, 1)
	select {
	case c.group.publisher.jobs <- job{reasons: why, done: func(err error) { result <- err }}:
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
