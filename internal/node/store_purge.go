package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// This file runs purges, and remembers the erasures that still need one. A purge is a compaction after which no file has deleted
// data (docs/design/encryption-and-erasure.md#purging-deleted-data-from-the-files). It rewrites the rows, and then lets the host
// remove the old files. The second part may have to wait for a replica or a backup, and is repeated alone.

const (
	// deliveryWaitMax bounds the wait for empty outboxes, which a busy log group never has.
	deliveryWaitMax = 2 * time.Second
	// The pause between two calls of host.Purge doubles within these bounds.
	purgePauseMin = 10 * time.Millisecond
	purgePauseMax = time.Second
	// obstacleWaitMax lets a replica answer again. purgeWaitMax lets it fetch tens of gigabytes.
	obstacleWaitMax = 5 * time.Second
	purgeWaitMax    = 10 * time.Minute
	// backupWaitMax is the time for which an erasure waits for a backup. A weekly one may be a day late.
	backupWaitMax = 8 * 24 * time.Hour
)

// releaser is a log that keeps frames for the targets of backups; see package feed.
type releaser interface {
	// Release stops keeping them for the targets that lack data from before a time.
	Release(before time.Time)
}

var errUnacknowledged = errors.New("messages to other log groups are not acknowledged: look for a node that is down or cut off")

// purging is the state of purges that belongs to compactor.run.
type purging struct {
	before  msg.FrameNumber // the rows are rewritten, and the frames below it have to go; 0: they are not
	removed bool            // those frames are gone
	late    bool            // the rewritten rows have marked messages
	sizes   answer.Compaction
	retryAt msg.Time         // of a purge that has failed; 0: none has
	told    map[int]msg.Time // dutyState.newest, as each other log group knows it
}

// dutyPause returns the time between two calls of doDuty.
func (c *compactor) dutyPause() time.Duration {
	return min(max(c.group.config.CompactAfter/4, purgePauseMin), restAfter)
}

// doDuty begins or repeats a purge if one is due.
func (c *compactor) doDuty(ctx context.Context) {
	_ = c.tellOthers(ctx) // the purge repeats it, and reports the error
	s := c.group.duty.look()
	now := c.group.now()
	after := c.group.config.CompactAfter
	isDue := s.fresh != 0 && now >= max(s.fresh.Add(-c.dutyPause()), s.began).Add(after)
	if isDue || (c.retryAt != 0 && now >= c.retryAt) {
		_ = c.purge(ctx, isDue) // it logs the error
	}
}

// purge finishes the last purge. With anew, or if there is none, it begins another one.
func (c *compactor) purge(ctx context.Context, anew bool) (err error) {
	g := c.group
	began := time.Now()
	pause := passPauseMax
	if anew || c.before == 0 {
		c.begin()
		err = c.rewriteRows(ctx)
	} else if c.late && g.stats(ctx).Loops.Unacknowledged == 0 {
		err = c.rewriteRows(ctx)
	}
	if err == nil {
		err = c.finish(ctx)
		pause = passPauseMin
	}

	logger := g.config.Logger.With("group", g.config.Host.Identity().Group)
	if err == nil {
		c.before, c.retryAt = 0, 0
		c.step.Store(nil)
		done := "compacted: erased and deleted data has left all files"
		if g.config.KeepsOldFiles {
			done = "compacted: erased and deleted data leaves the bucket after --files-keep"
		}
		logger.Info(done, "before_bytes", c.sizes.BeforeBytes, "after_bytes", c.sizes.AfterBytes, "took_ms", time.Since(began).Milliseconds())
	} else if ctx.Err() == nil {
		c.retryAt = g.now().Add(min(pause, g.config.CompactAfter))
		c.setStep(err.Error())
		logger.Warn("erased and deleted data is still in files: trying again later", "error", err)
	}
	return err
}

func (c *compactor) setStep(text string) {
	c.step.Store(new(fmt.Sprintf("log group %d: %s", c.group.config.Host.Identity().Group, text)))
}

// begin takes on all erasures so far. Their data may be in any message that is not acknowledged, so it marks those.
func (c *compactor) begin() {
	g, now := c.group, c.group.now()
	g.duty.change(func(s *dutyState) {
		s.oldest = older(s.oldest, now)
		s.fresh = 0
		s.began = now
	})
	g.driver.TellAll(partition.Input{Kind: partition.InputMark})
}

func (c *compactor) rewriteRows(ctx context.Context) error {
	g := c.group
	c.before, c.removed = 0, false
	c.setStep("writing the last changes")
	c.settle(ctx)
	return c.alone(ctx, func() (err error) {
		c.sizes.BeforeBytes, c.sizes.AfterBytes, err = c.store.Purge(ctx,
			func() error { return c.publish(ctx, partition.ReasonGrowth) },
			func(done, total int) { c.setStep(fmt.Sprintf("rewriting the state, part %d of %d", done+1, total)) })
		if err == nil {
			c.before = g.buffer.Frame() + 1 // each manifest so far needs an earlier frame
		}
		return err
	})
}

// settle waits until the partitions have deleted the messages that are consumed, and the answers that are expired.
func (c *compactor) settle(ctx context.Context) {
	g := c.group
	delivery, cancel := context.WithTimeout(ctx, deliveryWaitMax)
	defer cancel()
	waitUntil(delivery, func() bool { return g.stats(ctx).Partitions.OutboxMessages == 0 })
	loops := g.stats(ctx).Loops // only the first report may precede the marks
	c.late = loops.Unacknowledged > 0
	want := loops.Settled + uint64(len(g.partitions))
	g.driver.TellAll(partition.Input{Kind: partition.InputSettle})
	waitUntil(ctx, func() bool { return g.stats(ctx).Loops.Settled >= want })
}

// finish ends the duty, when the old files are gone and the other log groups have their own.
func (c *compactor) finish(ctx context.Context) error {
	if !c.removed {
		if err := c.removeFiles(ctx); err != nil {
			return err
		}
		c.removed = true
	}
	if err := c.tellOthers(ctx); err != nil {
		return err
	}
	if c.late {
		return errUnacknowledged
	}
	c.group.duty.change(func(s *dutyState) { s.oldest = s.fresh })
	return c.publish(ctx, partition.ReasonFlush)
}

// removeFiles moves the log on until the host has purged it.
func (c *compactor) removeFiles(ctx context.Context) error {
	began, unhindered := time.Now(), time.Now()
	for pause := purgePauseMin; ; pause = min(2*pause, purgePauseMax) {
		c.group.driver.Tell(0, partition.Input{Kind: partition.InputRecord})
		if err := c.publish(ctx, partition.ReasonFlush); err != nil {
			return err
		}
		c.releaseBackups()
		err := host.Purge(ctx, c.group.config.Host.Log(), c.before)
		if errors.Is(err, host.ErrPurging) {
			unhindered = time.Now()
		}
		if err == nil || time.Since(unhindered) > obstacleWaitMax || time.Since(began) > purgeWaitMax {
			return err
		}
		c.setStep(err.Error())
		retry.Sleep(ctx, pause)
	}
}

// releaseBackups ends the wait for backups that have stopped. The time counts from the erasure, because until then a
// backup can still copy the state before an erasure that was wrong.
func (c *compactor) releaseBackups() {
	g := c.group
	if log, ok := g.config.Host.Log().(releaser); ok && g.pendingErasure() >= backupWaitMax {
		log.Release(g.now().Add(-backupWaitMax).Std())
	}
}

// tellOthers gives the duty for new erasures to all other log groups, whose files may have messages with the data.
func (c *compactor) tellOthers(ctx context.Context) error {
	s := c.group.duty.look()
	identity := c.group.config.Host.Identity()
	if c.group.ask == nil {
		return nil
	}

	var failure error
	for other := range identity.Groups {
		if other == int(identity.Group) || c.told[other] == s.newest {
			continue
		}
		notice := &msg.Survey{Partition: msg.Partition(other), Name: answer.CompactNotice, Since: s.oldest, Until: s.newest}
		if reply := c.group.ask(ctx, &msg.Request{Operation: msg.OperationCompact, Survey: notice, Wait: true}); reply.Err != nil {
			failure = fmt.Errorf("tell log group %d of an erasure: %w", other, reply.Err)
		} else {
			c.told[other] = s.newest
		}
	}
	return failure
}

// takeNotices answers each request of tellOthers when its duty is durable. It has its own goroutine, because two
// log groups may tell each other.
func (c *compactor) takeNotices(ctx context.Context) {
	for {
		var r compaction
		select {
		case r = <-c.notices:
		case <-ctx.Done():
			return
		}

		s := c.group.duty.change(func(s *dutyState) {
			if r.Until >= s.began {
				s.add(max(r.Since, s.began))
			}
		})

		var reply msg.Reply
		if s.oldest != 0 && !s.durable {
			if err := c.publish(ctx, partition.ReasonGrowth); err != nil {
				reply.Err = msg.Errorf(msg.CodeUnavailable, "%v", err)
			}
		}
		if ctx.Err() == nil {
			r.waiter.Answer(reply)
		}
	}
}

// duty is a store that remembers the erasures whose data may still be in files. It is safe for concurrent use.
//
// Invariants:
//
//  1. An erasure is noted before its batch is written. So the next owner finds it in the row, or in the log.
//  2. It stays pending until a purge that began after it has ended.
type duty struct {
	rows.Store
	first   msg.Partition
	written recovery.Duty // in the row; it belongs to the caller of Publish

	mu    sync.Mutex
	state dutyState
}

// dutyState has times, of which 0 is none.
type dutyState struct {
	oldest  msg.Time // pending erasure; a purge on request counts as one
	fresh   msg.Time // oldest erasure since began
	newest  msg.Time // erasure in this log group
	began   msg.Time // the last purge
	durable bool     // the published rows have an erasure
}

// openDuty reads the duty that earlier owners have left.
func openDuty(store rows.Store, recovered []partition.Recovered, now msg.Time) (*duty, error) {
	row, err := recovery.ReadDuty(store, recovered[0].ID)
	if err != nil {
		return nil, err
	}
	d := &duty{Store: store, first: recovered[0].ID, written: row, state: dutyState{began: row.Began}}
	if row.Oldest != 0 {
		d.state.add(row.Oldest)
		d.state.newest = row.Newest
	}
	for _, r := range recovered {
		if r.Erased != 0 {
			d.state.add(r.Erased)
			d.state.newest = max(row.Newest, now)
		}
	}
	return d, nil
}

// older returns the older of two times, of which 0 is none.
func older(a, b msg.Time) msg.Time { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// change changes the state, and returns the result.
func (d *duty) change(change func(*dutyState)) dutyState {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.state)
	return d.state
}

func (d *duty) look() dutyState { return d.change(func(*dutyState) {}) }

func (s *dutyState) add(erased msg.Time) {
	s.oldest = older(s.oldest, erased)
	s.fresh = older(s.fresh, erased)
}

// Publish implements rows.Store.
func (d *duty) Publish(checkpoints []host.Checkpoint) error {
	state := d.change(func(s *dutyState) { s.durable = s.durable && s.oldest != 0 })
	row := recovery.Duty{Oldest: state.oldest, Newest: state.newest, Began: state.began}
	if row != d.written {
		if err := row.Write(d.Store, d.first); err != nil {
			return err
		}
		d.written = row
	}
	err := d.Store.Publish(checkpoints)
	d.change(func(s *dutyState) { s.durable = err == nil && row.Oldest != 0 })
	return err
}

// noteErasure notes a new record with Erases.
func (g *group) noteErasure() {
	now := g.now()
	g.duty.change(func(s *dutyState) { s.add(now); s.newest = max(s.newest+1, now) })
}

// noteOldKey treats the records of an earlier key, or of none, as erased data. The log shows them to each next owner
// until a publication has let it be trimmed, and that publication stores the duty.
func (g *group) noteOldKey() {
	isOld, err := recovery.HasOldKey(g.config.Host.Log(), g.config.Program.Describe().Keys)
	if err != nil { // The recovery has not needed that frame, so the start goes on.
		g.config.Logger.Warn("the key of the oldest record is not known, so a compaction follows", "error", err)
	}
	if isOld || err != nil {
		g.duty.change(func(s *dutyState) { s.add(g.now()) })
	}
}

// pendingErasure returns the age of the oldest pending erasure; 0 if there is none.
func (g *group) pendingErasure() time.Duration {
	if oldest := g.duty.look().oldest; oldest != 0 {
		return max(time.Duration(g.now()-oldest), time.Millisecond) // it may be from another clock
	}
	return 0
}
