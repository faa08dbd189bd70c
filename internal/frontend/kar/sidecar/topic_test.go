package sidecar_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestActorsGetCloudEventsOfTheServer(t *testing.T) {
	const event = `{"data":7,"datacontenttype":"application/json","id":"1","source":"s","specversion":"1.0","type":"t"}`
	var seen sync.Map
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"on": func(c *call) any { seen.Store(string(c.body), true); return nil }}})
	p.ask("PUT", "/kar/v1/actor/A/a/events/whole", `{"path":"/on","topic":"t","offsetOldest":"true"}`)
	p.ask("PUT", "/kar/v1/actor/A/a/events/data", `{"path":"/on","topic":"t","offsetOldest":"true","contentType":"application/json"}`)
	response, err := http.Post("http://"+r.address+"/v1/topics/t", topic.TypeStructured, strings.NewReader(event))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	for _, arguments := range []string{"[" + event + "]", "[7]"} {
		livetest.Eventually(t, "the actor has "+arguments, func() bool { _, ok := seen.Load(arguments); return ok })
	}
}
