package rows

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file makes the keys of rows, which docs/guide/reference/row-format.md describes.

// The tables of a partition. The values are stored.
const (
	TableAnswer   = 'a'
	TableChanged  = 'c'
	TableDue      = 'd'
	TableEntry    = 'e'
	TableHead     = 'h'
	TableInstance = 'i'
	TableLetter   = 'l'
	TablePart     = 'p'
	TableView     = 'v'
)

// The rows of the head that follow its first one. The values are stored.
const (
	HeadAttempt    = 'a'
	HeadDeadLetter = 'd'
	HeadMessage    = 'm'
	HeadView       = 'v'
)

// Keys makes the keys of a partition.
type Keys msg.Partition

// TableBytes is the length of the prefix of a table.
const TableBytes = 3

func (k Keys) begin(b []byte, table byte) []byte { return append(b, byte(k>>8), byte(k), table) }

// Table returns the prefix of a table.
func (k Keys) Table(table byte) string { return string(k.begin(nil, table)) }

// Of returns the key of an instance in a table, which is also the prefix of its other rows there.
func (k Keys) Of(table byte, ref msg.Ref) string {
	var b [96]byte
	return string(appendRef(k.begin(b[:0], table), ref))
}

// AfterPrefix returns the first key after the instances of a kind whose keys begin with that of a ref.
func (k Keys) AfterPrefix(table byte, prefix msg.Ref) string {
	return End(strings.TrimSuffix(k.Of(table, prefix), textEnd))
}

// Field returns the prefix of the rows of a map or list.
func (k Keys) Field(ref msg.Ref, name string) string {
	return string(appendText(appendRef(k.begin(nil, TableEntry), ref), name))
}

// Answer returns the key of the answer with an answers.Key.
func (k Keys) Answer(id [17]byte) string {
	var b [TableBytes + len(id)]byte
	return string(append(k.begin(b[:0], TableAnswer), id[:]...))
}

// Head returns the key of a row of the head.
func (k Keys) Head(sort byte, name string) string {
	return string(append(append(k.begin(nil, TableHead), sort), name...))
}

// LettersOf returns the prefix of the rows that point to the dead letters of a target. It has only a hash of the target.
func (k Keys) LettersOf(target msg.Ref) string {
	hash := msg.FingerprintOf(target.Namespace, target.Kind, target.Key)
	return string(append(append(k.begin(nil, TableLetter), hash[:8]...), 0))
}

// Message returns the key of a message in an outbox.
func (k Keys) Message(to msg.Partition, n msg.Number) string {
	var b [TableBytes + 11]byte
	return string(binary.BigEndian.AppendUint64(append(k.begin(b[:0], TableHead), HeadMessage, byte(to>>8), byte(to)), uint64(n)))
}

// DueFrom returns the first key of the due rows with a time.
func (k Keys) DueFrom(due msg.Time) string {
	return string(binary.BigEndian.AppendUint64(k.begin(nil, TableDue), uint64(due)))
}

// Due returns the key of the due row of an instance.
func (k Keys) Due(due msg.Time, ref msg.Ref) string {
	var b [96]byte
	return string(appendRef(binary.BigEndian.AppendUint64(k.begin(b[:0], TableDue), uint64(due)), ref))
}

// ParseDue is the inverse of Keys.Due.
func ParseDue(key []byte) (msg.Time, msg.Ref, error) {
	if len(key) < TableBytes+8 {
		return 0, msg.Ref{}, fmt.Errorf("%w: the key %q has no time", host.ErrCorrupt, key)
	}
	ref, err := parseRef(key[TableBytes+8:])
	return msg.Time(binary.BigEndian.Uint64(key[TableBytes:])), ref, err
}

// appendRef appends a ref so that keys are in the order of msg.Ref.Compare.
func appendRef(b []byte, ref msg.Ref) []byte {
	return appendText(appendText(appendText(b, ref.Namespace), ref.Kind), ref.Key)
}

// textEnd ends a text in a key. A zero byte in the text is followed by 0xff.
const textEnd = "\x00\x01"

func appendText(b []byte, text string) []byte {
	return append(append(b, strings.ReplaceAll(text, "\x00", "\x00\xff")...), textEnd...)
}

// parseRef is the inverse of appendRef.
func parseRef(key []byte) (ref msg.Ref, err error) {
	rest := string(key)
	for _, text := range []*string{&ref.Namespace, &ref.Kind, &ref.Key} {
		escaped, after, found := strings.Cut(rest, textEnd)
		if !found {
			return ref, fmt.Errorf("%w: the key %q has no ref", host.ErrCorrupt, key)
		}
		*text, rest = strings.ReplaceAll(escaped, "\x00\xff", "\x00"), after
	}
	return ref, nil
}

// NextKind returns the first ref after all of a kind.
func NextKind(ref msg.Ref) msg.Ref { return msg.Ref{Namespace: ref.Namespace, Kind: ref.Kind + "\x00"} }
