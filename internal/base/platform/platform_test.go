package platform

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: each system keeps the package's invariants. Method: the same tests use real files, sockets and processes on all of them.

// holderVariable names a file that the test binary locks instead of running tests.
const holderVariable = "HOLDFAST_TEST_LOCK"

func TestMain(m *testing.M) {
	name := os.Getenv(holderVariable)
	if name == "" {
		os.Exit(m.Run())
	}

	file, err := Open(name, os.O_RDWR)
	if err == nil {
		defer file.Close()
		err = TryLock(file)
	}
	fmt.Println(err)
	io.Copy(io.Discard, os.Stdin)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newFile returns the name of a file with a text, in a new directory.
func newFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "my file")
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// keepOpen opens a file until the test ends.
func keepOpen(t *testing.T, name string) *os.File {
	t.Helper()
	file, err := Open(name, os.O_RDWR)
	must(t, err)
	t.Cleanup(func() { file.Close() })
	return file
}

func wantText(t *testing.T, file *os.File, want string) {
	t.Helper()
	if got, err := io.ReadAll(file); err != nil || string(got) != want {
		t.Errorf("read %s: got %q, %v; want %q", file.Name(), got, err, want)
	}
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); {
		if time.Since(began) > time.Minute {
			t.Fatalf("waited a minute until %s", what)
		}
	}
}

func TestOpenFileCanBeRenamed(t *testing.T) {
	from := newFile(t, "")
	file := keepOpen(t, from)
	moved := filepath.Join(t.TempDir(), "moved")

	must(t, Rename(from, from+".next"))
	must(t, Rename(from+".next", moved))
	_, err := file.WriteString("later")
	must(t, err)
	wantText(t, keepOpen(t, moved), "later")
}

// Unix and NTFS replace the file at once. On FAT and under Wine, Rename has to wait for the reader.
func TestFileCanBeReplacedBesideABriefReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := newFile(t, "old")
		reader := keepOpen(t, name)
		must(t, os.WriteFile(name+".new", []byte("new"), 0o600))

		var reading sync.WaitGroup
		defer reading.Wait()
		reading.Go(func() {
			time.Sleep(100 * time.Millisecond)
			wantText(t, reader, "old")
			reader.Close()
		})

		must(t, Rename(name+".new", name))
		wantText(t, keepOpen(t, name), "new")
	})
}

func TestOpenFileCanBeRemoved(t *testing.T) {
	name := newFile(t, "old")
	old := keepOpen(t, name)

	must(t, Remove(name))
	must(t, os.WriteFile(name, []byte("new"), 0o600))
	wantText(t, old, "old")
	must(t, old.Close())
	wantText(t, keepOpen(t, name), "new")
}

func TestErrorsOfFilesHaveTheirKindAndTheWholePath(t *testing.T) {
	existing := newFile(t, "")
	if _, err := Open(existing, os.O_RDWR|os.O_CREATE|os.O_EXCL); !errors.Is(err, fs.ErrExist) {
		t.Errorf("create a file again: got %v, want %v", err, fs.ErrExist)
	}

	for _, name := range []string{existing + ".absent", filepath.Join(existing+".absent", "below")} {
		_, opened := Open(name, os.O_RDONLY)
		for _, err := range []error{opened, Rename(name, name+".next"), Remove(name)} {
			if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), name) {
				t.Errorf("got %v, want %v with the path %s", err, fs.ErrNotExist, name)
			}
		}
	}
}

func TestDirectoryCanBeListedAndSynced(t *testing.T) {
	name := newFile(t, "")
	directory, err := Open(filepath.Dir(name), os.O_RDONLY|OnlyDirectory)
	must(t, err)
	defer directory.Close()

	must(t, SyncDirectory(directory))
	if got, err := directory.Readdirnames(0); len(got) != 1 || got[0] != filepath.Base(name) {
		t.Errorf("got %q, %v; want only %s", got, err, name)
	}
}

func TestLockExcludesOthersButLetsThemRead(t *testing.T) {
	name := newFile(t, "holder")
	first := keepOpen(t, name)
	second := keepOpen(t, name)
	must(t, TryLock(first))

	Unlock(second) // only the holder can end its lock
	if err := TryLock(second); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v, want %v", err, ErrLocked)
	}
	wantText(t, second, "holder")

	must(t, Unlock(first))
	must(t, TryLock(second))
}

func TestLockEndsWithItsProcess(t *testing.T) {
	name := newFile(t, "")
	holder := exec.CommandContext(t.Context(), os.Args[0])
	holder.Env = append(os.Environ(), holderVariable+"="+name)
	_, err := holder.StdinPipe()
	must(t, err)
	output, err := holder.StdoutPipe()
	must(t, err)
	must(t, holder.Start())
	t.Cleanup(func() { holder.Wait() })

	result, err := bufio.NewReader(output).ReadString('\n')
	must(t, err)
	file := keepOpen(t, name)
	if err := TryLock(file); !errors.Is(err, ErrLocked) {
		t.Fatalf("got %v, want %v; the holder got %s", err, ErrLocked, result)
	}

	must(t, holder.Process.Kill())
	await(t, "the lock is free", func() bool { return TryLock(file) == nil })
}

func TestErrorsOfSocketsAreThoseOfTheSystem(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	if _, err := net.Listen("tcp", listener.Addr().String()); !errors.Is(err, ErrAddressInUse) {
		t.Errorf("listen twice: got %v, want %v", err, ErrAddressInUse)
	}

	// The port of a client has no listener, and no other test can take it.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	client, err := dialer.Dial("tcp", listener.Addr().String())
	must(t, err)
	defer client.Close()
	if _, err := net.Dial("tcp", client.LocalAddr().String()); !errors.Is(err, ErrRefused) {
		t.Errorf("dial a port without a listener: got %v, want %v", err, ErrRefused)
	}
}

func TestProcessorTimeGrowsWithWork(t *testing.T) {
	before := ProcessorTime()
	if before < 0 || before > time.Hour {
		t.Fatalf("got %v, want the short time of this process", before)
	}
	await(t, "the time grows", func() bool { return ProcessorTime() > before })
}
