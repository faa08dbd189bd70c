//go:build integration

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a sink with transactions writes each event once and in order, and another one at least once with
// stable ids. Method: a client publishes to a small topic, and pauses and resumes its two sinks, in a simulated
// node or cluster with all faults. The broker fails at each step, also after it has the records.

const sunkEvents = 24

// brokerFailuresMax ends the broker's faults, as the world ends its own. Their pauses fit into its bound of 15 minutes.
const brokerFailuresMax = 30

type sinkWorld struct {
	simulation
	broker brokertest.Memory
	random *rand.Rand
	failed int
}

func (s *sinkWorld) fail(context.Context, string) error {
	if s.random.IntN(6) == 0 && s.failed < brokerFailuresMax {
		s.failed++
		return errors.New("the broker is away")
	}
	return nil
}

func (s *sinkWorld) publish(c *world.Client) {
	c.Stays = true
	set := func() { // again and again, which changes nothing
		for _, rule := range []connect.SinkRule{{From: "topic/t", To: "main/once", ExactlyOnce: true}, {From: "topic/t", To: "main/often"}} {
			m, r := connect.SinkMessage(rule.To[len("main/"):], rule), new(topic.SinkRequest)
			if err := codec.Decode("SinkRequest", m.Payload.Body, r); err != nil {
				s.world.Fail("%v", err)
			}
			s.call(c, m.Handler, r)
		}
	}
	for n := 0; n < sunkEvents; {
		set()
		var b topic.Batch
		for range min(1+s.random.IntN(4), sunkEvents-n) {
			b.Events, n = append(b.Events, topic.Event{Body: fmt.Append(nil, n)}), n+1
		}
		s.call(c, topic.HandlerBatch, &b)
		if s.random.IntN(3) == 0 {
			s.call(c, topic.HandlerSinkPause, &topic.SinkRequest{Name: "once"})
			s.call(c, topic.HandlerSinkResume, &topic.SinkRequest{Name: "once"})
		}
	}
}

// written returns the records of a topic, each as its id and its value.
func (s *sinkWorld) written(name string) (list []string) {
	for _, r := range s.broker.Records(name) {
		list = append(list, withoutHash(header(&r, "ce_id"))+" "+string(r.Value))
	}
	return list
}

func header(r *broker.Record, name string) string {
	return (&topic.Event{Attributes: r.Headers}).Attribute(name)
}

func (s *sinkWorld) check(state world.State) error {
	var often []string
	for _, record := range s.written("often") {
		if !slices.Contains(often, record) {
			often = append(often, record)
		}
	}
	for _, got := range [][]string{s.written("once"), often} {
		var want []string
		for n := 0; n < sunkEvents && len(got) > 0; n++ {
			want = append(want, fmt.Sprintf("%.16s-%d %[2]d", got[0], n))
		}
		if len(got) == 0 || !slices.Equal(got, want) {
			return fmt.Errorf("the broker has %v, want each event once, in order", got)
		}
	}
	kept, listed := state.Entity(topic.Kind, "t").Fields.Len("l"), state.Entity(`\connections`, "all").Fields.Len("sinks")
	if kept != simulatedKept || listed != 2 {
		return fmt.Errorf("got %d events in the topic and %d sinks in the directory, want %d and 2", kept, listed, simulatedKept)
	}
	return nil
}

func runSinkWorld(seed uint64) (*sinkWorld, world.Result) {
	s := &sinkWorld{random: rand.New(rand.NewPCG(seed, 0))}
	s.broker.Fail = s.fail
	for _, name := range []string{"once", "often"} {
		_, _ = s.broker.CreateTopic(context.Background(), name, 1, 1) // never fails
	}
	newProgram := func(int) program.Program {
		topics := topic.New(topic.Config{Brokers: map[string]broker.Conn{"main": &s.broker}, EventsKept: simulatedKept, EventsMax: 8})
		return program.Join(topics, connect.New(connect.Config{}))
	}
	c := world.Config{Seed: seed, Rates: fault.All(), Program: newProgram(0), NewProgram: newProgram, Calm: time.Minute, Patience: time.Hour}
	if seed%4 == 3 {
		c.Nodes = 3
	}
	s.world = world.New(c)
	s.world.Go("publisher", s.publish)
	s.world.Eventually("the broker has each event", s.check)
	return s, s.world.Run()
}

func TestSinksInWorlds(t *testing.T) {
	refused, crashes, repeats := 0, 0, 0
	for seed := range uint64(fulltest.Count(12, 96)) {
		s, r := runSinkWorld(seed)
		if r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		refused, crashes, repeats = refused+s.refused, crashes+r.Crashes, repeats+len(s.written("often"))-sunkEvents
	}
	if refused == 0 || crashes == 0 || repeats == 0 {
		t.Errorf("got %d refusals, %d crashes and %d repeats, want some of each", refused, crashes, repeats)
	}
}
