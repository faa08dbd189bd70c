package recovery

import (
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/flat"
)

// Goal: the format conversion leaves a log group with rows and its format, or with an error and its data unchanged. The
// tests of package server convert the data of releases.

// atConversion returns the conversion of a new, acquired host.
func atConversion(t *testing.T, store *memory.Store) Conversion {
	t.Helper()
	h, err := store.Open()
	if err != nil {
		t.Fatal(err)
	}
	epoch, _, err := h.Log().Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return Conversion{Config: Config{Host: h, Rows: Rows{Open: flat.Open, Epoch: epoch}}}
}

func newConversionStore() *memory.Store {
	return memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})
}

// addGarbage gives a partition a checkpoint that no release has written.
func addGarbage(t *testing.T, h host.Host, p msg.Partition, bytes int) {
	t.Helper()
	w, err := h.Snapshots().Create(p)
	if err != nil {
		t.Fatal(err)
	}
	checkpoint := host.Checkpoint{Partition: p, Frame: 1, Bytes: int64(bytes)}
	err = errors.Join(w.Write([]byte(strings.Repeat("\xff", bytes))), w.Sync(), h.Snapshots().Publish([]host.Published{{Checkpoint: checkpoint, Writer: w}}))
	if err != nil {
		t.Fatal(err)
	}
}

func wantData(t *testing.T, h host.Host, rows bool, format int) {
	t.Helper()
	if hasRows, err := HasRows(h); err != nil || hasRows != rows || host.ReaderOf(h) != format {
		t.Errorf("got rows %v, format %d and %v, want %v and %d", hasRows, host.ReaderOf(h), err, rows, format)
	}
}

func loadNothing() error { return nil }

func TestConversionJudgesByTheManifestAndNotByTheFormat(t *testing.T) {
	for _, format := range []int{1, msg.FormatRows, msg.FormatRules, msg.FormatServedMin} {
		c := atConversion(t, newConversionStore())
		if err := errors.Join(host.Raise(t.Context(), c.Host, format), Enter(t.Context(), c, loadNothing)); err != nil {
			t.Fatal(err)
		}
		wantData(t, c.Host, true, msg.FormatServedMin)
	}
}

func TestConversionRaisesRowsOnlyAfterTheyWereLoaded(t *testing.T) {
	c := atConversion(t, newConversionStore())
	store, err := flat.Open(host.FilesOf(c.Host), host.Manifest{}, c.Rows.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	empty := []host.Checkpoint{{Partition: 0, Frame: 1}, {Partition: 1, Frame: 1}}
	if err := errors.Join(host.Raise(t.Context(), c.Host, msg.FormatRows), store.Publish(empty), store.Close()); err != nil {
		t.Fatal(err)
	}

	if err := Enter(t.Context(), c, func() error { return ErrOtherApp }); !errors.Is(err, ErrOtherApp) {
		t.Errorf("got %v, want %v", err, ErrOtherApp)
	}
	wantData(t, c.Host, true, msg.FormatRows)

	if err := Enter(t.Context(), c, loadNothing); err != nil {
		t.Fatal(err)
	}
	wantData(t, c.Host, true, msg.FormatServedMin)
}

func TestConversionRefusesACheckpointThatCannotFitBeforeItReadsIt(t *testing.T) {
	c := atConversion(t, newConversionStore())
	addGarbage(t, c.Host, 0, 1<<10)
	addGarbage(t, c.Host, 1, 1<<20)

	c.MemoryBytes = 4 << 20
	err := Enter(t.Context(), c, loadNothing)
	if !errors.Is(err, ErrNotConverted) || !strings.Contains(err.Error(), "needs 5 MiB of memory, and the limit is 4 MiB") {
		t.Errorf("with too little memory: got %v, want a refusal that names the memory", err)
	}
	wantData(t, c.Host, false, 1)

	c.MemoryBytes = 5 << 20
	if err := Enter(t.Context(), c, loadNothing); !errors.Is(err, ErrNotConverted) || !errors.Is(err, host.ErrCorrupt) {
		t.Errorf("with enough memory: got %v, want the damage of the checkpoint", err)
	}
	wantData(t, c.Host, false, 1)
}

// shortHost is a host whose disk was full a number of times.
type shortHost struct {
	host.Host
	log *shortLog
}

func (h shortHost) Log() host.Log { return h.log }

type shortLog struct {
	host.Log
	room      error
	shortages uint64
}

func (l *shortLog) Room() error       { return l.room }
func (l *shortLog) Shortages() uint64 { return l.shortages }

func TestEachShortageOfRoomAsksEachLoopOnceForAPublication(t *testing.T) {
	log, asked := new(shortLog), map[int]int{}
	p := NewPublisher(PublisherConfig{Host: shortHost{atConversion(t, newConversionStore()).Host, log}, Loops: 2, Logger: slog.New(slog.DiscardHandler),
		Send: func(loop int, _ partition.Input) { asked[loop]++ }}, make([]partition.Recovered, 2))

	if err := p.Room(); err != nil || len(asked) > 0 {
		t.Fatalf("with room: got %v and the requests %v", err, asked)
	}
	log.room, log.shortages = syscall.ENOSPC, 1
	err := p.Room()
	p.WatchRoom()
	if !errors.Is(err, syscall.ENOSPC) || asked[0] != 1 || asked[1] != 1 {
		t.Errorf("got %v and the requests %v, want ENOSPC and one for each loop", err, asked)
	}
}
