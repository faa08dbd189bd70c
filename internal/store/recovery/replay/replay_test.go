//go:build integration

package replay_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery/replay"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a Replay shows the state that a server had at a position. Method: a server
// increases counters, so the expected state is known.

type tally struct{ N int }

var (
	tallies = holdfast.NewEntity[tally]("tally")
	add     = holdfast.NewUpdate[int, int](tallies, "add")
	twice   = holdfast.NewWorkflow[string, int]("twice")
)

func app() *holdfast.App {
	return holdfast.NewApp("tally", add.Handle(func(ctx *holdfast.UpdateContext[tally], n int) (int, error) {
		ctx.State.N += n
		return ctx.State.N, nil
	}), twice.Handle(func(ctx *holdfast.WorkflowContext, key string) (int, error) {
		if _, err := add.Call(ctx, key, 1); err != nil {
			return 0, err
		}
		return add.Call(ctx, key, 1)
	}))
}

// serve runs a server on a directory while do runs.
func serve(t *testing.T, dir string, do func(c *holdfast.ClientContext)) {
	t.Helper()
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 2},
		FrameBytesMax: 64 << 10, SegmentBytes: 256 << 10, FirstSegmentBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.New(server.Config{App: app(), Host: h, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	do(s.Client().With(t.Context()))
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}

func increase(t *testing.T, c *holdfast.ClientContext, key string, times int) {
	t.Helper()
	for range times {
		if _, err := add.Call(c, key, 1); err != nil {
			t.Fatal(err)
		}
	}
}

func open(t *testing.T, dir string) *replay.Replay {
	t.Helper()
	r, err := replay.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

func look(t *testing.T, r *replay.Replay, kind, key string) msg.Reply {
	t.Helper()
	reply, err := r.Look(msg.Ref{Kind: kind, Key: key})
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// valueOf returns the value of a tally; -1 if it does not exist.
func valueOf(t *testing.T, r *replay.Replay, key string) int {
	t.Helper()
	reply := look(t, r, "tally", key)
	if !reply.Found {
		return -1
	}
	var state tally
	if err := json.Unmarshal(reply.State.Root.Body, &state); err != nil {
		t.Fatal(err)
	}
	return state.N
}

// TestStepShowsTheSameStatesForwardsAndBackwards also checks that Find stops at each change
// of an entity.
func TestStepShowsTheSameStatesForwardsAndBackwards(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	serve(t, dir, func(c *holdfast.ClientContext) {
		increase(t, c, "a", 5)
		if _, err := twice.Call(c, "w", "b"); err != nil {
			t.Fatal(err)
		}
		increase(t, c, "a", 2)
	})
	r := open(t, dir)
	first, last := r.Range()
	if first != 0 || r.Position() != last || valueOf(t, r, "a") != 7 || valueOf(t, r, "b") != 2 {
		t.Fatalf("at %d of %d to %d a is %d and b %d, want the end with 7 and 2", r.Position(), first, last, valueOf(t, r, "a"), valueOf(t, r, "b"))
	}
	if err := r.Seek(0); err != nil || valueOf(t, r, "a") != -1 {
		t.Fatalf("at position 0: %v, a is %d", err, valueOf(t, r, "a"))
	}
	var seen []string
	for r.Position() < last {
		if err := r.Step(1); err != nil {
			t.Fatal(err)
		}
		seen = append(seen, fmt.Sprint(r.Position(), valueOf(t, r, "a"), valueOf(t, r, "b"), look(t, r, "twice", "w").Found))
		if record, ok := r.Record(); !ok || record.Position != r.Position() {
			t.Fatalf("Position is %d, that of Record %d", r.Position(), record.Position)
		}
	}
	for n := len(seen) - 1; n >= 0; n-- {
		if got := fmt.Sprint(r.Position(), valueOf(t, r, "a"), valueOf(t, r, "b"), look(t, r, "twice", "w").Found); got != seen[n] {
			t.Fatalf("backwards: got %s, want %s", got, seen[n])
		}
		if err := r.Step(-1); err != nil {
			t.Fatal(err)
		}
	}
	for want := range 7 {
		found, err := r.Find(true, func(record *replay.Record) bool {
			return len(record.Changes) > 0 && record.Touches(msg.Ref{Kind: "tally", Key: "a"})
		})
		if !found || err != nil || valueOf(t, r, "a") != want+1 {
			t.Fatalf("change %d of a: found %t, %v, a is %d", want+1, found, err, valueOf(t, r, "a"))
		}
	}
	if found, _ := r.Find(true, func(record *replay.Record) bool {
		return len(record.Changes) > 0 && record.Touches(msg.Ref{Kind: "tally", Key: "a"})
	}); found {
		t.Error("found an eighth change of a")
	}
}

func TestSeekFindsFramesAndTimes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	var between time.Time
	serve(t, dir, func(c *holdfast.ClientContext) {
		increase(t, c, "a", 3)
		<-time.After(5 * time.Millisecond)
		between = time.Now()
		<-time.After(5 * time.Millisecond)
		increase(t, c, "a", 4)
	})
	r := open(t, dir)
	if err := r.SeekTime(msg.TimeOf(between)); err != nil || valueOf(t, r, "a") != 3 {
		t.Errorf("time: %v, a is %d, want 3", err, valueOf(t, r, "a"))
	}
	record, _ := r.Record()
	if err := r.SeekFrame(record.Frame); err != nil || valueOf(t, r, "a") != 3 {
		t.Errorf("frame: %v, a is %d, want 3", err, valueOf(t, r, "a"))
	}
	_, last := r.Range()
	for name, err := range map[string]error{"after the end": r.Seek(last + 1), "a missing frame": r.SeekFrame(1 << 40)} {
		if !errors.Is(err, replay.ErrRange) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestTrimmedLogBeginsAfterItsCheckpoints checks that positions before the end of the
// checkpoints are refused.
func TestTrimmedLogBeginsAfterItsCheckpoints(t *testing.T) {
	fulltest.Slow(t, "syncs 6,000 updates to a real disk")
	dir := filepath.Join(t.TempDir(), "data")
	total := 0
	for range 4 {
		serve(t, dir, func(c *holdfast.ClientContext) { increase(t, c, "a", 1500) })
		total += 1500
	}
	r := open(t, dir)
	first, last := r.Range()
	if first == 0 || valueOf(t, r, "a") != total {
		t.Fatalf("the range is %d to %d, a is %d, want a trimmed log and %d", first, last, valueOf(t, r, "a"), total)
	}
	if err := r.Seek(first); err != nil {
		t.Fatal(err)
	}
	for want := valueOf(t, r, "a"); r.Position() < last; {
		record, _ := r.Record()
		if record.Position > first && len(record.Changes) > 0 && record.Instance.Key == "a" {
			want++
		}
		if got := valueOf(t, r, "a"); got != want {
			t.Fatalf("at %d a is %d, want %d", r.Position(), got, want)
		}
		if err := r.Step(1); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Seek(first - 1); !errors.Is(err, replay.ErrRange) {
		t.Errorf("position before the range: got %v", err)
	}
	if err := r.SeekTime(1); !errors.Is(err, replay.ErrRange) {
		t.Errorf("time before the range: got %v", err)
	}
	_, advice, _ := strings.Cut(r.SeekTime(1).Error(), "the earliest time is ")
	text, _, _ := strings.Cut(advice, ": ")
	earliest, _ := time.Parse(time.RFC3339Nano, text)
	if err := r.SeekTime(msg.TimeOf(earliest)); err != nil || !strings.Contains(advice, "holdfast restore --at") {
		t.Errorf("got the advice %q, and %v for its time", advice, err)
	}
}

func TestOpenWorksWhileAServerUsesTheDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	serve(t, dir, func(c *holdfast.ClientContext) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			increase(t, c, "a", 500)
		}()
		last := 0
		for range 5 {
			r, err := replay.Open(dir, nil)
			if err != nil {
				t.Error(err)
				break
			}
			if value := max(0, valueOf(t, r, "a")); value < last || value > 500 {
				t.Errorf("a is %d, and was %d before", value, last)
			} else {
				last = value
			}
			if err := r.Close(); err != nil {
				t.Error(err)
			}
		}
		<-done
	})
	if r := open(t, dir); valueOf(t, r, "a") != 500 {
		t.Errorf("after the server has stopped: a is %d, want 500", valueOf(t, r, "a"))
	}
}

func TestOpenRefusesOtherDirectories(t *testing.T) {
	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "nowhere")} {
		if r, err := replay.Open(dir, nil); err == nil {
			t.Errorf("%s was opened", dir)
			_ = r.Close()
		}
	}
	left, err := filepath.Glob(filepath.Join(os.TempDir(), "holdfast-replay-*"))
	if err != nil || len(left) > 0 {
		t.Logf("copies that other tests may be using: %v, %v", left, err)
	}
}

// TestRowsAreLinkedListedInOrderAndNeverReadAsAbsent damages a file while a Replay has not read it yet.
func TestRowsAreLinkedListedInOrderAndNeverReadAsAbsent(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	var want, got []string
	serve(t, dir, func(c *holdfast.ClientContext) {
		for n := range 160 { // long keys that do not compress fill several segments and slices
			key := fmt.Appendf(nil, "%03d", n)
			for range 15 {
				key = fmt.Appendf(key, "%x", sha256.Sum256(key))
			}
			want = append(want, string(key))
			increase(t, c, want[n], 1)
		}
	})
	t.Setenv("TMPDIR", t.TempDir())
	listed, damaged := open(t, dir), open(t, dir)
	err := listed.Entities(func(ref msg.Ref) error { got = append(got, ref.Key); return nil })
	if first, _ := listed.Range(); err != nil || !slices.Equal(got, want) || first == 0 {
		t.Fatalf("from position %d: got %d entities and %v, want %d of rows, in order", first, len(got), err, len(want))
	}
	files, _ := filepath.Glob(filepath.Join(dir, "checkpoints", "rows-*"))
	for _, file := range files {
		if err := os.Truncate(file, 10); err != nil { // the links change, too
			t.Fatal(err)
		}
	}
	_, looked := damaged.Look(msg.Ref{Kind: "tally", Key: want[80]})
	_, opened := replay.Open(dir, nil)
	for n, err := range []error{looked, damaged.Entities(func(msg.Ref) error { return nil }), damaged.Messages(func(*msg.Message, bool) {}), opened} {
		if err == nil || !strings.Contains(err.Error(), "rows-") {
			t.Errorf("read %d of damaged rows: got %v, want an error that names the file", n, err)
		}
	}
}
