package engine

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file makes the keys of rows, which docs/rfc/rows.md describes.

// The tables of a partition. The values are stored.
const (
	tableAnswer   = 'a'
	tableChanged  = 'c'
	tableDue      = 'd'
	tableEntry    = 'e'
	tableHead     = 'h'
	tableInstance = 'i'
	tablePart     = 'p'
	tableView     = 'v'
)

// The rows of the head that follow its first one. The values are stored.
const (
	headAttempt    = 'a'
	headDeadLetter = 'd'
	headMessage    = 'm'
	headView       = 'v'
)

// keys makes the keys of a partition.
type keys msg.Partition

// tableBytes is the length of the prefix of a table.
const tableBytes = 3

func (k keys) begin(b []byte, table byte) []byte { return append(b, byte(k>>8), byte(k), table) }

// table returns the prefix of a table.
func (k keys) table(table byte) string { return string(k.begin(nil, table)) }

// of returns the key of an instance in a table, which is also the prefix of its other rows there.
func (k keys) of(table byte, ref msg.Ref) string {
	var b [96]byte
	return string(appendRef(k.begin(b[:0], table), ref))
}

// field returns the prefix of the rows of a map or list.
func (k keys) field(ref msg.Ref, name string) string {
	return string(appendText(appendRef(k.begin(nil, tableEntry), ref), name))
}

func (k keys) answer(id answers.Key) string {
	var b [tableBytes + len(id)]byte
	return string(append(k.begin(b[:0], tableAnswer), id[:]...))
}

func (k keys) head(sort byte, name string) string {
	return string(append(append(k.begin(nil, tableHead), sort), name...))
}

func (k keys) message(to msg.Partition, n msg.Number) string {
	var b [tableBytes + 11]byte
	return string(binary.BigEndian.AppendUint64(append(k.begin(b[:0], tableHead), headMessage, byte(to>>8), byte(to)), uint64(n)))
}

// dueFrom returns the first key of the due rows with a time.
func (k keys) dueFrom(due msg.Time) string {
	return string(binary.BigEndian.AppendUint64(k.begin(nil, tableDue), uint64(due)))
}

func (k keys) due(due msg.Time, ref msg.Ref) string {
	var b [96]byte
	return string(appendRef(binary.BigEndian.AppendUint64(k.begin(b[:0], tableDue), uint64(due)), ref))
}

// parseDue is the inverse of keys.due.
func parseDue(key []byte) (msg.Time, msg.Ref, error) {
	if len(key) < tableBytes+8 {
		return 0, msg.Ref{}, fmt.Errorf("%w: the key %q has no time", host.ErrCorrupt, key)
	}
	ref, err := parseRef(key[tableBytes+8:])
	return msg.Time(binary.BigEndian.Uint64(key[tableBytes:])), ref, err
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

// nextKind returns the first ref after all of a kind.
func nextKind(ref msg.Ref) msg.Ref { return msg.Ref{Namespace: ref.Namespace, Kind: ref.Kind + "\x00"} }
