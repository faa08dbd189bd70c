//go:build integration

package server

import (
	"context"
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/node/check"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Goal: a check finds a lost field in values that no code has read. Method: values that stay in their place only for
// a moment are added to the pages of a real server.

// unreadApp has a run that awaits neither its promise (step 1) nor its local activity, and whose step 3 never ends.
func unreadApp[F any](fee F, promises chan<- string, opts ...holdfast.HandleOption) *holdfast.App {
	order, child := holdfast.NewWorkflow[bool, F]("order", opts...), holdfast.NewWorkflow[bool, F]("child")
	quote := holdfast.NewActivity[bool, F]("quote")
	return holdfast.NewApp("orders", quote.Handle(func(context.Context, bool) (F, error) { return fee, nil }, holdfast.Local()),
		child.Handle(func(ctx *holdfast.WorkflowContext, _ bool) (F, error) { return holdfast.NewPromise[F](ctx).Await(ctx) }),
		order.Handle(func(ctx *holdfast.WorkflowContext, _ bool) (F, error) {
			select {
			case promises <- holdfast.NewPromise[F](ctx).Ref().ID:
			default:
			}
			quote.Start(ctx, true)
			return child.Call(ctx, "c", true)
		}))
}

// checkedWith returns the findings in the edited pages of a server with two partitions.
func checkedWith(t *testing.T, s *runningServer, app *holdfast.App, edit func(int, inventory.Part, *inventory.Page)) []finding {
	t.Helper()
	return checkedWithPartitions(t, s, app, 2, edit)
}

func checkedWithPartitions(t *testing.T, s *runningServer, app *holdfast.App, partitions int, edit func(int, inventory.Part, *inventory.Page)) (found []finding) {
	t.Helper()
	code := app.Program().(*service.Program)
	defer code.Close()
	c := check.New(check.Config{Program: code, App: code, Report: func(f finding) { found = append(found, f) }})
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()
	for p := range partitions {
		if err := c.Partition(t.Context(), func(from inventory.Cursor) (*inventory.Page, error) {
			page, err := check.Pages(t.Context(), "http://"+s.Addr(), client, p)(from)
			if err == nil {
				edit(p, from.Part, page)
			}
			return page, err
		}); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

func addingInput(partition int, part inventory.Part, m msg.Message) func(int, inventory.Part, *inventory.Page) {
	return func(p int, from inventory.Part, page *inventory.Page) {
		if p == partition && (from < inventory.PartState) == (part < inventory.PartState) {
			page.Inputs = append(page.Inputs, inventory.Input{Part: part, Message: &m, Time: msg.AnyTime})
		}
	}
}

func TestCheckFindsALostFieldInUnreadResults(t *testing.T) {
	t.Parallel()
	promises, of := make(chan string, 1), msg.Ref{Kind: "order", Key: "a"}
	s := startServer(t, Config{DataDir: t.TempDir(), App: unreadApp(feeInCents{7}, promises), Partitions: 2}).waitReady()
	defer endAll(t, s)
	s.does("POST workflows/order/a true")
	s.answerWith("workflows/child/c", `"promises"`)
	const local, promised = "a: the result of a local step would lose", "a: the result of a promise, or of a step in another app would lose"
	same, renamed := unreadApp(feeInCents{}, nil), unreadApp(feeAsAmount{}, nil)
	var run msg.Index
	wantFindings(t, checkedWith(t, s, renamed, func(_ int, _ inventory.Part, page *inventory.Page) {
		for _, i := range page.Instances {
			if i.Ref == of {
				run = i.Workflow.Run
			}
		}
	}), local)
	for p := range 2 {
		for step, want := range map[msg.StepNumber]string{1: promised, 3: "a: the result of workflow child would lose"} {
			m := msg.Message{Kind: msg.MessageReply, Target: of, ReplyTo: msg.ReplyTo{Target: of, Run: run, Step: step}, Payload: msg.Payload{Body: []byte(`{"Cents":7}`)}}
			wantFindings(t, checkedWith(t, s, same, addingInput(p, inventory.PartOutbox, m)))
			wantFindings(t, checkedWith(t, s, renamed, addingInput(p, inventory.PartOutbox, m)), local, want)
			m.ReplyTo.Run++
			wantFindings(t, checkedWith(t, s, renamed, addingInput(p, inventory.PartOutbox, m)), local)
		}
	}
	s.does("POST workflows/order/a/pause")
	if err := (holdfast.PromiseRef[feeInCents]{ID: <-promises}).Resolve(s.Client().With(t.Context()), feeInCents{777}); err != nil {
		t.Fatal(err)
	}
	test := func() {
		wantFindings(t, checked(t, same, 0, "--server", s.Addr()))
		wantFindings(t, checked(t, unreadApp(feeAsAmount{}, nil, holdfast.Drops("Cents")), 0, "--server", s.Addr()))
		wantFindings(t, checked(t, renamed, 1, "--server", s.Addr()), local, promised)
	}
	test()
	s.does("POST workflows/order/a/resume")
	s.answerWith("workflows/order/a/history", `"Cents":777`)
	test()
}

func TestCheckFindsALostFieldOnTheWayToAHandler(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: feeApp[feeInCents](0), Partitions: 2}).waitReady()
	defer endAll(t, s)
	s.does(`PUT topics/fees/subscriptions/all {"kind":"payer","handler":"keep"}`)
	test := func(edit func(int, inventory.Part, *inventory.Page), want string) {
		t.Helper()
		wantFindings(t, checkedWith(t, s, feeApp[feeInCents](0), edit))
		wantFindings(t, checkedWith(t, s, feeApp[feeAsAmount](0), edit), want+" for payer keep would lose a field")
	}
	e := topic.Event{ContentType: "application/json", Body: []byte(`{"Cents":7,"never":1}`)}
	for handler, body := range map[string][]byte{
		publish.Handler: e.Body, topic.HandlerPublish: codec.Append(nil, &e), topic.HandlerBatch: codec.Append(nil, &topic.Batch{Events: []topic.Event{e}}),
		topic.HandlerExport:  codec.Append(nil, &topic.Export{Events: []topic.Event{e}}),
		topic.HandlerKeyless: []byte(`{"subscription":"all","event":{"specversion":"1.0","id":"1","source":"s","type":"t","data":{"Cents":7}}}`),
	} {
		for n, part := range []inventory.Part{inventory.PartOutbox, inventory.PartDeadLetter, inventory.PartInbox} {
			test(addingInput(n%2, part, msg.Message{Kind: msg.MessageSend, Target: topic.Ref("fees"), Handler: handler, Payload: msg.Payload{Body: body}}), "fees: an arriving event")
		}
	}

	// A batch of one record is also a dead letter without a reason.
	record := codec.Append(nil, &broker.Batch{Records: []broker.Record{{ID: "1", Key: []byte("ann"), Value: e.Body}}})
	for to, want := range map[string]string{"topic/fees": "fees: an arriving event", "entity/payer/keep": "in: a dead letter or waiting record"} {
		for _, field := range []string{"d", "w"} {
			test(func(_ int, from inventory.Part, page *inventory.Page) {
				if from == inventory.PartState {
					page.Instances = append(page.Instances, inventory.Instance{Ref: msg.Ref{Kind: msg.SourceKind, Key: "in"}, Collections: []inventory.Field{
						{Name: "s", Entries: []inventory.Entry{{Key: "rule", Value: []byte(`{"from":"main/fees","to":"` + to + `"}`)}}},
						{Name: field, Entries: []inventory.Entry{{Value: record}}},
					}})
				}
			}, want)
		}
	}
}

func refusingFees[F any]() *holdfast.App {
	pay := holdfast.NewUpdate[F, int](holdfast.NewEntity[int]("till"), "pay")
	return holdfast.NewApp("tills", pay.Handle(func(*holdfast.UpdateContext[int], F) (int, error) { return 0, holdfast.ErrConflict }))
}

func TestCheckFindsALostFieldInADeadLetterOfASource(t *testing.T) {
	t.Parallel()
	memory := new(brokertest.Memory)
	memory.Append("fees", broker.Record{Key: []byte("ann"), Value: []byte(`{"Cents":7}`)}, broker.Record{Key: []byte("bob"), Value: []byte(`{"Cents":"x"}`)})
	s := startServer(t, Config{DataDir: t.TempDir(), App: refusingFees[feeInCents](), Partitions: 2, Brokers: []string{"main=memory://127.0.0.1:1"},
		Drivers: map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return memory, nil }}}).waitReady()
	defer endAll(t, s)
	s.does(`PUT sources/in {"from":"main/fees","to":"entity/till/pay"}`)
	s.answerWith("sources/in", `"dead_letters":2`)
	checked(t, refusingFees[feeInCents](), 0, "--server", s.Addr())
	const lost = "in: a dead letter or waiting record for till pay would lose a field"
	wantFindings(t, checked(t, refusingFees[feeAsAmount](), 1, "--server", s.Addr()), lost)
}
