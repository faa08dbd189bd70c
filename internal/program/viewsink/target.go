package viewsink

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"regexp"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Target takes the rows of one incarnation, from one goroutine. It connects when it needs to, also after an error.
type Target interface {
	// Begin makes the target refuse earlier incarnations. Repeating it changes nothing.
	Begin(ctx context.Context, s Source) error
	// Write returns the place up to which the target durably has the set of the batch: Last, or a later one.
	// With a *broker.RefusedError, it has the rows before that one. A Table takes a move whole or not at all.
	Write(ctx context.Context, b *Batch) (reached string, err error)
	// CompleteExcept removes the rows of earlier incarnations, but for some. It spares leftovers only if it has no row
	// with their ID. It may return an *UndeletedError.
	CompleteExcept(ctx context.Context, spared []Row) error
	Close()
}

// Table is a Target that has positions, and moves them in one transaction with the rows.
type Table interface {
	Target
	// Check returns the error that Begin would have for the table's shape or content. It changes nothing.
	Check(ctx context.Context, s Source) error
}

// Database returns a table whose name has passed CheckTable. It does not connect.
type Database func(table string, c Claim) Table

// Claim names the writer of a target.
type Claim struct {
	Sink, View  string
	Incarnation int64
}

// Source describes a view.
type Source struct {
	Order      view.OrderType
	Partitions int
}

// Batch is a page of the sealed set of a feed. It has the rows after one place, up to another one, in the order of Row.At.
type Batch struct {
	Partition   msg.Partition
	Feed        view.Feed
	Rows        []Row
	After, Last string // empty before the first row; End after the last one
}

// End follows all places.
const End = "\xff"

// Row is the state of a row.
type Row struct {
	view.Place
	Key   string // the place as it is compared
	Value []byte // nil: the row was deleted

	// Move is the first Key of the row's move, or empty. A move is the rows of one origin in a set that both writes and
	// deletes some, as a change of group or order does.
	Move   string
	isKept bool // the deletion is from an omission, and not from the set
}

// The prefixes of keys that are no places of the view.
const (
	leftoversPrefix = End + "l" // before a place
	storedPrefix    = End + "s" // before an ID
)

// StoredRow returns the deletion of a row that only a target has.
func StoredRow(id string, at view.Place) Row { return Row{Place: at, Key: storedPrefix + id} }

// IsLeftovers reports whether a deletion stands for all rows of earlier incarnations with its kind, key and entry.
func (r *Row) IsLeftovers() bool { return place(r.Key).isLeftovers() }

// At returns the place in its set at which the row is written.
func (r *Row) At() string { return cmp.Or(r.Move, r.Key) }

// MoveAround returns the bounds of the move that has the row with an index, or those of that row alone.
func MoveAround(rows []Row, index int) (start, end int) {
	start, end = index, index+1
	for start > 0 && rows[start-1].At() == rows[index].At() {
		start--
	}
	for end < len(rows) && rows[end].At() == rows[index].At() {
		end++
	}
	return start, end
}

// Kind returns the kind of the row's entity as a search shows it: that of a frontend lacks its backslash.
func (r *Row) Kind() string { return strings.TrimPrefix(r.Ref.Kind, `\`) }

// ID returns 32 hexadecimal digits that only this row of the view has. A place may be too long for an index.
func (r *Row) ID() string {
	if id, ok := strings.CutPrefix(r.Key, storedPrefix); ok {
		return id
	}
	sum := sha256.Sum256([]byte(strings.TrimPrefix(r.Key, leftoversPrefix)))
	return hex.EncodeToString(sum[:16])
}

var (
	// ErrLost is in the error of a sink that cannot continue without skipping changes.
	ErrLost = errors.New("the position is lost")
	// ErrUnfit is in the error for a table with another shape, or with rows that the sink has not written.
	ErrUnfit = errors.New("the table does not fit")
)

// UndeletedError says that a target refuses to delete a row of an earlier incarnation.
type UndeletedError struct {
	Row   Row // a StoredRow
	Cause error
}

// Error implements error.
func (e *UndeletedError) Error() string { return e.Cause.Error() }

// AheadError says that a target has later writes, of another sink or server or of another attempt.
type AheadError struct{ By Claim }

// Error implements error.
func (e *AheadError) Error() string { return "sink " + e.By.Sink + " has written later to the target" }

// Positions is the table in which a database has the positions for the other tables of a schema.
const Positions = "holdfast_sinks"

// tableName matches the names that SQL needs no quotes for, unless they are keywords. PostgreSQL cuts longer ones.
var tableName = regexp.MustCompile(`^(?:[a-z_][a-z0-9_]{0,62}\.)?([a-z_][a-z0-9_]{0,62})$`)

// CheckTable returns an error unless a sink may write to a table with a name.
func CheckTable(name string) *msg.Error {
	switch parts := tableName.FindStringSubmatch(name); {
	case parts == nil:
		return msg.Invalid("the table is %.100q: want TABLE or SCHEMA.TABLE, each 1 to 63 of a-z 0-9 _ and with no digit first", name)
	case parts[1] == Positions:
		return msg.Invalid("the table %s has the positions of sinks: choose another name", name)
	}
	return nil
}
