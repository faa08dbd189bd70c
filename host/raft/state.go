package raft

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The first byte of an entry. The values and the structs below are stored, with their fields in
// order and big-endian.
const (
	entryAcquire = 1 // followed by the state of the leader, and a trailer
	entryAppend  = 2 // followed by a frameHeader and the payload; 3 for a frame of reader 2, and so on
)

// encodeRaise returns the entry that raises all copies to a reader: the kind of a frame, alone.
func encodeRaise(reader int) []byte { return []byte{byte(entryAppend + reader - 1)} }

// readerOf returns the reader of the frame in an entry; 0 if this version knows no such entry. So
// each version stops at the first frame that it would misread.
func readerOf(entry []byte) int {
	if reader := int(entry[0]) - entryAppend + 1; reader >= 1 && reader <= msg.FormatNewest {
		return reader
	}
	return 0
}

// state is the fold of the entries, and the content of a snapshot. The frames are in the copy.
type state struct {
	Partitions uint32
	Epoch      msg.Epoch
	Last       msg.FrameNumber
	Hash       host.FrameHash // of the last frame
}

// String describes the data for an error.
func (s state) String() string {
	return fmt.Sprintf("%d partitions and %d frames (hash %.4x)", s.Partitions, s.Last, s.Hash)
}

func (s state) append(b []byte) []byte {
	b, _ = binary.Append(b, binary.BigEndian, s) // its size is fixed
	return b
}

func decodeState(b []byte) (s state, err error) {
	_, err = binary.Decode(b, binary.BigEndian, &s)
	return s, err
}

// trailer follows a state in a snapshot and in an entry. The logs of releases up to 0.3.0 lack it.
type trailer struct {
	Reader   uint8 // of the copy: a snapshot may replace the entry of a raise
	Upgraded bool  // always set: without it, release 0.9.0 looks for a voter of 0.2.0 before it leads
}

func (t trailer) append(b []byte) []byte {
	b, _ = binary.Append(b, binary.BigEndian, t) // its size is fixed
	return b
}

// trailerOf returns the trailer after a valid state; the zero value if there is none.
func trailerOf(b []byte) (t trailer) {
	_, _ = binary.Decode(b[binary.Size(state{}):], binary.BigEndian, &t)
	return t
}

// data returns the encoded state without its epoch.
func (s state) data() []byte {
	s.Epoch = 0
	return s.append(nil)
}

// sameData reports whether two states differ at most in their epochs.
func (s state) sameData(other state) bool {
	other.Epoch = s.Epoch
	return s == other
}

// check returns an error unless a frame is the next one of the newest epoch.
func (s state) check(f *host.Frame) error {
	switch {
	case f.Epoch < s.Epoch:
		return fmt.Errorf("%w: its epoch is %d, the newest is %d", host.ErrFenced, f.Epoch, s.Epoch)
	case f.Epoch > s.Epoch:
		return fmt.Errorf("%w: epoch %d was never acquired", host.ErrConflict, f.Epoch)
	case f.Group != 0 || f.Number != s.Last+1 || f.Previous != s.Hash:
		return fmt.Errorf("%w: want frame %d of log group 0, after hash %x", host.ErrConflict, s.Last+1, s.Hash)
	}
	return nil
}

// frameHeader is a frame without its payload.
type frameHeader struct {
	Group    uint16
	Epoch    msg.Epoch
	Number   msg.FrameNumber
	First    msg.Position
	Count    uint32
	Previous host.FrameHash
}

// frameHeaderBytes is the stored size of a frameHeader.
const frameHeaderBytes = 2 + 8 + 8 + 8 + 4 + 16

// encodeAppend returns the entry of a frame.
func encodeAppend(f *host.Frame, reader int) []byte {
	b := append(make([]byte, 0, 1+frameHeaderBytes+len(f.Payload)), byte(entryAppend+reader-1))
	b, _ = binary.Append(b, binary.BigEndian, frameHeader{f.Group, f.Epoch, f.Number, f.First, f.Count, f.Previous}) // its size is fixed
	return append(b, f.Payload...)
}

// decodeFrame returns a frame whose payload is a part of b.
func decodeFrame(b []byte) (host.Frame, error) {
	var h frameHeader
	n, err := binary.Decode(b, binary.BigEndian, &h)
	return host.Frame{Group: h.Group, Epoch: h.Epoch, Number: h.Number, First: h.First, Count: h.Count, Previous: h.Previous, Payload: b[n:]}, err
}
