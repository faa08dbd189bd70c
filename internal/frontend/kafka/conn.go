// Package kafka implements package broker with the client franz-go.
//
// Invariants:
//
//  1. The client never chooses an offset. A reader fails instead.
//  2. A reader returns only records of the topic with the id of its position.
//  3. A writer with transactions reads its mark after it has fenced the earlier writers, and when no
//     transaction can change the mark any more.
//  4. The client retries in silence, so each wait for it has a limit.
//  5. A reader fails if the epoch of its last record has ended before its position.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// conn has a client for short requests. Each reader and writer has another one.
type conn struct {
	*client
	config broker.Config
}

var _ broker.Conn = (*conn)(nil)

// Open is the broker.Driver.
func Open(config broker.Config) (broker.Conn, error) {
	if (config.User == "") != (config.Password == nil) {
		return nil, errors.New("a login needs a user and a password: write USER@HOST:PORT?password-file=FILE")
	}
	if config.Fence {
		return nil, errors.New("fence is only for NATS: leave it out, since Kafka fences with transactions")
	}
	config.CheckEvery = cmp.Or(config.CheckEvery, broker.CheckEveryDefault)
	client, err := newClient(config)
	if err != nil {
		return nil, err
	}
	return &conn{client, config}, nil
}

// Traits implements broker.Conn.
func (*conn) Traits() broker.Traits {
	return broker.Traits{Transactions: true, Administers: true, Tombstones: true, Keys: true, HeaderPrefix: "ce_"}
}

// description is a topic, as fresh metadata has it.
type description struct {
	name       string
	cluster    string
	topicID    [16]byte // zero before Kafka 2.8
	partitions int
	leaders    int  // brokers that lead a partition
	hasEpochs  bool // the brokers know the epochs of leaders, as they do since Kafka 2.1
}

func (d description) id() string { return fmt.Sprintf("%s/%x", d.cluster, d.topicID) }

// describe asks the broker, because kadm would answer from a cache.
func (c *conn) describe(ctx context.Context, topic string) (description, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	answer, err := request.RequestWith(ctx, c.kgo)
	if err != nil {
		return description{}, err
	}
	if len(answer.Topics) != 1 {
		return description{}, errors.New("malformed metadata: want one topic")
	}
	t := answer.Topics[0]
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return description{}, fmt.Errorf("%w: %q: create it, or correct the name", broker.ErrNoTopic, topic)
	}
	leaders, hasEpochs := map[int32]bool{}, false
	for _, p := range t.Partitions {
		leaders[p.Leader], hasEpochs = true, hasEpochs || p.LeaderEpoch >= 0
	}
	cluster := *cmp.Or(answer.ClusterID, new(""))
	return description{topic, cluster, t.TopicID, len(t.Partitions), max(len(leaders), 1), hasEpochs}, kerr.ErrorForCode(t.ErrorCode)
}

// The times that ListOffsets takes for the ends of a partition.
const oldest, newest = -2, -1

// offsets asks the leader of each partition for the first committed offset at a time in milliseconds.
// Without such a record, the offset is the largest number.
func (c *conn) offsets(ctx context.Context, d description, at int64) ([]uint64, error) {
	topic := kmsg.ListOffsetsRequestTopic{Topic: d.name}
	for p := range int32(d.partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: at})
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = 1
	request.Topics = []kmsg.ListOffsetsRequestTopic{topic}

	answer, err := request.RequestWith(ctx, c.kgo)
	if err != nil {
		return nil, err
	}

	offsets, missing := make([]uint64, d.partitions), d.partitions
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			if uint(p.Partition) < uint(len(offsets)) && (p.Offset >= 0 || at >= 0) {
				offsets[p.Partition] = uint64(p.Offset)
				missing--
			}
		}
	}
	if missing != 0 {
		return nil, kerr.OffsetNotAvailable
	}
	return offsets, nil
}

// Bounds implements broker.Conn. End is the last stable offset, so an open transaction is no lag.
func (c *conn) Bounds(ctx context.Context, topic string, since time.Time) (b broker.Bounds, err error) {
	at := int64(oldest)
	if since.UnixMilli() > 0 {
		at = since.UnixMilli()
	}
	err = c.repeat(ctx, topic, func(ctx context.Context) error {
		d, err := c.describe(ctx, topic)
		b.ID = d.id()
		if err == nil {
			b.End, err = c.offsets(ctx, d, newest)
		}
		if err == nil { // End stands in if no record is new enough, so it must not be from a later moment
			b.First, err = c.offsets(ctx, d, at)
		}
		return err
	})
	if err != nil {
		return broker.Bounds{}, err
	}
	for p, end := range b.End {
		b.First[p] = min(b.First[p], end)
	}
	return b, nil
}

// CheckWritable implements broker.Conn.
func (c *conn) CheckWritable(ctx context.Context, topic string) error {
	return c.repeat(ctx, topic, func(ctx context.Context) error {
		_, err := c.describe(ctx, topic)
		return err
	})
}

// CreateTopic implements broker.Conn.
func (c *conn) CreateTopic(ctx context.Context, topic string, partitions, replicas int, settings ...broker.Setting) (existed bool, err error) {
	if partitions != int(int32(partitions)) || replicas != int(int16(replicas)) || min(partitions, replicas) < 0 {
		return false, fmt.Errorf("a count is out of range: %d partitions, %d replicas", partitions, replicas)
	}
	configs := map[string]*string{}
	for _, s := range settings {
		configs[s.Name] = &s.Value
	}

	err = c.repeat(ctx, topic, func(ctx context.Context) error {
		answer, err := kadm.NewClient(c.kgo).CreateTopic(ctx, int32(max(partitions, 1)), int16(max(replicas, 1)), configs, topic)
		existed = errors.Is(err, kerr.TopicAlreadyExists)
		if existed {
			return nil
		}
		if err != nil && answer.ErrMessage != "" {
			return fmt.Errorf("%w %s", err, answer.ErrMessage)
		}
		return err
	})
	if err != nil {
		return false, err
	}
	return existed, c.await(ctx, topic, true)
}

// DeleteTopic implements broker.Conn.
func (c *conn) DeleteTopic(ctx context.Context, topic string) (existed bool, err error) {
	err = c.repeat(ctx, topic, func(ctx context.Context) error {
		_, err := kadm.NewClient(c.kgo).DeleteTopic(ctx, topic)
		existed = err == nil
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return err
	})
	if !existed {
		return false, err
	}
	return true, c.await(ctx, topic, false)
}

// await waits until the metadata shows a change. The controller answers before the brokers know of it.
func (c *conn) await(ctx context.Context, topic string, exists bool) error {
	return c.repeat(ctx, topic, func(ctx context.Context) error {
		_, err := c.describe(ctx, topic)
		switch {
		case err != nil && !errors.Is(err, broker.ErrNoTopic):
			return err
		case exists != (err == nil):
			return errNotYet
		}
		return nil
	})
}
