//go:build integration

package sidecar_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/server"
)

// The outside is a plain client, as in a route of Camel.
func TestPlainClientsOfKafkaMeetActors(t *testing.T) {
	k := kafkatest.Start(t)
	r := newRig(t, onMain, kafka.Brokers(), func(c *server.Config) { c.Brokers = []string{"main=kafka://" + k.Address} })
	l := r.listen()
	l.must(400, "POST", "event/out/publish", "")
	for round := range 2 { // the second one has new topics with the same names
		l.must(201, "PUT", "event/in", `{"numPartitions":2}`)
		l.must(201, "PUT", "event/out", "")
		outside, err := kgo.NewClient(kgo.SeedBrokers(k.Address), kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(outside.Close)
		l.must(204-4*round, "PUT", "actor/A/a/events/s", `{"path":"/echo","topic":"in"}`)
		want := []string{"\xff\x00bytes", "", fmt.Sprintf(`[{"round": %d}]`, round)}
		l.must(200, "POST", "event/out/publish", want[0])
		l.must(200, "POST", "event/out/publish", want[1])
		ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
		t.Cleanup(cancel)
		if err := outside.ProduceSync(ctx, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte(strings.Trim(want[2], "[]"))}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		var got []string
		for len(got) < len(want) && ctx.Err() == nil {
			outside.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				if got = append(got, string(r.Value)); r.Key != nil || r.Value == nil || len(r.Headers) > 0 {
					t.Errorf("got %+v, want only a value", r)
				}
			})
		}
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: got %q, want %q", round, got, want)
		}
		l.must(200, "DELETE", "event/in", "")
		l.must(200, "DELETE", "event/out", "")
	}
}
