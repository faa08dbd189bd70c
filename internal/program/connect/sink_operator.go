package connect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// SetSink makes a sink, or changes its rule and keeps its position and its pause.
func (o Operator) SetSink(ctx context.Context, name string, rule SinkRule) *msg.Error {
	rule.Start = spelling.Fold(rule.Start)
	if err := o.Config.CheckSink(name, &rule); err != nil {
		return err
	}
	if err := cmp.Or(o.checkRoom(ctx, mapSinks, name), o.checkStart(ctx, name, &rule)); err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, brokerWait)
	defer cancel()
	if err := o.checkEndsOfView(asking, name, &rule); err != nil {
		return err
	}
	if broker, to, _ := strings.Cut(rule.To, "/"); o.Config.Brokers[broker] != nil && o.Config.Databases[broker] == nil {
		if err := o.Config.Brokers[broker].CheckWritable(asking, to); err != nil {
			return brokerError(broker, err)
		}
	}
	return o.do(ctx, directoryRequest(handlerSetSink, sinkEntry{Name: name, Rule: rule}), nil)
}

// DeleteSink deletes a sink. Without force, it refuses one with a lag.
func (o Operator) DeleteSink(ctx context.Context, name string, force bool) *msg.Error {
	if !force {
		s, err := o.Sink(ctx, name)
		if err != nil {
			return err
		}
		if s.Lag > 0 {
			return msg.Errorf(msg.CodeConflict, "sink %s has not written %d %s: wait, or delete it with force", name, s.Lag, s.unit())
		}
	}
	return o.do(ctx, directoryRequest(handlerDeleteSink, sinkEntry{Name: name}), nil)
}

// PauseSink stops a sink after the write that is on its way. Its topic keeps the later events.
func (o Operator) PauseSink(ctx context.Context, name string) *msg.Error {
	return o.steerSink(ctx, topic.HandlerSinkPause, &topic.SinkRequest{Name: name})
}

// ResumeSink ends a pause.
func (o Operator) ResumeSink(ctx context.Context, name string) *msg.Error {
	return o.steerSink(ctx, topic.HandlerSinkResume, &topic.SinkRequest{Name: name})
}

// SkipInSink makes a dead letter of the event or row that the target of a sink refuses.
func (o Operator) SkipInSink(ctx context.Context, name string) *msg.Error {
	return o.steerSink(ctx, topic.HandlerSinkSkip, &topic.SinkRequest{Name: name})
}

// SkipShownInSink is SkipInSink, unless the sink has moved on to another event or row.
func (o Operator) SkipShownInSink(ctx context.Context, name string, shown topic.Refusal) *msg.Error {
	return o.steerSink(ctx, topic.HandlerSinkSkipAt, &topic.SinkRequest{Name: name, Shown: shown})
}

// SeekSink moves the position of a sink, which gets a new incarnation.
func (o Operator) SeekSink(ctx context.Context, name string, to Seek) *msg.Error {
	to.To = spelling.Fold(to.To)
	r := &topic.SinkRequest{Name: name, Oldest: to.To == Oldest}
	switch number, err := strconv.ParseUint(to.To, 10, 64); {
	case to.Partition != nil:
		return msg.Invalid("a sink has no partitions: leave partition out")
	case err == nil:
		r.To = &topic.Place{Number: number}
	case to.To != Oldest && to.To != Newest:
		return msg.Invalid("to is %.100q: want oldest, newest or the number of an event", to.To)
	}
	return o.steerSink(ctx, topic.HandlerSinkSeek, r)
}

func (o Operator) steerSink(ctx context.Context, handler string, r *topic.SinkRequest) *msg.Error {
	from, err := o.fromOfSink(ctx, r.Name)
	if err != nil {
		return err
	}
	return o.do(ctx, &msg.Request{Hidden: true, Target: sinkRef(r.Name, from), Handler: handler, Payload: payload(r)}, nil)
}

func (o Operator) fromOfSink(ctx context.Context, name string) (string, *msg.Error) {
	all, err := o.directory(ctx, mapSinks, "")
	if err == nil && all[name] == "" {
		err = topic.NoSink(name)
	}
	return all[name], err
}

// Sink returns a sink. It asks no broker.
func (o Operator) Sink(ctx context.Context, name string) (Sink, *msg.Error) {
	from, err := o.fromOfSink(ctx, name)
	if err != nil {
		return Sink{}, err
	}
	return o.showSink(ctx, name, from)
}

func (o Operator) showSink(ctx context.Context, name, from string) (Sink, *msg.Error) {
	reply := o.Door.Do(ctx, &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: sinkRef(name, from), Handler: topic.HandlerSinkShow,
		Payload: payload(&topic.SinkRequest{Name: name})})
	if reply.Err != nil {
		return Sink{}, reply.Err
	}
	var status topic.SinkStatus
	if err := codec.DecodeKnown("SinkStatus", reply.Payload.Body, &status); err != nil {
		return Sink{}, msg.Errorf(msg.CodeUnavailable, "%v: deploy one version to all nodes", err)
	}

	s := Sink{Name: name, SinkRule: SinkRule{From: from, To: status.To, ExactlyOnce: status.ExactlyOnce, Raw: status.Raw},
		Paused: status.Paused, Lag: status.Lag, Next: status.Next, Incarnation: status.Incarnation, Problem: status.Problem, Refused: status.Refused}
	if status.Newest {
		s.Start = Newest
	}

	problem := o.Config.checkPlace("to", s.To)
	if s.View() != "" {
		problem = o.Config.checkViewSink(&s.SinkRule)
		o.addLagOfView(ctx, &s)
	}
	if wanted, ok := o.Config.Sinks[name]; ok && wanted.From != from {
		problem = otherFrom(name, from, wanted.From)
	}
	if problem != nil {
		s.Problem = cmp.Or(s.Problem, problem.Message)
	}
	return s, nil
}

// Sinks returns all sinks by name. One whose partition does not answer has only its From and the problem.
func (o Operator) Sinks(ctx context.Context) ([]Sink, *msg.Error) {
	all, err := o.directory(ctx, mapSinks, "")
	names := slices.Sorted(maps.Keys(all))
	list := make([]Sink, len(names))
	var group sync.WaitGroup // a partition that is away delays the list only once
	for n, name := range names {
		group.Go(func() {
			var err *msg.Error
			if list[n], err = o.showSink(ctx, name, all[name]); err != nil {
				list[n] = Sink{Name: name, SinkRule: SinkRule{From: all[name]}, Problem: err.Message}
			}
		})
	}
	group.Wait()
	return list, err
}
