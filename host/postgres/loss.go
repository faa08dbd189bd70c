package postgres

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file finds out whether a copy of the database lacks commits that this node has seen
// (docs/design/cluster-database.md#lost-commits).

const (
	// samplesMax bounds the remembered beats. The last minutes keep one for each sampleEvery, and older ones get sparse.
	samplesMax  = 1024
	sampleEvery = time.Second
)

// witness remembers commits that the database has confirmed to this node. It is safe for concurrent use.
type witness struct {
	mu      sync.Mutex
	samples []sample                // oldest first
	frames  map[uint16]writtenFrame // the last one of each log group
	beats   beatCount

	acquired map[uint16]acquisition // the last one of each log group
	ends     map[uint16]place       // as frames, but also those that other nodes have written before an acquisition

	// These two are from the last beat.
	nodes  []host.Node
	groups []host.Ownership
}

// writtenFrame is a frame with the database system that was the first to store it.
type writtenFrame struct {
	place
	system int64 // 0: unknown
}

// sample is a beat with the time of the database.
type sample struct {
	beat int64
	at   time.Time
}

func (w *witness) noteBeat(beat int64, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.samples); n > 0 && at.Sub(w.samples[n-1].at) < sampleEvery {
		return
	}
	if len(w.samples) == samplesMax {
		w.thin()
	}
	w.samples = append(w.samples, sample{beat, at})
}

// thin drops every second sample of the older half.
func (w *witness) thin() {
	kept := w.samples[:0]
	for i, s := range w.samples {
		if i%2 == 0 || i >= samplesMax/2 {
			kept = append(kept, s)
		}
	}
	w.samples = kept
}

// timeOf returns a time at or before a beat, or the zero time.
func (w *witness) timeOf(beat int64) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Backward(w.samples) {
		if s.beat <= beat {
			return s.at
		}
	}
	return time.Time{}
}

func (w *witness) noteFrame(group uint16, last writtenFrame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.frames == nil {
		w.frames = map[uint16]writtenFrame{}
	}
	w.frames[group] = last
	w.noteEnd(group, last.place)
}

// noteEnd needs w.mu.
func (w *witness) noteEnd(group uint16, last place) {
	if w.ends == nil {
		w.ends = map[uint16]place{}
	}
	w.ends[group] = last
}

func (w *witness) noteDirectory(d *host.Directory) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes[:0], d.Nodes...)
	w.groups = append(w.groups[:0], d.Groups...)
}

// isRunning reports whether a node has a session, or has just joined. The rows in a dump are neither.
func isRunning(n host.Node) bool { return n.Connected || n.Beat == 0 }

// knowsMachineOf reports whether a node runs where one did at the last beat. A process that joins again may get another port.
func (w *witness) knowsMachineOf(n host.Node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.nodes, func(known host.Node) bool { return machineOf(known.Address) == machineOf(n.Address) })
}

func machineOf(address string) string {
	if name, _, err := net.SplitHostPort(address); err == nil {
		return name
	}
	return address
}

// lastFrames returns the log groups, numbers and hashes of the last frames that this node has written.
func (w *witness) lastFrames() (groups []int32, numbers []int64, hashes [][]byte) {
	return w.lastFramesWhere(func(writtenFrame) bool { return true })
}

func (w *witness) lastFramesWhere(counts func(writtenFrame) bool) (groups []int32, numbers []int64, hashes [][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for group, last := range w.frames {
		if !counts(last) {
			continue
		}
		groups = append(groups, int32(group))
		numbers = append(numbers, int64(last.number))
		hashes = append(hashes, last.hash[:])
	}
	return groups, numbers, hashes
}

// foundLoss describes commits that a server lacks.
type foundLoss struct {
	answer.LostCommits
	groups []int32 // that have lost frames
}

// findLoss returns nil if the server has all commits that this node can check. Its beats tell the time. The other
// evidence remains when other nodes have removed this one, or the copy is older than it.
func (c *Cluster) findLoss(ctx context.Context, conn *pgx.Conn, failedOver bool) (*foundLoss, error) {
	h := &c.history
	confirmed := h.beat.Load()
	if confirmed == 0 {
		return nil, nil
	}

	var stored *int64
	if err := conn.QueryRow(ctx, `SELECT (SELECT beat FROM node WHERE id = $1)`, c.self[:]).Scan(&stored); err != nil {
		return nil, err
	}
	if stored != nil && *stored >= confirmed && !failedOver {
		return nil, nil // each new connection gets here, so it reads no frames
	}

	found, err := c.evidence().findGaps(ctx, conn)
	if err != nil || !found.any() {
		return nil, err
	}
	loss := &foundLoss{answer.LostCommits{NoticedAt: c.config.Now().UTC()}, found.groups}
	if stored != nil {
		loss.Since = h.witness.timeOf(*stored)
	}
	return loss, nil
}

// noteLoss logs the first loss, and keeps it for the next node of this process. It stores the lost frames at once,
// because other nodes take the log groups before this process has joined again.
func (c *Cluster) noteLoss(ctx context.Context, conn *pgx.Conn, loss *foundLoss) {
	if loss == nil || !c.history.loss.CompareAndSwap(nil, &loss.LostCommits) {
		return
	}
	c.logLoss(&loss.LostCommits)
	if len(loss.groups) == 0 {
		return
	}

	batch := &pgx.Batch{}
	queueLostFrames(batch, c.self, loss.groups)
	if err := conn.SendBatch(ctx, batch).Close(); err != nil {
		c.config.Logger.WarnContext(ctx, "cannot store which log groups have lost frames: the next join does that", "error", err)
	}
}

func (c *Cluster) logLoss(loss *answer.LostCommits) {
	since := "unknown"
	if !loss.Since.IsZero() {
		since = loss.Since.Format(time.RFC3339)
	}
	c.config.Logger.Error("the database has lost acknowledged commits: repeat later erasures, and check sinks and endpoints", "since", since)
}

// queueLoss stores a loss, and deletes those that LostCommits would not merge with it.
func queueLoss(batch *pgx.Batch, loss *answer.LostCommits) {
	var since int64
	if !loss.Since.IsZero() {
		since = loss.Since.UnixNano()
	}
	batch.Queue(deleteNotesSQL+` AND split_part(version, ' ', 3) < $2`, noteLoss, fmt.Sprint(loss.NoticedAt.Add(-answer.LossShownFor).UnixNano()))
	batch.Queue(addNoteSQL, noteLoss, fmt.Sprint(since, loss.NoticedAt.UnixNano()))
}

func parseLoss(text string) (loss answer.LostCommits) {
	var since, noticed msg.Time
	_, _ = fmt.Sscan(text, &since, &noticed) // queueLoss has written two numbers
	if since != 0 {
		loss.Since = since.Std().UTC()
	}
	loss.NoticedAt = noticed.Std().UTC()
	return loss
}

// LostCommits returns the last loss that any node has noticed, or nil. Losses that are less than a day apart count as
// one. It does not wait.
func (c *Cluster) LostCommits() *answer.LostCommits {
	losses := c.notes.Load().losses
	if own := c.history.loss.Load(); own != nil {
		losses = append(slices.Clip(losses), *own)
	}
	if len(losses) == 0 {
		return nil
	}
	merged := slices.MaxFunc(losses, func(a, b answer.LostCommits) int { return a.NoticedAt.Compare(b.NoticedAt) })
	for _, loss := range losses {
		if loss.IsRecent(merged.NoticedAt) && !loss.Since.IsZero() && (merged.Since.IsZero() || loss.Since.Before(merged.Since)) {
			merged.Since = loss.Since
		}
	}
	return &merged
}
