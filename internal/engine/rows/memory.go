package rows

import (
	"bytes"

	"github.com/holdfast-io/holdfast/internal/base/sorted"
)

// Memory is a Source in memory, for tests and the simulator. It belongs to one goroutine. The zero value is empty.
type Memory struct{ rows sorted.Bytes }

var _ Source = (*Memory)(nil)

// Get implements Reader.
func (m *Memory) Get(key string) (value []byte, found bool, err error) {
	value, found = m.rows.Get(key)
	return bytes.Clone(value), found, nil
}

// Scan implements Reader.
func (m *Memory) Scan(from, before string, yield func(key, value []byte) bool) error {
	m.rows.Ascend(from, func(key string, value []byte) bool { return key < before && yield([]byte(key), value) })
	return nil
}

// ScanBack implements Reader.
func (m *Memory) ScanBack(from, before string, yield func(key, value []byte) bool) error {
	m.rows.Descend(before, func(key string, value []byte) bool {
		return key == before || (key >= from && yield([]byte(key), value))
	})
	return nil
}

// Snapshot implements Source.
func (m *Memory) Snapshot() Reader { return m.Copy() }

// ReadOnce implements Source.
func (m *Memory) ReadOnce(read func() (rows, bytes int)) { read() }

// Copy returns a copy, in constant time.
func (m *Memory) Copy() *Memory { return &Memory{*m.rows.Copy()} }

// Write applies changes in their order.
func (m *Memory) Write(changes []Change) error {
	for _, c := range changes {
		switch {
		case c.Before != "":
			_ = m.Copy().Scan(c.Key, c.Before, func(key, _ []byte) bool { m.rows.Delete(string(key)); return true }) // it never fails
		case c.Value == nil:
			m.rows.Delete(c.Key)
		default:
			m.rows.Set(c.Key, c.Value)
		}
	}
	return nil
}
