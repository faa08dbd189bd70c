// Command agent is a support agent that survives crashes: calls of the model and of tools are
// activities, a human's approval is a promise, and its memory is an entity. The model is a fake.
//
//	go run ./examples/agent
//	curl -X POST localhost:7070/v1/workflows/chat/c-1 -d '{"user":"ann","text":"Please refund order 7"}'
//
// Then answer true or false at http://localhost:7070/ui/workflows/chat/c-1.
//
// Invariants:
//
//  1. A refund needs an approval, and all its attempts have one idempotency key.
//  2. The memory has each finished conversation once.
package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// Question begins a conversation.
type Question struct {
	User string `json:"user"`
	Text string `json:"text"`
}

// Message is a part of a conversation. With a Tool, the model asks to use it with Text.
type Message struct {
	From string `json:"from"` // user, model or tool
	Text string `json:"text"`
	Tool string `json:"tool,omitempty"`
}

var (
	chats   = holdfast.NewWorkflow[Question, string]("chat", holdfast.Doc("Answers a question, with tools."))
	think   = holdfast.NewActivity[[]Message, Message]("model")
	useTool = holdfast.NewActivity[Message, string]("tool")

	memories = holdfast.NewEntity[[]Message]("memory")
	recall   = holdfast.NewRead[holdfast.Void, []Message](memories, "recall")
	remember = holdfast.NewUpdate[[]Message, holdfast.Void](memories, "remember")

	errEndless = holdfast.NewError("endless", holdfast.Failed)
)

const (
	roundsMax   = 10 // limits the cost of one question
	messagesMax = 40 // in the memory of a user
	patience    = 72 * time.Hour
)

func chat(ctx *holdfast.WorkflowContext, q Question) (string, error) {
	messages, err := recall.Call(ctx, q.User, holdfast.None)
	if err != nil {
		return "", err
	}
	question := Message{From: "user", Text: q.Text}
	messages = append(messages, question)
	for range roundsMax {
		reply, err := think.Call(ctx, messages)
		if err != nil {
			return "", err
		}
		if reply.Tool == "" {
			_, err = remember.Call(ctx, q.User, []Message{question, reply})
			return reply.Text, err
		}
		result, err := act(ctx, reply)
		if err != nil {
			return "", err
		}
		messages = append(messages, reply, Message{From: "tool", Text: result})
	}
	return "", errEndless.Withf("no answer after %d rounds", roundsMax)
}

// act uses a tool. The workflow decides which tools need an approval; the model has no say in that.
func act(ctx *holdfast.WorkflowContext, request Message) (string, error) {
	if request.Tool != "look-up" {
		approval := holdfast.NewPromise[bool](ctx)
		ctx.Log().Info("a tool needs approval", "tool", request.Tool, "input", request.Text, "promise", approval.Ref().ID)
		if first, err := holdfast.Select(ctx, approval, ctx.Timer(patience)); err != nil || first != approval {
			return "not approved in time", err
		}
		if approved, err := approval.Await(ctx); err != nil || !approved {
			return "not approved", err
		}
	}
	return useTool.Call(ctx, request)
}

func app(model func(context.Context, []Message) (Message, error), refund func(idempotencyKey, order string)) *holdfast.App {
	return holdfast.NewApp("agent", chats.Handle(chat), think.Handle(model, holdfast.Timeout(2*time.Minute), holdfast.Concurrency(8)),
		useTool.Handle(func(ctx context.Context, request Message) (string, error) {
			switch request.Tool {
			case "look-up":
				return "lost", nil
			case "refund":
				refund(holdfast.AttemptFrom(ctx).ID, request.Text)
				return "refunded", nil
			}
			return "there is no such tool", nil
		}),
		recall.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[[]Message]) ([]Message, error) { return ctx.State, nil })),
		remember.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]Message], messages []Message) error {
			all := append(ctx.State, messages...)
			ctx.State = all[max(len(all)-messagesMax, 0):]
			return nil
		})))
}

func main() {
	server.Main(app(fakeModel, func(key, order string) { slog.Info("refunded", "order", order, "key", key) }))
}
