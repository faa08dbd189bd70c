package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// rigWithBroker returns a rig whose broker "main" has some topics.
func rigWithBroker(t *testing.T, c server.CloudstateConfig, topics ...string) (*rig, *brokertest.Memory) {
	t.Parallel()
	m := new(brokertest.Memory)
	for _, name := range topics {
		_, _ = m.CreateTopic(t.Context(), name, 1, 1) // never fails
	}
	return startRig(t, c, func(c *server.Config) {
		c.Brokers = []string{"main=kafka://127.0.0.1:1"} // the driver ignores the address
		c.Drivers = map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return m, nil }}
	}), m
}

func awaitRecords(t *testing.T, m *brokertest.Memory, name string, count int) []broker.Record {
	t.Helper()
	livetest.Eventually(t, fmt.Sprintf("topic %s has %d records", name, count), func() bool { return len(m.Records(name)) >= count })
	return m.Records(name)
}

func TestEventsFlowThroughTheTopicsOfABroker(t *testing.T) {
	r, m := rigWithBroker(t, server.CloudstateConfig{Broker: "main"}, "replies")
	produce := func(input proto.Message) {
		m.Append("commands", broker.Record{Value: model.Pack(input).Value, Headers: []msg.Header{{Name: "content-type", Value: "application/protobuf"},
			{Name: "ce_specversion", Value: "1.0"}, {Name: "ce_id", Value: "1"}, {Name: "ce_source", Value: "test"}, {Name: "ce_type", Value: string(proto.MessageName(input))}}})
	}
	eventing := map[string]string{model.Sourced + "/Process": `in {topic: "commands"} out {topic: "replies"}`}
	produce(sourced("a", "emit 1"))
	first := r.joinWith(eventing)
	awaitRecords(t, m, "replies", 1)
	first.stop()
	r.joinWith(eventing) // it subscribes again, which repeats nothing
	produce(sourced("a", "emit 2"))
	for n, got := range awaitRecords(t, m, "replies", 2) {
		if want := []string{"\n\x011", "\n\x0212"}; n > 1 || string(got.Value) != want[n] || string(got.Key) != "a" ||
			msg.HeaderOf(got.Headers, "ce_type") != "cloudstate.tck.model.Response" || msg.HeaderOf(got.Headers, "content-type") != "application/protobuf" {
			t.Errorf("record %d is %+v, want the replies %q as CloudEvents", n, got, want)
		}
	}
	wantIn(t, r.http(http.MethodGet, "/v1/sources"), `"name":"cloudstate.main.commands.default_`)
	wantIn(t, r.http(http.MethodGet, "/v1/topics/replies"), "no topic")
}

// setSink sets a sink from the log of model.Sourced to the topic with its name. It returns the response.
func (r *rig) setSink(name, start string) string {
	rule := fmt.Sprintf(`{"from":"events/default/event-sourced-tck-model","to":"main/%s","start":%q,"exactly_once":true}`, name, start)
	request, _ := http.NewRequest(http.MethodPut, "http://"+r.direct+"/v1/sinks/"+name, strings.NewReader(strings.Replace(rule, `"start":"",`, "", 1)))
	request.Close, request.Header = true, http.Header{"Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.Status + " " + string(body)
}

func TestSinkGetsOldAndNewEventsOfALog(t *testing.T) {
	r, m := rigWithBroker(t, server.CloudstateConfig{}, "first", "second", "again")
	want := func(name string, ids ...string) {
		t.Helper()
		records := awaitRecords(t, m, name, len(ids))
		slices.SortStableFunc(records, func(a, b broker.Record) int { return slices.Compare(a.Key, b.Key) })
		var got []string
		for _, r := range records {
			got = append(got, msg.HeaderOf(r.Headers, "ce_id"))
		}
		if !slices.Equal(got, ids) {
			t.Fatalf("topic %s has %q, want %q", name, got, ids)
		}
	}
	p := r.join(proxy.Config{})
	p.want("12", sourced("a", "emit 1", "emit 2"))
	p.want("1", sourced("b", "emit 1"))
	p.emit("other log")
	wantIn(t, r.setSink("first", "newest"), "409", "gets all its events")
	wantIn(t, r.setSink("first", ""), "20")
	want("first", "a/1", "a/2", "b/1")
	wantIn(t, r.setSink("second", ""), "409", "sink first has taken")
	wantIn(t, r.setSink("second", "newest"), "20")
	p.want("1", sourced("c", "emit 1"))
	want("first", "a/1", "a/2", "b/1", "c/1")
	want("second", "c/1")
	p.stop() // a sink needs no proxy
	r.http(http.MethodDelete, "/v1/sinks/first?force=true")
	r.http(http.MethodDelete, "/v1/sinks/second?force=true")
	wantIn(t, r.setSink("again", ""), "20")
	want("again", "a/1", "a/2", "b/1", "c/1")
}
