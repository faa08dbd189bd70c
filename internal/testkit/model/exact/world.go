package exact

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// Slack is the time within which an idle server has queued an input that is due.
const Slack = 500 * time.Millisecond

// RemotePause exceeds the longest pause between two attempts at a request to another application.
const RemotePause = 20 * time.Second

// outside is the sender of the requests of clients.
const outside = "client"

// entity is an existing entity or machine.
type entity struct {
	data  Data
	stack []int
	used  time.Duration // its last turn was not earlier
	older []Data        // its data before each migration since its last turn

	lapsed time.Duration // the end of an earlier TTL, if that was before its replacement; a later use voids it
}

// input is a request, message, event or reminder that has not been consumed.
type input struct {
	node   *script.Node
	to     []string // several for an event
	sender string   // "": it has no order among the inputs of its sender
	caller int      // the line of the request that waits for the answer; 0: none
	across string   // its sender, if that is in the other application

	ready    time.Duration // it must not run before
	queued   time.Duration // it is in the queue by then
	deadline time.Duration // 0: none
	reminder string        // its name
	unsure   bool          // the server may not have it, so it may stay for ever; as a dead letter, it may be missing
	retried  bool          // it may get "unavailable", and its client then sends it again, behind later inputs

	rank     int  // among the deferred messages of its machine; 0: it was never deferred
	deferred bool // it waits for another state
}

func (in *input) isEvent() bool { return in.node.Has("keys") }

func (in *input) isOverdue(now time.Duration) bool {
	return !in.deferred && !in.unsure && in.queued+Slack < now
}

// isQueued reports whether the input waits for the earlier inputs of its target. A read does not: it runs
// beside them.
func (in *input) isQueued() bool {
	return !slices.Contains([]string{"read", "peek", "inspect", "exists", "reminders", "list"}, in.node.Op)
}

// world is one state of the model.
type world struct {
	entities map[string]entity
	pending  []input // in the order of sending
	letters  []input
	migrated bool // a deployment has raised the version
	deaf     bool // the kind tag has no handler for events
	unfit    bool // the code may be unable to read the data
	renamed  bool // an application may refuse the inputs of the other, which then wait at their senders

	ttl    time.Duration // of the present code; 0 means none
	spared time.Duration // no entity expires earlier, because a new or shorter TTL counts from its deployment
}

func (w *world) clone() *world {
	c := *w
	c.entities = maps.Clone(w.entities)
	c.pending = slices.Clone(w.pending)
	c.letters = slices.Clip(w.letters)
	return &c
}

// precedes reports whether the input a has to run before b at a common target. It has all the
// promises of the guide about order.
func precedes(a, b *input, sentEarlier bool) bool {
	switch {
	case a.deferred || a.unsure || a.retried || !a.isQueued() || !b.isQueued():
		return false
	case a.isEvent() || b.isEvent(): // an event visits its entities one by one, and may be overtaken
		return false
	case a.rank > 0 || b.rank > 0: // a deferred message comes before those that arrived later
		return a.rank > 0 && (b.rank == 0 || a.rank < b.rank)
	case a.sender != "" && a.sender == b.sender: // one entity, or requests from outside
		return sentEarlier
	default: // an input joins the queue when it is due
		return a.queued+Slack < b.ready
	}
}

// mayRun reports whether the pending input with an index may be the next one at a target.
func (w *world) mayRun(index int, at string, now time.Duration) bool {
	in := &w.pending[index]
	if in.deferred || in.ready > now || !slices.Contains(in.to, at) {
		return false
	}
	for i := range w.pending {
		other := &w.pending[i]
		if w.renamed && other.across != "" && (other.sender == "" || other.sender != in.sender) {
			continue
		}
		if i != index && slices.Contains(other.to, at) && precedes(other, in, i < index) {
			return false
		}
	}
	return true
}

// without returns a copy of the world in which an input is consumed. A repeating reminder is due again.
func (w *world) without(index int, now time.Duration) *world {
	next := w.clone()
	in := &next.pending[index]
	next.releaseBehind(in, now)
	if in.reminder == "" || !in.node.Has("every") {
		next.pending = slices.Delete(next.pending, index, index+1)
		return next
	}
	period := in.node.Time("for")
	in.ready += period
	in.queued = now + period // it fires once for the times that it has missed
	return next
}

// releaseBehind lets the inputs join their queue that have waited for a consumed one. The guide says that a request
// to another application holds up its sender's later requests to that key. It promises no order between two senders.
func (w *world) releaseBehind(consumed *input, now time.Duration) {
	if consumed.across == "" {
		return
	}
	for i := range w.pending {
		if in := &w.pending[i]; in.across == consumed.across && in.to[0] == consumed.to[0] {
			in.queued = max(in.queued, now)
		}
	}
}

// remove deletes an entity with its reminders.
func (w *world) remove(target string, now time.Duration) {
	delete(w.entities, target)
	w.pending = slices.DeleteFunc(w.pending, func(in input) bool { return in.reminder != "" && in.to[0] == target })
	w.offerDeferred(target, now)
}

func (w *world) offerDeferred(target string, now time.Duration) {
	for i := range w.pending {
		if in := &w.pending[i]; in.deferred && in.to[0] == target {
			in.deferred = false
			in.ready = max(in.ready, now)
		}
	}
}

// lastRank returns the highest rank among the pending messages of a target.
func (w *world) lastRank(target string) (rank int) {
	for _, in := range w.pending {
		if in.to[0] == target {
			rank = max(rank, in.rank)
		}
	}
	return rank
}

// endOf returns the time from which an entity may expire, if there is a TTL.
func (w *world) endOf(e entity) time.Duration {
	if e.lapsed > e.used {
		return e.lapsed
	}
	return max(e.used+w.ttl, w.spared)
}

// replaceTTL deploys a TTL. The search looks at an entity only when it is named, so one may have expired unseen.
func (w *world) replaceTTL(ttl, now time.Duration) {
	for target, e := range w.entities {
		if end := w.endOf(e); w.ttl > 0 && end <= now {
			e.lapsed = end
			w.entities[target] = e
		}
	}
	if w.ttl == 0 || ttl < w.ttl {
		w.spared = now + ttl
	}
	w.ttl = ttl
}

func (w *world) touch(target string, now time.Duration) {
	if e, exists := w.entities[target]; exists {
		e.used = max(e.used, now)
		w.entities[target] = e
	}
}

// commit stores the result of a turn. A tail call gets the caller.
func (w *world) commit(t *turn, self string, caller int, now time.Duration) {
	if !slices.Equal(w.entities[self].stack, t.stack) {
		w.offerDeferred(self, now)
	}
	w.entities[self] = entity{data: t.data, stack: t.stack, used: now}
	for _, s := range t.effects {
		in := newInput(t.root, s, self, now)
		switch s.Op {
		case "tail":
			in.caller = caller
		case "remind", "forget":
			in.reminder = s.Word("name")
			w.pending = slices.DeleteFunc(w.pending, func(old input) bool { return old.reminder == in.reminder && old.to[0] == self })
		}
		if s.Op != "forget" {
			w.pending = append(w.pending, in)
		}
	}
	if t.deleted {
		w.remove(self, now)
	}
}

func newInput(root, n *script.Node, sender string, now time.Duration) input {
	in := input{node: n, to: []string{sender}, sender: sender, ready: now + n.Time("after") + n.Time("for")}
	in.queued = in.ready
	if in.ready > now {
		in.sender = ""
	}
	if n.Has("deadline") {
		in.deadline = now + n.Time("deadline")
	}
	switch {
	case n.Has("to"):
		in.to = n.List("to")
	case n.Has("keys"):
		in.to = reached(root, n.List("keys"))
	}
	if sender != outside && n.Has("to") && script.IsFar(root, sender) != script.IsFar(root, in.to[0]) {
		in.across = sender
	}
	return in
}

// reached returns the entities to which an event with these keys applies.
func reached(root *script.Node, keys []string) (targets []string) {
	for _, target := range keys {
		targets = append(targets, target)
		if _, key, _ := strings.Cut(target, "/"); root.Has("affinity") {
			targets = append(targets, "box/"+key, "tag/"+key)
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

func kindOf(target string) string {
	kind, _, _ := strings.Cut(target, "/")
	return kind
}

// String returns a text that is equal for equal worlds.
func (w *world) String() string {
	var text strings.Builder
	for _, target := range slices.Sorted(maps.Keys(w.entities)) {
		e := w.entities[target]
		fmt.Fprintf(&text, "%s %v %v, used at %v\n", target, e.stack, e.data, e.used)
	}
	for _, in := range w.pending {
		fmt.Fprintf(&text, "pending: line %d from %q to %v, due %v to %v, rank %d, deferred %t, retried %t\n",
			in.node.Line, in.sender, in.to, in.ready, in.queued, in.rank, in.deferred, in.retried)
	}
	byLine := func(a, b input) int { return a.node.Line - b.node.Line }
	for _, in := range slices.SortedStableFunc(slices.Values(w.letters), byLine) {
		fmt.Fprintf(&text, "dead letter: line %d to %v, unsure %t\n", in.node.Line, in.to, in.unsure)
	}
	return text.String()
}
