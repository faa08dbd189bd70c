package rows

import (
	"encoding/binary"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// TableOpen is the table of the index of open work. The value is stored.
const TableOpen = 'o'

func (k Keys) beginOpen(b []byte, kind string, class byte, at msg.Time) []byte {
	return binary.BigEndian.AppendUint64(append(appendText(k.begin(b, TableOpen), kind), class), uint64(at))
}

// OpenFrom returns the first key of the open work with a kind, class and time. ParseRun reads the rest of such a key.
func (k Keys) OpenFrom(kind string, class byte, at msg.Time) string {
	var b [96]byte
	return string(k.beginOpen(b[:0], kind, class, at))
}

// Open returns the key that a ref has among that work.
func (k Keys) Open(kind string, class byte, at msg.Time, ref msg.Ref) string {
	var b [160]byte
	return string(appendRef(k.beginOpen(b[:0], kind, class, at), ref))
}
