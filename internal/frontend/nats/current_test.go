//go:build integration

package nats

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Method: the test binary runs again, and its tests start the current server instead of the system's.
func TestEachTestPassesWithACurrentServer(t *testing.T) {
	program := currentServer(t)
	t.Parallel()
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=.", "-test.skip="+t.Name(),
		"-test.short="+flag.Lookup("test.short").Value.String(), "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	command.Env = append(os.Environ(), serverVariable+"="+program)

	output, err := command.CombinedOutput()
	if err != nil || !bytes.Contains(output, []byte("--- PASS: TestNATSKeepsTheContract")) {
		t.Fatalf("got %v from the tests with %s:\n%s", err, program, output)
	}
	if bytes.Contains(output, []byte("--- SKIP")) {
		t.Skipf("some tests were skipped, and the others have passed:\n%s", output)
	}
}

func TestSourceReadsAStreamThatLimitsItsConsumers(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: 30 * time.Second, MaxAckPending: 1}})
	await := x.serve()
	x.add(3, payment)
	await(setPayments, "")
	x.wantBalance(await, 3)
}

func TestConsumerIsIdleForAtMostAMinute(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: time.Hour}})
	if got := x.reader(1).(*reader).consumer.idle; got != time.Minute {
		t.Errorf("got %v, want a minute", got)
	}
}

// Method: the backlog is longer than the open pull, so the consumer has none while the reader is not used.
func TestReaderOutlastsItsConsumer(t *testing.T) {
	const count = 3 * pullMessages
	x := newCurrentTrial(t, jetstream.StreamConfig{ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: time.Second}})
	x.add(count, "a")
	r := x.reader(1)
	first, err := r.Read(x.ctx, 1, 1000)
	check(t, err)
	x.awaitState("the server has deleted the consumer", func(s jetstream.StreamState) bool { return s.Consumers == 0 })

	if rest, err := x.readTo(r, count+1); err != nil || len(first.Records)+len(rest) != count {
		t.Errorf("got %d more records and %v, want %d in all", len(rest), err, count)
	}
}
