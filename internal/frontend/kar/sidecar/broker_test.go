package sidecar_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var onMain = server.KARConfig{Broker: "main"}

// withBroker makes a connection the broker "main".
func withBroker(conn broker.Conn) server.Option {
	return func(c *server.Config) {
		c.Brokers = []string{"main=kafka://127.0.0.1:1"} // the driver ignores the address
		c.Drivers = map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return conn, nil }}
	}
}

// listener has actors whose method "on" notes its arguments, and whose method "echo" publishes them to the topic "out".
type listener struct {
	*process
	mu   sync.Mutex
	seen map[string][]string
}

func (r *rig) listen() *listener {
	l := &listener{seen: map[string][]string{}}
	l.process = r.join(&app{methods: map[string]method{
		"on": func(c *call) any {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.seen[c.id] = append(l.seen[c.id], string(c.body))
			return nil
		},
		"echo": func(c *call) any {
			c.ask("POST", "/kar/v1/event/out/publish?session="+url.QueryEscape(c.session), string(c.body))
			return nil
		},
	}})
	return l
}

func (l *listener) must(status int, method, path, body string) string {
	l.t.Helper()
	r := l.ask(method, "/kar/v1/"+path, body)
	if r.status != status {
		l.t.Fatalf("%s %.60s: got %v, want %d", method, path, r, status)
	}
	return r.body
}

func (l *listener) subscribe(id, members string) {
	l.t.Helper()
	l.must(204, "PUT", "actor/A/"+id+"/events/s", `{"path":"/on",`+members+`}`)
}

func (l *listener) await(id string, want ...string) {
	l.t.Helper()
	var got []string
	livetest.Wait(func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		got = slices.Clone(l.seen[id])
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		l.t.Fatalf("actor %s got %q, want %q", id, got, want)
	}
}

// names returns the names of the sources or sinks.
func (r *rig) names(of string) (names []string) {
	r.t.Helper()
	response, err := client.Get("http://" + r.address + "/v1/" + of)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	var list map[string][]struct{ Name string }
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil || response.StatusCode != http.StatusOK {
		r.t.Fatalf("got status %d and error %v", response.StatusCode, err)
	}
	for _, one := range list[of] {
		names = append(names, one.Name)
	}
	return names
}

func TestPublicationsPassOnlyTheBroker(t *testing.T) {
	var away atomic.Bool
	m := &brokertest.Memory{Fail: func(_ context.Context, step string) error {
		if step == "write" && away.Load() {
			return errors.New("the broker is away")
		}
		return nil
	}}
	l := newRig(t, onMain, withBroker(m)).listen()
	m.Append("out", broker.Record{Value: []byte("0")})
	l.subscribe("json", `"topic":"out"`)
	l.subscribe("text", `"topic":"out","contentType":"text/plain"`)
	const event = `{"specversion":"1.0", "id":"1","source":"s","type":"t","data":7}`
	away.Store(true)
	l.must(200, "POST", "event/out/publish", event)
	l.invoke("a", "echo", "[2]")
	m.Append("out", broker.Record{Key: []byte("k"), Value: []byte("1"), Headers: []msg.Header{{Name: "ce_id", Value: "x"}}}, broker.Record{Null: true})
	l.await("json", "[1]", `[""]`)
	away.Store(false)
	l.await("json", "[1]", `[""]`, "["+event+"]", "[[2]]")
	l.await("text", `["1"]`, `[""]`, fmt.Sprintf("[%q]", event), `["[2]"]`)
	if got := m.Records("out")[3:]; len(got) != 2 || string(got[0].Value) != event || len(got[0].Key)+len(got[0].Headers)+len(got[1].Key)+len(got[1].Headers) > 0 {
		t.Errorf("got the records %+v, want two bodies without keys and headers", got)
	}
}

func TestConfigEntriesReachTheBroker(t *testing.T) {
	m := new(brokertest.Memory)
	l := newRig(t, onMain, withBroker(m)).listen()

	l.must(201, "PUT", "event/t", `{"configEntries":{"retention.ms":"900000","retention.bytes":1073741824000,"preallocate":true,"segment.ms":null}}`)
	if got, want := fmt.Sprint(m.Settings("t")), "[{preallocate true} {retention.bytes 1073741824000} {retention.ms 900000}]"; got != want {
		t.Errorf("got the settings %s, want %s", got, want)
	}
}

func TestTopicThatIsCreatedAgainWorksAgain(t *testing.T) {
	m := new(brokertest.Memory)
	r := newRig(t, onMain, withBroker(m))
	l, name := r.listen(), strings.Repeat("t", 249)
	l.subscribe("a", `"topic":"`+name+`"`) // before the topic exists
	var want []string
	for round := range 3 {
		if got := l.must(400, "POST", "event/"+name+"/publish", "0"); !strings.Contains(got, "create it") {
			t.Errorf("got %q, want advice", got)
		}
		l.must(201, "PUT", "event/"+name, []string{"", `{"numPartitions":2,"replicationFactor":1}`, `{"numPartitions":3,"configEntries":{"a":"b"}}`}[round])
		l.must(200, "POST", "event/"+name+"/publish", fmt.Sprint(round))
		l.must(200, "PUT", "event/"+name, "")
		want = append(want, fmt.Sprintf("[%d]", round))
		l.await("a", want...)
		if b, err := m.Bounds(t.Context(), name, time.Time{}); len(b.End) != round+1 || len(m.Records(name)) != 1 {
			t.Errorf("round %d: got the bounds %+v and error %v, want %d partitions and one record", round, b, err, round+1)
		}
		livetest.Eventually(t, "the sink is listed", func() bool { return len(r.names("sinks")) == 1 })
		l.must(200, "DELETE", "event/"+name, "")
	}
	if sources, sinks := r.names("sources"), r.names("sinks"); len(sources) != 1 || !strings.HasPrefix(sources[0], "kar.main.ttt") || len(sinks) > 0 {
		t.Errorf("got the sources %v and the sinks %v, want one and none", sources, sinks)
	}
	l.must(200, "DELETE", "actor/A/a/events/s", "")
	livetest.Eventually(t, "a topic without subscribers takes its source along", func() bool {
		l.must(200, "DELETE", "event/"+name, "")
		return len(r.names("sources")) == 0
	})
}

func TestSubscriptionsOutliveTheChoiceOfABroker(t *testing.T) {
	m := new(brokertest.Memory)
	r := newRig(t, server.KARConfig{}, withBroker(m))
	l := r.listen()
	l.subscribe("a", `"topic":"t"`)
	l.must(200, "POST", "event/t/publish", "1")
	l.await("a", "[1]")
	m.Append("t", broker.Record{Value: []byte("0")}, broker.Record{Value: []byte("9"), Time: msg.TimeOf(time.Now().Add(time.Hour))}) // before and after the start
	m.Append("old", broker.Record{Value: []byte("0")})
	r.kar = onMain
	r.restart()
	l.await("a", "[1]", "[9]")
	l.must(200, "POST", "event/t/publish", "2")
	l.await("a", "[1]", "[9]", "[2]")
	l.subscribe("b", `"topic":"old","offsetOldest":"true"`)
	l.await("b", "[0]")
	r.kar.Broker = ""
	r.restart()
	l.must(200, "POST", "event/t/publish", "3")
	l.await("a", "[1]", "[9]", "[2]", "[3]")
	if got := m.Records("t"); len(got) != 3 {
		t.Errorf("got the records %+v, want only one publication among them", got)
	}
}

type withoutAdministration struct{ brokertest.Memory }

func (*withoutAdministration) Traits() broker.Traits { return broker.Traits{} }

func TestMistakesWithABrokerAreRefused(t *testing.T) {
	for name, want := range map[string]string{"other": "add --broker other=URL", "main": "name a Kafka", "kafka://u:secret@a:1": "is no name"} {
		c := server.Config{WithoutApp: true, DataDir: t.TempDir(), Frontends: []server.Frontend{server.KAR(server.KARConfig{Broker: name})}}
		withBroker(new(withoutAdministration))(&c)
		if _, err := server.New(c); !errors.Is(err, server.ErrInvalid) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got the error %v, want %q", name, err, want)
		}
	}
	l := newRig(t, onMain, withBroker(new(brokertest.Memory))).listen()
	l.must(400, "PUT", "event/a%20b", "")
	l.must(400, "PUT", "actor/A/a/events/s", `{"path":"/on","topic":"a/b"}`)
	l.must(400, "PUT", "event/t", `{"numPartitions":"2"}`)
	l.must(400, "PUT", "event/t", `{"replicationFactor":40000}`)
	l.must(201, "PUT", "event/t", "")
	l.must(413, "POST", "event/t/publish", strings.Repeat("x", 1_000_001))
}

func TestHeldServerChangesNoTopicOfTheBroker(t *testing.T) {
	m := new(brokertest.Memory)
	r := newRig(t, onMain, withBroker(m))
	l := r.listen()
	l.must(201, "PUT", "event/kept", "")
	r.stop()
	if err := backup.WriteMark(r.dir, msg.TimeOf(time.Now()), true); err != nil {
		t.Fatal(err)
	}
	r.start(r.address)

	l.must(503, "DELETE", "event/kept", "")
	l.must(503, "PUT", "event/new", "")
	if kept, made := m.CheckWritable(t.Context(), "kept"), m.CheckWritable(t.Context(), "new"); kept != nil || !errors.Is(made, broker.ErrNoTopic) {
		t.Errorf("got %v for the old topic and %v for the new one, want only the old one", kept, made)
	}

	response, err := client.Post("http://"+r.address+"/v1/activate", "application/json", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	l.must(200, "DELETE", "event/kept", "")
	r.restart()
	l.must(201, "PUT", "event/new", "")
}
