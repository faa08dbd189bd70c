package embedded

import "github.com/holdfast-io/holdfast/host"

// hashing computes the hash of the last frame. The hash is needed only for the next
// frame, so Append returns without it.
type hashing struct {
	hash  host.FrameHash
	done  chan host.FrameHash // yields the hash; nil if no goroutine computes it
	later host.Frame          // for wait to hash, unless its number is 0
}

// start begins to hash a frame. The payload must not change until wait has returned.
func (h *hashing) start(f host.Frame) {
	if len(f.Payload) < hashAside {
		h.later = f
		return
	}
	done := make(chan host.FrameHash, 1)
	h.done = done
	go func(f host.Frame) { done <- f.Hash() }(f)
}

// wait returns the hash.
func (h *hashing) wait() host.FrameHash {
	if h.done != nil {
		h.hash, h.done = <-h.done, nil
	}
	if h.later.Number > 0 {
		h.hash, h.later = h.later.Hash(), host.Frame{}
	}
	return h.hash
}
