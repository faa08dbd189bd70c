package partition

import (
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// openBytesMax bounds the open buffer: a quarter of a second of writing at
	// 250 MB/s. Loops are not ready beyond it.
	openBytesMax = 64 << 20
	// lazyDelay is how long records without a waiting caller may stay in the
	// open buffer: after a crash their steps run again.
	lazyDelay = 5 * time.Millisecond
	// lazyBytes in the open buffer end that wait: a frame costs little per byte.
	lazyBytes = 1 << 20
	// gatherPart is the part of a sync's time, a fifth, that a frame waits for
	// as many callers as the last one had.
	gatherPart = 5
	// sealAfter is the time without new records after which the last frame is sealed.
	// Without a seal, later damage to the frame looks like a torn write.
	sealAfter = time.Second
)

// Committer collects records in an open buffer and hands them out as frames,
// one at a time. It is not safe for concurrent use.
type Committer struct {
	group    uint16
	epoch    msg.Epoch
	limit    int // bytes of a frame's payload
	number   msg.FrameNumber
	previous host.FrameHash
	position msg.Position // of the last record that was appended
	durable  msg.Position

	open    []byte
	spare   []byte
	written msg.Position // last position in a frame that was handed out

	flying    *host.Frame
	frame     host.Frame
	flyingEnd msg.Position
	left      bool // the last frame had no room for all of the open buffer
	sealed    bool // the last frame is sealed, or older than this committer
	news      bool // see TakeNews
	stats     CommitterStats
	pace
	membership
}

// pace decides when records that are not urgent are written.
type pace struct {
	openSince msg.Time // of the oldest record that waits
	wanted    int      // answers that wait for the open buffer
	flown     int      // answers that waited for the last frame
	syncTime  time.Duration
	landed    msg.Time // when the last frame became durable
}

// Work is the next task of the goroutine that writes the log. At most one field is set;
// none means: call Next again when records were appended.
type Work struct {
	Frame *host.Frame   // write it, then call Written
	Seal  bool          // seal the last frame, then call Sealed
	Wait  time.Duration // call Next again after it, or when records were appended
}

// CommitterStats counts the records and frames of a committer.
type CommitterStats struct {
	Frames, Records, Bytes uint64
	SyncSeconds            float64
	SyncTimes              SyncHistogram
	Appended, Durable      msg.Position
}

// Add returns the numbers of two committers together.
func (s CommitterStats) Add(o CommitterStats) CommitterStats {
	s.Frames += o.Frames
	s.Records += o.Records
	s.Bytes += o.Bytes
	s.SyncSeconds += o.SyncSeconds
	for i := range s.SyncTimes {
		s.SyncTimes[i] += o.SyncTimes[i]
	}
	s.Appended += o.Appended
	s.Durable += o.Durable
	return s
}

// SyncHistogram counts syncs by duration: bucket i those of at most 2^i × 10 µs,
// the last one the rest.
type SyncHistogram [18]uint64

func (h *SyncHistogram) add(took time.Duration) {
	bucket, bound := 0, 10*time.Microsecond
	for ; took > bound && bucket < len(h)-1; bound *= 2 {
		bucket++
	}
	h[bucket]++
}

// NewCommitter returns a committer that continues a log after its last frame, which
// host.Log.Acquire returns.
func NewCommitter(epoch msg.Epoch, last host.Frame, payloadMax int) *Committer {
	invariant.Check(payloadMax > chunkHeadMax, "a frame of %d bytes has no room for a record", payloadMax)
	c := &Committer{group: last.Group, epoch: epoch, limit: payloadMax, number: last.Number, sealed: true}
	if last.Number > 0 {
		c.previous = last.Hash()
		c.position = last.First + msg.Position(last.Count) - 1
	}
	c.durable, c.written = c.position, c.position
	return c
}

// Room returns the number of free bytes in the open buffer. Only Append lowers it.
func (c *Committer) Room() int { return openBytesMax - len(c.open) }

// Reserve reports whether the open buffer has room for n bytes.
func (c *Committer) Reserve(n int) bool {
	return n <= c.Room() && (len(c.open) == 0 || !invariant.Sometimes(invariant.FillBuffer))
}

// Append copies a record into the open buffer and returns its position.
func (c *Committer) Append(now msg.Time, record []byte) msg.Position {
	if len(c.open) == 0 {
		c.openSince, c.news = now, true
	}
	c.open = appendChunk(c.open, record)
	c.news = c.news || len(c.open) >= lazyBytes
	c.position++
	c.stats.Records++
	return c.position
}

// Want notes that n answers or activities wait until the position is durable.
func (c *Committer) Want(position msg.Position, n int) {
	if position > c.written {
		c.news = c.news || c.wanted == 0 || c.wanted < c.flown && c.wanted+n >= c.flown // see pace.wait
		c.wanted += n
	}
}

// TakeNews reports whether Append and Want, since the last call, may have shortened the wait that Next
// has returned. Most records of a chain have no waiter, and need not wake the writer.
func (c *Committer) TakeNews() (news bool) {
	news, c.news = c.news, false
	return news
}

// Frame returns the number of the first frame that is not durable. The next
// record begins in it or in a later one.
func (c *Committer) Frame() msg.FrameNumber {
	if c.flying != nil {
		return c.number
	}
	return c.number + 1
}

// Stats returns the numbers of the committer.
func (c *Committer) Stats() CommitterStats {
	s := c.stats
	s.Appended, s.Durable = c.position, c.durable
	return s
}

// Empty reports whether every appended record is durable.
func (c *Committer) Empty() bool { return len(c.open) == 0 && c.flying == nil }

// Next returns the next work. It is empty while a frame is being written.
func (c *Committer) Next(now msg.Time) Work {
	// A clock that was set back must not make the waits longer.
	c.openSince, c.landed = min(c.openSince, now), min(c.landed, now)
	switch {
	case c.flying != nil:
		return Work{}
	case len(c.open) == 0:
		return c.rest(now)
	}
	if wait := c.wait(now); !c.urgent() && wait > 0 {
		return Work{Wait: wait}
	}
	return Work{Frame: c.handOut(c.swap(c.limit))}
}

// handOut returns the next frame.
func (c *Committer) handOut(payload []byte, count int) *host.Frame {
	c.number++
	c.frame = host.Frame{
		Group: c.group, Epoch: c.epoch, Number: c.number, First: c.written + 1, Count: uint32(count),
		Previous: c.previous, Payload: payload,
	}
	c.flying = &c.frame
	c.written += msg.Position(count)
	c.flyingEnd = c.written
	c.flown, c.wanted = c.wanted, 0
	return c.flying
}

// rest returns the work without new records: the seal, after sealAfter.
func (c *Committer) rest(now msg.Time) Work {
	if c.sealed {
		return Work{}
	}
	if wait := time.Duration(c.landed-now) + sealAfter; wait > 0 {
		return Work{Wait: wait}
	}
	return Work{Seal: true}
}

// urgent reports whether the open buffer must not wait for more records.
func (c *Committer) urgent() bool {
	return len(c.open) >= lazyBytes || c.left || invariant.Sometimes(invariant.WriteAtOnce)
}

// wait returns how long the open buffer may wait for more records.
func (p *pace) wait(now msg.Time) time.Duration {
	switch {
	case p.wanted == 0:
		return time.Duration(p.openSince-now) + lazyDelay
	case p.wanted < p.flown:
		return time.Duration(max(p.landed, p.openSince)-now) + p.syncTime/gatherPart
	}
	return 0
}

// swap takes the payload of one frame out of the open buffer. It returns the
// number of records that end in it, too.
func (c *Committer) swap(limit int) (payload []byte, count int) {
	c.left = len(c.open) > limit
	if c.left {
		return c.split(limit)
	}
	payload, c.open, c.spare = c.open, c.spare[:0], nil
	return payload, int(c.position - c.written)
}

// split is swap for an open buffer that is larger than a frame.
func (c *Committer) split(limit int) (payload []byte, count int) {
	end := 0
	for {
		_, _, rest, err := chunkAt(c.open[end:])
		invariant.Check(err == nil, "open buffer: %v", err)
		next := len(c.open) - len(rest)
		if next > limit {
			break
		}
		end = next
		count++
	}
	if count == 0 {
		return c.cut(limit), 0
	}
	payload = c.open[:end]
	c.open, c.spare = append(c.spare[:0], c.open[end:]...), nil
	return payload, count
}

// cut takes the first part of a record that is larger than a frame.
func (c *Committer) cut(limit int) (payload []byte) {
	record, flags, rest, err := chunkAt(c.open)
	invariant.Check(err == nil && flags&chunkUnfinished == 0, "open buffer: flags %d, %v", flags, err)
	part := limit - chunkHeadMax
	payload = appendPart(nil, record[:part], flags|chunkUnfinished)
	open := make([]byte, 0, chunkHeadMax+len(record)-part+len(rest))
	c.open = append(appendPart(open, record[part:], chunkContinued), rest...)
	return payload
}

// Written notes that the frame from Next is durable, and how long writing took.
// The caller computes the frame's hash, outside of any lock.
func (c *Committer) Written(now msg.Time, took time.Duration, hash host.FrameHash) {
	invariant.Check(c.flying != nil, "no frame is being written")
	c.stats.Frames++
	c.stats.Bytes += uint64(len(c.flying.Payload))
	c.stats.SyncSeconds += took.Seconds()
	c.stats.SyncTimes.add(took)
	c.previous = hash
	c.spare = c.flying.Payload[:0]
	c.durable = c.flyingEnd
	c.flying = nil
	c.syncTime, c.landed, c.sealed = took, now, false
}

// Sealed notes that the last frame is sealed.
func (c *Committer) Sealed() { c.sealed = true }
