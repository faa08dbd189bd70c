//go:build integration

package moving

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a repartition can be run again after SIGKILL, and its memory does not grow with the state. Method: a real
// server writes the data, and this program starts itself to move it.

// phaseVariable makes this program repartition. It kills itself in the named phase, unless that is empty.
const phaseVariable = "HOLDFAST_TEST_FATAL_PHASE"

func TestMain(m *testing.M) {
	phase, isChild := os.LookupEnv(phaseVariable)
	if !isChild {
		os.Exit(m.Run())
	}
	var r server.Repartition
	set := flag.NewFlagSet("repartition", flag.ExitOnError)
	r.Register(set)
	set.Parse(os.Args[1:])
	if err := r.Run(context.Background(), nil, io.Discard, fatalPhase(phase)); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	status, _ := os.ReadFile("/proc/self/status") // the peak in getrusage includes that of the parent
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Print(peak)
}

// fatalPhase reads the progress, and kills the process when a phase begins.
type fatalPhase string

func (p fatalPhase) Write(line []byte) (int, error) {
	if p != "" && strings.HasPrefix(string(line), string(p)) {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	return len(line), nil
}

func command(t testing.TB, from, to, phase string) *exec.Cmd {
	c := exec.CommandContext(t.Context(), os.Args[0], "--data", from, "--to", to, "--partitions=96")
	c.Env = append(os.Environ(), phaseVariable+"="+phase)
	return c
}

// repartition moves a directory in another process, and returns the peak of its resident memory.
func repartition(t testing.TB, from, to string) (peakMiB int) {
	output, err := command(t, from, to, "").CombinedOutput()
	var peakKiB int
	if _, unread := fmt.Sscan(string(output), &peakKiB); err != nil || unread != nil {
		t.Fatalf("repartition: %v: %s", err, output)
	}
	return peakKiB >> 10
}

type note struct {
	Writes int
	Text   []byte
}

// write gives a note some bytes of random JSON, and returns the number of its writes.
var write = holdfast.NewUpdate[int, int](holdfast.NewEntity[note]("note"), "write")

var notes = holdfast.NewApp("notes", write.Handle(func(ctx *holdfast.UpdateContext[note], bytes int) (int, error) {
	var seed [32]byte
	copy(seed[:], ctx.Key())
	ctx.State.Text = make([]byte, bytes*3/4) // JSON has it in base64
	rand.NewChaCha8(seed).Read(ctx.State.Text)
	ctx.State.Writes++
	return ctx.State.Writes, nil
}))

// writeAll serves a directory, and writes each note once. The round is the idempotency key, and the wanted result.
func writeAll(t testing.TB, dir string, count, bytes, round int) error {
	const clients = 128
	s, err := server.New(server.Config{App: notes, DataDir: dir, Listen: "127.0.0.1:0", ShutdownTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	running := livetest.Start(s)
	defer running.Cancel()
	if err := running.AwaitReady(); err != nil {
		return err
	}
	var writing sync.WaitGroup
	for first := range clients {
		writing.Go(func() {
			c := s.Client().With(t.Context())
			for n := first; n < count && !t.Failed(); n += clients {
				if got, err := write.Call(c, fmt.Sprint(n), bytes, holdfast.IdempotencyKey(fmt.Sprint(round))); got != round {
					t.Errorf("note %d: got %d and %v, want %d", n, got, err, round)
				}
			}
		})
	}
	writing.Wait()
	return running.Stop()
}

// filled returns a new directory after the first round of writeAll.
func filled(t testing.TB, count, bytes int) string {
	dir := t.TempDir()
	if err := writeAll(t, dir, count, bytes, 1); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestKilledRepartitionCanBeRunAgain(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	const count, bytes = 300, 1000
	from, to := filled(t, count, bytes), t.TempDir()
	rounds := 1
	for _, phase := range []string{"reading", "checking", "verifying", "moving"} {
		child := command(t, from, to, phase)
		if output, err := child.CombinedOutput(); child.ProcessState == nil || child.ProcessState.Exited() {
			t.Fatalf("%s: got %v and %s, want a kill", phase, err, output)
		}
		rounds++ // the next attempt must not reuse what this one has copied
		if err := writeAll(t, from, count, bytes, rounds); err != nil {
			t.Fatalf("the source after a kill while %s: %v", phase, err)
		}
	}
	if err := writeAll(t, to, 0, 0, 0); !errors.Is(err, server.ErrIncompatible) {
		t.Fatalf("the unfinished target: got %v, want %v", err, server.ErrIncompatible)
	}
	repartition(t, from, to)
	for _, round := range []int{1, rounds, rounds + 1} { // two retries, and a new write
		if err := writeAll(t, to, count, bytes, round); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRepartitionNeedsLessMemoryThanItsState(t *testing.T) {
	fulltest.Drill(t)
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector multiplies the memory of a process")
	}
	const stateMiB, bytes = 768, 16 << 10
	peakMiB := repartition(t, filled(t, stateMiB<<20/bytes, bytes), t.TempDir())
	t.Logf("the peak is %d MiB for %d MiB of state", peakMiB, stateMiB)
	if peakMiB > stateMiB/2 {
		t.Errorf("got a peak of %d MiB, want at most %d", peakMiB, stateMiB/2)
	}
}

// BenchmarkRepartition measures how long a server stays stopped for each GB of state, and whether the peak of
// the memory depends on that size. Each entity has 4 kB and one idempotency key, and 64 partitions become 96.
func BenchmarkRepartition(b *testing.B) {
	const bytes = 4000
	for _, megabytes := range []int{250, 1000, 4000} {
		b.Run(fmt.Sprintf("MB=%d", megabytes), func(b *testing.B) {
			for b.Loop() {
				from := filled(b, megabytes*1e6/bytes, bytes)
				began := time.Now()
				peakMiB := repartition(b, from, b.TempDir())
				b.ReportMetric(time.Since(began).Seconds()*1000/float64(megabytes), "s/GB")
				b.ReportMetric(float64(peakMiB), "peak-MiB")
			}
		})
	}
}
