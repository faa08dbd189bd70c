//go:build linux || darwin || windows

package object

import (
	"reflect"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

// counted counts how often it is encoded.
type counted struct{}

var encodings atomic.Int32

func (counted) MarshalBinary() ([]byte, error) {
	encodings.Add(1)
	return nil, nil
}

func (*counted) UnmarshalBinary([]byte) error { return nil }

func TestCommandIsEncodedOnce(t *testing.T) {
	count := func(sum *int, _ counted) int { return add(sum, 1) }
	n := start(t, networks(t, 1)[0], quick, count, count)
	before := encodings.Load()

	wantResult(t, n.Do, counted{}, 1)

	if got := encodings.Load() - before; got != 1 {
		t.Errorf("got %d encodings, want 1", got)
	}
}

// Seven copies stay: the entry, the library's copy, two received messages, and the command of each change.
func TestGroupAllocatesFewCopiesOfACommand(t *testing.T) {
	const commands, commandBytes, copiesMax = 100, 30_000, 10
	length := func(_ *int, command []byte) int { return len(command) }
	var nodes []*Node[int, []byte, int]
	for _, network := range networks(t, 3) {
		nodes = append(nodes, start(t, network, Config{}, length, length))
	}
	command := make([]byte, commandBytes)
	wantResult(t, nodes[0].Do, command, commandBytes)
	status, err := nodes[0].Status(t.Context())
	noError(t, err)

	// The least of some rounds leaves out growing buffers, new files and commands that a slow machine repeats.
	least := uint64(1 << 62)
	for round := 0; round < 10 && least > copiesMax; round++ {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range commands {
			wantResult(t, nodes[status.Leader-1].Do, command, commandBytes)
		}
		runtime.ReadMemStats(&after)
		least = min(least, (after.TotalAlloc-before.TotalAlloc)/(commands*commandBytes))
	}
	if least > copiesMax {
		t.Errorf("got %d copies, want at most %d", least, copiesMax)
	}
}

func TestOnlyTypesThatAlwaysDecodeArePlain(t *testing.T) {
	type list struct{ Next *list }
	type put struct {
		Key    string
		Values map[string][]byte
		Limit  *int
	}
	for value, want := range map[reflect.Type]bool{
		reflect.TypeFor[put]():                    true,
		reflect.TypeFor[list]():                   false,
		reflect.TypeFor[[]counted]():              false,
		reflect.TypeFor[map[time.Time]int]():      false,
		reflect.TypeFor[[]*[plainSizeMax]int64](): false,
	} {
		if got := isPlain(value, plainDepthMax); got != want {
			t.Errorf("%v: got %t, want %t", value, got, want)
		}
	}
}
