//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file sends requests to an ID that has one run at a time. A twin predicts each response.

var (
	chat  = holdfast.NewWorkflow[int, string]("chat")
	say   = holdfast.NewRequest[bool, string](chat, "say")
	nudge = holdfast.NewSignal[bool](chat, "nudge")
)

func chatApp(context.Context) *holdfast.App {
	return holdfast.NewApp("chat", holdfast.Carry("tenant"), chat.Handle(func(ctx flow, in int) (string, error) {
		state := &chatState{Input: in}
		for {
			said := say.Receive(ctx)
			chosen, err := holdfast.Select(ctx, said, nudge.Receive(ctx))
			if err != nil {
				return "", err
			}
			state.Heard++
			state.Tenant = holdfast.HeaderFrom(ctx.Context(), "tenant")
			if chosen != said {
				continue
			}
			asked, err := said.Await(ctx)
			if err != nil {
				return "", err
			}
			asked.Reply(ctx, state.String(), nil)
			if asked.In {
				return state.String(), nil
			}
		}
	}))
}

// caller does the actions of a case.
type caller struct {
	*site
	chatTwin
	requests []*script.Node
	atEnd    []func() // await the results of starts
}

func converse(s *site) history {
	c := &caller{site: s, chatTwin: chatTwin{accepted: map[int]*chatState{}}}
	c.start(chatApp)
	defer c.crash()
	for _, n := range s.root.Body {
		c.act(n)
		pass(time.Second)
	}
	c.terminate()
	for _, await := range c.atEnd {
		await()
	}
	return history{records: c.partner.recorded()}
}

func (c *caller) act(n *script.Node) {
	switch n.Op {
	case "terminate":
		c.terminate()
	case "crash":
		c.crash()
		c.start(chatApp)
	case "stop":
		c.shutDown()
		c.start(chatApp)
	case "retry":
		if len(c.requests) > 0 {
			c.send(c.requests[n.Int("n")%len(c.requests)], n.Line)
		}
	default:
		c.requests = append(c.requests, n)
		c.send(n, n.Line)
	}
}

func (c *caller) terminate() {
	if c.open != nil {
		c.must(chat.Terminate(c.client, firstID))
		c.open.terminated = true
		c.open = nil
	}
}

// send makes a request, or retries it in a later line with another tenant.
func (c *caller) send(n *script.Node, line int) {
	want := c.predict(n)
	key := holdfast.IdempotencyKey(strconv.Itoa(n.Line))
	tenant := holdfast.Header("tenant", strconv.Itoa(line))
	renew := holdfast.OnConflict(holdfast.Renew)
	switch n.Op {
	case "say":
		reply, err := say.CallWith(c.client, firstID, n.Has("last"), chat.OrStart(line), renew, key, tenant)
		c.compare(line, reply, err, want.String())
	case "open":
		started, err := chat.Submit(c.client, firstID, n.Line, renew, key, tenant)
		c.must(err)
		c.atEnd = append(c.atEnd, func() {
			result, err := started.Await(c.client)
			c.compare(line, result, err, want.String())
			result, err = chat.Call(c.client, firstID, n.Line, renew, key)
			c.compare(-line, result, err, want.String())
		})
	case "nudge":
		c.compare(line, "", nudge.Submit(c.client, firstID, true, holdfast.IfStarted(), key, tenant), c.refusal(want))
	}
}

func (c *caller) compare(line int, got string, err error, want string) {
	if failure, ok := errors.AsType[*holdfast.Error](err); ok {
		got = failure.Code
	} else {
		c.must(err)
	}
	of := request{Key: fmt.Sprint("line ", line)}
	c.partner.note(record{request: of, event: sent, fields: map[string]string{"the response": want}})
	c.partner.note(record{request: of, event: received, fields: map[string]string{"the response": got}})
}
