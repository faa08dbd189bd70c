package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file makes the sources and sinks that put the topics of KAR and Cloudstate on a broker
// (docs/design/cloudstate.md#topics-of-a-broker).

// The front ends of bridges. The words begin the names of their sources, sinks and outlets.
const (
	KAR        = "kar"
	Cloudstate = "cloudstate"
)

// Bridge joins the topics of a front end to those of a broker.
type Bridge struct {
	Frontend string
	Broker   string // empty: the topics are the server's own
}

// outletBytesMax keeps the name of an outlet a valid key. No broker has a topic with so long a name.
const outletBytesMax = 300

// Outlet returns the topic that keeps published events until the broker has them.
func (b Bridge) Outlet(name string) msg.Ref {
	return topic.Ref(b.Frontend + "/" + b.Broker + "/" + msg.Shortened(name, outletBytesMax))
}

// Publish adds to an outcome the message that publishes an encoded topic.Event.
func (b Bridge) Publish(o *msg.Outcome, name string, event msg.Payload) {
	m := msg.Outgoing{Target: topic.Ref(name), Handler: topic.HandlerPublish, Payload: event}
	if b.Broker != "" {
		m.Target = b.Outlet(name)
		m.Handler = topic.HandlerRelay
	}
	o.Sends = append(o.Sends, m)
}

// Outlet implements topic.Config.Outlet. The name of the sink ends with a hash, because it is also the transactional
// id, and other servers may publish to the same topic of the broker.
func (c *Config) Outlet(outlet, unique string) *topic.SinkRequest {
	frontend, to, _ := strings.Cut(outlet, "/")
	name, _, _ := strings.Cut(to, "/")
	conn, hash := c.Brokers[name], msg.FingerprintOf(outlet, unique)
	rule := SinkRule{From: fromTopic + outlet, To: to, Start: Newest, ExactlyOnce: conn == nil || conn.Traits().Transactions, Raw: frontend == KAR}
	name = madeName(fmt.Sprintf("%s.%x", strings.Replace(outlet, "/", ".", 2), hash[:4]))
	return rule.request(name, rule.notice(name))
}

// SourceName returns the name of the source that reads a topic.
func (b Bridge) SourceName(name string) string {
	return madeName(b.Frontend + "." + b.Broker + "." + name)
}

// madeName returns a text if that is a valid name, and otherwise one like it with its hash.
func madeName(text string) string {
	if msg.ValidName(text) == nil {
		return text
	}
	hash := msg.FingerprintOf(text)
	return fmt.Sprintf("%.110s.%x", strings.Map(func(r rune) rune {
		if msg.ValidName("_"+string(r)) != nil {
			return '_'
		}
		return r
	}, text), hash[:8])
}

// EnsureSource returns the message that makes a source unless it exists. With bounds, which may be nil, a source
// that has read an earlier topic of the same name moves to their first offsets.
func EnsureSource(name string, rule SourceRule, from *broker.Bounds) *topic.Notice {
	return &topic.Notice{Target: sourceRef(name), Handler: handlerEnsure, Body: jsonPayload(&request{Rule: &rule, Bounds: from}).Body}
}

// DropSource returns the message that deletes a source with force, if it exists.
func DropSource(name string) *topic.Notice {
	return &topic.Notice{Target: sourceRef(name), Handler: handlerEnsure, Body: jsonPayload(&request{Force: true}).Body}
}

// handleEnsure takes the messages of EnsureSource and DropSource.
func (t *turn) handleEnsure(r *request) (any, *msg.Error) {
	switch own := t.own(); {
	case r.Rule == nil && t.State.Exists:
		if t.letters > 0 {
			t.report("the source is deleted with its topic, and with %d dead letters", t.letters)
		}
		return t.handleDelete(r)
	case r.Rule == nil:
		t.stored = nil // so nothing is stored
	case !t.exists():
		return t.handleSet(r)
	case r.Bounds != nil && r.Bounds.ID != own.position.ID && r.Rule.From == own.rule.From:
		if own.position.ID != "" {
			t.report("the topic was created again: the source continues at its oldest record")
		}
		t.stopRead()
		t.Lost = false
		t.Revived = false
		t.Failures = 0
		t.Problem = ""
		t.moveTo(startOf(r.Bounds, false))
	}
	return nil, nil
}

// DoorFunc is a function as a Door.
type DoorFunc func(ctx context.Context, r *msg.Request) msg.Reply

// Do implements Door.
func (f DoorFunc) Do(ctx context.Context, r *msg.Request) msg.Reply { return f(ctx, r) }

// HasSource reports whether the directory has a source.
func (o Operator) HasSource(ctx context.Context, name, from string) (bool, *msg.Error) {
	all, err := o.directory(ctx, mapSources, from)
	return all[name] != "", err
}

// DropOutlet deletes an outlet with its sinks, and with the events that they have not written.
func (o Operator) DropOutlet(ctx context.Context, outlet msg.Ref) *msg.Error {
	all, err := o.directory(ctx, mapSinks, fromTopic+outlet.Key)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if failure := o.DeleteSink(ctx, name, true); failure != nil && failure.Code != msg.CodeNotFound {
			err = failure
		}
	}
	// A conflict comes from a new sink, whose events belong to the next topic of that name.
	if failure := o.do(ctx, &msg.Request{Hidden: true, Target: outlet, Handler: topic.HandlerDelete}, nil); failure != nil && failure.Code != msg.CodeConflict {
		err = cmp.Or(err, failure)
	}
	return err
}

// BoundsOrNone returns the bounds of a broker's topic, or nil if there is no such topic.
func BoundsOrNone(ctx context.Context, conn broker.Conn, name string, since time.Time) (*broker.Bounds, error) {
	b, err := conn.Bounds(ctx, name, since)
	switch {
	case errors.Is(err, broker.ErrNoTopic):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &b, nil
}

// ExportedLogs returns the event logs that have sinks, each as events/APP/PERSISTENCE-ID, which also names its topic.
func (o Operator) ExportedLogs(ctx context.Context) ([]string, *msg.Error) {
	all, err := o.directory(ctx, mapSinks, "")
	return slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(all))), func(from string) bool { return !strings.HasPrefix(from, fromEvents) }), err
}

// checkStart refuses a new sink of an event log whose start cannot be kept. Only the first one gets the whole log.
func (o Operator) checkStart(ctx context.Context, name string, r *SinkRule) *msg.Error {
	all, err := o.directory(ctx, mapSinks, r.From)
	if err != nil || all[name] != "" {
		return err
	}
	return r.checkStart(all)
}

// checkStart is Operator.checkStart, given the other sinks with the same From.
func (r *SinkRule) checkStart(all map[string]string) *msg.Error {
	switch {
	case !strings.HasPrefix(r.From, fromEvents):
	case len(all) == 0 && r.Start == Newest:
		return msg.Errorf(msg.CodeConflict, "the first sink of an event log gets all its events: leave start out")
	case len(all) > 0 && r.Start != Newest:
		return msg.Errorf(msg.CodeConflict, "sink %s has taken the older events of this log: set start to newest, or delete that sink first", slices.Min(slices.Collect(maps.Keys(all))))
	}
	return nil
}
