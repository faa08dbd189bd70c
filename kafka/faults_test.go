//go:build integration

package kafka_test

import (
	"bytes"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest/pipetest"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/server"
)

func TestKafkaThatHalfFails(t *testing.T) {
	t.Parallel()
	k := kafkatest.Start(t)
	var c server.Config
	kafka.Brokers()(&c)
	direct, err := c.Drivers["kafka"](broker.Config{Addresses: []string{k.Address}})
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	faulttest.RunRow(t, "kafka", pipetest.Scenarios(&pipetest.Broker{
		Scheme: "kafka", Driver: c.Drivers["kafka"], Direct: direct,
		Create: func(t *testing.T, topic string) {
			if _, err := direct.CreateTopic(t.Context(), topic, 1, 1); err != nil {
				t.Fatal(err)
			}
		},
		Proxy: func(t *testing.T) *faulttest.Proxy {
			inner := startProxy(t, k.Address)
			outer := faulttest.New(t, faulttest.Config{Target: inner.address})
			inner.advertised.Store(new(outer.Address()))
			inner.mended.Store(true)
			return outer
		},
		Database: func(t *testing.T) string { return database.ForTest(t).URL() },
		Fetch:    "\x00\x00\x01\xf4\x00\x00\x00\x01", // waits 500 ms for 1 byte
		Commit:   "\x00\x1a\x00\x05\x00\x00",         // EndTxn in version 5, and the first half of its correlation id
	}))
}

// binaryKeys has no --whole. The second key is no UTF-8.
func (r rig) binaryKeys() {
	keys := []string{"\x00\x00\x00\x07", "\xff\xfe"}
	r.create("numbered", record(keys[0], "1"), record(keys[1], "2"))
	r.create("renumbered")
	r.await(`PUT sinks/renumbered {"from":"topic/numbered","to":"main/renumbered"}`, "")
	r.await(`PUT sources/numbered {"from":"main/numbered","to":"topic/numbered"}`, "")
	for n, out := range r.consume("renumbered", len(keys)) {
		if !bytes.Equal(out.Key, []byte(keys[n])) {
			r.Errorf("record %d has the key %q, want %q", n, out.Key, keys[n])
		}
	}
}
