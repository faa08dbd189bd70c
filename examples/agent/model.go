package main

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// A model returns its reply to the messages, and meanwhile passes the pieces of its text to write.
type model func(ctx context.Context, system string, messages []Message, write func(token string) error) (Reply, error)

// Reply is the answer of a model.
type Reply struct {
	Text  string `json:"text"`
	Calls []Call `json:"calls,omitempty"`
}

// Call asks to use a tool on an order.
type Call struct {
	Tool  string `json:"tool"`
	Order string `json:"order"`
}

var orderNumber = regexp.MustCompile(`\d+`)

const story = "A parcel left the warehouse on Monday, in the wrong van. It saw the coast on Tuesday and the mountains on " +
	"Wednesday. On Thursday it waited in a depot, between a bicycle and a crate of lemons. On Friday a driver read its label " +
	"at last, and took it back to the town in which it had started. It arrived on Saturday, next door to the warehouse."

// fakeModel stands for a language model that pauses before each word. If the question has the word
// "flaky", the first attempt breaks off halfway.
func fakeModel(pause time.Duration) model {
	return func(ctx context.Context, _ string, messages []Message, write func(string) error) (Reply, error) {
		reply := fakeReply(messages)
		flaky := strings.Contains(messages[len(messages)-1].Text, "flaky") && holdfast.AttemptFrom(ctx).Number == 1
		words := strings.SplitAfter(reply.Text, " ")
		for i, word := range words {
			if flaky && i == len(words)/2 {
				return Reply{}, errors.New("the fake model has lost its connection")
			}
			time.Sleep(pause)
			if err := errors.Join(ctx.Err(), write(word)); err != nil {
				return Reply{}, err
			}
		}
		return reply, nil
	}
}

// fakeReply looks up an order, and refunds a lost one.
func fakeReply(messages []Message) Reply {
	last := messages[len(messages)-1]
	previous := messages[max(len(messages)-2, 0)]
	order := orderNumber.FindString(last.Text)
	switch {
	case last.From == "tool" && last.Text == "lost":
		return Reply{Text: "The parcel is lost, so I will ask for a refund.", Calls: []Call{{"refund", last.Order}}}
	case last.From == "tool":
		return Reply{Text: "Order " + last.Order + ": " + last.Text + "."}
	case order != "":
		return Reply{Text: "Let me look up that order.", Calls: []Call{{"look-up", order}}}
	case strings.Contains(last.Text, "story"):
		return Reply{Text: story}
	case previous.From == "model":
		return Reply{Text: "As I said: " + previous.Text}
	}
	return Reply{Text: "Which order is it about?"}
}
