package executor_test

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

// markBytes is the size of a mark.
const markBytes = 128

// marked returns the inputs that are marked, by partition.
func marked(memory []byte) map[msg.Partition][]msg.Fingerprint {
	inputs := map[msg.Partition][]msg.Fingerprint{}
	for _, f := range marks.Read(memory) {
		inputs[f.Partition] = append(inputs[f.Partition], f.Input)
	}
	return inputs
}

// TestOnlyRunningTurnsAreMarked checks the marks while handlers run, return, call
// Goexit and are written off.
func TestOnlyRunningTurnsAreMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := bytes.Repeat([]byte{1}, 8*markBytes) // from an earlier process
		r := newRig(executor.Config{Executors: 2, Marks: marks.New(memory)}, map[string]func(context.Context, *msg.Turn){
			"goexit": goexit,
		})
		want := map[msg.Partition][]msg.Fingerprint{}
		check := func(when string) {
			t.Helper()
			synctest.Wait()
			if got := marked(memory); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: marks are %v, want %v", when, got, want)
			}
		}
		check("before the first turn")
		r.submit("hold", 1)
		want[partitionOf(1)] = []msg.Fingerprint{inputOf(1)}
		check("while one runs")
		r.submit("quick", 2)
		r.submit("goexit", 3)
		check("while one runs and others have ended")
		time.Sleep(writeOffMax + time.Millisecond)
		check("when it was written off")
		r.submit("hold", 4)
		want[partitionOf(4)] = []msg.Fingerprint{inputOf(4)}
		check("while another runs")
		r.release(1)
		delete(want, partitionOf(1))
		check("when the first has returned")
		r.release(4)
		delete(want, partitionOf(4))
		check("when all have returned")
		r.end(t)
		check("when the pool is closed")
	})
}

// TestUnfinishedTurnsStayMarkedAfterClose also checks that nothing writes to the memory
// after Close.
func TestUnfinishedTurnsStayMarkedAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := make([]byte, 2*markBytes)
		r := newRig(executor.Config{Executors: 1, Marks: marks.New(memory)}, nil)
		r.submit("hold", 8)
		synctest.Wait()
		if err := r.Close(t.Context()); err == nil {
			t.Error("Close does not report the handler that has not returned")
		}
		closed := slices.Clone(memory)
		if got, want := marked(closed), (map[msg.Partition][]msg.Fingerprint{1: {inputOf(8)}}); !reflect.DeepEqual(got, want) {
			t.Errorf("marks: %v, want %v", got, want)
		}
		r.release(8)
		synctest.Wait()
		if !bytes.Equal(memory, closed) {
			t.Error("the memory was written to after Close")
		}
	})
}

// TestExecutorsWithoutAPlaceRunUnmarked also checks that free places are used again.
func TestExecutorsWithoutAPlaceRunUnmarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := make([]byte, 2*markBytes+markBytes/2) // half a place is none
		r := newRig(executor.Config{Executors: 3, Marks: marks.New(memory)}, nil)
		r.submit("hold", 7, 14, 21) // of partition 0
		synctest.Wait()
		if got := len(marked(memory)[0]); got != 2 {
			t.Errorf("%d marks, want 2", got)
		}
		time.Sleep(2 * writeOffMax) // three new executors, without a place
		r.release(7, 14, 21)
		synctest.Wait()
		if got := marked(memory); len(got) != 0 {
			t.Errorf("marks are left: %v", got)
		}
		r.submit("hold", 28, 35, 42)
		time.Sleep(2 * writeOffMax) // three more, of which two have a place
		r.submit("hold", 49, 56, 63)
		synctest.Wait()
		got := marked(memory)[0]
		if len(got) != 2 || got[0] == inputOf(28) || got[0] == inputOf(35) || got[0] == inputOf(42) {
			t.Errorf("marks %v, want two of the last three runs", got)
		}
		r.end(t, 28, 35, 42, 49, 56, 63)
	})
}

func TestTurnsRunWithoutMemoryForMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, memory := range []*marks.Memory{nil, marks.New(nil)} {
			r := newRig(executor.Config{Executors: 1, Marks: memory}, nil)
			r.submit("quick", 1)
			synctest.Wait()
			if got := r.answered(1); got[0] != 1 {
				t.Errorf("%d outcomes, want 1", got[0])
			}
			r.end(t)
		}
		if got := marked(nil); len(got) != 0 {
			t.Errorf("marks of no memory: %v", got)
		}
	})
}

// TestMarkHasTheFingerprintOfTheTurn runs inputs without an identity, whose fingerprint
// is the hash of their content, of many lengths: those that fit into a mark and longer
// ones, in any order.
func TestMarkHasTheFingerprintOfTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := make([]byte, markBytes)
		r := newRig(executor.Config{Executors: 1, Marks: marks.New(memory)}, nil)
		for run := uint64(1); run <= 4*markBytes; run++ {
			body := bytes.Repeat([]byte{'x'}, int(run*37)%(3*markBytes/2))
			asked := turn(run, "hold")
			asked.Input, asked.Message.Payload.Body = msg.Fingerprint{}, body
			asked.Partition = 0
			r.Submit([]*msg.Turn{asked})
			synctest.Wait()
			want := map[msg.Partition][]msg.Fingerprint{0: {asked.Fingerprint()}}
			if got := marked(memory); !reflect.DeepEqual(got, want) {
				t.Fatalf("with a body of %d bytes: marks are %v, want %v", len(body), got, want)
			}
			r.release(run)
			synctest.Wait()
		}
		r.end(t)
	})
}
