package session

import (
	"sync/atomic"
	"time"
)

// hearing has the time of the last sign of life on a connection. Its times count from the start of the connection.
//
// A process that was frozen reads the frames that have waited in its socket, although their sender may have
// given it up. So after a gap, frames count only once the connection has lasted for another lease.
type hearing struct {
	certain     atomic.Int64
	read        time.Duration // of the last bytes; of the reader, as the next one
	doubtsUntil time.Duration
}

// note records that the reader has read a frame, or a piece of one.
func (h *hearing) note(now, lease time.Duration) {
	if now-h.read > lease {
		h.doubtsUntil = now + lease
	}
	h.read = now
	if now >= h.doubtsUntil {
		h.certain.Store(int64(now))
	}
}

// last returns the time of the last frame that cannot have waited. It is safe for concurrent use.
func (h *hearing) last() time.Duration { return time.Duration(h.certain.Load()) }
