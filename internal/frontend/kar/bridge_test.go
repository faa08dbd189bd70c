package kar_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	simulated "github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: with a broker, a subscriber gets each record that follows its subscription, and the broker gets each
// publication, once and in order. Method: actors subscribe to the topic "in" while a producer writes to it, and publish
// their arguments to a topic with their name, in a simulated node or cluster. The broker fails at each step.

type bridged struct {
	*kar.Program
	world       *simulated.World
	broker      brokertest.Memory
	want        map[string][]string // by actor
	slow        time.Duration       // of each method
	early       bool                // planted: a subscription is answered before its topic has it
	waitingMost uint32
}

var toMain = connect.Bridge{Frontend: connect.KAR, Broker: "main"}

func (b *bridged) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	var root kar.Actor
	_ = codec.Decode("Actor", t.State.Root.Body, &root) // the turn reports an error
	b.waitingMost = max(b.waitingMost, root.Waiting)
	o := b.Program.Turn(ctx, t)
	if b.early && o.Tail != nil {
		o.Sends, o.Tail = append(o.Sends, *o.Tail), nil
	}
	return o
}

// Perform is the method of all actors.
func (b *bridged) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	var a remote.Assignment
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	if errors.Join(codec.Decode("Assignment", t.Task.Input.Body, &a), simulated.Sleep(ctx, b.slow)) != nil {
		o.Err, o.Retryable = msg.Errorf(msg.CodeUnavailable, "the attempt is lost"), true
		return o
	}
	i := &a.Invocation
	o.Output.Body = codec.Append(nil, &remote.Completion{Request: i.Request, Sends: []remote.Outgoing{{Topic: i.Target.ID, Invocation: remote.Invocation{Body: i.Body}}}})
	return o
}

func (b *bridged) do(c *simulated.Client, r msg.Request) {
	for ; ; c.Sleep(300 * time.Millisecond) {
		switch err := c.DoHidden(r).Err; {
		case err == nil:
			return
		case !err.Retryable():
			b.world.Fail("%s: %v", r.Handler, err)
		}
	}
}

// subscribe makes the request of the front end.
func (b *bridged) subscribe(c *simulated.Client, id string) {
	_, _ = b.broker.CreateTopic(c.Context(), id, 1, 1)
	bounds, err := b.broker.Bounds(c.Context(), "in", time.Time{})
	for err != nil {
		bounds, err = b.broker.Bounds(c.Context(), "in", time.Time{})
	}
	change := remote.Change{Kind: remote.ChangePut, Field: kar.FieldSubscriptions, Key: "s", Value: codec.Append(nil, &kar.Subscription{Path: "/on", Topic: "in"})}
	b.do(c, msg.Request{Target: msg.Ref{Kind: kar.KindActor, Key: "app/A/" + id}, Handler: kar.HandlerChange, Identity: msg.Identity{IdempotencyKey: id},
		Headers: kar.FeedHeaders("in", kar.Source(toMain, "in", &bounds, true)), Payload: msg.Payload{Body: codec.Append(nil, &remote.Request{Changes: []remote.Change{change}})}})
	b.want[id] = nil
}

func (b *bridged) produce(count int) {
	for range count {
		value := fmt.Sprint(len(b.broker.Records("in")))
		b.broker.Append("in", broker.Record{Value: []byte(value)})
		for id := range b.want {
			b.want[id] = append(b.want[id], "["+value+"]")
		}
	}
}

// check allows records from before a subscription, which the source had not yet passed on.
func (b *bridged) check() error {
	for id, want := range b.want {
		var got []string
		for _, r := range b.broker.Records(id) {
			got = append(got, string(r.Key)+string(r.Value)+strings.Repeat("header", len(r.Headers)))
		}
		if len(got) < len(want) || !slices.Equal(got[len(got)-len(want):], want) || len(slices.Compact(slices.Sorted(slices.Values(got)))) < len(got) || slices.Contains(got, "[0]") {
			return fmt.Errorf("actor %s has published %.200s, want %.200s", id, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	return nil
}

func (b *bridged) run(c simulated.Config, script func(*simulated.Client)) simulated.Result {
	b.Program, b.want = kar.New(kar.Config{Broker: "main"}), map[string][]string{}
	b.broker.Wait = func(ctx context.Context) error { return simulated.Sleep(ctx, 20*time.Millisecond) }
	config := connect.Config{Brokers: map[string]broker.Conn{"main": &b.broker}}
	c.NewProgram = func(int) program.Program {
		return program.Join(b, topic.New(topic.Config{Brokers: config.Brokers, Outlet: config.Outlet}), connect.New(config))
	}
	c.Program, c.Patience = c.NewProgram(0), time.Hour
	b.world = simulated.New(c)
	b.produce(1) // it precedes all subscriptions
	b.world.Go("application", func(c *simulated.Client) {
		c.Stays = true
		script(c)
		for pause := time.Millisecond; pause < 5*time.Minute && b.check() != nil; pause += pause / 2 {
			c.Sleep(pause)
		}
		stop := connect.DropSource(toMain.SourceName("in")) // a world ends without activities
		b.do(c, msg.Request{Target: stop.Target, Handler: stop.Handler, Payload: msg.Payload{Body: stop.Body}})
	})
	b.world.Eventually("the broker has each publication", func(simulated.State) error { return b.check() })
	return b.world.Run()
}

func simulateBridge(seed uint64, early bool) simulated.Result {
	b, random := &bridged{early: early}, rand.New(rand.NewPCG(seed, 0))
	b.broker.Fail = func(context.Context, string) error {
		if random.IntN(10) == 0 {
			return errors.New("the broker is away")
		}
		return nil
	}
	c := simulated.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute}
	if seed%4 == 3 {
		c.Nodes = 3
	}
	return b.run(c, func(c *simulated.Client) {
		for n := range 4 {
			b.subscribe(c, fmt.Sprint("a", n))
			b.produce(3)
			c.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
		}
	})
}

func TestRecordsPassActorsOnceInEveryWorld(t *testing.T) {
	crashes := 0
	for seed := range uint64(fulltest.Count(4, 32)) {
		r := simulateBridge(seed, false)
		if crashes += r.Crashes; r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
	if crashes == 0 {
		t.Error("got no crash")
	}
}
