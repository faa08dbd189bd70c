package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// connected is a server that conceals errors, with the broker main in memory.
type connected struct {
	*testing.T
	address, audit string
	broker         brokertest.Memory
	away, silent   atomic.Bool // the broker fails, or does not answer, when it is asked for offsets
}

func serveConnected(t *testing.T) *connected {
	c := &connected{T: t, audit: filepath.Join(t.TempDir(), "audit")}
	c.broker.Fail = func(ctx context.Context, step string) error {
		if step == "bounds" && c.silent.Load() {
			<-ctx.Done()
		} else if step == "bounds" && c.away.Load() {
			return errors.New("connection refused")
		}
		return ctx.Err()
	}
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("counter"), "add")
	config := server.Config{
		App:     holdfast.NewApp("shop", add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State += n; return 0, nil })),
		DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler), VerboseErrors: new(false),
		Brokers: []string{"main=memory://127.0.0.1:1"},
		Drivers: map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return &c.broker, nil }},
	}
	config.Access.AuditLog = c.audit
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	c.address = s.Addr()
	return c
}

// expect runs a command once.
func (c *connected) expect(command, want string) {
	c.Helper()
	if got := runAt(c.T, c.address, "", strings.Fields(command)...); !regexp.MustCompile(want).MatchString(got.stdout + got.stderr) {
		c.Fatalf("%s: got %+v, want %s", command, got, want)
	}
}

// await repeats a command that changes nothing.
func (c *connected) await(command, want string) {
	c.Helper()
	if !livetest.Wait(func() bool {
		return regexp.MustCompile(want).MatchString(runAt(c.T, c.address, "", strings.Fields(command)...).stdout)
	}) {
		c.expect(command, want)
	}
}

// request matches the status and the body of an answer.
func (c *connected) request(method, path, body, want string) {
	c.Helper()
	request, _ := http.NewRequestWithContext(c.Context(), method, "http://"+c.address+path, strings.NewReader(body))
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if got := response.Status + " " + string(text); !regexp.MustCompile("(?s)" + want).MatchString(got) {
		c.Errorf("%s %s %s: got %.500s, want %s", method, path, body, got, want)
	}
}

// Goal: an operator can set and move a source, find its dead letters from the known commands, and get their
// bytes. Method: the commands against a whole server.
func TestOperatorManagesSources(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	const poison = "\x1b[2J\xff\r\n\x00"
	c.broker.Append("adds", broker.Record{Key: []byte("a"), Value: []byte("1")}, broker.Record{Partition: 1, Key: []byte("b"), Value: []byte("2")},
		broker.Record{Key: []byte("a"), Value: []byte(poison)})
	c.expect("sources", "there are no sources")
	c.expect("source list --json", `^\{"sources":\[\]\}\n$`)
	c.expect("source set adds --from main/adds", "--to is missing")
	c.expect("source set adds --from other/adds --to topic/a", `no broker "other"`)
	c.expect("source set adds --from main/adds --to entity/counter/ad", `holdfast kinds lists.*did you mean entity/counter/add\?`)
	c.expect("source set adds --from main/adds --to topics/a", `did you mean topic/a\?`)
	c.expect("source set adds --from mian/adds --to topic/a", `did you mean main\?`)
	c.expect("sink set adds --from topic/a --to mian/adds", `did you mean main\?`)
	c.expect("parked resume countr a", `is not parked; did you mean counter\?`)
	c.expect("source set adds --from main/adds --to entity/counter/add", `from +main/adds\nto +entity/counter/add\n`)
	c.await("source list", `adds +main/adds +entity/counter/add +0 +2 +1 +running`)
	c.broker.Append("adds", broker.Record{Key: []byte("a"), Null: true})
	c.await("overview", `source adds +2 +running`)
	c.expect("dead-letters", `source adds has dead letters of its own \(2\): holdfast source letters adds`)
	c.expect("source letters adds", `\n1 .* a +"\\x1b\[2J\\xff\\r\\n\\x00" .*\n2 .*\(tombstone\)`)
	c.expect("source letters adds 2", `(?s)offset +2\nkey +a\nvalue +\(tombstone\)`)
	c.expect("source show Adds", `did you mean adds\?`)
	c.expect("source letters adds 3", "not_found: source adds has no dead letter 3")
	if got := runAt(t, c.address, "", "source", "letters", "adds", "1", "--value"); got != (outcome{0, poison, ""}) {
		t.Errorf("got %+v, want the bytes of the record", got)
	}
	c.expect("source delete adds", "conflict: .* 2 dead letters")
	c.expect("source redeliver adds", "either an ID or --all")
	c.expect("source discard adds 0", `ID is "0"`)
	c.expect("source redeliver adds 2", "^1 redelivered")
	c.expect("source discard adds 1 --json", `^\{"count":1\}`)
	c.expect("source set adds --from main/adds --to entity/counter/add --tombstones skip", `tombstones +skip`)
	c.expect("source redeliver adds --all", "^1 redelivered")
	c.expect("source letters adds", "has no dead letters")

	c.expect("source pause adds", `(?s)state +paused.*\n0 +3 +3\n1 +1 +1\n`)
	c.expect("source seek adds --to 0", "has 2 partitions")
	c.expect("source seek adds --to 0 --partition 1", `BEFORE +NOW +END\n0 +3 +3 +3\n1 +1 +0 +1\n`)
	c.request("GET", "/metrics", "", `source_dead_letters\{source="adds"\} 0.*lag_records\{source="adds"\} 1.*paused\{source="adds"\} 1.*problem\{source="adds"\} 0.*records_total\{source="adds"\} 2`)
	c.expect("source resume adds --json", `"name":"adds"`)
	c.await("get counter b", `"state": 4`)
	c.expect("source seek adds --to newest --json", `^\{"after":\{"name":"adds".*"before":\{"name":"adds"`)
	c.expect("source delete adds --force --json", `"deleted":true`)
	c.expect("source show adds", `there is no source "adds"`)
	if audit, _ := os.ReadFile(c.audit); !strings.Contains(string(audit), "/v1/sources/adds/seek") {
		t.Errorf("the audit log lacks the seek: %s", audit)
	}
}

func TestFailureOfABrokerReachesTheOperator(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	c.broker.Append("sales", broker.Record{Value: []byte("1")})
	c.expect("source set sales --from main/sails --to topic/sales", "not_found: broker main")
	c.expect("source set sales --from main/sales --to topic/sales", "running")
	c.await("source show sales", `taken +1`)
	c.away.Store(true)
	c.expect("source seek sales --to oldest", "broker_failed: broker main: connection refused\nhint: check the broker")
	c.request("PUT", "/v1/sources/other", `{"from":"main/sales","to":"topic/a"}`, `^503 .*"broker_failed".*connection refused`)
	c.expect("sources", `\? +1 +0 +broker main: connection refused`)
	c.silent.Store(true)
	c.request("GET", "/metrics", "", `source_dead_letters\{source="sales"\} 0\n# HELP holdfast_source_open.*problem\{source="sales"\} 1.*records_total\{source="sales"\} 1`)
}

func TestRoutesOfSourcesRefuseBadRequests(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	for _, r := range [][4]string{
		{"PUT", "/v1/sources/a", `{"from":"main/a","to":"topic/a","tombstone":"skip"}`, `^400 .*unknown field \\"tombstone`},
		{"PUT", "/v1/sources/a", "", "^400 .*no JSON object"},
		{"PUT", "/v1/sources/a", "{} {}", "^400 "},
		{"PUT", "/v1/sources/a%2Fb", "{}", "^400 .*invalid name"},
		{"POST", "/v1/sources/a/seek", `{"to":"soon"}`, "^400 .*want oldest"},
		{"DELETE", "/v1/sources/a?force=yes", "", "^400 .*want true or false"},
		{"DELETE", "/v1/sources/a/letters/0", "", "^400 .*want a number from 1"},
		{"DELETE", "/v1/sources/a/letters/", "", "^400 .*want a number from 1"},
		{"DELETE", "/v1/sources/a/letters", "", "^405 "},
		{"GET", "/v1/sources/a/letters?after=-1", "", "^400 .*want the id"},
		{"GET", "/v1/sources/a/letters", "", "^404 .*there is no source"},
		{"GET", "/v1/sources/a/b/c/d/e/f", "", "^404 .*nothing is served"},
	} {
		c.request(r[0], r[1], r[2], r[3])
	}
}

func TestOperatorManagesSinks(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	publish := func(id string) {
		request, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+c.address+"/v1/topics/paid",
			strings.NewReader(`{"specversion":"1.0","source":"till","type":"paid","id":"`+id+`"}`))
		request.Header.Set("Content-Type", "application/cloudevents+json")
		request.Close = true
		if response, err := http.DefaultClient.Do(request); err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusNoContent {
			t.Fatalf("publish: %v, %v", response, err)
		}
	}
	c.expect("sinks", "there are no sinks")
	c.expect("sink set paid --from topic/paid --to main/paid", "not_found: broker main")
	c.broker.Append("paid", broker.Record{})
	c.expect("sink set paid --from topic/paid --to main/paid --exactly-once", `exactly once +true\nstate +running`)
	c.expect("sinks pause payd", `did you mean paid\?`)
	c.expect("sink pause paid", `state +paused`)
	publish("a")
	publish("b")
	c.expect("sink list", `paid +topic/paid +main/paid +2 +paused`)
	c.expect("overview", `sink paid +0 +paused`)
	c.request("GET", "/metrics", "", `sink_lag_events\{sink="paid"\} 2.*sink_paused\{sink="paid"\} 1.*sink_problem\{sink="paid"\} 0`)
	c.expect("sink delete paid", "conflict: sink paid has not written 2 events")
	c.expect("sink seek paid --to 1", `BEFORE +NOW +LAG\n0 +1 +1\n`)
	c.expect("sink resume paid --json", `"name":"paid"`)
	c.await("sink show paid", `lag +0\nnext +2`)
	c.request("GET", "/v1/sinks/paid/letters", "", "^404 .*nothing is served")
	c.expect("sink delete paid", "^$")
	c.expect("sink list --json", `^\{"sinks":\[\]\}`)
}
