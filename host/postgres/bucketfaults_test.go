package postgres

// Goal: a bucket that lies, loses objects or half fails costs no file, and no more than its cause.
// Method: a bucket in memory, and a real database. The tests do the regular work of a node themselves.

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket/buckettest"
)

// memoryRig is a bucketRig without a proxy.
type memoryRig struct {
	bucketRig
	memory *buckettest.Memory
}

func newMemoryRig(t *testing.T) memoryRig {
	memory := new(buckettest.Memory)
	return memoryRig{bucketRig{T: t, url: newURL(t), address: "s3://first/shop", store: memory, clock: new(clock)}, memory}
}

// fail gives an error to the requests with a verb for the names that end with a suffix. Both may be empty.
func (r memoryRig) fail(verb, suffix string, err error) {
	r.memory.SetFault(func(_ context.Context, asked, name string) error {
		if strings.HasPrefix(asked, verb) && strings.HasSuffix(name, suffix) {
			return err
		}
		return nil
	})
}

// nameOf returns the object of a file.
func (r memoryRig) nameOf(w *writer, file host.File) string {
	r.Helper()
	var key int64
	must(r, w.cluster.pool.QueryRow(r.Context(), `SELECT key FROM store_file WHERE id = $1`, encodeID(file.ID)).Scan(&key))
	return w.cluster.bucket.name(key)
}

// lose deletes the object of a file, and returns its name and content.
func (r memoryRig) lose(w *writer, file host.File) (name string, content []byte) {
	r.Helper()
	name = r.nameOf(w, file)
	content, _, err := r.store.Get(r.Context(), name)
	must(r, errors.Join(err, r.store.Delete(r.Context(), name)))
	return name, content
}

var (
	errSlowDown = errors.New("SlowDown")
	errArchived = errors.New("InvalidObjectState")
)

func TestLeavingNodeGivesUpNoLastCopy(t *testing.T) {
	for name, c := range map[string]struct {
		verb           string // of the requests that fail
		copies, stored int
	}{
		"it uploads the object again":            {"none", 0, 2},
		"it keeps a copy that it cannot upload":  {"write", 1, 1},
		"it keeps all copies during an outage":   {"", 2, 1},
		"it keeps them if it cannot read, alone": {"read", 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMemoryRig(t)
			t.Setenv("TMPDIR", t.TempDir())
			temporary := func(c *Config) { c.Files.Cache = "" }
			w := r.node(r.url, temporary)
			lost, other := w.file(t, 1, 3), w.file(t, 2, 3)
			must(t, w.publish(lost, other))
			r.lose(w, lost)
			r.fail(c.verb, "", errSlowDown)
			must(t, errors.Join(w.cluster.Leave(t.Context()), w.cluster.Close()))
			r.memory.SetFault(nil)
			r.wantObjects(c.stored)
			if left, _ := filepath.Glob(filepath.Join(os.TempDir(), "holdfast-files*", "0", "????????????????")); len(left) != c.copies {
				t.Errorf("got the copies %v, want %d", left, c.copies)
			}
			next := r.node(r.url, temporary)
			must(t, errors.Join(next.cluster.bucket.audit(t.Context()), r.uncached(next, lost, other)))
		})
	}
}
