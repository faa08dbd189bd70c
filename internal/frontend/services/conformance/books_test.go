//go:build integration

package conformance

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/outbox"
)

const roundItems = 20 // of each trigger

var triggerNames = []string{"kafka", "outbox", "topic"}

// feeder gives each item to Kafka, an outbox and a topic. Its key is the name of that trigger.
type feeder struct {
	*user
	kafka    *kgo.Client
	postgres *pgx.Conn
	sent     int // numbered items
}

// Goal: each item of Kafka, an outbox, a topic and a schedule takes effect once and in order, or is a dead letter, without an
// operator. Method: a handler in TypeScript allows three attempts. Its service is down for more than that, and all four
// processes are killed. A workflow gets two items for each key.
func TestDrillOfTheBooks(t *testing.T) {
	s := newStage(t, typeScript)
	broker := kafkatest.Start(t)
	postgres := database.ForTest(t)
	u := s.single(t, "--broker", "kafka=kafka://"+broker.Address, "--broker", "outbox="+postgres.URL()+"?keepalives_idle=30")
	service := s.addService(t, typeScript)
	u.register(service.address)
	f := newFeeder(u, broker.Address, postgres.URL())
	f.connect("items", "service/Frail/run")
	f.connect("flows", "service/Flow/run")
	f.sendRound()
	f.awaitInvocations("completed", len(triggerNames)*roundItems)

	service.kill()
	f.sendRound()
	f.sendToAll("items", "no JSON")
	f.sendToAll("flows", "[]")
	f.sendToAll("flows", "[]")
	u.command("schedules", "put", "service/Frail/schedule/run", "once", `[["append","a",1]]`, "--after", "1s")
	f.awaitInvocations("active", len(triggerNames)*(roundItems+1)+1)
	f.await("v1/waiting?kind=invocation", `"attempt":([5-9]|\d\d)`)
	f.await("v1/overview", `"type":"retrying"`)

	f.sendRound()
	u.server.kill()
	postgres.Kill()
	broker.Restart(t)
	check(t, postgres.Start(t.Context()))
	u.server.start(t)
	u.awaitReady()
	service.start(t)
	f.checkBooks()
}

func newFeeder(u *user, kafkaAddress, databaseURL string) *feeder {
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafkaAddress))
	check(u.T, err)
	u.Cleanup(producer.Close)
	conn, err := pgx.Connect(u.Context(), databaseURL)
	check(u.T, err)
	u.Cleanup(func() { _ = conn.Close(u.Context()) }) // its server was killed
	_, err = conn.Exec(u.Context(), outbox.Schema)
	check(u.T, err)
	return &feeder{user: u, kafka: producer, postgres: conn}
}

func (f *feeder) connect(topic, target string) {
	_, err := kadm.NewClient(f.kafka).CreateTopic(f.Context(), 2, 1, nil, topic)
	check(f.T, err)
	f.command("source", "set", "kafka-"+topic, "--from", "kafka/"+topic, "--to", target)
	f.command("source", "set", "outbox-"+topic, "--from", "outbox/"+topic, "--to", target)
	f.command("topic", "subscribe", topic, "all", "--to", target)
}

func (f *feeder) sendRound() {
	for range roundItems {
		f.sent++
		f.sendToAll("items", fmt.Sprintf(`[["append","a",%d]]`, f.sent))
	}
}

func (f *feeder) sendToAll(topic, value string) {
	record := &kgo.Record{Topic: topic, Key: []byte("kafka"), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "content-type", Value: []byte("x/y")}}}
	check(f.T, f.kafka.ProduceSync(f.Context(), record).FirstErr())
	_, err := f.postgres.Exec(f.Context(), "INSERT INTO holdfast_outbox (topic, key, value) VALUES ($1, 'outbox', $2)", topic, value)
	check(f.T, err)
	event := fmt.Sprintf(`{"specversion":"1.0","id":"%d","source":"/","type":"item","subject":"topic","data_base64":%q}`,
		f.sent, base64.StdEncoding.EncodeToString([]byte(value)))
	if got := f.with("Content-Type", "application/cloudevents+json").admin("POST", "v1/topics/"+topic, event); got.status >= 300 {
		f.Fatalf("publish: got %d %s", got.status, got.body)
	}
}

func (f *feeder) await(path, want string) {
	f.Helper()
	var got string
	if !livetest.Wait(func() bool {
		got = f.admin("GET", path, "").body
		return regexp.MustCompile(want).MatchString(got)
	}) {
		f.Fatalf("%s: got %.2000s, want %s", path, got, want)
	}
}

func (f *feeder) awaitInvocations(status string, count int) {
	f.Helper()
	f.await("v1/workflows?name=invocation&limit=1&is="+status, fmt.Sprintf(`"total":%d,`, count))
}

func (f *feeder) checkBooks() {
	f.awaitInvocations("completed", len(triggerNames)*(f.sent+1)+1)
	f.awaitInvocations("active", 0)
	f.awaitInvocations("failed", 0)
	for _, name := range []string{"kafka", "outbox"} {
		f.await("v1/sources/"+name+"-items", fmt.Sprintf(`"lag":0,"open":0,"taken":%d,"dead_letters":1,`, f.sent))
		f.await("v1/sources/"+name+"-flows", `"lag":0,"open":0,"taken":1,"dead_letters":1,`)
	}
	if letters := f.admin("GET", "v1/dead-letters", "").body; strings.Count(letters, `"reason"`) != 2 {
		f.Errorf("got %s, want one dead letter of each topic", letters)
	}
	for _, name := range triggerNames {
		f.call("Frail/"+name+"/run", `[["get","a"]]`, `[[`+repeat(f.sent, "#")+`]]`)
	}
	f.call("Frail/schedule/run", `[["get","a"]]`, `[[1]]`)
}
