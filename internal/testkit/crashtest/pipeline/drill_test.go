//go:build integration

package pipeline_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
)

// Goal: a record counts once from Kafka to Kafka, in the order of its key, whichever process fails.
// Method: a producer writes all the time. A source gives its records to entities on three nodes, whose
// updates publish to a topic, which a sink writes exactly once. After each fault, the consumer must get
// records that were produced later. The nodes have the least memory, and ballast.

const rules = `{
	"brokers": {"main": "kafka://%s"},
	"sources": {"in": {"from": "main/in", "to": "entity/tally/count"}},
	"sinks": {"out": {"from": "topic/counts", "to": "main/out", "exactly_once": true}}
}`

// patience is far longer than a busy machine needs for a takeover, and for the longest pause between retries.
const patience = 3 * time.Minute

func TestRecordsPassOnceAndInOrderWhileNodesAndKafkaAreKilled(t *testing.T) {
	fulltest.Drill(t)
	kafka := kafkatest.Start(t)
	d := newDrill(t, kafka.Address)
	d.recover("the start")
	ballasttest.Start(t, holdfast.Dial(d.nodes[0].Address()).With(t.Context()))

	for _, p := range []trap{afterRead, afterWrite} {
		<-d.spring(p).Exited()
		d.recover("a kill " + string(p))
	}

	frozen := d.spring(beforeWrite)
	d.awaitFlow("a takeover from a frozen node")
	must(t, syscall.Kill(frozen.Pid(), syscall.SIGCONT))
	d.await("the stale write returns", func() bool { return d.stale.Load() != nil || !frozen.Running() })
	if result := d.stale.Load(); result != nil {
		t.Log(*result)
	}
	d.recover("the return of the frozen node")

	d.awaitOpenRecords()
	kafka.Restart(t)
	d.recover("a kill of Kafka")

	<-d.spring(duringWrite).Exited()
	d.recover("a kill " + string(duringWrite))

	d.awaitOpenRecords()
	for _, n := range d.nodes {
		n.Kill()
	}
	d.recover("a kill of all nodes")

	ballasttest.Prove(t, d.nodes[0].Address(), d.nodes[1].Address(), d.nodes[2].Address())
	d.stopProducer()
	d.checkEnd()
}

type node struct {
	*child.Server
	log *child.Log
}

type drill struct {
	*traffic
	t              *testing.T
	url, directory string
	input          *os.File // of the nodes
	nodes          [3]node
	stale          atomic.Pointer[string] // see staleWrite
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDrill(t *testing.T, kafka string) *drill {
	t.Helper()
	input, parent, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() { _, _ = input.Close(), parent.Close() })
	d := &drill{t: t, url: database.ForTest(t).URL(), directory: t.TempDir(), input: input, traffic: startTraffic(t, kafka)}
	must(t, os.WriteFile(filepath.Join(d.directory, connectFile), fmt.Appendf(nil, rules, kafka), 0o600))
	return d
}

// startNodes replaces the nodes that do not run.
func (d *drill) startNodes() {
	d.t.Helper()
	var started []node
	for i, old := range d.nodes {
		if old.Server != nil && old.Running() {
			continue
		}
		n := node{log: new(child.Log)}
		var err error
		n.Server, err = child.Start(child.Config{
			Command: launcher.Self(), Environment: []string{clusterVariable + "=" + d.url, directoryVariable + "=" + d.directory},
			Stdin: d.input, Log: n.log, Message: func(message string) {
				if strings.HasPrefix(message, staleWrite) {
					d.stale.Store(&message)
				}
			},
		})
		must(d.t, err)
		d.t.Cleanup(func() {
			if n.Kill(); d.t.Failed() {
				d.t.Logf("log of process %d:\n%s", n.Pid(), n.log)
			}
		})
		d.nodes[i], started = n, append(started, n)
	}
	for _, n := range started {
		must(d.t, n.Wait(d.t.Context()))
	}
}

// get decodes the answer of the first node, and returns its text or the error.
func (d *drill) get(path string, into any) string {
	response, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + d.nodes[0].Address() + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	_ = json.Unmarshal(body, into) // the caller waits for the right values
	return string(body)
}

// await waits for a condition. It stops the test at a wrong record.
func (d *drill) await(what string, holds func() bool) {
	d.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(tick) {
		held := holds()
		if failure := d.failure.Load(); failure != nil {
			d.t.Fatalf("%s: %v", what, *failure)
		}
		if held {
			return
		}
		if time.Now().After(end) {
			for _, path := range []string{"/v1/sources", "/v1/sinks", "/v1/cluster", "/v1/parked", "/v1/dead-letters"} {
				d.t.Log(path, d.get(path, nil))
			}
			d.t.Fatalf("timeout: %s; %v", what, d.traffic)
		}
	}
}

// awaitFlow waits until the consumer has all present records, and a later one of each key.
func (d *drill) awaitFlow(after string) {
	d.t.Helper()
	began, before, want := time.Now(), d.traffic.String(), d.produced.Load()+keys
	d.await("records flow after "+after, func() bool { return d.complete.Load() >= want })
	d.t.Logf("%s: %s; they flow after %v", after, before, time.Since(began).Round(time.Millisecond))
}

// recover waits until three nodes own log groups, and records flow.
func (d *drill) recover(from string) {
	d.t.Helper()
	d.startNodes()
	d.awaitFlow(from)
	d.await("three nodes own log groups after "+from, func() bool {
		var c answer.Cluster
		d.startNodes()
		d.get("/v1/cluster", &c)
		owners := 0
		for _, n := range c.Nodes {
			if n.State == answer.StateServing && n.Groups > 0 {
				owners++
			}
		}
		return owners == len(d.nodes)
	})
}

// awaitOpenRecords returns when the consumer has just got records, and Kafka has others for it to get.
func (d *drill) awaitOpenRecords() {
	d.t.Helper()
	before := d.consumed.Load()
	d.await("records are on their way", func() bool { now := d.consumed.Load(); return before < now && now < d.acknowledged.Load() })
}

// spring sets a trap, and returns the node that it has caught.
func (d *drill) spring(p trap) (caught node) {
	d.t.Helper()
	must(d.t, os.WriteFile(filepath.Join(d.directory, string(p)), nil, 0o600))
	d.await("a node reaches the trap "+string(p), func() bool {
		for _, caught = range d.nodes {
			if _, err := os.Stat(filepath.Join(d.directory, p.sprungBy(caught.Pid()))); err == nil {
				return true
			}
		}
		return false
	})
	return caught
}

// checkEnd compares the producer with the consumer, the source and the entities.
func (d *drill) checkEnd() {
	d.t.Helper()
	all := d.produced.Load()
	d.await("the consumer has all records", func() bool { return d.complete.Load() == all })
	d.await("the source has taken all records, and the sink has no lag", func() bool {
		var source connect.Source
		var sink connect.Sink
		d.get("/v1/sources/in", &source)
		d.get("/v1/sinks/out", &sink)
		return source.Taken == uint64(all) && source.Open == 0 && source.DeadLetters == 0 && sink.Next == uint64(all) && sink.Lag == 0
	})
	client := holdfast.Dial("http://" + d.nodes[0].Address()).With(d.t.Context())
	for index := range int64(keys) {
		got, err := total.Call(client, keyOf(index), holdfast.None)
		if want := int((all - index + keys - 1) / keys); err != nil || got != want {
			d.t.Errorf("entity %s: got the count %d and error %v, want %d", keyOf(index), got, err, want)
		}
	}
	d.await("no record follows", func() bool { return d.consumed.Load() == all })
	d.t.Log(d.traffic)
}
