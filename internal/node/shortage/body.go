package shortage

import (
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// This file counts the large bodies of requests in progress, which no partition can refuse before they have arrived.

const (
	// largeBodyBytes is the size from which a body counts, and may be refused.
	largeBodyBytes = 64 << 10
	// settleTime is the longest time for which a complete body counts. Its copies exist by then, so measurements
	// see them, and a call may wait for hours.
	settleTime = 5 * time.Second
	// refusalLogPause is the shortest time between two lines about refused bodies.
	refusalLogPause = time.Minute
)

// Cost is the memory that a byte of a body takes at the peak of its request.
type Cost int64

// The costs of bodies.
const (
	// Handled is for the input of a handler: its buffer, its decoded value, and what the handler makes of that.
	Handled Cost = 4
	// Stored is for an input that the server keeps: also its records, its rows, and the buffers of the store's flush.
	Stored Cost = 10
)

// bodies has the sums of the bodies that count.
type bodies struct {
	sync.Mutex
	count  int
	copies int64 // bytes that they will take beside their own
	logged time.Time
}

// Body is the body of a request in progress. A nil Body counts nothing.
type Body struct {
	watch   *Watch
	cost    Cost
	bytes   int64       // that have arrived
	counted int64       // its copies in the sums, whose lock guards it
	settle  *time.Timer // of a complete body
}

// AdmitBody counts a body that has arrived at once. If it reports true, the caller calls End after the request.
// It may block for a collection, but never waits for room.
func (w *Watch) AdmitBody(bytes int, cost Cost) (*Body, bool) {
	if w == nil || bytes < largeBodyBytes {
		return nil, true
	}
	b := &Body{watch: w, cost: cost}
	if !b.add(int64(bytes)) {
		return nil, false
	}
	b.complete()
	return b, true
}

// CountBody returns a request whose body counts as it is read. A read fails once with web.ErrNoRoom if the body is
// refused. The caller calls End after the request.
func (w *Watch) CountBody(r *http.Request, cost Cost) (*http.Request, *Body) {
	if w == nil || (r.ContentLength >= 0 && r.ContentLength < largeBodyBytes) {
		return r, nil
	}
	reader := &countingReader{ReadCloser: r.Body, length: r.ContentLength, body: Body{watch: w, cost: cost}}
	counted := *r // net/http goes by the type of the original body
	counted.Body = reader
	return &counted, &reader.body
}

// countingReader counts the bytes of a body until its end, or its refusal.
type countingReader struct {
	io.ReadCloser
	length int64 // -1: unknown
	body   Body
	done   bool
}

// Read implements io.Reader.
func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	switch {
	case c.done:
	case n > 0 && !c.body.add(int64(n)):
		c.done = true
		return n, web.ErrNoRoom
	case err != nil || c.body.bytes == c.length:
		c.done = true
		c.body.complete()
	}
	return n, err
}

// add counts bytes that have arrived. If it reports false, the body is refused and does not count any more.
func (b *Body) add(bytes int64) bool {
	b.bytes += bytes
	if b.bytes < largeBodyBytes {
		return true
	}

	w, all := b.watch, &b.watch.bodies
	all.Lock()
	if b.counted == 0 {
		all.count++
	}
	all.copies -= b.counted
	b.counted = b.bytes * int64(b.cost-1)
	all.copies += b.counted
	alone, copies := all.count == 1, all.copies
	all.Unlock()

	w.grow(bytes)
	s := w.Status()
	if alone || s.hasRoomFor(copies) {
		return true
	}
	if !s.Short { // a shortage has collections of its own
		s = w.measureFor(copies)
	}
	return !b.leaveUnlessRoom(s, copies)
}

// leaveUnlessRoom decides under the lock, so that of the bodies that share a measurement only as many leave as have to.
// The measurement is no evidence against more than the copies for which it was made.
func (b *Body) leaveUnlessRoom(s Status, measuredCopies int64) (left bool) {
	all := &b.watch.bodies
	all.Lock()
	count, copies := all.count, all.copies
	left = count > 1 && !s.hasRoomFor(min(all.copies, measuredCopies))
	logs := left && time.Since(all.logged) >= refusalLogPause
	if left {
		b.leave()
	}
	if logs {
		all.logged = time.Now()
	}
	all.Unlock()

	if logs {
		b.watch.logger.Warn("large requests are refused because too many arrive together: send fewer at a time, or raise the limit of the process (--memory-bytes)",
			"requests", count, "needed_bytes", copies, "used_bytes", s.Used, "limit_bytes", s.Limit.Bytes, "limit", s.Limit.Source)
	}
	return left
}

func (s Status) hasRoomFor(bytes int64) bool { return s.Used+bytes < s.Limit.part(beginPercent) }

// complete notes that the whole body has arrived.
func (b *Body) complete() {
	if b.bytes >= largeBodyBytes {
		b.settle = time.AfterFunc(settleTime, b.uncount)
	}
}

// End notes that the request has ended. It does not block.
func (b *Body) End() {
	if b == nil || b.bytes < largeBodyBytes {
		return
	}
	if b.settle != nil {
		b.settle.Stop()
	}
	b.uncount()
}

func (b *Body) uncount() {
	b.watch.bodies.Lock()
	defer b.watch.bodies.Unlock()
	b.leave()
}

// leave takes the body out of the sums, if it is in them. The caller has their lock.
func (b *Body) leave() {
	if all := &b.watch.bodies; b.counted > 0 {
		all.count--
		all.copies -= b.counted
		b.counted = 0
	}
}
