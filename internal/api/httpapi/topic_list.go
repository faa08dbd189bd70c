package httpapi

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file lists topics and their events.

func listTopics(c call) (any, *msg.Error) {
	asked := client.Request{Limit: translate.ListLimitDefault}
	if err := setPage(&asked, c.values); err != nil {
		return nil, err
	}
	stored := c.door.Do(c.r.Context(), &msg.Request{Operation: msg.OperationList, Hidden: true, Target: topic.Ref(""), After: asked.After, Limit: asked.Limit + 1})
	names := stored.Keys
	page := answer.TopicPage{Topics: []answer.ListedTopic{}}
	if len(names) > asked.Limit {
		names, page.Next = names[:asked.Limit], names[asked.Limit-1]
	}
	for _, name := range names {
		page.Topics = append(page.Topics, c.listedTopic(c.r.Context(), name))
	}
	return &page, stored.Err
}

// listedTopic returns the summary of a topic. An error is its problem, so that it does not hide the other topics.
func (h *Handler) listedTopic(ctx context.Context, name string) answer.ListedTopic {
	reply := h.door.Do(ctx, &msg.Request{Operation: msg.OperationCall, Hidden: true, Target: topic.Ref(name), Handler: topic.HandlerDescribe})
	if reply.Err != nil {
		return answer.ListedTopic{Name: name, Problem: reply.Err.Message}
	}
	var t answer.Topic
	_ = json.Unmarshal(reply.Payload.Body, &t) // the topic has written it
	listed := answer.ListedTopic{Name: name, Events: t.Events(), Bytes: t.Bytes, Subscriptions: len(t.Subscriptions), TopicSettings: t.TopicSettings, Problem: t.Overdue}
	for _, s := range t.Subscriptions {
		listed.Lag = max(listed.Lag, t.Lag(s))
		listed.Problem = cmp.Or(listed.Problem, s.Problem)
	}
	return listed
}

// searchBatchesMax bounds the batches that one request searches. A full topic has fewer.
const searchBatchesMax = 400

func (t *topicRequest) read() ([]byte, *msg.Error) {
	page := answer.EventPage{Events: []json.RawMessage{}}
	if t.from != nil {
		page.Next = t.from.Number
	}
	fill := t.readBatch
	if t.values.Has("subject") || t.values.Has("limit") {
		fill = t.searchEvents
	}
	if t.values.Has("before") {
		fill = t.searchBackwards
	}
	if err := fill(&page); err != nil {
		return nil, err
	}
	text, err := answer.Encode(page)
	if err != nil {
		return nil, msg.Errorf(msg.CodeFailed, "%v", err)
	}
	return text, nil
}

func (t *topicRequest) readBatch(page *answer.EventPage) *msg.Error {
	events, err := t.batchAt(page.Next)
	for _, e := range events {
		e.Complete()
		page.Events, page.Next = append(page.Events, e.Structured()), e.Number+1
	}
	return err
}

func (t *topicRequest) searchEvents(page *answer.EventPage) *msg.Error {
	asked := client.Request{Limit: topic.BatchEventsMax}
	subject := t.values.Get("subject")
	bytes := 0
	if err := setPage(&asked, t.values); err != nil {
		return err
	}

	for range searchBatchesMax {
		events, err := t.batchAt(page.Next)
		page.More = len(events) > 0
		if !page.More {
			return err
		}

		for _, e := range events {
			switch {
			case subject != "" && !e.HasSubject(subject):
			case len(page.Events) == asked.Limit || bytes >= topic.BatchBytesMax:
				return nil
			default:
				e.Complete()
				text := e.Structured()
				page.Events = append(page.Events, text)
				page.Numbers = append(page.Numbers, e.Number)
				bytes += len(text)
			}
			page.Next = e.Number + 1
		}
	}
	return nil
}

// batchAt returns some events from a number on. It returns none only at the end, or with an error.
func (t *topicRequest) batchAt(number uint64) ([]topic.Event, *msg.Error) {
	body, err := t.invoke(topic.HandlerRead, &topic.Place{Number: number})
	if err != nil {
		return nil, err
	}
	var batch topic.Batch
	if err := codec.Decode("Batch", body, &batch); err != nil {
		return nil, msg.Errorf(msg.CodeUnavailable, "%v: deploy one version to all nodes", err)
	}
	return batch.Events, nil
}
