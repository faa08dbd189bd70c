package spill_test

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/store/spill"
)

type value struct {
	place uint64
	body  []byte
}

// TestStoreReturnsStoredValues writes, reads and frees values from several goroutines,
// over more than one segment.
func TestStoreReturnsStoredValues(t *testing.T) {
	s := spill.New(t.TempDir(), 0, slog.New(slog.DiscardHandler))
	var writers sync.WaitGroup
	for seed := range uint64(4) {
		writers.Go(func() {
			random, kept := rand.New(rand.NewPCG(seed, 1)), []value{}
			for range 60 {
				body := bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(1<<20))
				place, ok := s.Write(body)
				if !ok {
					t.Error("the store refused a value")
					return
				}
				kept = append(kept, value{place, body})
				one := random.IntN(len(kept))
				if got, err := s.Read(kept[one].place, len(kept[one].body)); err != nil || !bytes.Equal(got, kept[one].body) {
					t.Errorf("got %d wrong bytes, error %v", len(got), err)
				}
				if random.IntN(2) == 0 {
					s.Free(kept[one].place, len(kept[one].body))
					kept = append(kept[:one], kept[one+1:]...)
				}
			}
			for _, v := range kept {
				s.Free(v.place, len(v.body))
			}
		})
	}
	writers.Wait()
	if got := s.Stored(); got != 0 {
		t.Errorf("%d bytes are stored after all were freed", got)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func TestStoreLeavesNoFilesAndLogsAFullDiskOnce(t *testing.T) {
	directory, log := filepath.Join(t.TempDir(), "data"), &strings.Builder{}
	s := spill.New(directory, 10, slog.New(slog.NewTextHandler(log, nil)))
	for range 3 {
		if _, ok := s.Write([]byte("x")); ok {
			t.Fatal("Write to a missing directory succeeded")
		}
	}
	if s.AddRunBytes(20) || s.AddRunBytes(-20) {
		t.Error("AddRunBytes returned true after a failed write")
	}
	if got := strings.Count(log.String(), "stay in memory"); got != 1 {
		t.Errorf("the failure was logged %d times, want once: %s", got, log)
	}
	if err := os.Mkdir(directory, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, ok := s.Write([]byte("x")); !ok {
		t.Fatal("Write failed although the directory exists now")
	}
	if files, err := os.ReadDir(directory); err != nil || len(files) > 0 {
		t.Errorf("the directory has %v, error %v; want no files", files, err)
	}
	if s.AddRunBytes(10) || !s.AddRunBytes(1) || s.AddRunBytes(-1) || s.Held() != 10 {
		t.Error("AddRunBytes does not compare the sum with the bound")
	}
}

func TestSiblingsShareTheLimitUntilTheyClose(t *testing.T) {
	a := spill.New(t.TempDir(), 100, nil)
	b := a.Sibling()
	if a.AddRunBytes(60) || a.AddAnswerBytes(60) || !b.AddRunBytes(60) || !b.AddAnswerBytes(60) {
		t.Error("want the limit exceeded by the second store")
	}
	if err := b.Close(); err != nil || a.AddRunBytes(0) || a.AddAnswerBytes(0) {
		t.Errorf("got error %v, want room after the second store is closed", err)
	}
}
