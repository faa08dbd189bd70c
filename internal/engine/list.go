package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// scanPage calls yield with the entries after the place that a request names, at most as
// many as the request wants.
func scanPage[V any](entries *sorted.Map[V], r *msg.Request, yield func(V)) {
	count := 0
	entries.Ascend(r.After, func(place string, entry V) bool {
		if place == r.After {
			return true
		}
		yield(entry)
		count++
		return count != r.Limit
	})
}

// listScanMax bounds the instances that one list request examines, in about 0.1 us each.
// Among millions of workflows, few may have the status that the caller wants. The caller
// sends another request for the rest, and other commands run between the two.
const listScanMax = 8192

// listPart is a part of a list.
//
// Invariants:
//
//  1. The keys of a part are in order, and none of them is after More.
//  2. A caller that continues after More until it is empty gets every key once.
type listPart struct {
	Keys      []string
	Workflows []*msg.Workflow
	More      string // the last examined key, or empty at the end of the list
}

// list replies with a page of the keys of a kind, and with the headers of workflows.
func (q request) list() {
	p := q.p
	var list listPart
	if q.Parked {
		list = q.parkedWorkflows()
	} else {
		list = q.present()
	}
	reply := msg.Reply{Found: true, Keys: list.Keys, Workflows: list.Workflows, More: list.More}
	for n := range list.Workflows {
		if i := p.instances.get(msg.Ref{Namespace: q.Target.Namespace, Kind: q.Target.Kind, Key: list.Keys[n]}); i != nil && i.live != nil && i.live.parked != nil {
			reply.Parked = append(reply.Parked, *i.live.parked)
		}
	}
	q.reply(p.index, reply)
}

// listed returns a header without its values. Lists do not show them, and a page of large ones would not
// fit into a reply.
func listed(w *msg.Workflow) *msg.Workflow {
	bare := *w
	bare.Begin, bare.Output, bare.Err, bare.Progress = nil, msg.Payload{}, nil, nil
	return &bare
}

// pageStart returns the ref after which the page of a request begins.
func pageStart(q *msg.Request) msg.Ref {
	return msg.Ref{Namespace: q.Target.Namespace, Kind: q.Target.Kind, Key: q.After}
}

// parkedWorkflows lists parked workflows. It does not examine the others.
func (q request) parkedWorkflows() (l listPart) {
	from := msg.Parked{Target: pageStart(q.Request)}
	q.p.parked.Ascend(from.Place(), func(_ string, i *instance) bool {
		if i.ref.Key > q.After && i.ref.Kind == q.Target.Kind && i.workflow() != nil {
			l.Keys, l.Workflows = append(l.Keys, i.ref.Key), append(l.Workflows, listed(i.workflow()))
		}
		return i.ref.Kind == q.Target.Kind && i.ref.Namespace == q.Target.Namespace && len(l.Keys) < q.Limit
	})
	return l
}

// present lists the instances in memory and in the store.
func (q request) present() (l listPart) {
	scanned, last := 0, q.After
	workflows := q.isForWorkflow()
	rest := q.p.ascend(pageStart(q.Request), nil, func(i *instance) bool {
		if i.ref.Kind != q.Target.Kind || i.ref.Namespace != q.Target.Namespace {
			return false
		}
		if len(l.Keys) >= q.Limit || scanned == listScanMax {
			l.More = last
			return false
		}
		scanned, last = scanned+1, i.ref.Key
		switch known := i.workflow(); {
		case i.ref.Key <= q.After:
		case !workflows && i.exists:
			l.Keys = append(l.Keys, i.ref.Key)
		case workflows && known != nil && known.HasStatus(q.Status):
			l.Keys, l.Workflows = append(l.Keys, i.ref.Key), append(l.Workflows, listed(known))
		}
		return true
	})
	if rest.Kind == q.Target.Kind && rest.Namespace == q.Target.Namespace {
		l.More = last
	}
	return l
}
