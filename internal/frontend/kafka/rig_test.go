package kafka

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// rig is the driver and a plain client, on one topic of a fake or real broker.
type rig struct {
	*testing.T
	ctx     context.Context
	address string
	conn    *conn
	admin   *kadm.Client
	topic   string // also the name of the source and of the sink
}

var topics atomic.Int64

// often is a CheckEvery that no test has to wait for.
const often = 50 * time.Millisecond

func fake(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	cluster := must(kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, options...)...))
	t.Cleanup(cluster.Close)
	return cluster
}

func newRig(t *testing.T, address string, partitions int) *rig {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	x := &rig{T: t, ctx: ctx, address: address, topic: fmt.Sprint("topic", topics.Add(1))}
	x.conn, x.admin = x.dial(broker.Config{Addresses: []string{address}, CheckEvery: often}), kadm.NewClient(x.plain())
	must(x.conn.CreateTopic(ctx, x.topic, partitions, 1))
	return x
}

func (x *rig) dial(config broker.Config) *conn {
	c := must(Open(config))
	x.Cleanup(c.Close)
	return c.(*conn)
}

// plain returns a client that produces to the partitions that its records name.
func (x *rig) plain(options ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(x.address), kgo.DefaultProduceTopic(x.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.RetryBackoffFn(backoff), kgo.DisableClientMetrics(), kgo.UnknownTopicRetries(-1),
	}, options...)...))
	x.Cleanup(client.Close)
	return client
}

func (x *rig) ok(err error) {
	if x.Helper(); err != nil {
		x.Fatal(err)
	}
}

// fails wants an error that wraps another, unless that is nil, and has some words.
func (x *rig) fails(err, want error, words string) {
	if x.Helper(); err == nil || want != nil && !errors.Is(err, want) || !strings.Contains(err.Error(), words) {
		x.Fatalf("got the error %v, want %v with %q", err, want, words)
	}
}

func (x *rig) equal(what string, got, want any) {
	if x.Helper(); !reflect.DeepEqual(got, want) {
		x.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// produce writes the words of a text to partition 0.
func (x *rig) produce(client *kgo.Client, words string) {
	x.Helper()
	var records []*kgo.Record
	for word := range strings.FieldsSeq(words) {
		records = append(records, kgo.StringRecord(word))
	}
	x.ok(client.ProduceSync(x.ctx, records...).FirstErr())
}

func (x *rig) bounds() broker.Bounds { return must(x.conn.Bounds(x.ctx, x.topic, time.Time{})) }

// open returns a reader at some offsets, or at the oldest records.
func (x *rig) open(next ...uint64) broker.Reader {
	b := x.bounds()
	if next == nil {
		next = b.First
	}
	r := must(x.conn.OpenReader(x.ctx, x.topic, x.topic, broker.Position{ID: b.ID, Next: next}))
	x.Cleanup(r.Close)
	return r
}

// readTo reads until partition 0 is at an offset, and returns the values as words.
func (x *rig) readTo(r broker.Reader, end uint64) string {
	x.Helper()
	var words []string
	for next := uint64(0); next < end; {
		b, err := r.Read(x.ctx, 1000, 1<<20)
		x.ok(err)
		for _, record := range b.Records {
			words = append(words, string(record.Value))
		}
		next = b.Next[0]
	}
	return strings.Join(words, " ")
}

// failure reads until an error.
func (x *rig) failure(r broker.Reader) error {
	for {
		if _, err := r.Read(x.ctx, 1000, 1<<20); err != nil {
			return err
		}
	}
}

func (x *rig) writer(exactlyOnce bool) (*writer, broker.Mark) {
	x.Helper()
	w, mark, err := x.conn.OpenWriter(x.ctx, x.topic, x.topic, exactlyOnce)
	x.ok(err)
	x.Cleanup(w.Close)
	return w.(*writer), mark
}

func records(words string) (all []broker.Record) {
	for word := range strings.FieldsSeq(words) {
		all = append(all, broker.Record{Value: []byte(word)})
	}
	return all
}

func (x *rig) addPartition() {
	count := len(x.bounds().End) + 1
	x.ok(must(x.admin.UpdatePartitions(x.ctx, count, x.topic)).Error())
	livetest.Eventually(x, "a new partition", func() bool { return len(x.bounds().End) == count })
}

func (x *rig) trim(before uint64) {
	var offsets kadm.Offsets
	offsets.AddOffset(x.topic, 0, int64(before), -1)
	x.bounds() // waits for the leader
	x.ok(must(x.admin.DeleteRecords(x.ctx, offsets)).Error())
}

func (x *rig) append(records ...broker.Record) {
	var all []*kgo.Record
	for _, r := range records {
		one := &kgo.Record{Partition: int32(r.Partition), Key: r.Key, Value: r.Value}
		for _, h := range r.Headers {
			one.Headers = append(one.Headers, kgo.RecordHeader{Key: h.Name, Value: []byte(h.Value)})
		}
		all = append(all, one)
	}
	x.bounds()
	x.ok(x.plain().ProduceSync(x.ctx, all...).FirstErr())
}

// suite runs the checks of the contract.
func suite(t *testing.T, address string) {
	all := newRig(t, address, 1)
	on := func(t *testing.T, topic string) *rig {
		x := *all
		x.T, x.topic = t, topic
		return &x
	}
	brokertest.Run(t, brokertest.Rig{
		Conn:         all.conn,
		Create:       func(_ *testing.T, topic string) { must(all.conn.CreateTopic(all.ctx, topic, 1, 1)) },
		Delete:       func(_ *testing.T, topic string) { must(all.conn.DeleteTopic(all.ctx, topic)) },
		Append:       func(t *testing.T, topic string, records ...broker.Record) { on(t, topic).append(records...) },
		Trim:         func(t *testing.T, topic string, before uint64) { on(t, topic).trim(before) },
		AddPartition: func(t *testing.T, topic string) { on(t, topic).addPartition() },
	})
}
