//go:build integration

package server

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the data of releases moves to a bucket, and erased data leaves it. Method: SeaweedFS, with the client of the
// tests. The tests of package s3 have the real one, but neither the depot nor the search in files.

func TestFilesInABucket(t *testing.T) {
	fulltest.Slow(t, "starts SeaweedFS")
	t.Parallel()
	db, store := database.ForTest(t), bucket.ForTest(t)
	run := func(name string, test func(*testing.T, Files)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := store.Proxy(t).Client(name)
			test(t, Files{Address: store.Address(name), Keep: time.Hour, Cache: t.TempDir(), Open: func(string) (host.Bucket, error) { return client, nil }})
		})
	}
	for _, name := range fulltest.Sample(t, 1, []string{"postgres-format3", "postgres-encrypted"}) {
		run(name+"-moves", func(t *testing.T, f Files) { moveRelease(t, name, f) })
	}
	for _, name := range fulltest.Sample(t, 1, []string{"postgres-format1", "postgres-format2"}) {
		run(name+"-is-refused", func(t *testing.T, f Files) { refuseRelease(t, name, f) })
	}
	run("erased-data-is-only-in-dropped-objects", func(t *testing.T, f Files) { eraseInBucket(t, db, f) })
	run("erased-marker-is-nowhere", func(t *testing.T, f Files) {
		schema, c := newSchema(t, db)
		c.Files = f
		checkErasure(t, schema, []Config{c})
	})
}

func (r *runningServer) files() *answer.ClusterFiles {
	return r.backend.(*clusterBackend).latest.Load().Files()
}

func (r *runningServer) awaitFilesMoved() {
	r.t.Helper()
	livetest.Eventually(r.t, "all files are in the bucket", func() bool {
		f := r.files()
		return f.State == answer.FilesActive && f.InDatabase == 0 && f.InBucket > 0
	})
}

func openRelease(t *testing.T, name string) Config {
	c := depotConfig(t, name)
	if _, format := parseName(name); format != 0 {
		c.Pools = []string{tugs}
	}
	return openSchema(t, c, readGolden(t, "testdata/releases/0.3.0/"+name+".txt"))[0]
}

func moveRelease(t *testing.T, name string, f Files) {
	c := openRelease(t, name)
	c.Files = f
	s := startServer(t, c).waitReady()
	s.awaitFilesMoved()
	endAll(t, s)
	c.Files.Cache = t.TempDir()
	s = startServer(t, c).waitReady()
	for _, key := range depotKeys {
		d := depot{s, key, soon / 2}
		d.finishEntities()
		d.finishRuns()
		d.finishTopic()
		if _, format := parseName(name); format != 0 {
			d.finishWharf(format)
		}
	}
	endAll(t, s)
}

func refuseRelease(t *testing.T, name string, f Files) {
	c := openRelease(t, name)
	c.Files = f
	if err := startServer(t, c).wait(); !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), "start once without --files") {
		t.Fatalf("got %v, want %v with the remedy", err, ErrIncompatible)
	}
	c.Files = Files{}
	s := startServer(t, c).waitReady()
	wantFormat(t, []*runningServer{s}, msg.FormatNewest)
	endAll(t, s)

	c.Files = f
	s = startServer(t, c).waitReady()
	s.awaitFilesMoved()
	endAll(t, s)
}

func eraseInBucket(t *testing.T, db *database.Server, f Files) {
	schema, c := newSchema(t, db)
	markers := map[string]string{"moved": rand.Text(), "uploaded": rand.Text(), "kept": rand.Text()}
	s := startSecrets(t, c)[0]
	s.secret(keepSecret, "moved", markers["moved"])
	s.compactAll("")
	endAll(t, s)
	c.Files = f
	s = startSecrets(t, c)[0]
	s.awaitFilesMoved()
	s.secret(keepSecret, "uploaded", markers["uploaded"])
	s.secret(keepSecret, "kept", markers["kept"])
	s.compactAll("")
	for key, marker := range markers {
		if named, cached, _ := objectsWith(t, marker, schema, f); len(named) == 0 || len(cached) == 0 {
			t.Fatalf("%s: got the marker in the objects %q and the copies %q, want it in both", key, named, cached)
		}
	}
	delete(markers, "kept")
	for key := range markers {
		if err := secrets.Erase(s.Client().With(t.Context()), key); err != nil {
			t.Fatal(err)
		}
	}
	s.compactAll("")
	for key, marker := range markers {
		wantMarkerGone(t, marker, schema, c)
		if _, _, dropped := objectsWith(t, marker, schema, f); len(dropped) == 0 {
			t.Errorf("%s: no object has the marker, so an earlier moment of the database is no backup", key)
		}
	}
	if s.secret(keepSecret, "kept", "") == 0 {
		t.Error("another entity is gone")
	}
	endAll(t, s)
}

// objectsWith returns the places with a marker: objects of files that are not dropped, files in the cache, and other objects.
func objectsWith(t *testing.T, marker string, schema *database.Schema, f Files) (named, cached, dropped []string) {
	t.Helper()
	conn, err := schema.Connect(t.Context())
	mustSearch(t, err)
	defer conn.Close(t.Context())
	client, _ := f.Open(f.Address)
	var cluster, name string
	var sizes []int
	var live bool
	rows, _ := conn.Query(t.Context(), `SELECT (SELECT id::text FROM cluster), lpad(to_hex(key), 16, '0'), sizes, coalesce(NOT f.dropped, false)
		FROM store_object LEFT JOIN store_file f USING (key)`)
	_, err = pgx.ForEachRow(rows, []any{&cluster, &name, &sizes, &live}, func() error { // it returns the error of Query
		content, _, err := client.Get(t.Context(), cluster+"-"+name)
		if err != nil || !slicesHave(t, slicesOfObject(content, sizes), marker) {
			return err
		}
		if live {
			named = append(named, name)
		} else {
			dropped = append(dropped, name)
		}
		copies, err := fs.Glob(os.DirFS(f.Cache), path.Join("*", name+"*"))
		for _, file := range copies {
			cached = append(cached, filepath.Join(f.Cache, file))
		}
		return err
	})
	mustSearch(t, err)
	return named, cached, dropped
}

// slicesOfObject cuts an object by its column sizes, and leaves out the checksums.
func slicesOfObject(content []byte, sizes []int) (list [][]byte) {
	for pair := range slices.Chunk(sizes, 2) {
		for range pair[0] {
			list, content = append(list, content[4:pair[1]]), content[pair[1]:]
		}
	}
	return list
}
