package survey

import (
	"context"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

func endpointsOff(tallies []msg.Tally) map[string]int {
	keys := map[string]int{}
	for _, t := range tallies {
		if name, ok := strings.CutPrefix(t.Kind, feed.KindPrefix); ok && t.Condition == msg.ConditionNone && t.Waiting > 0 {
			keys[name] = t.Waiting
		}
	}
	return keys
}

// byFeed returns a count of each feed for which it is not 0.
func byFeed(tallies []msg.Tally, count func(*msg.Tally) int) map[string]int {
	counts := map[string]int{}
	for _, t := range tallies {
		if name, ok := strings.CutPrefix(t.Kind, feed.KindPrefix); ok && count(&t) > 0 {
			counts[name] = count(&t)
		}
	}
	return counts
}

func endpointsRestored(tallies []msg.Tally) map[string]int {
	return byFeed(tallies, func(t *msg.Tally) int { return t.Restored })
}

// addEndpoints adds the endpoints that do not deliver, and the missed entries.
func addEndpoints(o *answer.Overview, tallies []msg.Tally) {
	o.EndpointsOff = endpointsOff(tallies)
	o.EndpointsRestored = endpointsRestored(tallies)
	o.EndpointsFailing = byFeed(tallies, func(t *msg.Tally) int { return t.Failing })
	o.EndpointsPaused = byFeed(tallies, func(t *msg.Tally) int { return t.Paused })
	o.EntriesMissed = byFeed(tallies, func(t *msg.Tally) int { return t.Missed })
}

// CountRestored returns the number of a feed's endpoints that a restore has halted. It loads no key.
func (r *Reader) CountRestored(ctx context.Context, name string) (int, *msg.Error) {
	sum, err := r.gather(ctx, msg.Survey{Subject: msg.SubjectOverview, Kind: feed.KindPrefix + name})
	return endpointsRestored(sum.Tallies)[name], err
}

// ListHalted answers a request of msg.OperationList with the keys that have an endpoint that is off.
func (r *Reader) ListHalted(ctx context.Context, list *msg.Request) msg.Reply {
	after := msg.Place{Ref: msg.Ref{Kind: list.Target.Kind, Key: list.After}}
	sum, err := r.gather(ctx, msg.Survey{Subject: msg.SubjectEntities, Kind: after.Ref.Kind, Conditions: 1 << msg.ConditionPaused, After: after, Limit: list.Limit})
	return msg.Reply{Keys: each(sum.Rows, func(row *msg.Row) string { return row.Ref.Key }), Err: err}
}
