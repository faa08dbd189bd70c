package worker

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

const (
	// RecordBytesMax bounds the body of a request: 8 MiB, less the names and numbers in a record.
	// It also bounds a completion with its changes, unless the server announces another limit.
	RecordBytesMax = 8<<20 - 64<<10
	// resultBytesMax bounds a result, which is in the record twice when another
	// actor gets it.
	resultBytesMax = 3 << 20
	// sendBytes is what a record adds to a send: the head of a message, and the entry that its sender keeps.
	sendBytes = 256
)

// Excess returns why Complete would replace a completion with an error for its size, or "" if it fits.
func (w *Worker) Excess(c *remote.Completion) string {
	if size := len(c.Result.Body); size > resultBytesMax {
		return fmt.Sprintf("the result is too large: %d bytes, want at most %d", size, resultBytesMax)
	}

	size := c.Result.Size()
	for n := range c.Sends {
		size += sendBytes + c.Sends[n].Size()
	}
	if c.Tail != nil {
		size += c.Tail.Size()
	}
	if size > remote.RequestBytesMax {
		return fmt.Sprintf("the result and the messages are too large: %d bytes, want at most %d", size, remote.RequestBytesMax)
	}

	size += remote.ChangesSize(c.Changes)
	if size <= RecordBytesMax { // no server allows less, so most completions are spared the client's lock
		return ""
	}

	if limit := w.ChangesBytesMax(); size > limit {
		return fmt.Sprintf("the result, the changes and the messages are too large: %d bytes, want at most %d", size, limit)
	}
	return ""
}

// ChangesBytesMax returns the limit of a completion with its changes.
func (w *Worker) ChangesBytesMax() int { return max(w.CompletionBytesMax(), RecordBytesMax) }
