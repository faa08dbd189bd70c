package mirror

import "context"

// Row is the whole new state of a row, so writing it twice does no harm.
type Row struct {
	Key     int
	Value   string
	Deleted bool
}

// Slot is a claim on the changes of a table, like a replication slot in PostgreSQL.
type Slot struct {
	Table    string
	Position int64 // of the first change after the opening
	Keys     int   // all keys were below this one at the opening
}

// Part names the rows with From ≤ key < To.
type Part struct {
	Table    string
	From, To int
}

// Database reads the source and writes the target. Its methods must be safe to repeat, and to call concurrently.
type Database interface {
	// OpenSlot makes the source keep the changes of a table until DropSlot.
	OpenSlot(ctx context.Context, table string) (Slot, error)
	// DropSlot succeeds if there is no slot.
	DropSlot(ctx context.Context, table string) error
	// Read returns the present rows of a part.
	Read(ctx context.Context, part Part) ([]Row, error)
	// Changes returns some changes from a position on, and the position after them. It waits briefly if there are none.
	Changes(ctx context.Context, table string, position int64) (rows []Row, next int64, err error)
	// Write applies rows to the target, in order.
	Write(ctx context.Context, table string, rows []Row) error
}
