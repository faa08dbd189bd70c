package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

// This file lets the reads that wait for a connection share the next round trip (docs/design/cluster-files.md#reads-share-round-trips).

// tripSlicesMax bounds the slices that one round trip asks for. They have about 2 MiB, which take 17 ms at 1 Gbit/s.
const tripSlicesMax = 2 * readAtOnce

const readSQL = `SELECT n, sum, body FROM store_slice
WHERE key = (SELECT key FROM store_file WHERE grp = $1 AND id = $2) AND n >= $3::bigint AND n < $4::bigint ORDER BY n`

// sliceRead is one statement that reads at most readAtOnce consecutive slices of a file.
type sliceRead struct {
	files        *files
	id           []byte
	first, count int

	done   chan struct{} // closed when the fields below are final
	slices [][]byte      // up to the first one that the database lacks
	err    error
}

func (r *sliceRead) arguments() []any {
	return []any{int(r.files.group.number), r.id, r.first, r.first + r.count}
}

// collect stores the result of the statement. It returns only errors of the statement itself, because a wrong
// checksum is no reason to repeat this read or the ones after it.
func (r *sliceRead) collect(rows pgx.Rows) error {
	r.slices, r.err = nil, nil

	var n int
	var sum int32
	var body []byte // each row gets a new one
	_, err := pgx.ForEachRow(rows, []any{&n, &sum, &body}, func() error {
		switch {
		case r.err != nil:
		case sum != sliceSum(r.id, n, body):
			r.err = fmt.Errorf("%w: slice %d has a wrong checksum", host.ErrCorrupt, n)
		case n == r.first+len(r.slices):
			r.slices = append(r.slices, body)
		}
		return nil //nolint:nilerr // the read keeps its own error
	})
	return err
}

// sendAlone completes the read. It waits while the database is away, until the log group closes.
func (r *sliceRead) sendAlone() {
	err := r.files.repeat(func(ctx context.Context) error {
		rows, _ := r.files.group.cluster.pool.Query(ctx, readSQL, r.arguments()...) // collect returns the error
		return r.collect(rows)
	})
	if err != nil {
		r.err = err
	}
	close(r.done)
}

// readSlices returns slices of a file from the database, up to the first one that it lacks.
func (f *files) readSlices(id []byte, first, count int) ([][]byte, error) {
	r := &sliceRead{files: f, id: id, first: first, count: count, done: make(chan struct{})}
	f.group.cluster.readQueue.add(r)

	// Another goroutine sends the read, so a log group that closes need not wait for a round trip of others.
	select {
	case <-r.done:
		return r.slices, r.err
	case <-f.group.ctx.Done():
		return nil, f.group.usable()
	}
}

// readQueue has the reads of all log groups that wait for a slot of Cluster.fileReads.
type readQueue struct {
	cluster *Cluster

	mu      sync.Mutex
	waiting []*sliceRead // oldest first; bounded by the goroutines that call Read
	senders int          // goroutines, at most one for each slot
}

func (q *readQueue) add(r *sliceRead) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, r)
	q.startSender()
}

// putBack makes reads the next ones to be sent.
func (q *readQueue) putBack(reads []*sliceRead) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.Concat(reads, q.waiting)
	q.startSender()
}

// startSender starts a sender unless each slot has one. The caller holds the mutex.
func (q *readQueue) startSender() {
	if q.senders == cap(q.cluster.fileReads) {
		return
	}
	q.senders++
	go func() {
		for q.sendNext() {
		}
	}()
}

// sendNext makes one round trip, and reports false if no read was waiting. It frees its slot each time, because
// findObject needs one too, and there may be no other.
func (q *readQueue) sendNext() bool {
	q.cluster.fileReads <- struct{}{}
	defer func() { <-q.cluster.fileReads }()

	trip := q.take()
	if len(trip) == 0 {
		return false
	}
	if len(trip) > 1 {
		trip = q.sendTogether(trip)
	}

	// The database skips the statements after one that has failed, so those get another trip. The failed one goes
	// alone, and gets its own error. In an outage, it is the only read of this slot that keeps asking.
	if len(trip) > 1 {
		q.putBack(trip[1:])
	}
	if len(trip) > 0 {
		trip[0].sendAlone()
	}
	return true
}

// take removes the reads of the next round trip. If there are none, the caller no longer counts as a sender.
func (q *readQueue) take() (trip []*sliceRead) {
	q.mu.Lock()
	defer q.mu.Unlock()

	// A read that does not fit waits whole, because Read takes a short result for a missing slice.
	taken, room := 0, tripSlicesMax
	for _, r := range q.waiting {
		if r.count > room {
			break
		}
		taken++
		if r.files.group.usable() == nil {
			trip = append(trip, r)
			room -= r.count
		}
	}
	q.waiting = slices.Delete(q.waiting, 0, taken)

	if len(trip) == 0 {
		q.senders--
	}
	return trip
}

// sendTogether sends reads in one round trip. It completes them up to the first whose statement fails, and returns the rest.
func (q *readQueue) sendTogether(trip []*sliceRead) (rest []*sliceRead) {
	ctx, cancel := context.WithTimeout(context.Background(), q.cluster.config.answerTimeout)
	defer cancel()

	batch := &pgx.Batch{}
	groups := map[*group]bool{}
	for _, r := range trip {
		batch.Queue(readSQL, r.arguments()...)
		groups[r.files.group] = true
	}

	// Only the last log group that closes ends the trip. Without that, a shutdown would wait for a silent database.
	var closed atomic.Int64
	for g := range groups {
		stop := context.AfterFunc(g.ctx, func() {
			if closed.Add(1) == int64(len(groups)) {
				cancel()
			}
		})
		defer stop()
	}

	results := q.cluster.pool.SendBatch(ctx, batch)
	defer func() { _ = results.Close() }() // a later error does not affect the complete results
	for n, r := range trip {
		rows, _ := results.Query() // collect returns the error
		if r.collect(rows) != nil {
			return trip[n:]
		}
		close(r.done)
	}
	return nil
}
