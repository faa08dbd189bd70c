package node

import (
	"context"
	"sync"
	"time"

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
	// compactionsMax bounds the requests that wait for the next pass.
	compactionsMax = 64
)

// compactable is a store whose deleted rows keep their room; see package lsm.
type compactable interface {
	Compact(ctx context.Context, all bool, publish func() error) (before, after int64, err error)
}

// compactor frees the room of deleted state when too few writes follow to do so, and for operators (docs/adr/0095).
// It answers no request after its group has stopped: the relay repeats them, or the ingress fails them.
type compactor struct {
	group    *group
	store    compactable
	requests chan msg.Waiter
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// startCompactor returns nil for a group without a compactable store.
func startCompactor(g *group) *compactor {
	store, ok := g.store.(compactable)
	if !ok {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &compactor{group: g, store: store, requests: make(chan msg.Waiter, compactionsMax), stop: stop}
	c.running.Go(func() { c.run(ctx) })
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

func (c *compactor) request(w msg.Waiter) {
	select {
	case c.requests <- w:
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

func (c *compactor) run(ctx context.Context) {
	var seen writes
	var passed msg.Position // 0 at first, because the last owner may have left garbage
	ended, pause := time.Now(), passPauseMin
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-c.requests:
			c.serve(ctx, first)
			continue
		case <-time.After(restAfter):
		}
		now, waited := c.look(), time.Since(ended)
		due := now == seen && waited >= pause || now.publications == seen.publications && waited >= passPauseMax
		seen = now
		if !due || now.position == passed {
			continue
		}
		_, took, err := c.pass(ctx, false)
		ended, pause = time.Now(), min(max(passPauseFactor*took, passPauseMin), passPauseMax)
		if err == nil {
			passed = now.position
		} else if ctx.Err() == nil {
			c.group.config.Logger.Warn("the room of deleted state was not freed: trying again later", "error", err)
		}
	}
}

// serve answers all requests that wait with one pass.
func (c *compactor) serve(ctx context.Context, first msg.Waiter) {
	waiters := []msg.Waiter{first}
	for range len(c.requests) {
		waiters = append(waiters, <-c.requests)
	}
	sizes, _, err := c.pass(ctx, true)
	if ctx.Err() != nil {
		return
	}
	body, _ := answer.Encode(sizes) // numbers have a JSON form
	reply := msg.Reply{Payload: msg.Payload{Body: body}}
	if err != nil {
		reply = msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "log group %d was not compacted: %v", c.group.config.Host.Identity().Group, err)}
	}
	for _, w := range waiters {
		w.Answer(reply)
	}
}

// pass compacts the store. The log that is kept for the last changes of entities goes too, with all, or if the
// pass has freed half as much.
func (c *compactor) pass(ctx context.Context, all bool) (sizes answer.Compaction, took time.Duration, err error) {
	select {
	case c.group.compacting <- struct{}{}:
		defer func() { <-c.group.compacting }()
	case <-ctx.Done():
		return sizes, 0, ctx.Err()
	}
	began := time.Now()
	sizes.BeforeBytes, sizes.AfterBytes, err = c.store.Compact(ctx, all, func() error { return c.publish(ctx, partition.ReasonGrowth) })
	if err == nil && (all || sizes.BeforeBytes-sizes.AfterBytes >= c.group.saver.publisher.KeepBytes/2) {
		err = c.publish(ctx, partition.ReasonFlush)
	}
	return sizes, time.Since(began), err
}

// publish waits for a publication of all changes up to now.
func (c *compactor) publish(ctx context.Context, why partition.Reason) error {
	result := make(chan error, 1)
	select {
	case c.group.saver.jobs <- job{reasons: why, done: func(err error) { result <- err }}:
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
