package holdfasttest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Appended returns the kept entries of a key, in order. It panics if the feed is not bound, or a value is no T.
// A world dials no URL: each endpoint accepts all entries.
func Appended[T any](s State, f holdfast.Feed[T], key string) (entries []holdfast.FeedEntry[T]) {
	for r := (client.Request{Operation: client.ReadFeed, Kind: f.Name(), Key: key}); ; r.After = entries[len(entries)-1].ID {
		var page struct {
			Entries []holdfast.FeedEntry[decoded[T]]
		}
		reply, err := s.state.Conn().Invoke(s.Context, r)
		if err == nil {
			err = json.Unmarshal(reply.Body, &page)
		}
		if err != nil {
			panic(fmt.Sprintf("holdfasttest: key %s of feed %s: %v", key, f.Name(), err))
		}
		for _, e := range page.Entries {
			entries = append(entries, holdfast.FeedEntry[T]{ID: e.ID, Value: e.Value.value})
		}
		if len(page.Entries) == 0 {
			return entries
		}
	}
}

// receivers is a program whose deliveries to endpoints do no I/O.
type receivers struct{ *service.Program }

func withReceivers(p program.Program) receivers {
	r := receivers{p.(*service.Program)}
	r.Feeds().Configure(feed.Config{Sender: post.New(post.Config{Public: true})}) // it only checks the form of URLs
	return r
}

// Perform implements program.Program. The output of a delivery is its input with the number of accepted entries.
func (r receivers) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	if !strings.HasPrefix(t.Target.Kind, feed.KindPrefix) {
		return r.Program.Perform(ctx, t, heartbeat)
	}
	output := msg.Payload{Body: append([]byte(`{"delivered":1,`), t.Task.Input.Body[1:]...)}
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt, Output: output}
}
