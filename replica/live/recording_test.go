package live

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/recording"
)

// dice delivers results that depend on its store, its choices and its clock. Zero sides are a bug.
var dice = replica.NewSystem(func(c *replica.Context, deliver func(string)) func(int) {
	sum := 0
	store := replica.NewStore(c, func(n int) { sum = n })
	timer := replica.NewTimer(c, func() { deliver(fmt.Sprint(sum, c.Now())) })
	return func(sides int) {
		sum += c.Choose(sides)
		store.Replace(sum)
		timer.Set(0)
	}
}, func(throw func(int), sides int) { throw(sides) })

// record returns the recording of a second start, which ends in a bug, and its deliveries.
func record(t *testing.T) (file []byte, delivered []any) {
	config, store := (&cluster{t: t}).config(1), memory.New(memory.Config{})
	config.Peers[1] = "127.0.0.1:0"
	for range 2 {
		var buffer bytes.Buffer
		store.Crash()
		config.Log, config.Recording, delivered = must(store.Open()).Log(), &buffer, nil
		results := make(chan string, 1)
		n := must(Start(dice, config, func(s string) { results <- s }))
		for range 3 {
			n.TryAsk(1 << 30)
			delivered = append(delivered, <-results)
		}
		n.TryAsk(0)
		<-n.Done()
		file = buffer.Bytes()
	}
	return file, delivered
}

func TestReplayRepeatsDeliveriesAndTheBug(t *testing.T) {
	file, want := record(t)
	var got []any
	err := recording.Replay(dice, must(recording.Parse(file)), func(_ *replica.Node, e *replica.Effects) bool {
		got = append(got, e.Delivers...)
		return true
	})
	if _, bug := errors.AsType[*replica.Bug](err); !bug || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v and a bug", got, err, want)
	}
}

func TestEachChangedByteOfARecordingNamesItsRow(t *testing.T) {
	file, _ := record(t)
	for i := range file {
		before, _ := recording.Parse(file[:i])
		file[i] ^= 0x10
		if _, err := recording.Parse(file); !strings.HasPrefix(fmt.Sprint(err), fmt.Sprintf("row %d is damaged", len(before))) {
			t.Fatalf("byte %d: got %v, want row %d", i, err, len(before))
		}
		file[i] ^= 0x10
	}
}
