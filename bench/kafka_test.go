//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestSourcesAndSinksAreMeasuredBesideThePlainClient(t *testing.T) {
	fulltest.Slow(t, "measures in real time")
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	address, directory := fake.ListenAddrs()[0], diskDirectory(t)
	var stdout, stderr bytes.Buffer
	err = command(t.Context(), []string{"--workload", "source,sink,sink-once,source-memory,source-service", "--kafka", address, "--data", directory,
		"--keys", "3", "--concurrency", "2", "--duration", "10ms", "--json"}, &stdout, &stderr)
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("got error %v and %q, want none", err, &stderr)
	}
	lines := json.NewDecoder(&stdout)
	for _, name := range []string{"source", "sink", "sink-once"} {
		var r kafkaResult
		if err := lines.Decode(&r); err != nil || r.Workload != name || min(r.OpsPerSecond, r.VersusOps, r.PlainOps) <= 0 {
			t.Errorf("got %+v and error %v, want three rates of %s", r, err, name)
		}
	}
	var r memoryResult
	if err := lines.Decode(&r); err != nil || r.Large.Backlog != 10*r.Small.Backlog || r.Large.Read == 0 || min(r.Ratio, r.Large.PausedMB, r.Large.PlainMB) <= 0 {
		t.Errorf("got %+v and error %v, want the memory with two backlogs", r, err)
	}
	var fed kafkaResult
	if err := lines.Decode(&fed); err != nil || fed.Workload != workloadSourceService || min(fed.OpsPerSecond, fed.VersusOps) <= 0 {
		t.Errorf("got %+v and error %v, want two rates of %s", fed, err, workloadSourceService)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if topics, err := kadm.NewClient(client).ListTopics(t.Context()); err != nil || len(topics) > 0 {
		t.Errorf("bench leaves the topics %v (error %v), want none", topics.Names(), err)
	}
	if left, err := os.ReadDir(directory); err != nil || len(left) > 0 {
		t.Errorf("bench leaves %v (error %v), want nothing", left, err)
	}
}

func TestWorkloadsOfKafkaNeedItsAddress(t *testing.T) {
	for flags, want := range map[string]string{
		"--workload sink": "the workload sink needs --kafka",
		"--workload source --kafka kafka://127.0.0.1:9092": "want HOST:PORT",
	} {
		if err := command(t.Context(), strings.Fields(flags), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", flags, err, want)
		}
	}
}
