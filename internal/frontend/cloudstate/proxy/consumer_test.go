package proxy_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/logmodel"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// joinWith starts a proxy whose user function has only the given eventing, by "service/method".
func (r *rig) joinWith(eventing map[string]string) *process {
	return startProxy(r.t, r.address, r.consuming(eventing), proxy.Config{})
}

// consuming returns the user function for joinWith.
func (r *rig) consuming(eventing map[string]string) *function {
	f := newFunction(r.t)
	on(f, func(_ context.Context, s *wire.EntitySpec) (err error) {
		var set descriptorpb.FileDescriptorSet
		if err := proto.Unmarshal(s.Proto, &set); err != nil {
			return err
		}
		for _, file := range set.File {
			for _, service := range file.Service {
				for _, m := range service.Method {
					m.Options = new(descriptorpb.MethodOptions)
					proto.SetExtension(m.Options, wire.E_Eventing, parsed(new(wire.Eventing), eventing[file.GetPackage()+"."+service.GetName()+"/"+m.GetName()]))
				}
			}
		}
		s.Proto, err = proto.Marshal(&set)
		return err
	})
	return f
}

// emit stores an event whose consumer appends each text to the entity of model.Sourced with the same id.
func (p *process) emit(id string, texts ...string) {
	event := new(logmodel.EventTwo)
	for _, text := range texts {
		event.Step = append(event.Step, &logmodel.ProcessStep{Step: &logmodel.ProcessStep_Forward{Forward: &logmodel.Forward{Message: to(id, text)}}})
	}
	if _, err := p.invoke(p.t.Context(), model.LogOne, "EmitEvent", nil, &logmodel.EmitEventRequest{Id: id, Event: &logmodel.EmitEventRequest_EventTwo{EventTwo: event}}); err != nil {
		p.t.Fatal(err)
	}
}

func TestNewConsumerGetsOldEventsOnce(t *testing.T) {
	r := newRig(t)
	old := r.joinWith(nil)
	old.emit("a", "1", "2")
	old.emit("a", strings.Repeat("x", 3<<20))
	old.emit("a", "3")
	old.emit("b", "1")
	old.stop()
	p := r.join(proxy.Config{})
	p.await("a", "123")
	p.await("b", "1")
	livetest.Eventually(t, "the large event is a dead letter", func() bool {
		return strings.Contains(r.http(http.MethodGet, "/v1/dead-letters"), "too large for a consumer")
	})
	r.join(proxy.Config{}).emit("a", "4")
	p.await("a", "1234")
}

func TestFailuresOfAConsumerRepeatNoChange(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	var responses, replies atomic.Int32
	on(p.f, func(_ context.Context, m proto.Message) error {
		switch m := m.(type) {
		case *wire.ActionResponse:
			if n := responses.Add(1); n == 2 {
				parsed(m, "failure {}")
			} else if n == 4 {
				p.f.switchTo(p.f.direct)
			}
		case *wire.EventSourcedStreamOut:
			if events := m.GetReply().GetEvents(); len(events) > 0 && strings.HasSuffix(events[0].TypeUrl, "Persisted") && replies.Add(1) == 2 {
				m.GetReply().ClientAction = parsed(new(wire.ClientAction), "failure {restart: true}")
			}
		}
		return nil
	})
	p.emit("a", "1", "2")
	p.emit("a", "3")
	p.await("a", "123")
}

func (r *rig) publish(name string, m proto.Message) {
	request, _ := http.NewRequest(http.MethodPost, "http://"+r.direct+"/v1/topics/"+name, strings.NewReader(string(model.Pack(m).Value)))
	request.Close, request.Header = true, http.Header{"Content-Type": {"application/protobuf"},
		"Ce-Specversion": {"1.0"}, "Ce-Id": {"1"}, "Ce-Source": {"test"}, "Ce-Type": {string(proto.MessageName(m))}}
	if response, err := http.DefaultClient.Do(request); err != nil || response.StatusCode != http.StatusNoContent {
		r.t.Fatalf("got %v and error %v, want status 204", response, err)
	}
}

func TestEventsFlowThroughTopics(t *testing.T) {
	r := newRig(t)
	r.publish("entities", sourced("a", "emit 1"))
	p := r.joinWith(map[string]string{
		model.Sourced + "/Process":     `in {topic: "entities"}`,
		model.Action + "/ProcessUnary": `in {topic: "actions"} out {topic: "replies"}`,
	})
	r.publish("entities", new(logmodel.EventOne))
	r.publish("entities", sourced("a", "emit 2"))
	p.await("a", "12")
	if !p.hasMetric("action_skipped_events_total", 1) {
		t.Error("the event without a method is not counted")
	}
	livetest.Eventually(t, "it is a dead letter", func() bool {
		return strings.Contains(r.http(http.MethodGet, "/v1/dead-letters"), "has no method for the type")
	})
	forward := parsed(new(actionmodel.Request), fmt.Sprintf("groups {steps {forward {id: %q}}}", to("b", "x")))
	p.want("x", forward)
	r.publish("actions", forward)
	events := func() string { return r.http(http.MethodGet, "/v1/topics/replies/events") }
	livetest.Eventually(t, "both replies are published", func() bool { return strings.Contains(events(), `"next":2`) })
	wantIn(t, events(), `"CgF4"`, `"CgJ4eA=="`, `"subject":"b"`, `"type":"cloudstate.tck.model.Response"`)
}
