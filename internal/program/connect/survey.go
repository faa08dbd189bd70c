package connect

import (
	"cmp"
	"context"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// List has sources, sinks or both, by name.
type List struct {
	Sources []Source `json:"sources,omitzero"`
	Sinks   []Sink   `json:"sinks,omitzero"`

	subscriptions []Subscription
}

// Subscriptions returns those of topics that Survey has found to be behind, or to have a problem.
func (l List) Subscriptions() []Subscription { return l.subscriptions }

// Count is the number of dead letters that a request has redelivered or discarded.
type Count struct {
	Count int `json:"count"`
}

// Survey returns the sources and sinks, or the error of the directory. A server that never had one
// runs no handler for it.
func (o Operator) Survey(ctx context.Context) (all List, err *msg.Error) {
	if used, err := o.used(ctx); !used {
		return all, err
	}
	var sinksErr, subscriptionsErr *msg.Error
	var others sync.WaitGroup // a broker that is away may use up the time of ctx
	others.Go(func() { all.subscriptions, subscriptionsErr = o.subscriptions(ctx) })
	others.Go(func() { all.Sinks, sinksErr = o.Sinks(ctx) })
	all.Sources, err = o.Sources(ctx)
	others.Wait()
	return all, cmp.Or(err, sinksErr, subscriptionsErr)
}

// IsUsed reports whether the directory answers that the server has had a source or a sink. It runs no handler.
func (o Operator) IsUsed(ctx context.Context) bool {
	used, _ := o.used(ctx)
	return used
}

func (o Operator) used(ctx context.Context) (bool, *msg.Error) {
	reply := o.Door.Do(ctx, &msg.Request{Operation: msg.OperationExists, Hidden: true, Target: directoryRef})
	if reply.Err != nil && reply.Err.Code == msg.CodeNotFound { // the program has no directory
		return false, nil
	}
	return reply.Found, reply.Err
}

// Troubled returns those that are paused, or have a problem or dead letters.
func (l List) Troubled() (troubled []answer.Connection) {
	add := func(c answer.Connection) {
		if c.Paused || c.Problem != "" || c.DeadLetters > 0 {
			troubled = append(troubled, c)
		}
	}
	for _, s := range l.Sources {
		add(answer.Connection{Type: "source", Name: s.Name, Paused: s.Paused, Problem: s.Problem, DeadLetters: s.DeadLetters})
	}
	for _, s := range l.Sinks {
		add(answer.Connection{Type: "sink", Name: s.Name, Paused: s.Paused, Problem: s.Problem})
	}
	for _, s := range l.subscriptions {
		if s.Problem != "" {
			add(answer.Connection{Type: answer.ConnectionSubscription, Name: s.Topic + " " + s.Name, Problem: "events wait: " + s.Problem})
		}
	}
	return troubled
}
