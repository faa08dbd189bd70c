//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestSourceOfAServiceIsMeasuredBesideSendsOverHTTP(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	var stdout, stderr bytes.Buffer
	options := Options{Kafka: fake.ListenAddrs()[0], Data: diskDirectory(t), Keys: 100, Duration: time.Second, JSON: true}
	b := &bench{options: options, stdout: &stdout, stderr: &stderr, progress: new(progress), profiles: new(profiles)}
	if err := runSourceService(t.Context(), b, 8); err != nil || stderr.Len() > 0 {
		t.Fatalf("got error %v and %q, want none", err, &stderr)
	}
	t.Log(&stdout)
	var r kafkaResult
	if err := json.Unmarshal(stdout.Bytes(), &r); err != nil || min(r.OpsPerSecond, r.VersusOps, r.Share) <= 0 {
		t.Errorf("got %+v and error %v, want both rates", r, err)
	}
}
