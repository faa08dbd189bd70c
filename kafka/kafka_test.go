//go:build integration

package kafka_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: records pass sources and sinks whole, and a bad one stops only itself. Method: a whole server and a real Kafka.

type item struct {
	ID    string `json:"id"`
	Cents int    `json:"cents"`
}

const itemText = `{"id":"a","cents":5}`

func boxApp() *holdfast.App {
	boxes := holdfast.NewEntity[item]("box")
	return holdfast.NewApp("shop",
		holdfast.NewUpdate[item, holdfast.Void](boxes, "put").Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[item], i item) error {
			ctx.State = i
			return nil
		})),
		holdfast.Index(boxes, holdfast.NewView[int, string]("cheap"), 1, func(_ string, i item, rows *holdfast.Rows[int, string]) {
			if i.Cents == 1 {
				rows.Add("all", 0, i.ID)
			}
		}),
		holdfast.Index(boxes, holdfast.NewView[int, string]("dear"), 1, func(key string, i item, rows *holdfast.Rows[int, string]) {
			if i.Cents > 5 {
				rows.Add(key, 0, i.ID)
			}
		}))
}

type rig struct {
	*testing.T
	server, kafka string
	client        *kgo.Client
	proxy         *proxy           // the broker "flaky"
	log           *livetest.Buffer // warnings and errors
	wait          time.Duration    // of consume
}

func (r rig) ok(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// await repeats a request until its answer has a text. The request is a method, a path below /v1/, and maybe a body.
func (r rig) await(request, want string) {
	r.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	var got []byte
	if !livetest.Wait(func() bool {
		q, err := http.NewRequestWithContext(r.Context(), parts[0], "http://"+r.server+"/v1/"+parts[1], strings.NewReader(parts[2]))
		r.ok(err)
		response, err := http.DefaultClient.Do(q)
		r.ok(err)
		defer response.Body.Close()
		got, err = io.ReadAll(response.Body)
		return err == nil && response.StatusCode/100 == 2 && bytes.Contains(got, []byte(want))
	}) {
		r.Fatalf("%.200s: got %s, want %s", request, got, want)
	}
}

// create makes a topic with records. One without any is compacted, and takes only small records.
func (r rig) create(name string, records ...*kgo.Record) {
	var settings map[string]*string
	if records == nil {
		settings = map[string]*string{"cleanup.policy": new("compact"), "max.message.bytes": new("2000")}
	}
	_, err := kadm.NewClient(r.client).CreateTopic(r.Context(), 1, 1, settings, name)
	r.ok(err)
	for _, record := range records {
		record.Topic = name
	}
	r.ok(r.client.ProduceSync(r.Context(), records...).FirstErr())
}

func (r rig) consume(name string, count int) (all []*kgo.Record) {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.kafka), kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableClientMetrics())
	r.ok(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.Context(), r.wait)
	defer cancel()
	for len(all) < count {
		fetches := client.PollFetches(ctx)
		r.ok(fetches.Err())
		all = append(all, fetches.Records()...)
	}
	return all
}

func record(key, value string, headers ...string) *kgo.Record {
	r := kgo.KeyStringRecord(key, value)
	for pair := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	return r
}

// start starts a server, and a Kafka with some settings.
func start(t *testing.T, settings ...string) rig {
	k := kafkatest.Start(t, settings...)
	r, secret := rig{T: t, kafka: k.Address, proxy: startProxy(t, k.Address), log: new(livetest.Buffer), wait: time.Minute}, filepath.Join(t.TempDir(), "secret")
	r.ok(os.WriteFile(secret, []byte(kafkatest.Password), 0o600))
	c := server.Config{App: boxApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(r.log, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Brokers: []string{"main=kafka://" + k.Address, "flaky=kafka://" + r.proxy.address,
			"guest=secure://" + kafkatest.Guest + "@" + k.LoginAddress + "?password-file=" + secret}}
	kafka.Brokers()(&c)
	c.Drivers["secure"] = func(config broker.Config) (broker.Conn, error) {
		config.TLS = k.TLS
		return c.Drivers["kafka"](config)
	}
	s, err := server.New(c)
	r.ok(err)
	livetest.Serve(t, s)
	r.client, err = kgo.NewClient(kgo.SeedBrokers(k.Address), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<20))
	r.ok(err)
	t.Cleanup(r.client.Close)
	r.server = s.Addr()
	return r
}

func TestViewSinkWritesToABrokerWithoutATransactionLog(t *testing.T) {
	t.Parallel()
	r := start(t, "transaction.state.log.replication.factor=3")
	r.wait = 3 * time.Minute
	r.create("rows")
	r.await(`PUT sinks/rows {"from":"view/dear","to":"main/rows"}`, "")
	if first := r.consume("rows", 1)[0]; first.Attrs.IsTransactional() {
		t.Errorf("got %+v, want a record without a transaction", first)
	}
	r.awaitWarning("rows")
}

// awaitWarning waits until the log says that a sink is not fenced.
func (r rig) awaitWarning(sink string) {
	warning := regexp.MustCompile("sink " + sink + ": .*without fencing")
	livetest.Eventually(r, "a warning", func() bool { return warning.MatchString(r.log.String()) })
}

func TestServerWithKafka(t *testing.T) {
	t.Parallel()
	r := start(t)
	for name, run := range map[string]func(rig){
		"HandlerGetsTheData": rig.formats, "SinkKeepsRecordsWholeAndSkipsOne": rig.relay, "ViewSinkIsFenced": rig.views,
		"RelayedViewHasAKeyForEachRow": rig.relayedView, "LostConnectionsLeaveFencingOn": rig.flaky,
		"EmptyAndNullStayApart": rig.nulls, "LargeRecordHoldsOnlyItsPartition": rig.large, "LetterNamesTheRemedyForABinaryKey": rig.binaryKey,
		"BinaryKeyPassesATopic": rig.binaryKeys,
	} {
		t.Run(name, func(t *testing.T) {
			own := r
			own.T = t
			run(own)
		})
	}
}

func (r rig) formats() {
	r.create("formats", record("flawed", `{"specversion":"1.0","id":"e1","source":"/s","type":"t","tenantId":"x","data":`+itemText+"}"),
		record("java", itemText, "ce_specversion", "1.0", "ce_id", "1", "ce_source", "/s", "ce_type", "t", "ce_datacontenttype", "application/json"),
		record("framed", "\x00\x00\x00\x00\x01"+itemText))
	r.await(`PUT sources/formats {"from":"main/formats","to":"entity/box/put"}`, "")
	for _, key := range []string{"flawed", "java", "framed"} {
		r.await("GET entities/box/"+key, itemText)
	}
}

func (r rig) relay() {
	r.create("in", record("a", "1", "ce_subject", "other", "trace", "\xff"), &kgo.Record{Key: []byte("b")}, kgo.StringRecord("2"), record("c", "3"),
		record("large", strings.Repeat("x", 5000)), record("d", "5"))
	r.await(`PUT sources/in {"from":"main/in","to":"topic/t","tombstones":"deliver","whole":true}`, "")
	r.await("GET sources/in", `"taken":6`)
	for _, name := range []string{"once", "often"} {
		r.create(name)
		r.await(fmt.Sprintf(`PUT sinks/%s {"from":"topic/t","to":"main/%[1]s","exactly_once":%t}`, name, name == "once"), "")
		r.await("GET sinks/"+name, "refuses event 2: the record has no key: a compacted topic needs a key")
		r.await("POST sinks/"+name+"/skip", "")
		r.await("GET dead-letters", "main/"+name+" refuses event 2")
		r.await("GET sinks/"+name, "refuses event 4: a record is too large")
		r.await("POST sinks/"+name+"/resume", `"next":4`)
		r.await("POST sinks/"+name+`/seek {"to":"5"}`, "")
		all, got := r.consume(name, 4), ""
		for _, one := range all {
			got += fmt.Sprintf("%s=%s ", one.Key, one.Value)
		}
		if last := all[0].Headers[len(all[0].Headers)-1]; got != "a=1 b= c=3 d=5 " || all[1].Value != nil || last.Key+string(last.Value) != "trace\xff" {
			r.Errorf("%s: got %s, the second value %#v and the header %q, want a to d once, null and trace", name, got, all[1].Value, last)
		}
	}
}

// views also has a user who may only write, as sinks of release 0.3.0 could.
func (r rig) views() {
	_, err := kadm.NewClient(r.client).CreateACLs(r.Context(),
		kadm.NewACLs().Topics("guest").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:"+kafkatest.Guest).AllowHosts().Operations(kadm.OpWrite))
	r.ok(err)
	for _, name := range []string{"guest", "main"} {
		r.create(name)
		r.await(`POST entities/box/v/put {"cents":9,"id":"`+strings.Repeat("x", 5000)+`"}`, "")
		r.await(fmt.Sprintf(`PUT sinks/%s {"from":"view/dear","to":"%[1]s/%[1]s"}`, name), "")
		r.await("GET sinks/"+name, `refuses the row of box \"v\"`)
		for _, cents := range []string{"9", "0"} {
			r.await(`POST entities/box/v/put {"id":"small","cents":`+cents+"}", "")
			r.await("GET sinks/"+name, `"lag":0`)
		}
		all := r.consume(name, 3)
		if all[0].Attrs.IsTransactional() != (name == "main") || !slices.ContainsFunc(all, func(one *kgo.Record) bool { return bytes.Contains(one.Value, []byte("small")) }) {
			r.Errorf("%s: got %+v, want the corrected row, in a transaction unless that is denied", name, all[0])
		}
	}
	r.awaitWarning("guest")
	var c server.Config
	kafka.Brokers()(&c)
	conn, err := c.Drivers["kafka"](broker.Config{Addresses: []string{r.kafka}})
	r.ok(err)
	defer conn.Close()
	later, _, err := conn.OpenWriter(r.Context(), "main/main", "main", true)
	r.ok(err)
	defer later.Close()
	r.ok(later.Write(r.Context(), []broker.Record{{Key: []byte("k")}}, broker.Mark{Note: fmt.Sprint("view ", time.Now().UnixNano())}))
	r.await(`POST entities/box/v/put {"id":"late","cents":9}`, "")
	r.await("GET sinks/main", "paused, because sink main has written later")
	r.await("POST sinks/main/resume", "")
	r.await("GET sinks/main", `"lag":0`)
}

// relayedView has rows of one group. Compaction keeps a record for each key.
func (r rig) relayedView() {
	const rows = 11
	for n := range rows {
		r.await(fmt.Sprintf(`POST entities/box/cheap%d/put {"id":"a","cents":1}`, n), "")
	}
	r.create("relayed")
	r.await(`PUT sinks/cheap {"from":"view/cheap","to":"topic/cheap"}`, "")
	r.await(`PUT sinks/relayed {"from":"topic/cheap","to":"main/relayed","exactly_once":true}`, "")
	keys := map[string]bool{}
	for _, one := range r.consume("relayed", rows+1) {
		keys[string(one.Key)] = true
	}
	if len(keys) != rows+1 || !keys["complete"] {
		r.Errorf("got the keys %v, want %d rows and complete", keys, rows)
	}
}

func (r rig) flaky() {
	r.create("flaky")
	r.await(`PUT sinks/flaky {"from":"view/cheap","to":"flaky/flaky"}`, "")
	r.await("GET sinks/flaky", `"problem"`)
	r.proxy.mended.Store(true)
	if first := r.consume("flaky", 1)[0]; !first.Attrs.IsTransactional() {
		r.Errorf("got %+v, want a record in a transaction", first)
	}
}

func (r rig) nulls() {
	others := []kgo.RecordHeader{{Key: "h", Value: []byte{}}, {Key: "h"}, {Key: "ce_extension"}}
	var in []*kgo.Record
	for _, key := range [][]byte{{}, nil, []byte("k")} {
		for _, attribute := range []string{"ce_type", "ce_subject", "ce_partitionkey"} {
			in = append(in, &kgo.Record{Key: key, Value: []byte("1"), Headers: append(record("", "", attribute, "other").Headers, others...)})
		}
	}
	r.create("nulls", in...)
	r.create("copies", record("first", "1"))
	r.await(`PUT sources/nulls {"from":"main/nulls","to":"topic/nulls","whole":true}`, "")
	r.await(`PUT sinks/copies {"from":"topic/nulls","to":"main/copies","exactly_once":true}`, "")
	for n, out := range r.consume("copies", 1+len(in))[1:] {
		if got, want := fmt.Sprintf("%#v %#v", out.Key, out.Headers[len(out.Headers)-len(others):]), fmt.Sprintf("%#v %#v", in[n].Key, others); got != want {
			r.Errorf("record %d: got %s, want %s", n, got, want)
		}
	}
}

func (r rig) large() {
	_, err := kadm.NewClient(r.client).CreateTopic(r.Context(), 2, 1, map[string]*string{"max.message.bytes": new("8000000")}, "wide")
	r.ok(err)
	produce := func(partition int32, value string) {
		r.ok(r.client.ProduceSync(r.Context(), &kgo.Record{Topic: "wide", Partition: partition, Value: []byte(value)}).FirstErr())
	}
	for _, value := range []string{"before", strings.Repeat("x", 5<<20), "behind"} {
		produce(0, value)
	}
	r.await(`PUT sources/wide {"from":"main/wide","to":"topic/wide"}`, "")
	r.await("GET sources/wide", "offset 1 of partition 0 has")
	produce(1, "beside")
	r.await("GET sources/wide", `"taken":2`)
	r.await("GET sources/wide", "seek wide --partition 0 --to 2")
	r.await(`POST sources/wide/seek {"partition":0,"to":"2"}`, "")
	r.await("GET sources/wide", `"taken":3`)
}

func (r rig) binaryKey() {
	r.create("binary", record("\xff", itemText))
	r.await(`PUT sources/binary {"from":"main/binary","to":"entity/box/put"}`, "")
	r.await("GET sources/binary/letters", "--key hex")
}
