package shortage

import (
	"errors"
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
	// arrivalTime is the longest time for which an incomplete body counts at its cost. Its end may never come.
	arrivalTime = 5 * time.Second
	// assuredShare is the part of the limit that bodies may always take: caches fill a healthy server almost to the level
	// of a shortage.
	assuredShare = 16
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
	watch *Watch
	cost  Cost
	bytes int64       // that have arrived
	timer *time.Timer // for arrivalTime, and then for settleTime

	// The lock of the sums guards these.
	counted           int64 // its copies in the sums
	discounted, whole bool
}

// AdmitBody counts a body that has arrived at once. If it reports true, the caller calls End after the request.
// It may block for a collection, but never waits for room.
func (w *Watch) AdmitBody(bytes int, cost Cost) (*Body, bool) {
	if w == nil || bytes < largeBodyBytes {
		return nil, true
	}
	b := &Body{watch: w, cost: cost}
	if !b.add(int64(bytes), true) {
		return nil, false
	}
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
	last := errors.Is(err, io.EOF) || c.body.bytes+int64(n) == c.length
	if c.done || (n == 0 && !last) {
		return n, err
	}

	hasRoom := c.body.add(int64(n), last)
	c.done = last || !hasRoom
	if !hasRoom {
		return n, web.ErrNoRoom
	}
	return n, err
}

// Discount counts only one copy of a body until it is whole, for the growth of its buffer. So a sender that is slow,
// or has no login, cannot keep much more room from others than it has filled.
func (b *Body) Discount() {
	if b == nil {
		return
	}
	b.watch.bodies.Lock()
	defer b.watch.bodies.Unlock()
	if !b.discounted && !b.whole {
		b.discounted = true
		b.recount(b.counted / int64(b.cost-1))
	}
}

// add counts bytes that have arrived. If it reports false, the body is refused and does not count any more.
func (b *Body) add(bytes int64, last bool) bool {
	b.bytes += bytes
	if b.bytes < largeBodyBytes {
		return true
	}

	w, all := b.watch, &b.watch.bodies
	all.Lock()
	if b.whole = last; b.discounted && !last {
		b.recount(b.bytes)
	} else {
		b.recount(b.bytes * int64(b.cost-1))
	}
	assured, copies := b.isAssured(), all.copies
	all.Unlock()

	w.grow(bytes)
	if !assured && !w.Status().hasRoomFor(copies) && b.leaveUnlessRoom(w.measureForBodies(copies), copies) {
		return false
	}

	if last {
		b.stopTimer()
		b.timer = time.AfterFunc(settleTime, b.uncount)
	} else if b.timer == nil {
		b.timer = time.AfterFunc(arrivalTime, b.Discount)
	}
	return true
}

// isAssured reports whether the other bodies take so little that this one always passes. The caller has the lock of the sums.
func (b *Body) isAssured() bool {
	return b.watch.bodies.copies-b.counted <= b.watch.LimitBytes()/assuredShare
}

// measureForBodies returns the status after a recent collection, or with room for the copies. Clients repeat what is
// refused, so a collection for each refusal would never let the collector rest.
func (w *Watch) measureForBodies(copies int64) Status {
	w.mu.Lock()
	defer w.mu.Unlock()

	s, u := w.Status(), w.process.measure()
	if u.used+u.fresh+copies >= s.Limit.part(beginPercent) && !time.Now().Before(w.collect) {
		u = w.collectGarbage()
	}
	return w.publish(s.Limit, u)
}

// leaveUnlessRoom decides under the lock, so that of the bodies that share a measurement only as many leave as have to.
// The measurement is no evidence against more than the copies for which it was made.
func (b *Body) leaveUnlessRoom(s Status, measuredCopies int64) (left bool) {
	all := &b.watch.bodies
	all.Lock()
	count, copies := all.count, all.copies
	left = !b.isAssured() && !s.hasRoomFor(min(all.copies, measuredCopies))
	logs := left && time.Since(all.logged) >= refusalLogPause
	if left {
		b.recount(0)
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

// End notes that the request has ended. It does not block.
func (b *Body) End() {
	if b == nil || b.bytes < largeBodyBytes {
		return
	}
	b.stopTimer()
	b.uncount()
}

func (b *Body) stopTimer() {
	if b.timer != nil {
		b.timer.Stop()
	}
}

func (b *Body) uncount() {
	b.watch.bodies.Lock()
	defer b.watch.bodies.Unlock()
	b.recount(0)
}

// recount replaces the copies of the body in the sums. With 0, it leaves them. The caller has their lock.
func (b *Body) recount(copies int64) {
	all := &b.watch.bodies
	if b.counted > 0 {
		all.count--
	}
	if copies > 0 {
		all.count++
	}
	all.copies += copies - b.counted
	b.counted = copies
}
