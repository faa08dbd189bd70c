//go:build integration

package server

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

// placesWith returns the files and tables of servers that have a marker, also in compressed blocks and in dead
// versions of rows. The servers may run, and have no keys. Schema is nil without a cluster.
func placesWith(t *testing.T, marker string, schema *database.Schema, configs ...Config) (places []string) {
	t.Helper()
	for _, c := range configs {
		if c.Files.Address != "" {
			named, cached, _ := objectsWith(t, marker, schema, c.Files)
			places = append(append(places, named...), cached...)
		}
		if c.DataDir == "" {
			continue
		}
		mustSearch(t, filepath.WalkDir(c.DataDir, func(path string, entry fs.DirEntry, err error) error {
			var content []byte
			if err == nil && !entry.IsDir() {
				content, err = os.ReadFile(path)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if fileHas(t, path, content, marker) {
				places = append(places, path)
			}
			return err
		}))
	}
	if schema != nil {
		places = append(append(places, strings.Fields(tablesWith(t, schema, marker))...), storedFilesWith(t, schema, marker)...)
	}
	return places
}

func mustSearch(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("search for a marker: %v", err)
	}
}

// fileHas searches a file of a data directory. See docs/guide/reference/log-format.md for the numbers.
func fileHas(t *testing.T, path string, content []byte, marker string) bool {
	const footerBytes = 52
	if bytes.Contains(content, []byte(marker)) {
		return true
	}
	if strings.HasPrefix(filepath.Base(path), "MANIFEST") {
		for word := range strings.FieldsSeq(string(content)) {
			if plain, _ := base64.StdEncoding.DecodeString(word); bytes.Contains(plain, []byte(marker)) {
				return true
			}
		}
	}
	footer := len(content) - footerBytes
	if footer < 0 || !bytes.HasPrefix(content[footer:], []byte("\x8aHFrows\n")) {
		return false
	}
	var list [][]byte
	from, count := uint64(0), int(binary.BigEndian.Uint64(content[len(content)-12:]))
	for at := footer - 8*count; at < footer; at += 8 {
		to := binary.BigEndian.Uint64(content[at:])
		list, from = append(list, content[from:to-4]), to
	}
	return slicesHave(t, list, marker)
}

// storedFilesWith searches the complete files of rows in a database.
func storedFilesWith(t *testing.T, schema *database.Schema, marker string) (places []string) {
	conn, err := schema.Connect(t.Context())
	mustSearch(t, err)
	defer conn.Close(t.Context())
	rows, err := conn.Query(t.Context(), `SELECT key::text, array_agg(body ORDER BY n) FROM store_slice GROUP BY key`)
	mustSearch(t, err)
	defer rows.Close()
	for rows.Next() {
		var key string
		var list [][]byte
		if mustSearch(t, rows.Scan(&key, &list)); slicesHave(t, list, marker) {
			places = append(places, "rows-"+key)
		}
	}
	mustSearch(t, rows.Err())
	return places
}

// slicesHave searches all entries of the table in the slices of a file of rows.
func slicesHave(t *testing.T, list [][]byte, marker string) (found bool) {
	var table []byte
	for _, slice := range list {
		table = append(table, slice[29:len(slice)-4]...)
	}
	look := func(a, b []byte) {
		found = found || bytes.Contains(a, []byte(marker)) || bytes.Contains(b, []byte(marker))
	}
	if look(table, nil); !bytes.HasSuffix(table, []byte("\xf0\x9f\xaa\xb3")) { // it is being written, or has only values
		return found
	}
	var options pebble.Options
	options.EnsureDefaults()
	r, err := sstable.NewMemReader(table, options.MakeReaderOptions())
	mustSearch(t, err)
	defer r.Close()
	points, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext)
	mustSearch(t, err)
	for entry := points.First(); entry != nil; entry = points.Next() {
		value, _, err := entry.Value(nil)
		mustSearch(t, err)
		look(entry.K.UserKey, value)
	}
	mustSearch(t, points.Close())
	return found // the blocks with ranges of keys are not compressed
}
