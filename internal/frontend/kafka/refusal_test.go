package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestTransactionFindsALateBadRecordWithFewWrites(t *testing.T) {
	x, cluster := faked(t)
	writes := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Observe: true, Count: -1})
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.InvalidRecord, Count: -1, When: func(r kmsg.Request) bool {
		return strings.Contains(string(r.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records), "the-bad-one")
	}})
	w, _ := x.writer(true)
	err := w.Write(x.ctx, records(strings.Repeat("a ", 998)+"the-bad-one a"), broker.Mark{Next: 1000})
	if refusal, ok := errors.AsType[*broker.RefusedError](err); !ok || refusal.Index != 998 || writes.Hits() > 66 { // 1 + 2 + … + 11
		t.Errorf("got %#v after %d writes, want a refusal of record 998 after at most 66", err, writes.Hits())
	}
}

// The other checks of this file are parts of TestRealBroker.

// refusals writes eight good records and a bad one. A blind writer has no right to read the settings of its topic.
func refusals(t *testing.T, address string) {
	for advice, bad := range map[string]broker.Record{"needs a key": {}, "max.message.bytes": {Key: []byte("k"), Value: make([]byte, 5000)}} {
		for _, c := range []struct{ exactlyOnce, blind bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprintf("%s %+v", advice, c), func(t *testing.T) {
				x := newRig(t, address, 1)
				x.topic += "strict"
				must(x.admin.CreateTopic(x.ctx, 4, 1, map[string]*string{"max.message.bytes": new("2000"), "cleanup.policy": new("compact")}, x.topic))
				x.ok(x.conn.await(x.ctx, x.topic, true))
				x.bounds()
				all := records("a b c d e f g h")
				for n := range all {
					all[n].Key = all[n].Value
				}
				w, _ := x.writer(c.exactlyOnce)
				if c.blind {
					w.settings = settings{limit: limitDefault}
				}
				err := w.Write(x.ctx, append(all, bad), broker.Mark{Next: 9})
				x.fails(err, nil, advice)
				refusal, ok := errors.AsType[*broker.RefusedError](err)
				x.equal("the last record is named", ok && refusal.Index == 8, true)
				if c.exactlyOnce {
					next, mark := x.writer(true)
					x.equal("mark", mark, broker.Mark{})
					x.ok(next.Write(x.ctx, all, broker.Mark{Next: 8}))
				}
				livetest.Eventually(x, "eight records", func() bool { return len(x.values()) >= 8 })
				x.equal("values", x.values(), strings.Fields("a b c d e f g h"))
			})
		}
	}
}

// values returns the committed values of all partitions, sorted.
func (x *rig) values() (all []string) {
	b, r := x.bounds(), x.open()
	for next := b.First; !slices.EqualFunc(next, b.End, func(at, end uint64) bool { return at >= end }); {
		batch := must(r.Read(x.ctx, 1000, 1<<20))
		for _, record := range batch.Records {
			all = append(all, string(record.Value))
		}
		next = batch.Next
	}
	slices.Sort(all)
	return all
}

func (x *rig) oversized() {
	x.append(records("a b")...)
	client := x.plain(kgo.ProducerBatchMaxBytes(90<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ManualFlushing())
	value := make([]byte, 1<<20)
	for range 70 {
		client.Produce(x.ctx, &kgo.Record{Value: value}, nil)
	}
	x.ok(client.Flush(x.ctx))
	x.append(records("c")...)
	r := x.open()
	x.equal("values before the batch", x.readTo(r, 2), "a b")
	x.fails(x.failure(r), broker.ErrPositionLost, "--partition 0 --to 72 skips its 70 records")
	x.equal("values behind it", x.readTo(x.open(72), 73), "c")
}

// unclean lets a replica that lacks two records lead, while no reader runs. The partition then grows past the position.
func (x *rig) unclean(first *kafkatest.Broker) {
	leader, follower := first.Join(x, 2), first.Join(x, 3)
	x.topic += "unclean"
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: x.topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}}}
	x.ok(kerr.ErrorForCode(must(create.RequestWith(x.ctx, x.plain())).Topics[0].ErrorCode))
	inSync := func(ids ...int32) {
		livetest.Eventually(x, fmt.Sprint("the replicas in sync are ", ids), func() bool {
			x.conn = x.dial(broker.Config{Addresses: []string{x.address}}) // it knows no broker that is gone
			all, err := kadm.NewClient(x.conn.kgo).Metadata(x.ctx, x.topic)
			time.Sleep(10 * often) // the brokers need the processors
			return err == nil && len(all.Brokers) == 1+len(ids) && slices.Equal(all.Topics[x.topic].Partitions[0].ISR, ids)
		})
	}
	positionAfter := func(words string) broker.Position {
		x.append(records(words)...)
		bounds := x.bounds()
		b := must(x.open(bounds.End[0]-1).Read(x.ctx, 1, 1000))
		return broker.Position{ID: bounds.ID, Next: b.Next, Stamps: b.Stamps}
	}
	inSync(2, 3)
	kept := positionAfter("a")
	follower.Kill()
	inSync(2)
	lost := positionAfter("b c")
	leader.Kill()
	follower.Restart(x)
	inSync(3)
	x.append(records("x y z")...)
	sound, cut := must(x.conn.OpenReader(x.ctx, x.topic, x.topic, kept)), must(x.conn.OpenReader(x.ctx, x.topic, x.topic, lost))
	defer sound.Close()
	defer cut.Close()
	x.equal("values behind a record that was kept", x.readTo(sound, 4), "x y z")
	_, err := cut.Read(x.ctx, 10, 1000)
	x.fails(err, broker.ErrPositionLost, "after it was read up to 3: --partition 0 --to 1 ")
}
