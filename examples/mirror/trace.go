package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-io/holdfast/examples/mirror/mirror"
)

// readTime makes the copy last some seconds, so that the demonstration can interrupt it.
const readTime = 25 * time.Millisecond

// traced is the database of the demonstration's servers. It notes their reads, because equal tables would not show
// that work was repeated.
type traced struct{ files }

// span is a range of keys, or of positions.
type span struct{ From, To int64 }

// trace has the reads of one process.
type trace struct{ parts, changes []span }

// Read implements mirror.Database.
func (t traced) Read(ctx context.Context, part mirror.Part) ([]mirror.Row, error) {
	if _, err := appendLine(t.file("parts", os.Getpid()), span{int64(part.From), int64(part.To)}); err != nil {
		return nil, err
	}
	time.Sleep(readTime)
	return t.files.Read(ctx, part)
}

// Changes implements mirror.Database.
func (t traced) Changes(ctx context.Context, table string, position int64) ([]mirror.Row, int64, error) {
	rows, next, err := t.files.Changes(ctx, table, position)
	if err == nil {
		_, err = appendLine(t.file("changes", os.Getpid()), span{position, next})
	}
	return rows, next, err
}

func (t traced) file(kind string, process int) string {
	return filepath.Join(t.dir, fmt.Sprint(kind, "-", process))
}

func (t traced) traceOf(process int) (trace, error) {
	parts, err := readSpans(t.file("parts", process))
	if err != nil {
		return trace{}, err
	}
	changes, err := readSpans(t.file("changes", process))
	return trace{parts, changes}, err
}

func readSpans(name string) ([]span, error) {
	spans, _, err := readLines[span](name, 0, allLines)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return spans, err
}
