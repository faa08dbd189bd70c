package httpapi

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file lists the events of a topic with the newest first.

// numberedEvent is an event as a page has it.
type numberedEvent struct {
	number uint64
	text   json.RawMessage
}

// backwardSearch collects the newest events below a number. A topic reads only forwards, so the search
// reads one range of numbers after the other, each older than the last.
type backwardSearch struct {
	*topicRequest
	limit   int
	batches int  // that it has read
	isFull  bool // it has found more events than the page takes
}

// searchBackwards fills a page for the parameter "before".
func (t *topicRequest) searchBackwards(page *answer.EventPage) *msg.Error {
	before, malformed := strconv.ParseUint(t.values.Get("before"), 10, 64)
	if malformed != nil {
		return queryError("before", t.values.Get("before"), "want the number of an event")
	}
	if t.from != nil {
		return msg.Invalid("?before= and ?from= exclude each other")
	}
	asked := client.Request{Limit: topic.BatchEventsMax}
	if err := setPage(&asked, t.values); err != nil {
		return err
	}
	body, err := t.describe()
	if err != nil {
		return err
	}
	var kept answer.Topic
	_ = json.Unmarshal(body, &kept) // the topic has written it

	// The first range fills the page unless events are erased or have other subjects. Then the ranges grow.
	s := backwardSearch{topicRequest: t, limit: asked.Limit}
	var found []numberedEvent
	before = min(before, kept.Next)
	for length := uint64(s.limit) + 1; before > kept.First && !s.isFull && s.batches < searchBatchesMax; length = min(2*length, topic.BatchEventsMax) {
		from := before - min(length, before-kept.First)
		older, err := s.readRange(from, before)
		if err != nil {
			return err
		}
		found, before = s.newest(append(older, found...)), from
	}

	page.Next, page.More = before, s.isFull || before > kept.First
	if s.isFull {
		page.Next = found[0].number
	}
	for _, e := range slices.Backward(found) {
		page.Events, page.Numbers = append(page.Events, e.text), append(page.Numbers, e.number)
	}
	return nil
}

// readRange returns the newest matching events from one number up to another, which is left out.
func (s *backwardSearch) readRange(from, before uint64) (found []numberedEvent, _ *msg.Error) {
	subject := s.values.Get("subject")
	for from < before {
		events, err := s.batchAt(from)
		s.batches++
		if len(events) == 0 {
			return found, err
		}
		for _, e := range events {
			if e.Number < before && (subject == "" || e.HasSubject(subject)) {
				e.Complete()
				found = append(found, numberedEvent{e.Number, e.Structured()})
			}
		}
		found, from = s.newest(found), events[len(events)-1].Number+1
	}
	return found, nil
}

// newest returns as many of the last events as a page takes.
func (s *backwardSearch) newest(events []numberedEvent) []numberedEvent {
	count := 0
	for bytes := 0; count < min(len(events), s.limit) && bytes < topic.BatchBytesMax; count++ {
		bytes += len(events[len(events)-1-count].text)
	}
	s.isFull = s.isFull || count < len(events)
	return slices.Delete(events, 0, len(events)-count)
}
