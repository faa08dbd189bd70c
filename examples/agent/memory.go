package main

import (
	"encoding/json"
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// Message is a part of a conversation. The message of a tool names its call, and has the result as its text.
type Message struct {
	From  string `json:"from"` // user, model, tool, or note for a remark that only the page shows
	Text  string `json:"text"`
	Tool  string `json:"tool,omitempty"`
	Order string `json:"order,omitempty"`
}

// Memory has all messages of a user. A Map stores each by itself, so the whole may have any size.
type Memory struct{ Messages holdfast.Map[string, Message] }

// keyOf returns the key of an index. Keys compare byte by byte.
func keyOf(index int) string { return fmt.Sprintf("%010d", max(index, 0)) }

func (m *Memory) add(messages []Message) {
	first := m.Messages.Len() // outside of the loop, because Len visits all changes of the turn
	for n, message := range messages {
		m.Messages.Put(keyOf(first+n), message)
	}
}

// Span names the messages from one index up to another, which is left out.
type Span struct {
	From   int `json:"from"`
	Before int `json:"before"`
}

var (
	memories = holdfast.NewEntity[Memory]("memory")
	remember = holdfast.NewUpdate[[]Message, int](memories, "remember")
	read     = holdfast.NewRead[Span, []Message](memories, "read")
)

// JSON can make a text six times as long, and a value has at most 8 MiB.
const (
	textBytesMax    = 1 << 20 // in one message, and in one page of messages
	pageMessagesMax = 500
)

// rememberMessages returns the new number of messages.
func rememberMessages(ctx *holdfast.UpdateContext[Memory], messages []Message) (int, error) {
	ctx.State.add(messages)
	return ctx.State.Messages.Len(), nil
}

// readMessages returns the first page of a span.
func readMessages(ctx *holdfast.ReadContext[Memory], s Span) ([]Message, error) {
	messages := []Message{}
	size := 0
	for _, m := range ctx.State.Messages.Range(keyOf(s.From), keyOf(s.Before)) {
		size += len(m.Text)
		if (size > textBytesMax && len(messages) > 0) || len(messages) == pageMessagesMax {
			break
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// readAll returns the first messages of a user.
func readAll(c *holdfast.ClientContext, user string, count int) (messages []Message, err error) {
	for len(messages) < count {
		more, err := read.Call(c, user, Span{From: len(messages), Before: count})
		if err != nil {
			return nil, err
		}
		if len(more) == 0 {
			return nil, holdfast.ErrNotFound.Withf("the memory of %q has %d of %d messages", user, len(messages), count)
		}
		messages = append(messages, more...)
	}
	return messages, nil
}

// migrateMemory reads version 0, which was a slice.
func migrateMemory(version int, state []byte) (memory Memory, err error) {
	if version != 0 {
		return memory, fmt.Errorf("version %d is not known here", version)
	}
	var messages []Message
	err = json.Unmarshal(state, &messages)
	memory.add(messages)
	return memory, err
}
