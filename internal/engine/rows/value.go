package rows

import "github.com/holdfast-io/holdfast/internal/msg"

// Value is the result of a Read. A large instance comes in pieces of whole fields, because a process near its
// limit has no room for one buffer of that size, let alone for the copies that growing it would make.
type Value struct {
	Row  []byte   // followed by the first other rows of an instance
	More [][]byte // one for each further row; they never change, so the caller may keep parts of them

	dropped int // bytes that were shortened away, or skipped
}

// joinedBytesMax bounds the rows that share Value.Row. Most instances fit, and need no allocation for each row.
const joinedBytesMax = 128 << 10

// pieceFor returns the piece to which the caller appends a row of some bytes.
func (v *Value) pieceFor(bytes int) *[]byte {
	if len(v.More) == 0 && len(v.Row)+bytes <= joinedBytesMax {
		return &v.Row
	}
	v.More = append(v.More, make([]byte, 0, bytes))
	return &v.More[len(v.More)-1]
}

func (v *Value) addPart(part []byte) {
	piece := v.pieceFor(len(part))
	*piece = append(*piece, part...)
}

func (v *Value) addEntry(kind msg.FieldNumber, field, key string, value []byte) {
	const tagsBytes = 20 // four tags with their lengths
	piece := v.pieceFor(tagsBytes + len(field) + len(key) + len(value))
	*piece = AppendEntry(*piece, kind, field, key, value)
}

// addEmptyItems adds a list without reading it.
func (v *Value) addEmptyItems(list LargeField) {
	for range list.Length {
		v.addEntry(FieldItem, list.Name, "", nil)
	}
	v.dropped += list.Bytes
}

// bytes returns the size of the rows that were read.
func (v *Value) bytes() int {
	bytes := len(v.Row) + v.dropped
	for _, piece := range v.More {
		bytes += len(piece)
	}
	return bytes
}
