package connect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file finds the subscriptions of topics that do not advance.

// Subscription is one that is behind, or has a problem.
type Subscription struct {
	Topic, Name string
	Lag         uint64 // events that it has not delivered
	Problem     string
}

// subscriptions returns those of the lagging topics, and those whose handler of a service is not registered.
func (o Operator) subscriptions(ctx context.Context) ([]Subscription, *msg.Error) {
	found, lagErr := o.laggingSubscriptions(ctx)
	addresses, err := o.directory(ctx, topic.DirectoryMap, "")
	for key, address := range addresses {
		if missing := o.Config.missingHandler(address); missing != nil {
			space := strings.LastIndex(key, " ")
			found[key] = Subscription{Topic: key[:space], Name: key[space+1:], Lag: found[key].Lag, Problem: missing.Message}
		}
	}
	byName := func(a, b Subscription) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Name, b.Name)) }
	list := slices.Collect(maps.Values(found))
	sorting.Slice(list, byName)
	return list, cmp.Or(err, lagErr)
}

// laggingSubscriptions has the keys of topic.DirectoryMap. With an error, some are missing.
func (o Operator) laggingSubscriptions(ctx context.Context) (map[string]Subscription, *msg.Error) {
	all, err := o.directory(ctx, topic.LaggingMap, "")
	names := slices.Sorted(maps.Keys(all))
	if len(names) > connectionsMax {
		err = msg.Errorf(msg.CodeResourceExhausted, "the subscriptions of %d topics lag: only those of %d are shown", len(names), connectionsMax)
		names = names[:connectionsMax]
	}

	topics := make([]answer.Topic, len(names))
	errs := make([]*msg.Error, len(names))
	var group sync.WaitGroup
	for n, name := range names {
		group.Go(func() {
			errs[n] = o.do(ctx, &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: topic.Ref(name), Handler: topic.HandlerDescribe}, &topics[n])
		})
	}
	group.Wait()

	found := map[string]Subscription{}
	for n, name := range names {
		if errs[n] != nil && errs[n].Code != msg.CodeNotFound { // the directory learns of a deletion later
			err = errs[n]
		}
		for _, s := range topics[n].Subscriptions {
			if s.Next < topics[n].Next && !topic.IsSink(s.Name) {
				found[name+" "+s.Name] = Subscription{Topic: name, Name: s.Name, Lag: topics[n].Next - s.Next, Problem: s.Problem}
			}
		}
	}
	return found, err
}
