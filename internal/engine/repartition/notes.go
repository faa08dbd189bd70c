package repartition

import (
	"encoding/binary"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// notes are the tables of a job that grow with the data. They are rows, so that they need not fit into memory.
// Reads see the changes up to the last flush. All methods panic with a rows.Failure if the store fails.
type notes struct {
	store   Store
	changes []rows.Change
	bytes   int
}

// The tables, with their keys and values.
const (
	noteAnswer  = "a" // invocation, number: a remembered answer
	noteAwaited = "w" // invocation that a message or a run completes: its probable target
	noteOrigin  = "o" // pending invocation: its new partition
	noteSession = "s" // session, number of a request: nothing
	noteTime    = "t" // time, number: the answers of an invocation, merged
)

// notesBytes is the size at which changes are written.
const notesBytes = 256 << 10

func (n *notes) set(key string, value []byte) {
	n.changes = append(n.changes, rows.Change{Key: key, Value: value})
	n.bytes += len(key) + len(value)
	if n.bytes >= notesBytes {
		n.flush()
	}
}

func (n *notes) flush() {
	rows.Must(n.store.Write(n.changes))
	n.changes, n.bytes = nil, 0
}

func (n *notes) get(key string) ([]byte, bool) {
	value, found, err := n.store.Get(key)
	rows.Must(err)
	return value, found
}

// scan yields the values of a table in the order of their keys. Yield may change other tables.
func (n *notes) scan(table string, yield func(value []byte)) {
	n.flush()
	rows.Must(n.store.Snapshot().Scan(table, rows.End(table), func(_, value []byte) bool { yield(value); return true }))
	n.flush()
}

// keyOf returns the key of an id in a table.
func keyOf(table string, id [16]byte) string { return table + string(id[:]) }

// numbered appends a number to a key, so that keys have the order of their numbers.
func numbered(key string, number uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(key), number))
}

func (n *notes) setAwaited(id msg.InvocationID, target msg.Ref) {
	n.set(keyOf(noteAwaited, id), msg.AppendRefField([]byte{}, 1, &target))
}

func (n *notes) awaited(id msg.InvocationID) (target msg.Ref, found bool) {
	value, found := n.get(keyOf(noteAwaited, id))
	if d := msg.NewDecoder("target", value); d.Next() {
		target = d.Ref()
	}
	return target, found
}

func (n *notes) setOrigin(id msg.InvocationID, p msg.Partition) {
	n.set(keyOf(noteOrigin, id), binary.BigEndian.AppendUint16(nil, uint16(p)))
}

// origin returns the partition of a pending answer, or 0.
func (n *notes) origin(id msg.InvocationID) msg.Partition {
	if value, found := n.get(keyOf(noteOrigin, id)); found {
		return msg.Partition(binary.BigEndian.Uint16(value))
	}
	return 0
}

// isSuperseded reports whether the session of an answer has a later one.
func (n *notes) isSuperseded(a *msg.Answer) (found bool) {
	session := keyOf(noteSession, a.Session)
	rows.Must(n.store.Scan(numbered(session, a.SessionNumber)+"\x00", numbered(session, 1<<64-1)+"\x00", func(_, _ []byte) bool {
		found = true
		return false
	}))
	return found
}

func (a *remembered) encode() []byte {
	b := msg.AppendAnswerField(nil, 1, &a.Answer)
	b = msg.AppendTimeField(b, 2, a.time)
	b = msg.AppendUvarintField(b, 3, a.number)
	b = msg.AppendUvarintField(b, 4, uint64(a.at))
	return msg.AppendPackedField(b, 5, a.copies)
}

func decodeRemembered(value []byte) *remembered {
	a, d := new(remembered), msg.NewDecoder("remembered answer", value)
	for d.Next() {
		switch d.Field() {
		case 1:
			a.Answer = d.Answer()
		case 2:
			a.time = d.Time()
		case 3:
			a.number = d.Uvarint()
		case 4:
			a.at = msg.Partition(d.Uint16())
		default:
			a.copies = msg.DecodePacked(&d, a.copies)
		}
	}
	rows.Must(d.Err())
	return a
}
