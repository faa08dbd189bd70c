package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the invariants of queues, without a partition.

// oneQueue is a queue of inputs with names.
type oneQueue struct {
	*testing.T
	queues
	i *instance
}

func newLine(t *testing.T, names ...string) *oneQueue {
	l := &oneQueue{T: t, i: &instance{ref: ref("a"), live: &live{}}, queues: queues{locks: lock.New(lock.Config{Partitions: 1})}}
	for _, name := range names {
		l.add(name, msg.MessageSend)
	}
	return l
}

func (l *oneQueue) add(name string, kind msg.MessageKind) *input {
	in := &input{target: l.i, message: &msg.Message{Kind: kind, Handler: name}}
	l.push(l.i.live, in)
	return in
}

// want checks the order of the queue and the counters.
func (l *oneQueue) want(names string, aside int) {
	l.Helper()
	got := ""
	for n := range l.i.live.queue.Len() {
		in := *l.i.live.queue.At(n)
		if got += in.message.Handler; !in.queued {
			l.Errorf("input %s is in the queue and not marked", in.message.Handler)
		}
	}
	if got != names || l.waiting != len(names) || l.aside != aside || len(l.i.live.aside) != aside {
		l.Errorf("got queue %q with %d inputs, %d deferred; want %q and %d", got, l.waiting, l.aside, names, aside)
	}
}

func TestInputThatReturnsComesBeforeAllOthers(t *testing.T) {
	l := newLine(t, "a", "b", "c")
	first := l.pop(l.i)
	l.want("bc", 0)
	if first.queued {
		t.Error("the input that was removed is marked as queued")
	}
	l.putBack(first)
	l.want("abc", 0)
}

func TestDeferredInputsReturnInTheirOrder(t *testing.T) {
	l := newLine(t, "a", "b", "c")
	l.setAside(l.pop(l.i))
	l.setAside(l.pop(l.i))
	l.want("c", 2)
	l.returnDeferred(l.i)
	l.want("abc", 0)
	l.returnDeferred(l.i)
	l.want("abc", 0)
}

func TestRemovalFromTheMiddleKeepsTheOrder(t *testing.T) {
	l := newLine(t, "a", "b", "c", "d")
	if got := l.removeBehind(l.i, 2); got.message.Handler != "c" || l.i.live.passed != 2 {
		t.Errorf("got %s and %d inputs that wait, want c and 2", got.message.Handler, l.i.live.passed)
	}
	if got := l.remove(l.i, 1); got.message.Handler != "b" || l.i.live.passed != 0 {
		t.Errorf("got %s and %d inputs that wait, want b and 0: they are examined again", got.message.Handler, l.i.live.passed)
	}
	l.want("ad", 0)
}

func TestQueuesCountLockRequestsAndInputsThatMayOvertake(t *testing.T) {
	l := newLine(t, "a")
	l.add("l", msg.MessageLockRequest)
	l.add("e", msg.MessageEventPrepare)
	if l.locks.Requests != 1 || l.i.live.ahead != 1 {
		t.Errorf("got %d lock requests and %d inputs that may overtake, want 1 and 1", l.locks.Requests, l.i.live.ahead)
	}
	for range 3 {
		l.pop(l.i)
	}
	if l.locks.Requests != 0 || l.i.live.ahead != 0 {
		t.Errorf("got %d lock requests and %d inputs that may overtake in an empty queue", l.locks.Requests, l.i.live.ahead)
	}
	l.want("", 0)
}
