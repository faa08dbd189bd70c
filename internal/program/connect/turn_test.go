package connect

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestOnlyTheLatestBatchCountsAndOnlyAtThePosition(t *testing.T) {
	at := broker.Position{ID: "t", Next: []uint64{5}}
	own := field.Map(fieldOwn)
	own.Put(keyRule, []byte(`{"from":"main/in","to":"topic/out"}`))
	own.Put(keyPosition, codec.Append(nil, &at))
	state := msg.Snapshot{Exists: true, Root: payload(&root{Serial: 7, Reading: 7}), Fields: field.ViewOf([]*field.Field{own})}
	batch := func(next uint64, offsets ...uint64) (b broker.Batch) {
		for _, offset := range offsets {
			b.Records = append(b.Records, broker.Record{Offset: offset})
		}
		b.Next = []uint64{next}
		return b
	}
	for name, c := range map[string]struct {
		read  read
		taken bool
	}{
		"with gaps":               {read{Serial: 7, At: at, Batch: batch(10, 6, 8)}, true},
		"before a seek":           {read{Serial: 6, At: at, Batch: batch(7, 5, 6)}, false},
		"of another position":     {read{Serial: 7, At: broker.Position{ID: "t", Next: []uint64{6}}, Batch: batch(7, 6)}, false},
		"with a repeat":           {read{Serial: 7, At: at, Batch: batch(6, 4, 5)}, false},
		"out of order":            {read{Serial: 7, At: at, Batch: batch(7, 6, 5)}, false},
		"beyond its own position": {read{Serial: 7, At: at, Batch: batch(6, 5, 6)}, false},
	} {
		o := New(Config{}).Turn(t.Context(), &msg.Turn{State: state, Message: &msg.Message{Target: sourceRef("s"), Handler: handlerBatch, Payload: payload(&c.read)}})
		if moved, sends := len(o.Changes) > 0 && o.Changes[0].Key == keyPosition, len(o.Sends) > 0; o.Fault != "" || moved != c.taken || sends != c.taken {
			t.Errorf("%s: got %+v, want both the position and a message: %v", name, o, c.taken)
		}
	}
}

func TestNounsOfSourcesKeepTheirEncoding(t *testing.T) {
	golden, err := os.ReadFile("testdata/sources.golden")
	r := broker.Record{Partition: 1, Offset: 2, Time: 3, Key: []byte("k"), Value: []byte("v"), Null: true, Headers: []msg.Header{{Name: "n", Value: "h"}}, ID: "i"}
	for _, n := range []codec.Noun{
		&root{1, 2, 3, 4, 5, 6, 7, 8, 0, 9, 10, 11, true, true, true, "p", "r"}, &sent{1, toTopic, 2}, &letter{r, "why", 4},
		&read{1, "main/in", broker.Position{ID: "t", Next: []uint64{0, 2}}, true, true, "u", broker.Batch{Records: []broker.Record{r}, Next: []uint64{3}}, "p", true},
		&root{Behind: 1}, &Logged{"x", msg.Ref{Kind: "k", Key: "y"}, "i", 1, 2, 3, []LoggedEvent{{"t", []byte("d"), "p", true}}},
	} {
		if line := fmt.Sprintf("%T %x\n", n, codec.Append(nil, n)); !strings.Contains(string(golden), line) {
			t.Errorf("the golden file (error %v) lacks %s", err, line)
		}
	}
}
