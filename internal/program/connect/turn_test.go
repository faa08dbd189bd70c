package connect

import (
	"context"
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
		&root{1, 2, 3, 4, 5, 6, 0, 7, 8, 0, 9, 10, 11, true, true, true, "p", "", "r", 0, false, false}, &sent{1, toTopic, 2, address{}}, &letter{r, "why", 4, address{}, false},
		&sent{Address: address{"t", "k"}}, &letter{r, "why", 4, address{"t", "k"}, false},
		&root{Repeats: 1, Warning: "w"}, &letter{r, "why", 4, address{}, true},
		&read{1, "main/in", broker.Position{ID: "t", Next: []uint64{0, 2}}, true, true, "u", broker.Batch{Records: []broker.Record{r}, Next: []uint64{3}}, "p", true, nil},
		&root{Deleted: true, Revived: true}, &search{Revived: true, Replaced: true},
		&root{PassedOn: 1}, &root{Behind: 1}, &Logged{"x", msg.Ref{Kind: "k", Key: "y"}, "i", 1, 2, 3, []LoggedEvent{{"t", []byte("d"), "p", true}}},
	} {
		if line := fmt.Sprintf("%T %x\n", n, codec.Append(nil, n)); !strings.Contains(string(golden), line) {
			t.Errorf("the golden file (error %v) lacks %s", err, line)
		}
	}
}

func TestPositionKeepsItsStampsUnlessASeekMovesIt(t *testing.T) {
	at := broker.Position{ID: "t", Next: []uint64{5, 5}, Stamps: []uint64{1, 2}}
	own := field.Map(fieldOwn)
	own.Put(keyRule, []byte(`{"from":"main/in","to":"topic/out"}`))
	own.Put(keyPosition, codec.Append(nil, &at))
	state := msg.Snapshot{Exists: true, Root: payload(&root{Serial: 7, Reading: 7}), Fields: field.ViewOf([]*field.Field{own})}
	bounds := &broker.Bounds{ID: "t", First: []uint64{0, 6}, End: []uint64{9, 9}}
	for want, m := range map[string]*msg.Message{
		"[3 4]": {Handler: handlerBatch, Payload: payload(&read{Serial: 7, At: at, Batch: broker.Batch{Next: at.Next, Stamps: []uint64{3, 4}}})},
		"[0 2]": {Handler: handlerSeek, Payload: jsonPayload(request{Bounds: bounds, Offset: 3, Partition: new(uint32(0))})},
		"[1 0]": {Handler: handlerSeek, Payload: jsonPayload(request{Bounds: bounds, To: Nearest})},
	} {
		m.Target = sourceRef("s")
		var next read
		mustDecode(New(Config{}).Turn(t.Context(), &msg.Turn{State: state, Message: m}).Tasks[0].Input.Body, &next)
		if got := fmt.Sprint(next.At.Stamps); got != want {
			t.Errorf("%s: the next read has the stamps %s, want %s", m.Handler, got, want)
		}
	}
}

// The source may have read beyond the bounds since they were made. A seek back to them would repeat those records.
func TestSeekToTheNearestOffsetDoesNotMoveBackToOldBounds(t *testing.T) {
	own := field.Map(fieldOwn)
	own.Put(keyRule, []byte(`{"from":"main/in","to":"topic/out"}`))
	own.Put(keyPosition, codec.Append(nil, &broker.Position{ID: "t", Next: []uint64{12, 3}}))
	state := msg.Snapshot{Exists: true, Root: payload(&root{Serial: 7}), Fields: field.ViewOf([]*field.Field{own})}
	bounds := &broker.Bounds{ID: "t", First: []uint64{0}, End: []uint64{9}}
	seek := &msg.Message{Target: sourceRef("s"), Handler: handlerSeek, Payload: jsonPayload(request{Bounds: bounds, To: Nearest})}

	var next read
	mustDecode(New(Config{}).Turn(t.Context(), &msg.Turn{State: state, Message: seek}).Tasks[0].Input.Body, &next)
	if got, want := fmt.Sprint(next.At.Next), "[12 3]"; got != want {
		t.Errorf("got the offsets %s, want %s", got, want)
	}
}

func TestSeekBeforeTheFirstReadKeepsThePastOfTheTopic(t *testing.T) {
	own := field.Map(fieldOwn)
	own.Put(keyRule, []byte(`{"from":"main/in","to":"topic/out"}`))
	state := msg.Snapshot{Exists: true, Root: payload(&root{Serial: 7}), Fields: field.ViewOf([]*field.Field{own})}
	bounds := &broker.Bounds{ID: "t", First: []uint64{0}, End: []uint64{9}, Checked: []uint64{5}}
	seek := &msg.Message{Target: sourceRef("s"), Handler: handlerSeek, Payload: jsonPayload(request{Bounds: bounds, To: Oldest})}
	var next read
	mustDecode(New(Config{}).Turn(t.Context(), &msg.Turn{State: state, Message: seek}).Tasks[0].Input.Body, &next)
	if want := (broker.Past{End: 5}); next.At.Past != want {
		t.Errorf("got %+v, want %+v", next.At.Past, want)
	}
}

func TestShortageOfAnyPartitionCounts(t *testing.T) {
	for short, want := range map[msg.Partition]bool{0: true, 2: true, 3: false} {
		door := DoorFunc(func(_ context.Context, r *msg.Request) msg.Reply {
			if r.Survey.Partition == 1 {
				return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "away")}
			}
			return msg.Reply{Findings: &msg.Findings{Partitions: 3, Short: r.Survey.Partition == short}}
		})
		if got := new(Shortage).IsShort(door); got != want {
			t.Errorf("partition %d of 3 is short: got %t, want %t", short, got, want)
		}
	}
}

func TestNoticeOfABatchIsLogged(t *testing.T) {
	m := &msg.Message{Target: sourceRef("s"), Handler: handlerBatch, Payload: payload(&read{Serial: 7, Batch: broker.Batch{Notice: "a gap"}})}
	state := msg.Snapshot{Exists: true, Root: payload(&root{Serial: 7, Reading: 7}), Fields: field.ViewOf([]*field.Field{field.Map(fieldOwn)})}
	if o := New(Config{}).Turn(t.Context(), &msg.Turn{State: state, Message: m}); !strings.Contains(fmt.Sprint(o.Unheard), "a gap") {
		t.Errorf("got %+v, want the notice", o)
	}
}
