//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestOutboxIsMeasuredBesideASourceOfKafka(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	var stdout, stderr bytes.Buffer
	err = command(t.Context(), []string{"--workload", "outbox", "--kafka", fake.ListenAddrs()[0], "--outbox", database.ForTest(t).URL(),
		"--data", diskDirectory(t), "--keys", "100", "--duration", "300ms", "--json"}, &stdout, &stderr)
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("got error %v and %q, want none", err, &stderr)
	}
	var r outboxResult
	if err := json.Unmarshal(stdout.Bytes(), &r); err != nil || r.Operations != 3000 || min(r.OpsPerSecond, r.KafkaOps, r.Share) <= 0 {
		t.Errorf("a figure is missing (error %v): %s", err, &stdout)
	}
}

func TestWorkloadOutboxNeedsADatabase(t *testing.T) {
	if _, _, err := runBench(t, t.Context(), "--workload", "outbox", "--kafka", "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "needs --outbox") {
		t.Errorf("got %v, want the missing flag", err)
	}
}
