package kafka

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// scenarios runs the suite, and the checks of what only Kafka has. The fake and the real broker pass both.
func scenarios(t *testing.T, address string) {
	t.Run("Contract", func(t *testing.T) { suite(t, address) })
	for _, s := range []struct {
		name       string
		partitions int
		run        func(*rig)
	}{
		{"ReaderReturnsOnlyCommittedRecordsAndPassesTheGaps", 1, (*rig).transactions},
		{"LostPositionNamesTheOffsets", 1, (*rig).deleted},
		{"RecreatedTopicStopsAReaderBeforeItsNextCheck", 1, (*rig).recreated},
		{"ReaderFindsANewPartitionUnderTraffic", 1, (*rig).growsUnderTraffic},
		{"GroupGetsTheConfirmedPositionAndIsNeverRead", 1, (*rig).monitored},
		{"NewWriterAbortsTheOpenTransactionOfAnEarlierOne", 1, (*rig).takeover},
		{"ClosedWriterHoldsUpNoConsumer", 1, (*rig).abandoned},
		{"WriterPlacesKeysAsJavaDoes", 7, (*rig).placed},
		{"WriterTakesRecordsUpToTheLimitOfItsTopic", 1, (*rig).large},
		{"WriterReportsADeletedTopic", 1, (*rig).vanished},
		{"OnlyANewTopicGetsItsSettings", 1, (*rig).configured},
	} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.run(newRig(t, address, s.partitions))
		})
	}
}

func (x *rig) configured() {
	topic := x.topic + "-configured"
	for _, retention := range []string{"60000", "1"} {
		must(x.conn.CreateTopic(x.ctx, topic, 1, 1, broker.Setting{Name: "retention.ms", Value: retention}, broker.Setting{Name: "cleanup.policy", Value: "compact"}))
	}

	got := map[string]string{}
	for _, c := range must(x.admin.DescribeTopicConfigs(x.ctx, topic))[0].Configs {
		got[c.Key] = c.MaybeValue()
	}
	if got["retention.ms"] != "60000" || got["cleanup.policy"] != "compact" {
		x.Errorf("got the configuration %v, want the settings of the first request", got)
	}
}

func (x *rig) transactions() {
	x.bounds()
	client := x.plain(kgo.TransactionalID(x.topic), kgo.RequestRetries(100))
	begin := func(words string) {
		x.ok(client.BeginTransaction())
		x.produce(client, words)
	}
	r := x.open()
	begin("a b")
	x.ok(client.EndTransaction(x.ctx, kgo.TryCommit))
	begin("aborted aborted")
	x.ok(client.EndTransaction(x.ctx, kgo.TryAbort))
	x.equal("values", x.readTo(r, 6), "a b")
	begin("open")
	x.produce(x.plain(), "c")
	x.equal("End with an open transaction", x.bounds().End, []uint64{6})
	ctx, cancel := context.WithTimeout(x.ctx, 4*often)
	defer cancel()
	_, err := x.open(6).Read(ctx, 10, 1000)
	x.fails(err, context.DeadlineExceeded, "")
	x.ok(client.EndTransaction(x.ctx, kgo.TryAbort))
	x.equal("values", x.readTo(r, 9), "c")
	x.equal("values from within an aborted transaction", x.readTo(x.open(4), 9), "c")
	x.equal("values at a last control record", x.readTo(x.open(8), 9), "")
}

func (x *rig) deleted() {
	x.append(records("a b c d e")...)
	x.trim(3)
	x.fails(x.failure(x.open(1)), broker.ErrPositionLost, "partition 0 has no offset 1: it begins at 3 and ends at 5")
	x.fails(x.failure(x.open(6)), broker.ErrPositionLost, "partition 0 has no offset 6: it begins at 3 and ends at 5")
}

func (x *rig) recreated() {
	x.conn = x.dial(broker.Config{Addresses: []string{x.address}, CheckEvery: time.Hour})
	x.append(records("a")...)
	running, opened := x.open(), x.open(1).(*reader)
	x.readTo(running, 1)
	must(x.conn.DeleteTopic(x.ctx, x.topic))
	must(x.conn.CreateTopic(x.ctx, x.topic, 1, 1))
	x.append(records("x y z")...)
	x.ok(opened.consume()) // as if the topic had changed between the check and the first fetch
	for _, r := range []broker.Reader{opened, running} {
		_, err := r.Read(x.ctx, 10, 1000)
		x.fails(err, broker.ErrPositionLost, "was created again")
	}
}

func (x *rig) growsUnderTraffic() {
	x.append(records("a b c")...)
	r := x.open()
	must(r.Read(x.ctx, 1, 1000))
	x.addPartition()
	time.Sleep(often)
	x.equal("Next while records are waiting", len(must(r.Read(x.ctx, 1, 1000)).Next), 2)
	x.equal("the last value", strings.HasSuffix(x.readTo(r, 3), "c"), true)
}

func (x *rig) monitored() {
	group := "holdfast-" + x.topic
	copied := func() int64 {
		offsets, _ := x.admin.FetchOffsets(x.ctx, group)
		if o, ok := offsets.Lookup(x.topic, 0); ok {
			return o.At
		}
		return -1
	}
	x.append(records("a b c")...)
	r := x.open()
	must(r.Read(x.ctx, 1, 1000))
	livetest.Eventually(x, "a copy", func() bool { return copied() >= 0 })
	x.equal("the copy before a second Read", copied(), int64(0))
	x.readTo(r, 3)
	ctx, cancel := context.WithCancel(x.ctx)
	idle := make(chan error)
	go func() {
		_, err := r.Read(ctx, 1, 1000)
		idle <- err
	}()
	livetest.Eventually(x, "the copy of an idle reader", func() bool { return copied() == 3 })
	x.equal("members", len(must(x.admin.DescribeGroups(x.ctx, group))[group].Members), 0)
	cancel()
	x.fails(<-idle, context.Canceled, "")
	x.equal("values of a new reader", x.readTo(x.open(1), 3), "b c")
}

// begin leaves a transaction open, with records and a mark.
func (x *rig) begin(w *writer) {
	x.ok(w.kgo.BeginTransaction())
	w.open = true
	x.ok(w.writeMark(x.ctx, broker.Mark{Next: 99}))
	x.ok(w.produce(x.ctx, records("lost")))
}

func (x *rig) takeover() {
	earlier, _ := x.writer(true)
	x.ok(earlier.Write(x.ctx, records("a"), broker.Mark{Next: 1, Note: "first"}))
	x.begin(earlier)
	later, mark := x.writer(true)
	x.equal("mark", mark, broker.Mark{Next: 1, Note: "first"})
	x.begin(later)
	earlier.Close() // its abort does not reach the later transaction
	x.ok(later.kgo.EndTransaction(x.ctx, kgo.TryCommit))
	_, mark = x.writer(true)
	x.equal("mark", mark, broker.Mark{Next: 99})
	x.fails(later.Write(x.ctx, records("stale"), broker.Mark{Next: 100}), nil, "another writer has taken over")
	x.equal("values", x.readTo(x.open(), 6), "a lost")
}

func (x *rig) abandoned() {
	w, _ := x.writer(true)
	x.ok(w.Write(x.ctx, records("a"), broker.Mark{Next: 1}))
	x.begin(w)
	w.grace = time.Minute
	w.Close()
	state := must(x.admin.DescribeTransactions(x.ctx, w.name))[w.name].State
	x.equal("the state "+state+" is Ongoing", state == "Ongoing", false)
	x.append(records("b")...)
	x.equal("values", x.readTo(x.open(), 5), "a b")
}

func (x *rig) placed() {
	// The hashes are those of Utils.murmur2 in Kafka's own tests.
	want := map[string]uint32{"": 0}
	all := records("no key")
	for key, hash := range map[string]int32{"21": -973932308, "foobar": -790332482, "abc": 479470107} {
		want[key], all = uint32(hash&0x7fffffff)%7, append(all, broker.Record{Key: []byte(key)})
	}
	w, _ := x.writer(false)
	x.ok(w.Write(x.ctx, all, broker.Mark{}))
	for r, count := x.open(), 0; count < len(all); {
		for _, record := range must(r.Read(x.ctx, 10, 1000)).Records {
			x.equal("partition of "+string(record.Key), record.Partition, want[string(record.Key)])
			count++
		}
	}
}

func (x *rig) large() {
	const limit = 1500_000 // above the defaults of broker and client
	x.topic += "large"
	must(x.admin.CreateTopic(x.ctx, 1, 1, map[string]*string{"max.message.bytes": new(fmt.Sprint(limit))}, x.topic))
	x.ok(x.conn.await(x.ctx, x.topic, true))
	w, _ := x.writer(false)
	value := bytes.Repeat([]byte("v"), limit)
	fits := broker.Record{Value: value[:limit-98], Headers: make([]msg.Header, 10)}
	x.equal("size", sizeAlone(&fits), limit)
	x.ok(w.Write(x.ctx, []broker.Record{fits, fits}, broker.Mark{}))
	beyond := &kgo.Record{Value: value[:limit-93], Headers: make([]kgo.RecordHeader, 10)}
	x.fails(x.plain(kgo.ProducerBatchMaxBytes(2*limit), kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(x.ctx, beyond).FirstErr(), nil, "MESSAGE_TOO_LARGE")
	x.equal("bytes", len(x.readTo(x.open(), 2)), 2*(limit-98)+1)
	err := w.Write(x.ctx, []broker.Record{{}, {ID: "e7", Value: value}, {}}, broker.Mark{})
	x.fails(err, nil, `too large: "e7" has 1500078 bytes, want at most 1500000: raise max.message.bytes`)
	x.equal("End, with the record before it", x.bounds().End, []uint64{3})
}

func (x *rig) vanished() {
	w, _ := x.writer(false)
	transactional, _ := x.writer(true)
	x.ok(w.Write(x.ctx, records("a"), broker.Mark{}))
	must(x.conn.DeleteTopic(x.ctx, x.topic))
	x.fails(transactional.Write(x.ctx, records("b"), broker.Mark{}), broker.ErrNoTopic, x.topic)
	x.fails(w.Write(x.ctx, records("b"), broker.Mark{}), broker.ErrNoTopic, x.topic)
}

// backlogs reads topics that take at least 40 MB when they are decoded. No other test may run meanwhile.
func backlogs(t *testing.T, address string, partitions int) {
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, c := range map[string]struct {
		count, size int
		codec       kgo.CompressionCodec
	}{"tiny": {240_000, 1, kgo.NoCompression()}, "compressed": {2400, 20_000, kgo.ZstdCompression()}} {
		t.Run(name, func(t *testing.T) {
			x := newRig(t, address, partitions)
			x.bounds()
			client, value := x.plain(kgo.ProducerBatchCompression(c.codec), kgo.ProducerBatchMaxBytes(int32(100*c.size+8000))), make([]byte, c.size)
			for n := range c.count {
				client.Produce(x.ctx, &kgo.Record{Partition: int32(n % partitions), Value: value}, nil)
			}
			x.ok(client.Flush(x.ctx))
			client.Close()
			before, r, next, most := heap(), x.open(), make([]uint64, partitions), int64(0)
			for count, reads := 0, 0; count < c.count; reads++ {
				for _, record := range must(r.Read(x.ctx, 5000, 1<<20)).Records {
					if record.Offset != next[record.Partition] {
						t.Fatalf("partition %d: got offset %d, want %d", record.Partition, record.Offset, next[record.Partition])
					}
					next[record.Partition], count = record.Offset+1, count+1
				}
				if reads%10 == 0 {
					most = max(most, heap()-before)
				}
			}
			if t.Logf("%d KiB", most>>10); most > 20<<20 {
				t.Errorf("the heap has grown by %d KiB, want at most 20 MiB", most>>10)
			}
		})
	}
}
