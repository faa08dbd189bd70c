package main

import (
	"context"
	"regexp"
)

var orderNumber = regexp.MustCompile(`\d+`)

// fakeModel stands for the call of a language model. It looks up an order, and refunds a lost one.
func fakeModel(_ context.Context, messages []Message) (Message, error) {
	last, previous := messages[len(messages)-1], messages[max(len(messages)-2, 0)]
	reply := Message{From: "model", Text: "Which order is it about?"}
	switch order := orderNumber.FindString(last.Text); {
	case last.From == "tool" && last.Text == "lost":
		reply.Tool, reply.Text = "refund", previous.Text
	case last.From == "tool":
		reply.Text = "Order " + previous.Text + ": " + last.Text + "."
	case order != "":
		reply.Tool, reply.Text = "look-up", order
	case previous.From == "model":
		reply.Text = "As I said: " + previous.Text
	}
	return reply, nil
}
