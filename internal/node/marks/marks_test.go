package marks

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestAttemptsOfAnActivityHaveTheSameMark also checks that Clear removes the mark and that
// nothing is written after Close.
func TestAttemptsOfAnActivityHaveTheSameMark(t *testing.T) {
	memory := make([]byte, Bytes)
	m := New(memory)
	mark := m.Take()
	trial := msg.Trial{Series: 258, Deaths: 4}
	run := &msg.TaskRun{Target: msg.Ref{Kind: "order", Key: "1"}, Task: msg.Task{Run: 7, Step: 2, Attempt: 1}, Partition: 3, Trial: trial}
	second := *run
	second.Task.Attempt = 2
	mark.SetTask(run, 5<<16)
	if got, want := Read(memory), []Found{{3, second.Fingerprint(), trial, 5}}; !reflect.DeepEqual(got, want) {
		t.Errorf("marks are %v, want %v", got, want)
	}
	mark.Clear()
	if got := Read(memory); len(got) != 0 {
		t.Errorf("marks are %v after Clear", got)
	}
	m.Close()
	if mark.SetTask(run, 0); memory[0] != markNone {
		t.Error("the memory was written to after Close")
	}
}

// TestTakeLatestMarksTheLatestRuns uses more runs than places. The end of a run that has
// lost its place must not change the marks.
func TestTakeLatestMarksTheLatestRuns(t *testing.T) {
	memory := make([]byte, 2*Bytes)
	m := New(memory)
	var places []*Mark
	begin := func(step msg.StepNumber) {
		places = append(places, m.TakeLatest())
		places[step].SetTask(&msg.TaskRun{Partition: msg.Partition(step), Task: msg.Task{Step: step}}, 0)
	}
	want := func(when string, steps ...msg.Partition) {
		t.Helper()
		var got []msg.Partition
		for _, found := range Read(memory) {
			got = append(got, found.Partition)
		}
		if slices.Sort(got); !slices.Equal(got, steps) {
			t.Errorf("%s: marked are %v, want %v", when, got, steps)
		}
	}
	for step := range msg.StepNumber(5) {
		begin(step)
	}
	want("after five have started", 3, 4)
	end := func(step int) { places[step].Clear(); m.Put(places[step]) }
	end(0)
	end(4)
	want("after the first and the last have ended", 3)
	begin(5)
	want("after the sixth has started", 3, 5)
	begin(6)
	want("after the seventh has started", 5, 6)
	m.Close()
	if begin(7); len(m.free) > 0 {
		t.Error("a place is free after Close")
	}
}

func TestMarkWithoutFlagIsIgnored(t *testing.T) {
	memory := bytes.Repeat([]byte{0xff}, Bytes)
	memory[0] = 0
	if got := Read(memory); len(got) != 0 {
		t.Errorf("got %v, want nothing", got)
	}
}

func TestReadAcceptsAnyBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	memory := make([]byte, 64*Bytes)
	for range 100 {
		for n := range memory {
			memory[n] = byte(random.Uint32())
		}
		for n := 0; n < len(memory); n += Bytes {
			memory[n] = byte(random.IntN(markTask + 2))
		}
		Read(memory) // must not panic
	}
}

func TestHashingMemoryFindsTheSameInputWithoutItsText(t *testing.T) {
	turn := &msg.Turn{Message: &msg.Message{Target: msg.Ref{Kind: "vault", Key: "secret"}, Handler: "put"}}
	turn.Message.Payload.Body = []byte("secret")
	memory := make([]byte, Bytes)
	m := NewHashing(memory)
	for _, take := range []func() *Mark{m.Take, m.TakeLatest} {
		take().SetTurn(turn)
		if got, want := Read(memory), []Found{{Input: turn.Fingerprint()}}; !reflect.DeepEqual(got, want) || bytes.Contains(memory, []byte("secret")) {
			t.Errorf("got %v in %q, want %v and no plain text", got, memory, want)
		}
	}
}

func TestForgetDeathsKeepsTheMarkAndEraseRemovesAll(t *testing.T) {
	memory := make([]byte, 3*Bytes)
	m := New(memory)
	run := &msg.TaskRun{Trial: msg.Trial{Series: 1, Deaths: 4}}
	survivor := m.Take()
	survivor.SetTask(run, 0)
	m.Take().SetTask(run, 0)
	survivor.ForgetDeaths()
	if got := Read(memory); len(got) != 2 || got[0].Trial != (msg.Trial{Series: 1}) || got[1].Trial != run.Trial {
		t.Errorf("got marks %v, want one without deaths and one with four", got)
	}
	m.Erase()
	survivor.SetTask(run, 0)
	m.TakeLatest().SetTask(run, 0)
	if got := Read(memory); len(got) > 0 {
		t.Errorf("got marks %v after Erase, want none", got)
	}
}
