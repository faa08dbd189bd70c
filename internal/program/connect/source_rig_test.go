package connect_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// The tests of sources run in simulated worlds, with the broker in memory.

type sale struct {
	N     int    `json:"n"`
	Key   string `json:"key,omitempty"`
	Fails bool   `json:"fails,omitempty"`
}

// ledger lists the sales of a key.
type ledger struct {
	Sales   []int
	Headers string // of the last one
}

var (
	ledgers  = holdfast.NewEntity[ledger]("ledger")
	book     = holdfast.NewUpdate[*sale, holdfast.Void](ledgers, "book")
	shipping = holdfast.NewQueue("shipping")
	ship     = holdfast.NewWorkflow[sale, holdfast.Void]("ship")
	till     = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("till") // books its signals, and ends at a negative one
	ring     = holdfast.NewSignal[sale](till, "ring")
)

// mill is a world with a source "s".
type mill struct {
	config world.Config
	limits connect.Limits
	rules  map[string]connect.SourceRule // of each start
	broker brokertest.Memory
	mended bool // sales do not fail
	away   bool // the broker
	short  bool // of memory

	world    *world.World
	client   *world.Client
	operator connect.Operator
	requests int
}

func (m *mill) app() *holdfast.App {
	return holdfast.NewApp("mill",
		book.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[ledger], s *sale) error {
			if s = cmp.Or(s, new(sale)); s.Fails && !m.mended {
				return errors.New("no such article")
			}
			ctx.State.Sales = append(ctx.State.Sales, s.N)
			ctx.State.Headers = strings.Join([]string{ctx.Header("ce-type"), ctx.Header("ce-subject"), ctx.Header("record-tenant")}, " ")
			return nil
		})),
		ship.Handle(func(ctx *holdfast.WorkflowContext, s sale) (holdfast.Void, error) {
			book.Send(ctx, "shipped", &s)
			return holdfast.Void{}, ctx.Sleep(time.Second)
		}),
		till.Handle(runTill),
		shipping.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 2}}),
		ship.InQueue(shipping, func(sale) holdfast.Ticket { return holdfast.Ticket{} }))
}

// run runs a script, and returns the result of its world.
func (m *mill) run(script func()) world.Result {
	m.broker.Wait = func(ctx context.Context) error { return world.Sleep(ctx, 200*time.Millisecond) }
	if m.broker.Fail == nil {
		m.broker.Fail = func(context.Context, string) error { return map[bool]error{true: errors.New("refused")}[m.away] }
	}
	config := connect.Config{App: m.app().Program().Describe(), Brokers: map[string]broker.Conn{"main": &m.broker},
		Hooks: []string{"shop"}, Sources: m.rules, Limits: m.limits, Short: func() bool { return m.short }}
	m.config.NewProgram = func(int) program.Program {
		return program.Join(m.app().Program(), topic.New(topic.Config{Kinds: config.App.Kinds, EventsKept: 2, EventsMax: 5}), connect.New(config))
	}
	m.config.Program, m.config.Memory = m.config.NewProgram(0), m.config.Calm == 0
	m.world, m.operator = world.New(m.config), connect.Operator{Door: m, Config: &config}
	m.world.Go("operator", func(c *world.Client) {
		m.client, c.Stays = c, true
		script()
		_ = m.operator.PauseSource(c.Context(), "s") // a world ends without activities; the script may have deleted it
	})
	return m.world.Run()
}

// play runs a script in a world without faults, whose topic "in" exists.
func play(t *testing.T, limits connect.Limits, script func(m *mill, ctx context.Context)) {
	t.Helper()
	m := &mill{limits: limits, config: world.Config{Bound: 8 * 24 * time.Hour}}
	_, _ = m.broker.CreateTopic(t.Context(), "in", 1, 1)
	if r := m.run(func() { script(m, m.client.Context()) }); r.Violation != "" {
		t.Fatal(r.Violation)
	}
}

// Do implements connect.Door. It repeats a request that a fault has cut off.
func (m *mill) Do(_ context.Context, r *msg.Request) msg.Reply {
	if m.requests++; r.Operation == msg.OperationCall { // otherwise a late copy of a pause could follow the resume
		r.Identity.IdempotencyKey = fmt.Sprint(m.requests)
	}
	for ; ; m.client.Sleep(300 * time.Millisecond) {
		reply := m.client.DoHidden(*r)
		if err := reply.Err; err == nil || !err.Unknown() && err.Code != msg.CodeUnavailable && !strings.Contains(err.Message, "no room for new work") {
			return reply
		}
	}
}

func (m *mill) check(ok bool, format string, args ...any) {
	if !ok {
		m.world.Fail(format, args...)
	}
}

func (m *mill) must(err *msg.Error) { m.check(err == nil, "got %v, want no error", err) }

func (m *mill) refused(err *msg.Error, text string) {
	m.check(err != nil && strings.Contains(err.Error(), text), "got the error %v, want %q", err, text)
}

// set sets the source. It reads main/in into ledgers, unless the rule says otherwise.
func (m *mill) set(rule connect.SourceRule) {
	rule.From, rule.To = cmp.Or(rule.From, "main/in"), cmp.Or(rule.To, "entity/ledger/book")
	m.must(m.operator.SetSource(m.client.Context(), "s", rule))
}

func saleOf(key string, s sale) broker.Record {
	value, _ := json.Marshal(s)
	return broker.Record{Key: []byte(key), Value: value}
}

// sell appends sales with numbers from one up to another.
func (m *mill) sell(key string, from, until int) {
	for n := from; n < until; n++ {
		m.broker.Append("in", saleOf(key, sale{N: n}))
	}
}

// await returns the source once a claim holds.
func (m *mill) await(claim string, holds func(s connect.Source) bool) (s connect.Source) {
	for pause := time.Millisecond; pause < 5*time.Minute; pause += pause / 2 {
		m.client.Sleep(pause)
		if s, _ = m.operator.Source(m.client.Context(), "s"); holds(s) {
			return s
		}
	}
	shown, _ := json.Marshal(s)
	m.world.Fail("got %s, want %s", shown, claim)
	return s
}

func (m *mill) caughtUp() connect.Source {
	return m.await("no lag", func(s connect.Source) bool { return s.Lag != nil && *s.Lag == 0 })
}

func (m *mill) awaitProblem(text string) connect.Source {
	return m.await("the problem "+text, func(s connect.Source) bool { return strings.Contains(s.Problem, text) })
}

func (m *mill) ledger(key string) (l ledger) {
	if reply := m.Do(m.client.Context(), &msg.Request{Operation: msg.OperationInspect, Target: msg.Ref{Kind: "ledger", Key: key}}); reply.State != nil && reply.State.Exists {
		_ = json.Unmarshal(reply.State.Root.Body, &l) // the engine has stored JSON
	}
	return l
}

func (m *mill) wantSales(key string, want ...int) {
	got := m.ledger(key).Sales
	m.check(slices.Equal(got, want), "ledger %s has %v, want %v", key, got, want)
}

func (m *mill) letters() []connect.Letter {
	page, err := m.operator.Letters(m.client.Context(), "s", 0)
	m.must(err)
	return page.Letters
}

func (m *mill) callTopic(handler string, input codec.Noun) []byte {
	reply := m.Do(m.client.Context(), &msg.Request{Hidden: true, Target: topic.Ref("out"), Handler: handler, Payload: msg.Payload{Body: codec.Append(nil, input)}})
	m.must(reply.Err)
	return reply.Payload.Body
}

// subscribe gives the events of the topic "out" to a handler. One that the code lacks takes none.
func (m *mill) subscribe(handler string) {
	m.callTopic(topic.HandlerSubscribe, &topic.Subscriber{Name: "all", Subscription: topic.Subscription{Target: msg.Ref{Kind: "ledger"}, Handler: handler}})
}

func upTo(count int) (list []int) {
	for n := range count {
		list = append(list, n)
	}
	return list
}

func keyOf(n int) string { return fmt.Sprint("key", n%5) }
