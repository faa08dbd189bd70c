package embedded

// Goal: a real process that is killed loses no acknowledged frame. Tests on the simulated
// disk cover more cases; this one checks that the machine behaves like the simulation.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// childVariable is the environment variable with the data directory of a child process.
const childVariable = "HOLDFAST_TEST_CHILD"

func childConfig(directory string) Config {
	return Config{Dir: directory, Identity: host.Identity{Partitions: 4}, FrameBytesMax: 64 << 10, SegmentBytes: 512 << 10, FirstSegmentBytes: 64 << 10}
}

// TestMain runs child instead of the tests if childVariable is set.
func TestMain(m *testing.M) {
	if directory := os.Getenv(childVariable); directory != "" {
		fmt.Println(child(directory))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// child appends frames until it is killed, and prints the number of each acknowledged one.
func child(directory string) error {
	h, err := Open(childConfig(directory))
	if err != nil {
		return err
	}
	copy(h.Marks(), "in progress")
	epoch, last, err := h.Log().Acquire(context.Background())
	if err != nil {
		return err
	}
	for {
		f := host.Frame{Epoch: epoch, Number: last.Number + 1, Count: 1, Payload: make([]byte, last.Number*977%20_000)}
		if last.Number > 0 {
			f.Previous = last.Hash()
		}
		if err := h.Log().Append(&f); err != nil {
			return err
		}
		fmt.Println("acknowledged", f.Number)
		if last = f; last.Number%50 != 0 {
			continue
		}
		if err := publishOne(h, last.Number); err != nil {
			return err
		}
	}
}

// publishOne publishes a checkpoint and trims the log up to it.
func publishOne(h *Host, number msg.FrameNumber) error {
	w, err := h.Snapshots().Create(0)
	if err != nil {
		return err
	}
	err = errors.Join(w.Write(make([]byte, 1000)), w.Sync())
	if err == nil {
		c := host.Checkpoint{Start: msg.Index(number), End: msg.Index(number), Frame: number}
		err = h.Snapshots().Publish([]host.Published{{Checkpoint: c, Writer: w}})
	}
	return errors.Join(err, h.Log().Trim(number))
}

func TestKilledProcessLosesNoAcknowledgedFrame(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "data")
	acknowledged := msg.FrameNumber(0)
	for round := range 6 {
		last := killAfter(t, directory, 20+round*37)
		if last <= acknowledged {
			t.Fatalf("round %d: got last frame %d, want one above %d", round, last, acknowledged)
		}
		acknowledged = last
		report, err := Verify(directory)
		if err != nil {
			t.Fatal(err)
		}
		if report.LastFrame < acknowledged || report.LastFrame > acknowledged+64 {
			t.Fatalf("round %d: the last frame is %d, %d was acknowledged", round, report.LastFrame, acknowledged)
		}
	}
	h := mustOpenHost(t, childConfig(directory))
	if got := string(h.Marks()[:11]); got != "in progress" {
		t.Errorf("marks after a kill: got %q", got)
	}
	last := msg.FrameNumber(0)
	for f, err := range h.Log().Frames(1) {
		if err != nil {
			t.Fatal(err)
		}
		last = f.Number
	}
	if last < acknowledged {
		t.Errorf("the last frame is %d, %d was acknowledged", last, acknowledged)
	}
	mustClose(t, h)
}

// killAfter starts a child and kills it after it has printed a number of lines. It returns
// the last frame that the child has acknowledged.
func killAfter(t *testing.T, directory string, lines int) (last msg.FrameNumber) {
	t.Helper()
	printed, enough := 0, make(chan struct{})
	process, err := launcher.Start(launcher.Config{Command: launcher.Self(), Environment: []string{childVariable + "=" + directory},
		Stdout: launcher.EachLine(func(line []byte) {
			if _, err := fmt.Sscanf(string(line), "acknowledged %d", &last); err != nil {
				t.Errorf("the child printed %q, want an acknowledged frame", line)
			}
			if printed++; printed == lines {
				close(enough)
			}
		})})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-enough:
	case <-process.Exited():
		t.Errorf("the child ended after %d lines: %v", printed, process.Err())
	}
	process.Kill()
	return last
}
