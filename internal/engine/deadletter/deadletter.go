// Package deadletter keeps the messages that a partition has given up.
//
// Invariants:
//
//  1. A letter stays in the table until a record discards it, which only an operator asks for.
//  2. With rows, memory has at most Limits.DeadLettersMax and Limits.DeadLetterBytesMax of the letters, and those that
//     wait for a batch.
//  3. Without rows, all letters are in memory like the entities, and a shortage of memory refuses new work.
package deadletter

import (
	"fmt"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Table holds dead letters by the bytes of their ids.
type Table struct {
	Bytes  int // of the letters in memory
	held   sorted.Map[*msg.DeadLetter]
	limits *limits.Limits
	stored
}

// New returns an empty table.
func New(l *limits.Limits) Table { return Table{limits: l} }

// Find returns a letter, or nil.
func (t *Table) Find(id msg.InvocationID) *msg.DeadLetter {
	if t.isStored(string(id[:])) {
		return t.store.find(string(id[:]))
	}
	d, _ := t.held.Get(string(id[:]))
	return d
}

// Ascend yields the letters in the order of their ids, from one on. Yield must not change the table.
func (t *Table) Ascend(from string, yield func(id string, d *msg.DeadLetter) bool) {
	if t.spilled {
		t.ascendSpilled(from, yield)
	} else {
		t.held.Ascend(from, yield)
	}
}

// Scan is Ascend for all letters.
func (t *Table) Scan(yield func(id string, d *msg.DeadLetter) bool) { t.Ascend("", yield) }

// Values reads all letters into memory, for tests.
func (t *Table) Values() (list []*msg.DeadLetter) {
	for _, d := range t.Scan {
		list = append(list, d)
	}
	return list
}

// Len counts the letters. It reads them all.
func (t *Table) Len() (count int) {
	for range t.Scan {
		count++
	}
	return count
}

// Load adds a letter from a checkpoint or a row.
func (t *Table) Load(d msg.DeadLetter) {
	t.drop(d.Place())
	t.held.Set(d.Place(), &d)
	t.Bytes += bytesOf(&d)
}

// Put stores a letter.
func (t *Table) Put(d msg.DeadLetter) {
	t.Load(d)
	t.note(&d)
}

// drop takes a letter out of memory.
func (t *Table) drop(id string) {
	if old, ok := t.held.Delete(id); ok {
		t.Bytes -= bytesOf(old)
	}
}

// Fold applies the letters that a record adds and discards.
func (t *Table) Fold(r *msg.Record) {
	for n := range r.DeadLetters {
		t.Put(r.DeadLetters[n])
	}
	for _, id := range r.Discarded {
		if old := t.Find(id); old != nil {
			t.drop(old.Place())
			t.note(old)
		}
	}
}

// counter is the header of a letter's message with the number of letters that release 0.4.0 or an earlier one has deleted
// for it. No request can set it: its name is no token.
const counter = "displaced letters"

func displacedBy(d *msg.DeadLetter) int {
	count, _ := strconv.Atoi(msg.HeaderOf(d.Message.Headers, counter)) // 0 without the header
	return count
}

// MessageOf returns the message of a letter as it was sent.
func MessageOf(d *msg.DeadLetter) msg.Message {
	m := d.Message
	if displacedBy(d) > 0 {
		m.Headers = m.Headers[:len(m.Headers)-1]
	}
	return m
}

// Reason returns the reason of a letter for operators.
func Reason(d *msg.DeadLetter) string {
	if count := displacedBy(d); count > 0 {
		return fmt.Sprintf("(older dead letters deleted for this one: %d) %s", count, d.Reason)
	}
	return d.Reason
}

func (t *Table) fits(count, bytes int) bool {
	return count <= t.limits.DeadLettersMax && bytes <= t.limits.DeadLetterBytesMax
}

func bytesOf(d *msg.DeadLetter) int {
	return d.Message.Size() + len(d.Reason) + len(d.State.Body)
}
