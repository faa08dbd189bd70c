package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/mirror/mirror"
)

const (
	// batchMax limits the changes of one read, so that a backlog does not delay heartbeats.
	batchMax = 500
	// idleWait is the pause after a read that finds no change.
	idleWait = 50 * time.Millisecond
)

// tableName keeps the ID of a run from naming other files.
var tableName = regexp.MustCompile(`^\w{1,64}$`)

// files stands in for two databases. A table is a directory with a file for each row, and the source has a log of
// changes beside it. Nothing is synced, so the tables survive a killed process, but not a power cut.
type files struct{ dir string }

var _ mirror.Database = files{}

func (f files) source(table string) string { return filepath.Join(f.dir, "source", table) }
func (f files) target(table string) string { return filepath.Join(f.dir, "target", table) }
func (f files) log(table string) string    { return f.source(table) + ".log" }
func (f files) slot(table string) string   { return f.source(table) + ".slot" }

// put changes a row of the source, and returns the position after that change. It writes the log last, so the table
// has every change that precedes the position of a slot.
func (f files) put(table string, row mirror.Row) (int64, error) {
	if err := apply(f.source(table), []mirror.Row{row}); err != nil {
		return 0, err
	}
	return appendLine(f.log(table), row)
}

// OpenSlot implements mirror.Database.
func (f files) OpenSlot(_ context.Context, table string) (slot mirror.Slot, err error) {
	if !tableName.MatchString(table) {
		return slot, holdfast.ErrInvalidArgument.Withf("invalid table %q: use letters, digits and underscores", table)
	}
	slot.Table = table
	_, slot.Position, err = readLines[mirror.Row](f.log(table), 0, allLines)
	if errors.Is(err, fs.ErrNotExist) {
		return slot, holdfast.ErrNotFound.Withf("no table %q: the command write creates the table users", table)
	}
	if err != nil {
		return slot, err
	}
	entries, err := os.ReadDir(f.source(table))
	if err != nil {
		return slot, err
	}
	for _, entry := range entries {
		if key, err := strconv.Atoi(entry.Name()); err == nil {
			slot.Keys = max(slot.Keys, key+1)
		}
	}
	return slot, os.WriteFile(f.slot(table), nil, 0o600)
}

// DropSlot implements mirror.Database.
func (f files) DropSlot(_ context.Context, table string) error {
	if !tableName.MatchString(table) {
		return nil
	}
	return remove(f.slot(table))
}

// Read implements mirror.Database.
func (f files) Read(ctx context.Context, part mirror.Part) ([]mirror.Row, error) {
	if !tableName.MatchString(part.Table) {
		return nil, holdfast.ErrInvalidArgument.Withf("invalid table %q", part.Table)
	}
	return readRows(ctx, f.source(part.Table), part.From, part.To)
}

// Changes implements mirror.Database. A position is an offset in the log.
func (f files) Changes(_ context.Context, table string, position int64) ([]mirror.Row, int64, error) {
	if _, err := os.Stat(f.slot(table)); err != nil {
		return nil, 0, err
	}
	rows, next, err := readLines[mirror.Row](f.log(table), position, batchMax)
	if len(rows) == 0 {
		time.Sleep(idleWait)
	}
	return rows, next, err
}

// Write implements mirror.Database.
func (f files) Write(_ context.Context, table string, rows []mirror.Row) error {
	return apply(f.target(table), rows)
}

func readRows(ctx context.Context, dir string, from, to int) (rows []mirror.Row, err error) {
	for key := from; key < to && ctx.Err() == nil; key++ {
		value, err := os.ReadFile(filepath.Join(dir, strconv.Itoa(key)))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, mirror.Row{Key: key, Value: string(value)})
	}
	return rows, ctx.Err()
}

func apply(dir string, rows []mirror.Row) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, row := range rows {
		name := filepath.Join(dir, strconv.Itoa(row.Key))
		if row.Deleted {
			err = remove(name)
		} else {
			err = os.WriteFile(name, []byte(row.Value), 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func remove(name string) error {
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
