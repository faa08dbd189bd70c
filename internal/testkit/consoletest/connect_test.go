//go:build integration

package consoletest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/server"
)

// withBroker adds the broker main, whose topic pays has one good record and three bad ones.
func withBroker(c *server.Config) {
	memory, key := new(brokertest.Memory), []byte("side")
	memory.Append("pays", broker.Record{Key: key, Value: []byte("5")},
		broker.Record{Partition: 1, Key: []byte(hostile), Value: []byte(hostile), Headers: []msg.Header{{Name: hostile, Value: hostile}}},
		broker.Record{Partition: 1, Key: key, Value: []byte("\xff" + strings.Repeat("v", 3000))}, broker.Record{Partition: 1, Key: key, Null: true})
	memory.Append("paid", broker.Record{})
	c.Brokers = []string{"main=memory://127.0.0.1:1"}
	c.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return memory, nil }}
}

// connected sets the source pays and the sink paid.
func (s *site) connected() *site {
	for path, rule := range map[string]string{
		"sources/pays": `{"from":"main/pays","to":"entity/till/pay"}`, "sinks/paid": `{"from":"topic/paid","to":"main/paid"}`,
	} {
		s.read(s.browser.Do(must(http.NewRequest(http.MethodPut, s.url+"/v1/"+path, strings.NewReader(rule))))).has(`"name"`)
	}
	s.until("/v1/sources/pays", `"taken":1,"dead_letters":3`)
	return s
}

func TestEachActionOnASourceOrSinkHasItsEffect(t *testing.T) {
	t.Parallel()
	s := serve(t, withBroker)
	s.open("/ui/sources").has("There are no sources or sinks")
	s.connected().open("/ui/").has("1 source or sink needs you")
	s.open("/ui/stuck").lacks("Nothing is stuck").has("The source pays has 3 dead letters").
		follow("Show the source").has("has a lag of 0").has("Value" + hostile).has(`"\xffvvv`).has("(tombstone)")
	s.open("/ui/sources").has("from main/pays to entity/till/pay").follow("paid").has("at least once")
	const source, sink = "/ui/sources/pays", "/ui/sinks/paid"
	for _, c := range []struct{ page, button, fields, then, want string }{
		{source, "Discard…", "", source, "2 dead letters"},
		{source, "Send again…", "", "/v1/sources/pays/letters", `"id":4`},
		{source, "Send all again…", "", "/v1/sources/pays/letters", `"id":6`},
		{source, "Discard all…", "", "/ui/", "All is well"},
		{source, "Pause the source…", "", "/ui/stuck", "The source pays is paused"},
		{source, "Move the source…", "to=oldest&partition=0", source, "is paused, and has a lag of 1"},
		{source, "Resume the source…", "", "/ui/entities/till/side", "Cents: 10"},
		{sink, "Pause the sink…", "", "/ui/", "The sink paid is paused"},
		{sink, "Move the sink…", "to=newest", sink, "is paused"},
		{sink, "Resume the sink…", "", "/ui/", "All is well"},
	} {
		if v := s.open(c.page).press(c.button, c.fields).confirm(""); !strings.Contains(v.html, `class="notice note" id="outcome"`) {
			t.Fatalf("%s at %s: %.1000s", c.button, c.page, v.text())
		}
		s.until(c.then, c.want)
	}
	s.open(source).press("Move the source…", "to=oldest&partition=x").has(`partition is "x"`)
	s.open(source).press("Move the source…", "to=soon").confirm("").has("want oldest")
	s.open("/ui/sinks/nowhere").has("there is no sink")
}
