package cloudstate_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg"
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

// Goal: a sink of an event log gets each event once and in the order of its entity, also the older ones, and so does
// the outlet of a broker's topic. Method: entities commit events and publish them, in a simulated node or cluster with all
// faults, a broker that fails at each step, and small topics. The sink is made, deleted and made again meanwhile, and
// commits name the present export, an earlier one, or none.

const exportedLog = "events/app/a log"

type exporting struct {
	cloudstate.Program
	world    *world.World
	client   *world.Client
	broker   brokertest.Memory
	requests int
	refusals int
	counts   [3]int // of the events, by entity
}

func (x *exporting) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Message.Handler == topic.HandlerExported && decoded[topic.Exported](t.Message.Payload.Body).Refusals > 0 {
		x.refusals++
	}
	return x.Program.Turn(ctx, t)
}

// Do implements connect.Door.
func (x *exporting) Do(_ context.Context, r *msg.Request) msg.Reply {
	if x.requests++; r.Operation != msg.OperationPeek {
		r.Identity.IdempotencyKey = fmt.Sprint(x.requests)
	}
	for ; ; x.client.Sleep(300 * time.Millisecond) {
		if reply := x.client.DoHidden(*r); reply.Err == nil {
			return reply
		} else if !reply.Err.Retryable() {
			x.world.Fail("%s: %v", r.Handler, reply.Err)
		}
	}
}

func (x *exporting) call(to msg.Ref, handler string, input codec.Noun, headers ...msg.Header) []byte {
	return x.Do(x.client.Context(), &msg.Request{Target: to, Handler: handler, Headers: headers, Payload: msg.Payload{Body: codec.Append(nil, input)}}).Payload.Body
}

func loggedEntity(n int) msg.Ref {
	return cloudstate.EntityRef(cloudstate.KindEventSourced, "app", "a log", fmt.Sprint("e", n))
}

// commit adds an event. The first entity also publishes its first three, which the outlet has room for.
func (x *exporting) commit(n int, export string) {
	x.counts[n]++
	body := fmt.Appendf(nil, "e%d/%d", n, x.counts[n])
	c := &cloudstate.Commit{Base: cloudstate.Version(x.counts[n] - 1), Next: cloudstate.Version(x.counts[n]), Events: []cloudstate.Any{{Type: "t", Value: body}}}
	if n == 0 && x.counts[n] <= 3 {
		event := codec.Append(nil, &topic.Event{Body: body, Attributes: []msg.Header{{Name: "id", Value: string(body)}, {Name: "subject", Value: "e0"}}})
		c.Steps = []cloudstate.Step{{Kind: cloudstate.StepPublish, Command: cloudstate.Command{Target: topic.Ref("replies"), Message: cloudstate.Message{Payload: cloudstate.Any{Value: event}}}}}
	}
	x.call(loggedEntity(n), cloudstate.HandlerCommit, c, cloudstate.ExportHeader(export))
}

func (x *exporting) play(random *rand.Rand, operator connect.Operator) {
	exports := []string{""}
	for _, to := range []string{"deleted", "log"} {
		for range 9 {
			x.commit(random.IntN(3), exports[random.IntN(len(exports))])
		}
		if len(exports) > 1 {
			_ = operator.DeleteSink(x.client.Context(), "s", true) // Do fails the world
		}
		for operator.SetSink(x.client.Context(), "s", connect.SinkRule{From: exportedLog, To: "main/" + to, ExactlyOnce: true}) != nil { // the broker may be away
		}
		id := decoded[topic.ExportStatus](x.call(topic.Ref(exportedLog), topic.HandlerExportShow, &topic.Batch{})).ID
		exports = append(exports, id)
		for range 6 {
			x.commit(random.IntN(3), exports[random.IntN(len(exports))])
		}
		for n := range x.counts {
			x.call(loggedEntity(n), cloudstate.HandlerFollow, new(cloudstate.Exporter(id)))
		}
	}
}

func (x *exporting) check(world.State) error {
	for name, counts := range map[string][3]int{"log": x.counts, "replies": {min(x.counts[0], 3)}} {
		for n, count := range counts {
			var got, want []string
			for _, r := range x.broker.Records(name) {
				if string(r.Key) == fmt.Sprint("e", n) {
					got = append(got, msg.HeaderOf(r.Headers, "ce_id")+" "+string(r.Value))
				}
			}
			for sequence := range count {
				want = append(want, fmt.Sprintf("e%d/%d e%[1]d/%[2]d", n, sequence+1))
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("topic %s has %q, want %q", name, got, want)
			}
		}
	}
	return nil
}

func TestSinksGetEachEventOfALogOnceInEveryWorld(t *testing.T) {
	crashes, refusals := 0, 0
	for seed := range uint64(fulltest.Count(4, 32)) {
		x, random := &exporting{Program: cloudstate.Program{Bridge: connect.Bridge{Frontend: connect.Cloudstate, Broker: "main"}}}, rand.New(rand.NewPCG(seed, 0))
		for _, name := range []string{"deleted", "log", "replies"} {
			_, _ = x.broker.CreateTopic(t.Context(), name, 2, 1) // never fails
		}
		x.broker.Fail = func(context.Context, string) error {
			if random.IntN(8) == 0 {
				return errors.New("the broker is away")
			}
			return nil
		}
		config := connect.Config{Brokers: map[string]broker.Conn{"main": &x.broker}}
		c := world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute, Patience: time.Hour, NewProgram: func(int) program.Program {
			return program.Join(x, topic.New(topic.Config{Brokers: config.Brokers, Outlet: config.Outlet, EventsKept: 2, EventsMax: 4}), connect.New(config))
		}}
		if c.Program = c.NewProgram(0); seed%4 == 3 {
			c.Nodes = 3
		}
		x.world = world.New(c)
		x.world.Go("proxy", func(c *world.Client) {
			x.client, c.Stays = c, true
			x.play(random, connect.Operator{Door: x, Config: &config})
		})
		x.world.Eventually("the broker has each event", x.check)
		r := x.world.Run()
		if crashes, refusals = crashes+r.Crashes, refusals+x.refusals; r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
	if crashes == 0 || refusals == 0 {
		t.Errorf("got %d crashes and %d refusals of a full topic, want some of each", crashes, refusals)
	}
}
