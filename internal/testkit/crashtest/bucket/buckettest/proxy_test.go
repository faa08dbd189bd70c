package buckettest

// The tests use the client of backups against a real SeaweedFS. They share one server, because it starts slowly.

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

func TestMemoryKeepsTheContractOfABucket(t *testing.T) { testContract(t, new(Memory)) }

func testContract(t *testing.T, b host.Bucket) {
	ctx := t.Context()
	version, err := b.Replace(ctx, "a1", []byte("0123"), "")
	if err := errors.Join(err, b.Put(ctx, "b1", []byte("b")), b.Put(ctx, "a2", []byte("a")), b.Delete(ctx, "a2"), b.Delete(ctx, "a3")); err != nil {
		t.Fatal(err)
	}
	for offset, want := range []string{"01", "12", "23", "3", "", ""} {
		if got, err := b.Range(ctx, "a1", int64(offset), 2); string(got) != want || err != nil {
			t.Errorf("%T: 2 bytes at %d: got %q and %v, want %q", b, offset, got, err, want)
		}
	}
	_, missing := b.Range(ctx, "a2", 0, 1)
	_, fresh := b.Replace(ctx, "a1", []byte("4"), version)
	_, stale := b.Replace(ctx, "a1", []byte("5"), version)
	if !errors.Is(missing, fs.ErrNotExist) || fresh != nil || !errors.Is(stale, host.ErrInUse) {
		t.Errorf("%T: got %v, %v and %v; want a missing object, a write and a refusal", b, missing, fresh, stale)
	}
	if names, err := b.Names(ctx, "a"); fmt.Sprint(names) != "[a1]" || err != nil {
		t.Errorf("%T: got %v and %v, want a1", b, names, err)
	}
}
