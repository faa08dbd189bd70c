package engine

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg"
)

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

// mergeParts returns the keys of both parts in order: at most limit keys, and none after the key
// at which one of the parts stopped.
func mergeParts(a, b listPart, limit int) (l listPart) {
	if l.More = cmp.Or(a.More, b.More); a.More != "" && b.More != "" {
		l.More = min(a.More, b.More)
	}
	for len(a.Keys)+len(b.Keys) > 0 && len(l.Keys) < limit {
		if len(a.Keys) == 0 || len(b.Keys) > 0 && b.Keys[0] < a.Keys[0] {
			a, b = b, a
		}
		if l.More != "" && a.Keys[0] > l.More {
			break
		}
		l.Keys, l.Workflows = append(l.Keys, a.Keys[0]), append(l.Workflows, a.Workflows[0])
		a.Keys, a.Workflows = a.Keys[1:], a.Workflows[1:]
	}
	if len(a.Keys)+len(b.Keys) > 0 && len(l.Keys) == limit {
		l.More = l.Keys[limit-1]
	}
	return l
}
