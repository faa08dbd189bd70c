//go:build integration

package server

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The golden data of a cluster with a bucket is the dump of its schema, followed by its objects as a packed directory.

// inBucket returns a configuration whose files are in a new, empty bucket. The address is always the same.
func inBucket(t *testing.T, c Config) (Config, host.Bucket) {
	store := bucket.ForTest(t)
	objects := store.Proxy(t).Client("depot")
	c.Files = Files{Address: store.Address("depot"), Keep: time.Hour, Cache: t.TempDir(), Open: func(string) (host.Bucket, error) { return objects, nil }}
	return c, objects
}

func writeBucket(t *testing.T, c Config, w writing) []byte {
	db := database.ForTest(t)
	c, objects := inBucket(t, onDatabase(c, db))
	c.Groups = 2
	return fillDepot(t, []Config{c}, w, func(s *runningServer) []byte {
		s.awaitFilesMoved()
		dump, err := db.Dump("holdfast")
		if err != nil {
			t.Fatal(err)
		}
		return append(dump, packObjects(t, objects)...)
	})
}

func packObjects(t *testing.T, objects host.Bucket) []byte {
	dir := t.TempDir()
	names, err := objects.Names(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		content, _, err := objects.Get(t.Context(), name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return pack(t, dir)
}

func openBucket(t *testing.T, c Config, golden []byte) []Config {
	fulltest.Slow(t, "starts a real database and SeaweedFS")
	dumpBytes := bytes.Index(golden, []byte("-----BEGIN ZIP-----"))
	c, objects := inBucket(t, onDatabase(c, restoreSchema(t, golden[:dumpBytes])))
	dir := os.DirFS(unpack(t, golden[dumpBytes:]))
	names, err := fs.Glob(dir, "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		content, err := fs.ReadFile(dir, name)
		if err == nil {
			err = objects.Put(t.Context(), name, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return []Config{c}
}

// wantTablesOfABucket checks restored tables before a node has opened them.
func wantTablesOfABucket(t *testing.T, cluster string, dataFormat int) {
	want := max(5, dataFormat) // a bucket needs format 5
	conn, err := pgx.Connect(t.Context(), cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var format int
	if err := conn.QueryRow(t.Context(), "SELECT format FROM holdfast.cluster").Scan(&format); err != nil || format != want {
		t.Fatalf("got tables of format %d and %v, want %d", format, err, want)
	}
}

// claimBucket makes the restored database the owner of the objects.
func (d depot) claimBucket() {
	d.t.Helper()
	d.do("POST cluster/files/claim", "", "")
	livetest.Eventually(d.t, "the bucket is active, with files", func() bool {
		f := d.files()
		return f.State == answer.FilesActive && f.InBucket > 0
	})
}
