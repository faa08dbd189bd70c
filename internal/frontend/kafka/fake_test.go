package kafka

// The tests of this file use kfake, for the quick run and for faults that a real broker does not make on demand.

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestFakeBroker(t *testing.T) {
	t.Parallel()
	scenarios(t, fake(t, kfake.NumBrokers(3), kfake.AllowAutoTopicCreation()).ListenAddrs()[0])
}

func faked(t *testing.T) (*rig, *kfake.Cluster) {
	t.Parallel()
	cluster := fake(t)
	return newRig(t, cluster.ListenAddrs()[0], 1), cluster
}

func TestIncompleteMetadataMovesNoOffset(t *testing.T) {
	x, cluster := faked(t)
	x.append(records("a b c")...)
	x.trim(2)
	r := x.open(2).(*reader)
	r.client.Close()
	r.next[0], r.checked = 1, time.Now().Add(time.Hour)
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: x.topic, Err: kerr.LeaderNotAvailable})
	x.ok(r.consume())
	b, err := r.Read(x.ctx, 10, 1000)
	x.equal(fmt.Sprint("an error instead of ", b), err != nil, true)
}

func TestTruncatedPartitionLosesThePosition(t *testing.T) {
	x, cluster := faked(t)
	x.append(records("a b c")...)
	r := x.open()
	x.readTo(r, 3)
	cluster.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		answer := request.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		answer.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: x.topic, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: 1}}}}
		return answer, nil, true
	})
	cluster.ShufflePartitionLeaders()
	x.fails(x.failure(r), broker.ErrPositionLost, "partition 0 back to offset 1, after it was read up to 3")
}

// The client takes all of these for passing, and would repeat the fetch in silence.
func TestReaderOutlastsPassingRefusalsAndReportsACorruptLog(t *testing.T) {
	x, cluster := faked(t)
	x.append(records("a")...)
	for _, refusal := range []*kerr.Error{kerr.NotLeaderForPartition, kerr.UnknownTopicID, kerr.OffsetNotAvailable} {
		cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: x.topic, Err: refusal})
	}
	x.equal("values", x.readTo(x.open(), 1), "a")
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: x.topic, Err: kerr.CorruptMessage, Count: -1})
	x.fails(x.failure(x.open()), kerr.CorruptMessage, "partition 0")
}

func TestReaderAndWriterFollowTheirLeaders(t *testing.T) {
	t.Parallel()
	cluster := fake(t, kfake.NumBrokers(3))
	x := newRig(t, cluster.ListenAddrs()[0], 1)
	r := x.open()
	w, _ := x.writer(true)
	for n := range uint64(3) {
		x.ok(cluster.MoveTopicPartition(x.topic, 0, int32(n)))
		x.ok(w.Write(x.ctx, records(fmt.Sprint(n)), broker.Mark{Next: n}))
		x.equal("values", x.readTo(r, 2*n+2), fmt.Sprint(n))
	}
}

func TestWriterWaitsForAStableMark(t *testing.T) {
	x, cluster := faked(t)
	w, _ := x.writer(true)
	x.ok(w.Write(x.ctx, records("a"), broker.Mark{Next: 7}))
	cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.OffsetFetch}, Topic: x.topic, Err: kerr.UnstableOffsetCommit, Count: 2,
		When: func(r kmsg.Request) bool { return r.(*kmsg.OffsetFetchRequest).RequireStable },
	})
	asked := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Observe: true, Count: -1})
	_, mark := x.writer(true)
	x.equal("mark, and the requests for it", []any{mark.Next, asked.Hits()}, []any{uint64(7), 3})
}

func TestWriteWaitsForAllReplicasAndRepeatsNoRecord(t *testing.T) {
	x, cluster := faked(t)
	var wrong atomic.Bool
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, When: func(r kmsg.Request) bool {
		var batch kmsg.RecordBatch
		request := r.(*kmsg.ProduceRequest)
		wrong.Store(batch.ReadFrom(request.Topics[0].Partitions[0].Records) != nil || request.Acks != -1 || batch.ProducerID < 0)
		return true
	}})
	w, _ := x.writer(false)
	x.ok(w.Write(x.ctx, records("a b"), broker.Mark{}))
	x.equal("End, and a request without acks=all or an id", []any{x.bounds().End[0], wrong.Load()}, []any{uint64(2), false})
}

func TestFailedTransactionLeavesNoRecordAndNoMark(t *testing.T) {
	x, cluster := faked(t)
	w, _ := x.writer(true)
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.EndTxn}, Err: kerr.TransactionAbortable})
	x.fails(w.Write(x.ctx, records("a"), broker.Mark{Next: 1}), kerr.TransactionAbortable, "")
	w.grace = time.Minute
	w.Close()
	x.equal("values", x.readTo(x.open(), 2), "")
	_, mark := x.writer(true)
	x.equal("mark", mark, broker.Mark{})
}

func TestRefusedCopyFailsNoRead(t *testing.T) {
	x, cluster := faked(t)
	refusals := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.GroupAuthorizationFailed, Count: -1})
	x.append(records("a b")...)
	r := x.open()
	must(r.Read(x.ctx, 1, 1000))
	x.ok(refusals.Wait(x.ctx, 2))
	x.equal("values", x.readTo(r, 2), "b")
}

func TestBrokerThatIsAwayIsAnError(t *testing.T) {
	x, cluster := faked(t)
	x.append(records("a")...)
	r := x.open()
	w, _ := x.writer(true)
	x.readTo(r, 1)
	cluster.Close()
	x.fails(x.failure(r), nil, "check that it runs")
	ctx, cancel := context.WithTimeout(x.ctx, often)
	defer cancel()
	x.fails(w.Write(ctx, records("b"), broker.Mark{}), nil, "check that it runs")
}

func TestSilentPortEndsWithTheContext(t *testing.T) {
	t.Parallel()
	x := &rig{T: t}
	ctx, cancel := context.WithTimeout(t.Context(), often)
	defer cancel()
	err := x.dial(broker.Config{Addresses: []string{livetest.Listen(t).Addr().String()}}).CheckWritable(ctx, "a")
	x.fails(err, context.DeadlineExceeded, "does not answer in time")
	_, err = Open(broker.Config{Addresses: []string{"127.0.0.1:1"}, Password: func() (string, error) { return "token", nil }})
	x.fails(err, nil, "needs a user")
}

func TestMemoryOfAReaderDoesNotGrowWithTheBacklog(t *testing.T) {
	backlogs(t, fake(t, kfake.NumBrokers(3)).ListenAddrs()[0], 60)
}
