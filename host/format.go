package host

import (
	"context"
	"errors"
	"fmt"
)

// ErrOlderNode reports that a format was not raised, because another node may not know it, or may
// still be needed. The text names the obstacle. A later attempt may succeed.
var ErrOlderNode = errors.New("not all nodes are upgraded")

// Format keeps older programs from data that they would misread. The data has a number, its
// reader: a program that knows only smaller formats refuses it at its start, and changes nothing.
// New data has reader 1. The number never falls.
//
// The methods are safe for concurrent use.
type Format interface {
	// Reader returns the reader of the data, without waiting. It may miss a raise by another node
	// since this one has joined its cluster.
	Reader() int

	// Raise makes the reader at least a number. After it has returned nil, no frame or checkpoint
	// becomes durable without that number. After a failure or a crash, the data has the old or the
	// new one.
	//
	// The error is ErrOlderNode while a member of the cluster may know only smaller formats.
	// After a raise, such a node cannot join.
	Raise(ctx context.Context, reader int) error
}

// ReaderOf returns the reader of a host's data. It is 1 without Capabilities.Format.
func ReaderOf(h Host) int {
	if f := h.Capabilities().Format; f != nil {
		return f.Reader()
	}
	return 1
}

// Raise is Format.Raise for any host. Without Capabilities.Format, it succeeds if the data ends with
// the process, and returns ErrIncompatible for other data, which nothing would protect.
func Raise(ctx context.Context, h Host, reader int) error {
	switch c := h.Capabilities(); {
	case c.Format != nil:
		return c.Format.Raise(ctx, reader)
	case reader > 1 && c.Durable:
		return fmt.Errorf("%w: host %q cannot record format %d: give it Capabilities.Format", ErrIncompatible, c.Name, reader)
	}
	return nil
}
