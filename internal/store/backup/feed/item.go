package feed

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Answers and the objects of archives are sequences of items. docs/guide/reference/backup-format.md specifies them.
const (
	itemData = 'D'
	itemEnd  = 'E' // of an answer, with the text of an error if it is incomplete

	itemHeaderBytes  = 1 + 4 + 4
	frameHeaderBytes = 8 + 8 + 8 + 4 + 16
	// itemBytesMax is the largest slice of a checkpoint.
	itemBytesMax = 1 << 30
	// bufferBytes is the size in which small items are sent.
	bufferBytes = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Head is the first item of a checkpoint in an answer, as JSON. The slices follow.
type Head struct {
	Checkpoint host.Checkpoint
	Ready      Moment // the checkpoint has seen no later frame
}

func appendItem(b []byte, kind byte, head, body []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, kind), uint32(len(head)+len(body)))
	b = binary.BigEndian.AppendUint32(b, crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, body))
	return append(append(b, head...), body...)
}

// AppendSlice appends an item with a slice of a checkpoint.
func AppendSlice(b, slice []byte) []byte { return appendItem(b, itemData, nil, slice) }

// AppendFrame appends an item with a frame.
func AppendFrame(b []byte, f *host.Frame) []byte {
	head := binary.BigEndian.AppendUint64(make([]byte, 0, frameHeaderBytes), uint64(f.Epoch))
	head = binary.BigEndian.AppendUint64(head, uint64(f.Number))
	head = binary.BigEndian.AppendUint64(head, uint64(f.First))
	head = binary.BigEndian.AppendUint32(head, f.Count)
	return appendItem(b, itemData, append(head, f.Previous[:]...), f.Payload)
}

// DecodeFrame returns the frame in an item, with which it shares the payload.
func DecodeFrame(item []byte) (host.Frame, error) {
	if len(item) < frameHeaderBytes {
		return host.Frame{}, fmt.Errorf("a frame has %d bytes, want at least %d", len(item), frameHeaderBytes)
	}
	return host.Frame{
		Epoch: msg.Epoch(binary.BigEndian.Uint64(item)), Number: msg.FrameNumber(binary.BigEndian.Uint64(item[8:])),
		First: msg.Position(binary.BigEndian.Uint64(item[16:])), Count: binary.BigEndian.Uint32(item[24:]),
		Previous: host.FrameHash(item[28:]), Payload: item[frameHeaderBytes:],
	}, nil
}

// ReadItem returns the content of the next item in new memory, or nil at the end of a complete
// answer. The end of the reader is an error.
func ReadItem(r io.Reader) ([]byte, error) {
	var header [itemHeaderBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, fmt.Errorf("read an item: %w", err)
	}
	kind, length := header[0], binary.BigEndian.Uint32(header[1:])
	if kind != itemData && kind != itemEnd || length > itemBytesMax {
		return nil, fmt.Errorf("invalid header of an item: %x", header)
	}
	item := make([]byte, length)
	switch _, err := io.ReadFull(r, item); {
	case err != nil:
		return nil, fmt.Errorf("read an item: %w", err)
	case crc32.Checksum(item, castagnoli) != binary.BigEndian.Uint32(header[5:]):
		return nil, errors.New("the checksum of an item does not match")
	case kind == itemData:
		return item, nil
	case length > 0:
		return nil, fmt.Errorf("the server could not read its data: %s", item)
	}
	return nil, nil
}

// send writes the items of an answer, and then its end.
func send(w io.Writer, items func(*bufio.Writer) error) {
	buffer := bufio.NewWriterSize(w, bufferBytes)
	var failure []byte
	if err := items(buffer); err != nil {
		failure = []byte(err.Error())
	}
	_, _ = buffer.Write(appendItem(nil, itemEnd, nil, failure)) // the client notices a missing end
	_ = buffer.Flush()
}

// checkReader returns an error if the data has a newer format than a target has recorded. It is called
// after the data was read, because the node may raise the format at any time.
func (f *Feed) checkReader(recorded uint64) error {
	if reader := host.ReaderOf(f.config.Host); uint64(reader) > max(recorded, 1) {
		return fmt.Errorf("the data has format %d now: if this lasts, upgrade holdfast backup", reader)
	}
	return nil
}

// SendFrames writes the frames from a number on. If these are trimmed, it begins with a later one.
func (f *Feed) SendFrames(w io.Writer, from, reader uint64) {
	send(w, func(w *bufio.Writer) error {
		var item []byte
		for frame, err := range f.config.Host.Log().Frames(msg.FrameNumber(from)) {
			if err = cmp.Or(err, f.checkReader(reader)); err == nil {
				item = AppendFrame(item[:0], &frame)
				_, err = w.Write(item)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// SendCheckpoint writes the current checkpoint of a partition. The answer may end with an error
// if the node replaces the checkpoint in the meantime.
func (f *Feed) SendCheckpoint(w io.Writer, partition, reader uint64) {
	send(w, func(w *bufio.Writer) error {
		list, ready, err := f.checkpoints()
		if err := f.checkReader(reader); err != nil {
			return err
		}
		for _, c := range list {
			if uint64(c.Partition) == partition {
				return f.sendSlices(w, Head{c, ready})
			}
		}
		return errors.Join(err, fmt.Errorf("partition %d has no checkpoint", partition))
	})
}

func (f *Feed) sendSlices(w *bufio.Writer, head Head) error {
	_ = writeJSON(w, head) // the next write returns the error again
	var item []byte
	for slice, err := range f.config.Host.Snapshots().Slices(head.Checkpoint) {
		if err == nil {
			item = AppendSlice(item[:0], slice)
			_, err = w.Write(item)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
