package connect

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/base/terminal"
)

// Text returns bytes of a record as one line for people: plain text as it is, and others quoted as in Go.
func Text(data []byte) string {
	if utf8.Valid(data) && !bytes.ContainsFunc(data, terminal.IsControl) {
		return string(data)
	}
	return strconv.Quote(string(data))
}

// Text returns the value of the record for people.
func (l Letter) Text() string {
	switch {
	case l.Null:
		return "(tombstone)"
	case len(l.Value) == 0:
		return "(empty)"
	}
	return Text(l.Value)
}
