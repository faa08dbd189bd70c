// Package transfer copies state that is too large for a message from one node to another. The
// state is named by its hash, so only that name has to go through a log.
//
// Assumes: a link that loses, repeats and reorders messages but delivers some; one of the
// sources has the blob and stays up. The other sources may lack it, or send wrong bytes.
//
// Guarantees:
//
//  1. A fetch is done only when the storage has all bytes and their hash matches.
//  2. A fetch continues after the bytes that the storage has, also after a crash.
//  3. A source sends one chunk for each request, and keeps no state for it. Requests are the
//     credits of the receiver, which leave when its earlier chunks are durable.
//
// Bounds: 64 pending fetches, of which one runs at a time, with 16 credits of 64 KiB.
//
// Pending fetches are not durable: the owner calls Fetch again after a start.
package transfer

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// chunkBytes delays the other messages of a connection by 0.5 ms at 1 Gbit/s.
	chunkBytes = 64 << 10
	// credits is the number of chunks on their way: they fill 1 Gbit/s up to a round trip of 8 ms.
	credits = 16
	// fetchesMax bounds the pending fetches.
	fetchesMax = 64
	// retryPause is the silence after which the missing chunks are requested again.
	retryPause = 200 * time.Millisecond
	// retriesMax is the number of such pauses after which the next source has its turn.
	retriesMax = 5
)

// Blob names a sequence of bytes.
type Blob struct {
	Hash  [sha256.Size]byte // SHA-256
	Bytes int64
}

// Of returns the name of data.
func Of(data []byte) Blob { return Blob{sha256.Sum256(data), int64(len(data))} }

func (b Blob) String() string { return fmt.Sprintf("%x/%d", b.Hash[:4], b.Bytes) }

// chunkAt returns the size of the chunk at an offset. Chunks end at multiples of chunkBytes.
func (b Blob) chunkAt(offset int64) int {
	return int(min(chunkBytes-offset%chunkBytes, b.Bytes-offset))
}

// Storage keeps blobs and their beginnings. Stored implements it. An implementation that uses
// files works too, but its node cannot be replayed.
type Storage interface {
	// Size returns how many bytes of a blob there are, from its start.
	Size(b Blob) int64
	// Read returns n bytes below Size, or nil if they are gone. They never change.
	Read(b Blob, offset int64, n int) []byte
	// Append adds the bytes that follow Size. It may keep the chunk.
	Append(b Blob, chunk []byte)
	// Remove removes all bytes of a blob.
	Remove(b Blob)
}

type request struct {
	Blob   Blob
	Offset int64
}

type chunk struct {
	Blob   Blob
	Offset int64
	Data   []byte
}

func (c chunk) String() string {
	return fmt.Sprintf("%d bytes at %d of %v", len(c.Data), c.Offset, c.Blob)
}

// Transfer fetches blobs, and serves the complete blobs of its storage.
type Transfer struct {
	context  *replica.Context
	storage  Storage
	done     func(Blob)
	requests *replica.Link[request]
	chunks   *replica.Link[chunk]
	timer    *replica.Timer

	fetches []*fetch         // the first one runs
	early   map[int64][]byte // its chunks after a missing one, by offset
	asked   int64            // its chunks below this offset are requested
	retries int
}

type fetch struct {
	blob    Blob
	sources []replica.ID // the first one has its turn
	hash    hash.Hash
	hashed  int64 // bytes
	mixed   bool  // some of them are not from the first source
}

// New returns a Transfer that calls done once for each fetch that is complete.
func New(c *replica.Context, storage Storage, done func(Blob)) *Transfer {
	t := &Transfer{context: c, storage: storage, done: done, early: map[int64][]byte{}}
	t.requests = replica.NewLink(c.In("request"), t.serve)
	t.chunks = replica.NewLink(c.In("chunk"), t.receive)
	t.timer = replica.NewTimer(c, t.retry)
	c.Bound("pending fetches", fetchesMax, func() int { return len(t.fetches) })
	c.Bound("early chunks", credits, func() int { return len(t.early) })
	return t
}

// Fetch copies a blob to the storage. It tries the sources in turn until it is done or
// cancelled; for a pending blob it adds the new ones. It returns false, and does nothing, if
// 64 other fetches are pending.
func (t *Transfer) Fetch(b Blob, sources ...replica.ID) bool {
	t.context.Check(len(sources) > 0, "Fetch of %v has no source", b)
	if t.find(b) < 0 {
		if len(t.fetches) == fetchesMax {
			return false
		}
		if t.fetches = append(t.fetches, &fetch{blob: b, hash: sha256.New()}); len(t.fetches) == 1 {
			t.begin()
		}
	}
	f := t.fetches[t.find(b)]
	for _, source := range sources {
		if !slices.Contains(f.sources, source) {
			f.sources = append(f.sources, source)
		}
	}
	return true
}

// Cancel ends the fetch of a blob. The bytes that have arrived stay in the storage.
func (t *Transfer) Cancel(b Blob) {
	if i := t.find(b); i >= 0 {
		if t.fetches = slices.Delete(t.fetches, i, i+1); i == 0 {
			t.begin()
		}
	}
}

func (t *Transfer) find(b Blob) int {
	return slices.IndexFunc(t.fetches, func(f *fetch) bool { return f.blob == b })
}

// begin lets the first fetch run, in a step of its own.
func (t *Transfer) begin() {
	clear(t.early)
	t.asked, t.retries = 0, 0
	t.timer.Set(time.Microsecond)
}

func (t *Transfer) retry() {
	if len(t.fetches) == 0 {
		return
	}
	switch f := t.fetches[0]; {
	case f.hashed != t.storage.Size(f.blob):
		t.resume(f)
	case f.hashed >= f.blob.Bytes:
		t.finish(f, nil)
	case t.retries == retriesMax:
		t.context.Note("%v does not send %v", f.sources[0], f.blob)
		t.rotate(f)
	default:
		t.retries++
		t.asked = f.hashed
		t.ask(f)
	}
}

// resume hashes bytes that the storage has already, a few in each step.
func (t *Transfer) resume(f *fetch) {
	size := t.storage.Size(f.blob)
	var data []byte
	if f.hashed < size {
		data = t.storage.Read(f.blob, f.hashed, int(min(size-f.hashed, credits*chunkBytes)))
	}
	if len(data) == 0 {
		t.discard(f)
		return
	}
	f.add(data)
	f.mixed = true
	t.begin()
}

func (f *fetch) add(data []byte) {
	f.hash.Write(data)
	f.hashed += int64(len(data))
}

// discard starts a fetch again from its first byte.
func (t *Transfer) discard(f *fetch) {
	t.storage.Remove(f.blob)
	f.hash.Reset()
	f.hashed, f.mixed = 0, false
	t.begin()
}

// rotate gives the other fetches their turn, and then the next source.
func (t *Transfer) rotate(f *fetch) {
	f.sources, f.mixed = append(f.sources[1:], f.sources[0]), f.hashed > 0
	t.fetches = append(t.fetches[1:], f)
	t.begin()
}

// ask uses the free credits.
func (t *Transfer) ask(f *fetch) {
	for end := min(f.blob.Bytes, (f.hashed/chunkBytes+credits)*chunkBytes); t.asked < end; t.asked += int64(f.blob.chunkAt(t.asked)) {
		if t.early[t.asked] == nil {
			t.requests.Send(f.sources[0], request{f.blob, t.asked})
		}
	}
	t.timer.Set(retryPause)
}

func (t *Transfer) serve(from replica.ID, r request) {
	if r.Offset >= 0 && r.Offset < r.Blob.Bytes && t.storage.Size(r.Blob) == r.Blob.Bytes {
		t.chunks.SendNow(from, chunk{r.Blob, r.Offset, t.storage.Read(r.Blob, r.Offset, r.Blob.chunkAt(r.Offset))})
	}
}

// expects reports whether a chunk answers an open request.
func (t *Transfer) expects(f *fetch, from replica.ID, c chunk) bool {
	return from == f.sources[0] && c.Blob == f.blob && c.Offset < t.asked && t.early[c.Offset] == nil &&
		(c.Offset == f.hashed || c.Offset > f.hashed && c.Offset%chunkBytes == 0) &&
		len(c.Data) == f.blob.chunkAt(c.Offset) && f.hashed == t.storage.Size(f.blob)
}

func (t *Transfer) receive(from replica.ID, c chunk) {
	if len(t.fetches) == 0 || !t.expects(t.fetches[0], from, c) {
		return
	}
	f := t.fetches[0]
	t.early[c.Offset], t.retries = c.Data, 0
	for data := t.early[f.hashed]; data != nil; data = t.early[f.hashed] {
		delete(t.early, f.hashed)
		if f.add(data); f.hashed == f.blob.Bytes {
			t.finish(f, data)
			return
		}
		t.storage.Append(f.blob, data)
	}
	t.ask(f)
}

// finish checks the hash before it stores the last chunk, so that a wrong blob is never complete.
func (t *Transfer) finish(f *fetch, last []byte) {
	if [sha256.Size]byte(f.hash.Sum(nil)) != f.blob.Hash {
		t.context.Note("the bytes of %v have another hash", f.blob)
		guilty := !f.mixed
		if t.discard(f); guilty {
			t.rotate(f)
			t.timer.Set(retryPause)
		}
		return
	}
	if last != nil {
		t.storage.Append(f.blob, last)
	}
	if t.storage.Size(f.blob) != f.blob.Bytes { // the storage has failed
		t.timer.Set(retryPause)
		return
	}
	t.Cancel(f.blob)
	t.done(f.blob)
}
