// Package duplex carries frames in both directions of a connection, for many senders.
//
// A frame has the form of package session: four bytes with the length of the rest (big-endian),
// one byte with the type, and a body.
//
// Invariants:
//
//  1. Frames that are ready together are written together, and are read together.
//  2. Post and Push never wait. Post takes no frame while unwrittenMax bytes wait for the other side.
//  3. The memory for a frame grows with the bytes that have arrived, not with its length.
//
// The package has no clock: the owner of a Conn finds a silent one with Reads and Writes.
package duplex

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// The types of frames: session.FramePing and session.FrameNode.
const (
	typePing = 9
	typeBody = 13
)

const (
	headBytes = 5
	// readBytes is the buffer of the reader: 400 calls.
	readBytes = 32 << 10
	// unwrittenMax bounds the bytes that wait, apart from one frame and those of Push.
	unwrittenMax = 4 << 20
	// writeBytesMax bounds one write, so that Writes shows the progress of a slow link.
	writeBytesMax = 256 << 10
	// mergeBytes is the size from which a write does not wait for more frames: its system call is then
	// a small part of their cost.
	mergeBytes = 4 << 10
)

// Conn is one connection. One goroutine calls Run; the other methods are safe for concurrent use.
type Conn struct {
	conn          io.ReadWriteCloser
	reads, writes atomic.Uint64

	mu     sync.Mutex
	ready  sync.Cond // signals that out has frames, or that the connection ends
	room   sync.Cond // signals that out is empty, or that the connection ends
	out    []byte
	ending bool
}

// New returns a Conn, which writes nothing before Run.
func New(conn io.ReadWriteCloser) *Conn {
	c := &Conn{conn: conn}
	c.ready.L, c.room.L = &c.mu, &c.mu
	return c
}

// Post sends the frame whose body a function appends. It reports false, and sends nothing, if there
// is no room or the connection ends.
func (c *Conn) Post(body func([]byte) []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.out) < unwrittenMax && c.add(typeBody, body)
}

// Send is Post that waits for room.
func (c *Conn) Send(body func([]byte) []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoom()
	c.add(typeBody, body)
}

// awaitRoom waits until there is room, or the connection ends. It is called with mu held.
func (c *Conn) awaitRoom() {
	for len(c.out) >= unwrittenMax && !c.ending {
		c.room.Wait()
	}
}

// Push is Post that needs no room. The caller bounds these frames.
func (c *Conn) Push(body func([]byte) []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(typeBody, body)
}

// Ping sends a frame that only counts as a read at the other side, unless other frames wait.
func (c *Conn) Ping() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.out) == 0 {
		c.add(typePing, func(b []byte) []byte { return b })
	}
}

// add appends a frame, unless the connection ends. It is called with mu held.
func (c *Conn) add(frameType byte, body func([]byte) []byte) bool {
	if c.ending {
		return false
	}
	begin := len(c.out)
	c.out = body(append(c.out, 0, 0, 0, 0, frameType))
	binary.BigEndian.PutUint32(c.out[begin:], uint32(len(c.out)-begin-4))
	if begin == 0 {
		c.ready.Signal()
	}
	return true
}

// Reads returns the number of reads that have returned bytes.
func (c *Conn) Reads() uint64 { return c.reads.Load() }

// Writes returns the number of writes that have finished.
func (c *Conn) Writes() uint64 { return c.writes.Load() }

// End writes the frames that wait, and then closes the direction to the other side. Run goes on
// until the other side closes: unread bytes at a close would make TCP discard the last frames.
func (c *Conn) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ending = true
	c.ready.Signal()
	c.room.Broadcast()
}

// Close ends the connection. Frames that are not written are lost.
func (c *Conn) Close() {
	c.End()
	_ = c.conn.Close() // Run returns the error
}

// Run calls handle with each body, of at most bytesMax bytes, until the connection fails or handle
// returns an error. The body is valid until handle returns. Run closes the connection.
func (c *Conn) Run(bytesMax int, handle func(body []byte) error) error {
	var writing sync.WaitGroup
	writing.Go(c.write)
	defer writing.Wait()
	defer c.Close()
	in := bufio.NewReaderSize(counting{c}, readBytes)
	for {
		frameType, body, err := readFrame(in, bytesMax)
		if err == nil && frameType == typeBody {
			err = handle(body)
		}
		if err == nil {
			err = handleBuffered(in, bytesMax, handle)
		}
		if err != nil {
			return err
		}
	}
}

// handleBuffered handles the bodies that have arrived whole. It leaves any other frame to readFrame.
func handleBuffered(in *bufio.Reader, bytesMax int, handle func(body []byte) error) (err error) {
	rest, _ := in.Peek(in.Buffered())
	for err == nil && len(rest) >= headBytes && rest[4] == typeBody {
		size := int64(binary.BigEndian.Uint32(rest)) - 1
		if size < 0 || size > int64(min(bytesMax, len(rest)-headBytes)) {
			break
		}
		err, rest = handle(rest[headBytes:headBytes+size]), rest[headBytes+size:]
	}
	_, _ = in.Discard(in.Buffered() - len(rest))
	return err
}

// counting is the reader of a Conn.
type counting struct{ *Conn }

func (c counting) Read(b []byte) (int, error) {
	n, err := c.conn.Read(b)
	if n > 0 {
		c.reads.Add(1)
	}
	return n, err
}

// readFrame returns the next frame. A small one stays in the buffer of the reader.
func readFrame(in *bufio.Reader, bytesMax int) (frameType byte, body []byte, err error) {
	head, err := in.Peek(headBytes)
	if err != nil {
		return 0, nil, err
	}
	size, frameType := int64(binary.BigEndian.Uint32(head))-1, head[4]
	if size < 0 || size > int64(bytesMax) || (frameType != typeBody && frameType != typePing) {
		return 0, nil, fmt.Errorf("malformed frame: it has type %d and %d bytes, want at most %d", frameType, size, bytesMax)
	}

	_, _ = in.Discard(headBytes) // they are buffered
	if size > readBytes {
		var large bytes.Buffer
		_, err = io.CopyN(&large, in, size)
		return frameType, large.Bytes(), err
	}
	body, err = in.Peek(int(size))
	if err == nil {
		_, err = in.Discard(len(body))
	}
	return frameType, body, err
}

// write writes frames until the connection ends.
func (c *Conn) write() {
	for frames := c.take(nil); len(frames) > 0; frames = c.take(frames) {
		for part := range slices.Chunk(frames, writeBytesMax) {
			if _, err := c.conn.Write(part); err != nil {
				c.Close()
				return
			}
			c.writes.Add(1)
		}
		if cap(frames) > writeBytesMax {
			frames = nil
		}
	}
	if half, ok := c.conn.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		c.Close()
	}
}

// take waits for frames and returns them, in exchange for a spare buffer. It returns none at the end.
func (c *Conn) take(spare []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.out) == 0 && !c.ending {
		c.ready.Wait()
	}
	if len(c.out) < mergeBytes { // senders that can run now add their frames first
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	frames := c.out
	c.out = spare[:0]
	c.room.Broadcast()
	return frames
}

// Silence counts the beats of a clock for which a counter has not changed. A process that was
// suspended misses beats, so it does not take the other side for silent.
type Silence struct {
	last  uint64
	beats int
}

// Beat returns the number of beats since the counter has changed.
func (s *Silence) Beat(counter uint64) int {
	s.beats++
	if counter != s.last {
		s.last, s.beats = counter, 0
	}
	return s.beats
}
