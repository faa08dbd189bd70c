//go:build integration

package pipeline_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has the producer and the consumer.

const (
	keys        = 100
	partitions  = 4 // of each topic
	tick        = 20 * time.Millisecond
	tickRecords = 4   // 200 in a second
	aheadMax    = 600 // records that the consumer lacks, so that a slow machine has no more work than a fast one
)

func keyOf(index int64) string { return fmt.Sprint("k", index%keys) }

// traffic writes the numbers 1, 2, 3 and so on for each key to the topic "in", and expects them in "out".
type traffic struct {
	produced, acknowledged atomic.Int64
	consumed               atomic.Int64 // in order, and once
	complete               atomic.Int64 // the consumer has each record with a lower index
	failure                atomic.Pointer[error]
	stopProducer           func() // returns when produced is final
}

func startTraffic(t *testing.T, address string) *traffic {
	t.Helper()
	newClient := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.MetadataMinAge(250*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))...)
		must(t, err)
		t.Cleanup(client.Close)
		return client
	}
	producer := newClient(kgo.DefaultProduceTopic("in"), kgo.UnknownTopicRetries(-1), kgo.StopProducerOnDataLossDetected())
	created, err := kadm.NewClient(producer).CreateTopics(t.Context(), partitions, 1, nil, "in", "out")
	must(t, errors.Join(err, created.Error()))
	consumer := newClient(kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
	f := new(traffic)
	var producing, consuming sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	producing.Go(func() { f.produce(ctx, t.Context(), producer) })
	consuming.Go(func() { f.consume(t.Context(), consumer) })
	f.stopProducer = func() { cancel(); producing.Wait() }
	t.Cleanup(func() { f.stopProducer(); consuming.Wait() })
	return f
}

func (f *traffic) fail(format string, arguments ...any) {
	f.failure.CompareAndSwap(nil, new(fmt.Errorf(format, arguments...)))
}

// produce writes until running ends. The client retries its records until delivering ends.
func (f *traffic) produce(running, delivering context.Context, client *kgo.Client) {
	for ; running.Err() == nil; time.Sleep(tick) {
		for range min(tickRecords, aheadMax-f.produced.Load()+f.consumed.Load()) {
			index := f.produced.Add(1) - 1
			client.Produce(delivering, kgo.KeyStringRecord(keyOf(index), strconv.FormatInt(index/keys+1, 10)), func(_ *kgo.Record, err error) {
				if f.acknowledged.Add(1); err != nil {
					f.fail("produce record %d: %w", index, err)
				}
			})
		}
	}
}

// consume ignores the errors of fetches, because the broker is killed. A gap that they cause is a failure.
func (f *traffic) consume(ctx context.Context, client *kgo.Client) {
	last := map[string]int{}
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			key := string(r.Key)
			var got counted
			if want := last[key] + 1; json.Unmarshal(r.Value, &got) != nil || got != (counted{want, want}) {
				f.fail("offset %d of partition %d has the key %s: got %s, want number and count %d", r.Offset, r.Partition, key, r.Value, want)
				return
			}
			last[key]++
			f.consumed.Add(1)
			for n := f.complete.Load(); int64(last[keyOf(n)]) > n/keys; n++ {
				f.complete.Add(1)
			}
		})
	}
}

func (f *traffic) String() string {
	return fmt.Sprintf("%d records produced, %d acknowledged, %d consumed", f.produced.Load(), f.acknowledged.Load(), f.consumed.Load())
}
