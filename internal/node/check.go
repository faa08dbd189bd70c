package node

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The check of open runs works for checkSlice, and then pauses nine times as long: it takes a tenth of
// one processor, and less on a busy node, because it counts its waits as work.
const (
	checkSlice    = 2 * time.Millisecond
	checkPauses   = 9
	checkPauseMax = 10 * time.Second // after a run that blocks
)

// runCheck executes the journals of a log group's open runs, one at a time. The partitions park those
// that do not fit the code.
type runCheck struct {
	group   *group
	replies chan msg.Reply
	stop    context.CancelFunc
	done    chan struct{}

	runs, unfit, skipped int
	example              msg.Parked
	skipReason           string // of the last skipped run
}

// startCheck starts the check of a group that runs.
func startCheck(g *group) *runCheck {
	ctx, stop := context.WithCancel(context.Background())
	c := &runCheck{group: g, replies: make(chan msg.Reply, 1), stop: stop, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		if !g.activation.await(ctx) { // it parks runs
			return
		}
		for left := g.config.Host.Identity().Owned(); len(left) > 0 && ctx.Err() == nil; {
			left = c.slice(ctx, left)
		}
		if ctx.Err() == nil {
			c.report()
		}
	}()
	return c
}

func (c *runCheck) close() {
	c.stop()
	<-c.done
}

// Answer implements msg.Waiter.
func (c *runCheck) Answer(r msg.Reply) { c.replies <- r }

// slice checks some runs and pauses, while no other group of the node does. It returns the partitions
// that are left.
func (c *runCheck) slice(ctx context.Context, left []msg.Partition) []msg.Partition {
	select {
	case c.group.checking <- struct{}{}:
		defer func() { <-c.group.checking }()
	case <-ctx.Done():
		return left
	}

	begun, before := time.Now(), c.runs
	for len(left) > 0 && time.Since(begun) < checkSlice {
		c.group.command(left[0], msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationCheck}, Waiter: c})
		select {
		case r := <-c.replies:
			c.count(&r)
			if !r.Found {
				left = left[1:]
			}
		case <-ctx.Done():
			return left
		}
	}

	if c.runs > before || len(left) > 0 {
		select {
		case <-time.After(min(checkPauses*time.Since(begun), checkPauseMax)):
		case <-ctx.Done():
		}
	}
	return left
}

func (c *runCheck) count(r *msg.Reply) {
	switch {
	case r.Err != nil && r.Found:
		c.skipped++
		c.skipReason = r.Err.Message
	case len(r.Parked) > 0:
		c.runs++
		c.unfit++
		c.example = r.Parked[0]
	case r.Workflow != nil:
		c.runs++
	}
}

func (c *runCheck) report() {
	logger := c.group.config.Logger.With("checked", c.runs, "unfit", c.unfit, "skipped", c.skipped)
	switch {
	case c.unfit > 0:
		logger.Warn("open runs do not fit the code and are parked: deploy the earlier code, or accept their differences",
			"kind", c.example.Target.Kind, "key", c.example.Target.Key, "reason", c.example.Reason)
	case c.skipped > 0:
		logger.Warn("open runs could not be checked: each is checked when it continues", "reason", c.skipReason)
	case c.runs > 0:
		logger.Info("open runs fit the code")
	}
}
