//go:build unix

package filecache

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

func content(key int64) []byte { return bytes.Repeat([]byte{byte(key)}, 10+int(byte(key))%20) }

func open(t *testing.T, root string, limit int64) *Cache {
	t.Helper()
	c, err := Open(root, limit)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func fill(t *testing.T, c *Cache, key int64) {
	t.Helper()
	err := c.Fill(key, int64(len(content(key))), func(to io.Writer) error {
		_, err := to.Write(content(key))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func has(c *Cache, key int64) bool {
	got := make([]byte, len(content(key))-1)
	return c.ReadAt(key, got, 1) && bytes.Equal(got, content(key)[1:])
}

// The twin is a list of keys, with the last used one at its end.
func TestCacheKeepsTheLastUsedFilesWithinItsLimit(t *testing.T) {
	const limit = 100
	c, random := open(t, t.TempDir(), limit), rand.New(rand.NewPCG(1, 2))
	var twin []int64
	size := func() (n int64) {
		for _, key := range twin {
			n += int64(len(content(key)))
		}
		return n
	}
	for step := range 1000 {
		key := random.Int64N(12) - 6
		at := slices.Index(twin, key)
		switch action := random.IntN(5); {
		case action == 0:
			c.Remove(key)
			twin = slices.DeleteFunc(twin, func(k int64) bool { return k == key })
		case action < 3:
			if got := has(c, key); got != (at >= 0) {
				t.Fatalf("step %d: file %d is there: %t, want those of %v", step, key, got, twin)
			} else if got {
				twin = append(slices.Delete(twin, at, at+1), key)
			}
		default:
			if fill(t, c, key); at < 0 {
				twin = append(twin, key)
			}
			for size() > limit {
				twin = twin[1:]
			}
		}
		if files, _ := os.ReadDir(c.dir); c.Used() != size() || len(files) != len(twin)+1 {
			t.Fatalf("step %d: got %d bytes in %v, want %d in %v and the lock", step, c.Used(), files, size(), twin)
		}
	}
}

func TestCachesShareARootAndTheNextOneKeepsTheCompleteFiles(t *testing.T) {
	root := t.TempDir()
	first, second := open(t, root, 100), open(t, root, 100)
	fill(t, first, -1)
	fill(t, second, 2)
	failure := errors.New("cut")
	if err := first.Fill(3, 5, func(io.Writer) error { return failure }); !errors.Is(err, failure) || has(first, 2) || first.Used() != int64(len(content(-1))) {
		t.Errorf("got %v and the files %v with %d bytes, want %v and only file -1", err, first.Keys(), first.Used(), failure)
	}
	partial, other := first.path(4)+partSuffix, filepath.Join(first.dir, "notes")
	if err := errors.Join(os.WriteFile(partial, nil, 0o600), os.WriteFile(other, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	first.Close()
	next := open(t, root, 100)
	if files, _ := os.ReadDir(next.dir); !has(next, -1) || len(files) != 3 {
		t.Errorf("got %v, want file -1, the notes and the lock", files)
	}
	if err := os.RemoveAll(root); err != nil || has(next, -1) || next.Used() != 0 {
		t.Errorf("got %v and %d bytes after the directory was removed, want an empty cache", err, next.Used())
	}
	if fill(t, next, 5); !has(next, 5) {
		t.Error("the cache takes no file after its directory was removed")
	}
}

func TestCacheGivesWayOnAFullDiskAndGrowsAgain(t *testing.T) {
	c := open(t, t.TempDir(), 1000)
	for key := range int64(10) {
		fill(t, c, 20*key)
	}
	err := c.Fill(1, 11, func(io.Writer) error { return &fs.PathError{Op: "write", Err: syscall.ENOSPC} })
	if !errors.Is(err, ErrDisk) || c.Used() != 80 || c.Fits(1) || has(c, 0) || !has(c, 180) {
		t.Errorf("got %v and the files %v, want ErrDisk, and no room beside the last eight", err, c.Keys())
	}
	for range 100 {
		c.Grow()
	}
	if !c.Fits(920) || c.Fits(921) {
		t.Errorf("got the limit %d, want 1000 again", c.limit)
	}
}

func TestTemporaryRefusesADirectoryThatOthersCanUse(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	root, err := Temporary("cache")
	if err := errors.Join(err, os.Chmod(root, 0o777)); err != nil {
		t.Fatal(err)
	}
	if _, err := Temporary("cache"); err == nil {
		t.Errorf("got no error for %s with the mode 777", root)
	}
}

func TestFoundFilesStayUntilTheyAreUnpinned(t *testing.T) {
	root := t.TempDir()
	first := open(t, root, 100)
	for key := range int64(3) {
		fill(t, first, 20*key)
	}
	first.Close()
	next := open(t, root, 20)
	if fill(t, next, 60); len(next.Keys()) != 3 || next.Has(60) {
		t.Fatalf("got the files %v, want the three that were there", next.Keys())
	}
	if next.Pin(20, false); next.Has(20) || next.Used() != 20 {
		t.Errorf("got the files %v, want the two pinned ones", next.Keys())
	}
}

func TestFileOutlastsAShortageOfDescriptors(t *testing.T) {
	c := open(t, t.TempDir(), 100)
	fill(t, c, 1)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	lowered := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
	during := has(c, 1)
	if err := errors.Join(lowered, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)); err != nil {
		t.Fatal(err)
	}
	if after := has(c, 1); during || !after {
		t.Errorf("got reads with %t during the shortage and %t after it, want false and true", during, after)
	}
}

func TestUnreadableFileIsRemovedUnlessItIsPinned(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		c := open(t, t.TempDir(), 100)
		fill(t, c, 1)
		path := c.Pin(1, pinned)
		if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
			t.Fatal(err)
		}
		if has(c, 1) || c.Has(1) != pinned {
			t.Errorf("pinned %t: got the files %v after a failed read", pinned, c.Keys())
		}
	}
}

func TestClosedCacheIsFreeWhileItsLockFileIsShared(t *testing.T) {
	root := t.TempDir()
	first := open(t, root, 100)

	// A starting child process has such a copy of each descriptor.
	shared, err := syscall.Dup(int(first.lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(shared)

	first.Close()
	if next := open(t, root, 100); next.Dir() != first.Dir() {
		t.Errorf("got the directory %s, want %s", next.Dir(), first.Dir())
	}
}
