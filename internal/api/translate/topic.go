package translate

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// lettersAtOnce is the number of dead letters that an erasure requests at once. Each may have megabytes.
const lettersAtOnce = 32

// changeTopic is the procedure of client.EraseEvents and client.SetTopic.
func changeTopic(ctx context.Context, _ Door, send sender, p *Parsed, now func() time.Time) (client.Reply, *msg.Error) {
	if err := msg.ValidKey(p.Kind); err != nil {
		return client.Reply{}, msg.Invalid("invalid name of a topic: %v", err)
	}
	call := *p
	call.Operation = client.Call
	call.Kind = publish.Kind
	call.Key = p.Kind
	call.Body = nil
	call.OneWay = false
	r, err := call.translate(now)
	if err != nil {
		return client.Reply{}, err
	}
	r.Hidden = true
	if p.Operation == client.EraseEvents {
		return eraseEvents(ctx, send, r, p.Key)
	}
	age, err := ageIn(p.Body)
	if err != nil {
		return client.Reply{}, err
	}
	r.Handler = publish.HandlerAge
	r.Payload.Body = strconv.AppendInt(nil, int64(age), 10)
	return client.Reply{}, send(ctx, r).Err
}

// ageIn returns the largest age in the settings of a topic.
func ageIn(body []byte) (time.Duration, *msg.Error) {
	var settings answer.TopicSettings
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&settings) != nil || settings.MaxAge == "" {
		return 0, msg.Invalid(`invalid settings of a topic: want JSON such as {"max_age":"30d"}, with "0" for no limit`)
	}
	age, err := spelling.Duration(settings.MaxAge)
	if err != nil {
		return 0, msg.Invalid("invalid largest age: %v", err)
	}
	if age != 0 && age < time.Second {
		return 0, msg.Invalid("the largest age is %v: want at least 1s, or 0 for no limit", age)
	}
	return age, nil
}

// eraseEvents erases the events before their dead letters, so that the topic makes no further ones.
func eraseEvents(ctx context.Context, send sender, r *msg.Request, subject string) (client.Reply, *msg.Error) {
	if subject == "" || !utf8.ValidString(subject) {
		return client.Reply{}, msg.Invalid("the subject is %.100q: name that of the events to erase, in UTF-8", subject)
	}

	topic := r.Target
	records, left, err := eraseSubjectInSources(ctx, send, topic.Key, subject)
	if err != nil {
		return client.Reply{}, err
	}

	r.Handler = publish.HandlerErase
	r.Payload.Body, _ = json.Marshal(publish.Erasure{Subject: subject}) // a text has a JSON form
	reply := send(ctx, r)
	if reply.Err != nil {
		return client.Reply{}, reply.Err
	}
	erased, _ := strconv.Atoi(string(reply.Payload.Body)) // the topic has written it

	letters, err := discardLettersOf(ctx, send, topic, subject)
	if err != nil {
		return client.Reply{}, msg.Errorf(err.Code, "the events are erased, but not all their dead letters: %s; repeat the erasure", err.Message)
	}

	// Dead letters that stay in a source are reported only now, so that they do not stop the rest of the erasure.
	if left != nil {
		return client.Reply{}, left
	}
	return encode(&answer.ErasedEvents{Erased: erased, DeadLetters: letters + records})
}

// discardLettersOf discards the dead letters that have an event of a subject, and returns their number.
func discardLettersOf(ctx context.Context, send sender, topic msg.Ref, subject string) (count int, _ *msg.Error) {
	for after := ""; ; { // each page begins after the last one
		page := send(ctx, &msg.Request{Operation: msg.OperationDeadLetters, After: after, Limit: lettersAtOnce})
		if page.Err != nil || len(page.DeadLetters) == 0 {
			return count, page.Err
		}
		for n := range page.DeadLetters {
			d := &page.DeadLetters[n]
			after = d.Place()
			if publish.SubjectOf(&d.Message, topic) != subject {
				continue
			}
			if err := send(ctx, &msg.Request{Operation: msg.OperationDiscard, Invocation: d.ID}).Err; err != nil && err.Code != msg.CodeNotFound {
				return count, err
			}
			count++
		}
	}
}
