package engine

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/pem"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the checkpoints of earlier releases load whole, and a conversion keeps all that they have. Method: release
// 0.9.0 took the ones in testdata while records arrived. Each comes with the whole log of its partition, whose fold
// is the original. While it took "spilled", it had ended runs and bodies of delayed messages outside of memory.

// storedCheckpoint is a file of testdata/checkpoints, which has it as compressed JSON in PEM.
type storedCheckpoint struct {
	Partition  msg.Partition
	Partitions int
	Start      msg.Index
	Slices     [][]byte
	Records    [][]byte // from the first one on
}

// storedCheckpointNames names the files.
var storedCheckpointNames = []string{"locks", "runs", "signals", "spilled", "versions"}

func readCheckpoint(t *testing.T, name string) (c storedCheckpoint) {
	t.Helper()
	file, err := os.ReadFile("testdata/checkpoints/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}

	packed, _ := pem.Decode(file)
	text, err := gzip.NewReader(bytes.NewReader(packed.Bytes))
	if err == nil {
		err = json.NewDecoder(text).Decode(&c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// rebuild returns a partition that has loaded some slices, and then applied the later records.
func (c *storedCheckpoint) rebuild(t *testing.T, loaded [][]byte) *Partition {
	t.Helper()
	p := New(Config{Partition: c.Partition, Partitions: c.Partitions})
	for _, slice := range loaded {
		if err := p.Load(slice); err != nil {
			t.Fatal(err)
		}
	}
	if len(loaded) > 0 && p.Index() != c.Start {
		t.Fatalf("got the index %d after the last slice, want the start %d", p.Index(), c.Start)
	}

	var log []logged
	for n, record := range c.Records {
		log = append(log, logged{c.Partition, msg.Index(n + 1), record})
	}
	if err := replayLog(p, log); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOldCheckpointAndItsConversionEqualTheOriginal(t *testing.T) {
	for _, name := range storedCheckpointNames {
		t.Run(name, func(t *testing.T) {
			c := readCheckpoint(t, name)
			original := c.rebuild(t, nil).Dump()
			if text := difference(c.rebuild(t, c.Slices).Dump(), original); text != "" {
				t.Fatalf("the checkpoint: %s", text)
			}
			for _, sizes := range []Rows{{}, {RowBytes: 8, PageRows: 2}} {
				if text := difference(converted(t, c.rebuild(t, c.Slices), sizes).Dump(), original); text != "" {
					t.Errorf("its rows of %d bytes: %s", sizes.RowBytes, text)
				}
			}
		})
	}
}

func TestOldCheckpointsHaveEverySortOfState(t *testing.T) {
	inSlices, inInstances := map[msg.FieldNumber]bool{}, map[msg.FieldNumber]bool{}
	for _, name := range storedCheckpointNames {
		for d := msg.NewDecoder(name, slices.Concat(readCheckpoint(t, name).Slices...)); d.Next(); {
			inSlices[d.Field()] = true
			if d.Field() != sliceInstance {
				continue
			}
			for instance := d.Sub("instance"); instance.Next(); {
				inInstances[instance.Field()] = true
			}
		}
	}

	for field := sliceHeader; field <= sliceTicket; field++ {
		if !inSlices[field] {
			t.Errorf("no slice has field %d", field)
		}
	}
	for _, field := range []msg.FieldNumber{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 1000} { // see instance.decode
		if !inInstances[field] {
			t.Errorf("no instance has field %d", field)
		}
	}
}

// Random bytes may load or fail, but never panic: the host checks their integrity.
func TestLoadRefusesACheckpointOfAnotherPartition(t *testing.T) {
	stored := readCheckpoint(t, "runs")
	slice := slices.Concat(stored.Slices...)
	for name, c := range map[string]Config{
		"another partition":            {Partition: stored.Partition + 1, Partitions: stored.Partitions + 1},
		"another number of partitions": {Partition: stored.Partition, Partitions: stored.Partitions + 1},
	} {
		if err := New(c).Load(slice); err == nil {
			t.Errorf("%s loaded the checkpoint, want an error", name)
		}
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range fulltest.Count(200, 3000) {
		bad := slices.Clone(slice)
		for range 1 + random.IntN(3) {
			bad[random.IntN(len(bad))] ^= 1 << random.IntN(8)
		}
		_ = New(Config{Partition: stored.Partition, Partitions: stored.Partitions}).Load(bad[:random.IntN(len(bad)+1)])
	}
}

func TestApplyRefusesImpossibleRecords(t *testing.T) {
	for name, r := range map[string]msg.Record{
		"another partition":                            {Partition: 1, Index: 1},
		"a gap":                                        {Index: 2},
		"an earlier record":                            {Index: 0},
		"an unknown channel":                           {Index: 1, Consumed: []msg.MessageID{{Source: 5, Number: 1}}},
		"a message to another partition":               {Index: 1, Consumed: []msg.MessageID{{Destination: 1, Number: 1}}},
		"a message far ahead":                          {Index: 1, Consumed: []msg.MessageID{{Number: 5000}}},
		"an unknown destination":                       {Index: 1, Outbox: []*msg.Message{{ID: msg.MessageID{Destination: 9, Number: 1}}}},
		"a message without number":                     {Index: 1, Outbox: []*msg.Message{{}}},
		"a number far ahead":                           {Index: 1, Outbox: []*msg.Message{{ID: msg.MessageID{Number: 1 << 40}}}},
		"an acknowledgement from an unknown partition": {Index: 1, Acked: []msg.MessageID{{Destination: 9}}},
		"a change of unknown kind":                     {Index: 1, Instance: ref("a"), Changes: []msg.Change{{Kind: 99}}},
		"a change of kind 0":                           {Index: 1, Instance: ref("a"), Changes: []msg.Change{{}}},
	} {
		p := New(Config{Partitions: 2, Kinds: []msg.Kind{thing("add")}})
		if err := p.Apply(&r); err == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}
