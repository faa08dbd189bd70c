//go:build integration

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// shop is an agent with the fake model. refunds has orders by idempotency key.
func shop(prompt string, refunds map[string]string) agent {
	return agent{prompt: prompt, model: fakeModel(0), refund: func(_ context.Context, key, order string) error {
		refunds[key] = order
		return nil
	}}
}

// secondEdition is a deployment whose conversations have one more step than those of the example.
func secondEdition(a agent) *holdfast.App {
	converse := func(ctx *holdfast.WorkflowContext, state *holdfast.Void) (bool, error) {
		if _, err := read.Call(ctx, ctx.ID(), Span{}); err != nil {
			return false, err
		}
		return a.converse(ctx, state)
	}
	return a.app(conversations.Handle(converse).Edition(2).Earlier(1, a.converse))
}

// awaitStatus returns the first status of Ann's conversation for which a condition holds.
func awaitStatus(w *holdfasttest.World, c *holdfast.ClientContext, holds func(Status) bool) Status {
	for seen, err := range status.Watch(c, "ann") {
		if err != nil {
			w.Fatalf("watch the conversation: %v", err)
		}
		if holds(seen.Value) {
			return seen.Value
		}
	}
	w.Fatalf("the conversation has ended")
	return Status{}
}

func TestConversationRefundsOnlyTheApprovedOrderDespiteCrashesAndDeployments(t *testing.T) {
	refunds := map[string]string{}
	a := shop("first", refunds)
	b := shop("second", refunds)
	holdfasttest.Run(t, a.app(conversations.Handle(a.converse)), func(w *holdfasttest.World) {
		clear(refunds)
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			if _, err := say.CallWith(c, "ann", " ", conversations.OrStart(holdfast.None)); !errors.Is(err, holdfast.ErrInvalidArgument) {
				w.Fatalf("got %v for a blank question, want invalid_argument", err)
			}
			for order, want := range []string{"Order 0: not approved.", "Stopped.", "Order 2: refunded."} {
				question, err := say.Call(c, "ann", fmt.Sprint("Refund order ", order))
				if err != nil {
					w.Fatalf("ask about order %d: %v", order, err)
				}
				_ = stopAnswer.Submit(c, "ann", question-1) // names another question
				open := awaitStatus(w, c, func(s Status) bool { return s.Question == question && s.Promise != "" })
				if open.Approval != fmt.Sprint("Refund order ", order) {
					w.Fatalf("got the approval %q for order %d", open.Approval, order)
				}
				approval := holdfast.PromiseRef[bool]{ID: open.Promise}
				if want == "Stopped." {
					_ = stopAnswer.Submit(c, "ann", question)
				} else {
					_ = approval.Resolve(c, order == 2)
				}
				idle := awaitStatus(w, c, func(s Status) bool { return s.Question == 0 && s.Messages > question })
				if want == "Stopped." && approval.Resolve(c, true) == nil {
					w.Fatalf("an approval after the stop was accepted")
				}
				messages, err := readAll(c, "ann", idle.Messages)
				if err != nil || len(messages) != []int{6, 11, 17}[order] || messages[len(messages)-1].Text != want || len(refunds) != order/2 {
					w.Fatalf("got %v, %v and the refunds %v; want the last message %q", messages, err, refunds, want)
				}
			}
		})
		w.Finally("the stream has the last reply", func(s holdfasttest.State) bool {
			parts := holdfasttest.Streamed(s, tokens, "ann:16")
			return len(parts) == 1 && strings.Join(parts[0].Values, "") == "Order 2: refunded."
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(3), holdfasttest.Upgrades(b.app(conversations.Handle(b.converse)), secondEdition(b)))
}

func TestOnlyTheApprovedRefundIsMadeDespiteCrashes(t *testing.T) {
	refunds := map[string]string{}
	a := shop(systemPrompt, refunds)
	holdfasttest.Run(t, a.app(conversations.Handle(a.converse)), func(w *holdfasttest.World) {
		clear(refunds)
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			for order, want := range []string{"Order 0: not approved.", "Order 1: refunded."} {
				id := fmt.Sprint(order)
				_, _ = chats.Submit(c, id, Question{"ann", "Refund order " + id})
				for seen := range chats.Watch(c, id) {
					if i := slices.IndexFunc(seen.State.Pending, func(p client.PendingStep) bool { return p.Promise != "" }); i >= 0 {
						if label := seen.State.Pending[i].Label; label != "Refund order "+id {
							w.Fatalf("got the label %q for order %s", label, id)
						}
						_ = holdfast.PromiseRef[bool]{ID: seen.State.Pending[i].Promise}.Resolve(c, order == 1)
						break
					}
				}
				if got, err := chats.Result(c, id); got != want || len(refunds) != order {
					w.Fatalf("got %q, %v and the refunds %v; want %q", got, err, refunds, want)
				}
			}
			got, _ := chats.Call(c, "again", Question{"ann", "Pardon?"})
			if memory, _ := recall.Call(c, "ann", holdfast.None); got != "As I said: Order 1: refunded." || len(memory) != 14 {
				w.Fatalf("got %q with the memory %v", got, memory)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(3))
}

func TestChatOfEditionOneEndsUnderTheNewCode(t *testing.T) {
	a := shop(systemPrompt, map[string]string{})
	old := holdfast.NewApp("agent", chats.Handle(chatV1), thinkV1.Handle(a.thinkV1), useTool.Handle(a.useTool),
		memories.Options(holdfast.EntityOptions[Memory]{Version: 1, Migrate: migrateMemory}),
		remember.Handle(rememberMessages), read.Handle(readMessages), recall.Handle(holdfast.NoInput(recallMessages)))
	holdfasttest.Run(t, old, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			got, err := chats.Call(w.UntilAnswered(c), "c-1", Question{"ann", "Refund order 7"})
			if want := "Order 7: not approved in time."; got != want {
				w.Fatalf("got %q, %v; want %q", got, err, want)
			}
		})
	}, holdfasttest.Seeds(3), holdfasttest.Upgrades(a.app(conversations.Handle(a.converse))))
}

func TestMemoryOfVersionZeroKeepsItsMessages(t *testing.T) {
	memory, err := migrateMemory(0, []byte(`[{"from":"user","text":"hi"},{"from":"model","text":"hello"}]`))
	if err != nil {
		t.Fatal(err)
	}
	got, err := holdfasttest.Read(readMessages, memory, Span{Before: 9})
	if want := []Message{{From: "user", Text: "hi"}, {From: "model", Text: "hello"}}; err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %v, %v; want %v", got, err, want)
	}
}
