package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/holdfast-io/holdfast/examples/mirror/mirror"
)

const (
	table     = "users"
	tableKeys = 5 * mirror.PartsMax // few, because each row is a file
)

// writer is the application that uses the source.
type writer struct {
	tables   files
	rows     map[int]string // the result of its changes
	position int64          // after its last change
}

func newWriter(tables files) *writer { return &writer{tables: tables, rows: map[int]string{}} }

// change inserts, updates or deletes random rows whose keys are below a limit.
func (w *writer) change(count, keys int) (err error) {
	for range count {
		row := mirror.Row{Key: rand.N(keys), Deleted: rand.N(10) == 0}
		if row.Deleted {
			delete(w.rows, row.Key)
		} else {
			row.Value = fmt.Sprintf("user-%d@example.com\n", rand.Uint32())
			w.rows[row.Key] = row.Value
		}
		if w.position, err = w.tables.put(table, row); err != nil {
			return err
		}
	}
	return nil
}
