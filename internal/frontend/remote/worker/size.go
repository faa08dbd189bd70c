package worker

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

const (
	// RecordBytesMax bounds the body of a request: 8 MiB, less the names and numbers in a record.
	// It also bounds the keys and values of a completion, unless the server announces another limit.
	RecordBytesMax = 8<<20 - 64<<10
	// resultBytesMax bounds a result, which is in the record twice when another
	// actor gets it.
	resultBytesMax = 3 << 20
	// sendBytes is what a record adds to a send: the head of a message, and the entry that its sender keeps.
	sendBytes = 256
)

// Excess returns why Complete would replace the completion of an invocation with an error for its size, or "" if it fits.
func (w *Worker) Excess(i *remote.Invocation, c *remote.Completion) string {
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

	// A node that announces no limit takes what the sidecar of its release lets through, if a frame carries it.
	// But its engine also counts framing, and a turn that it refuses stops the actor.
	limit := w.CompletionBytesMax()
	if limit == 0 {
		limit = remote.CompletionBytesMax
		if values := valuesSize(c); values > RecordBytesMax {
			size, limit = values, RecordBytesMax
		} else if turn := leastTurnSize(i, c); turn > oldTurnBytesMax {
			size, limit = turn, oldTurnBytesMax
		}
	}
	if size > limit {
		return fmt.Sprintf("the result, the changes and the messages are too large: %d bytes, want at most %d", size, limit)
	}
	return ""
}

// valuesSize returns the size of a completion as the sidecar of release 0.8.0 counts it, without names and framing.
func valuesSize(c *remote.Completion) int {
	size := len(c.Result.Body)
	for n := range c.Changes {
		size += len(c.Changes[n].Key) + len(c.Changes[n].Value)
	}
	for n := range c.Sends {
		size += len(c.Sends[n].Invocation.Body)
	}
	if c.Tail != nil {
		size += len(c.Tail.Body)
	}
	return size
}

// ChangesBytesMax returns the limit of a completion with its changes.
func (w *Worker) ChangesBytesMax() int { return max(w.CompletionBytesMax(), RecordBytesMax) }
