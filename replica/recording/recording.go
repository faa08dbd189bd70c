// Package recording writes the inputs of one start of a node to a file, and runs them again.
//
// A file is a line with its version, and then a row for each step. A row is its size, the
// CRC-32C of that size and the CRC-32C of its bytes, each in four bytes with the lowest first,
// and then a Row in the encoding of package codec.
//
// Invariants:
//
//  1. Row k is step k. Row 0 has the stores with which the node started.
//  2. A changed byte is an error that names its row.
//  3. A file may end within a row, as that of a killed process does. The earlier rows count.
package recording

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

const (
	magic       = "holdfast replica recording 1\n"
	headerBytes = 12
	// bufferBytes holds the rows of a usual batch.
	bufferBytes = 64 << 10
)

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Row is a replica.Input with the choices of its step.
type Row struct {
	Kind    replica.Kind
	At      time.Duration
	Path    string
	From    replica.ID
	Cause   uint64
	Body    []byte
	Choices []int
	Start   *Start // in row 0
}

// Start is the recorded part of a replica.Setup.
type Start struct {
	Self   replica.ID
	Nodes  []replica.ID
	Stores replica.Stores
	Live   bool
}

// Writer writes a recording.
type Writer struct {
	file  *bufio.Writer
	start *Start
	err   error
}

// NewWriter returns the writer for a node that boots with a setup.
func NewWriter(file io.Writer, setup replica.Setup) *Writer {
	w := &Writer{file: bufio.NewWriterSize(file, bufferBytes), start: &Start{setup.Self, setup.Nodes, setup.Stores, setup.Live}}
	_, w.err = w.file.WriteString(magic)
	return w
}

// Add adds the row of a step, also of one that has ended in a bug. After an error, which Flush
// returns, it does nothing.
func (w *Writer) Add(e *replica.Effects) {
	in := e.Input
	if w.err == nil && in.Body == nil && in.Value != nil {
		in.Body, w.err = codec.Encode(in.Value)
	}
	if w.err != nil {
		return
	}
	b := append(w.file.AvailableBuffer(), make([]byte, headerBytes)...)
	b, _ = codec.Append(b, Row{in.Kind, in.At, in.Path, in.From, in.Cause, in.Body, e.Choices, w.start}) // plain data
	binary.LittleEndian.PutUint32(b, uint32(len(b)-headerBytes))
	binary.LittleEndian.PutUint32(b[4:], checksum(b[:4]))
	binary.LittleEndian.PutUint32(b[8:], checksum(b[headerBytes:]))
	_, w.err = w.file.Write(b)
	w.start = nil
}

// Flush writes the rows to the file. It does not sync.
func (w *Writer) Flush() error {
	if err := w.file.Flush(); err != nil {
		return err
	}
	return w.err
}

// Parse checks a whole file and returns its rows, at least one.
func Parse(file []byte) (rows []Row, err error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	if !ok {
		return nil, fmt.Errorf("row 0 is damaged, or this is no recording: want the first line %q", magic)
	}
	for len(rest) >= headerBytes {
		end := headerBytes + int64(binary.LittleEndian.Uint32(rest))
		intact := binary.LittleEndian.Uint32(rest[4:]) == checksum(rest[:4])
		if intact && end > int64(len(rest)) {
			break
		}
		if !intact || binary.LittleEndian.Uint32(rest[8:]) != checksum(rest[headerBytes:end]) {
			return nil, fmt.Errorf("row %d is damaged: wrong checksum; the first %d bytes can be replayed", len(rows), len(file)-len(rest))
		}
		var row Row
		if err := codec.Decode(rest[headerBytes:end], &row); err != nil {
			return nil, fmt.Errorf("row %d: %w", len(rows), err)
		}
		rows, rest = append(rows, row), rest[end:]
	}
	if len(rows) == 0 || rows[0].Start == nil {
		return nil, errors.New("row 0 is missing: the node has stopped before its first step")
	}
	return rows, nil
}

// Replay runs a result of Parse on a new node, and calls visit after each step until it returns
// false. To step back, replay fewer rows. The error is a *replica.Bug if the last visited step
// has one.
func Replay[In, Out any](system replica.System[In, Out], rows []Row, visit func(*replica.Node, *replica.Effects) bool) error {
	var choices []int
	start := rows[0].Start
	node := system.Boot(replica.Setup{Self: start.Self, Nodes: start.Nodes, Stores: start.Stores, Live: start.Live, Notes: true, Choose: func(n int) (choice int) {
		if len(choices) > 0 {
			choice, choices = min(choices[0], n-1), choices[1:]
		}
		return choice
	}})
	for i, r := range rows {
		choices = r.Choices
		e, bug := node.Step(replica.Input{Kind: r.Kind, At: r.At, Path: r.Path, From: r.From, Cause: r.Cause, Body: bytes.Clone(r.Body)})
		if bug == nil && (!slices.Equal(e.Choices, r.Choices) || e.Dropped != nil && r.Kind != replica.Receive) {
			return fmt.Errorf("row %d does not fit this program: replay with the version that has recorded it", i)
		}
		more := visit(node, e)
		if bug != nil {
			return bug
		}
		if !more {
			break
		}
	}
	return nil
}
