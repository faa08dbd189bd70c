package replica

// The tests step one node by hand and compare its trace.

import (
	"strings"
	"testing"
)

// echo stores and delivers its messages.
type echo struct {
	*Context
	link  *Link[int]
	store *Store[int]
	timer *Timer
	each  *Each[string, *echo]
}

func newEcho(c *Context, deliver func(int)) *echo {
	e := &echo{Context: c, store: NewStore(c, deliver), timer: NewTimer(c, func() { deliver(0) })}
	e.link = NewLink(c, func(_ ID, m int) { deliver(m * m / m) })
	e.each = NewEach(c.In("slot"), 2, func(c *Context, _ string) *echo { return newEcho(c, deliver) })
	return e
}

func boot(t *testing.T, stores Stores) (step func(in Input, want string)) {
	n := NewSystem(newEcho, func(e *echo, f func(*echo)) { f(e) }).Boot(Setup{Self: 1, Nodes: []ID{1, 2}, Stores: stores, Bounds: true, Timeless: true})
	n.Step(Input{Kind: Start})
	return func(in Input, want string) {
		t.Helper()
		e, bug := n.Step(in)
		stores.Apply(e.Writes)
		got := strings.Join(e.Lines(), "; ")
		if bug != nil && want != "" {
			got = bug.Error()[:min(len(want), len(bug.Error()))]
		}
		if got != want || bug != nil && want == "" {
			t.Errorf("%v: got %q, %v, want %q", in, got, bug, want)
		}
	}
}

func ask(f func(*echo)) Input { return Input{Kind: Request, Value: f} }

func message(path string, m any) Input { return Input{Kind: Receive, From: 2, Path: path, Value: m} }

func TestEffectsWaitForEarlierWrites(t *testing.T) {
	step := boot(t, Stores{})
	step(ask(func(e *echo) { e.link.Broadcast(1) }), "→ n2 1; delivers 1")
	step(ask(func(e *echo) { e.store.Append(2); e.link.Broadcast(2); e.link.SendNow(2, 3) }), "writes 2; → n2 3")
	step(message("", 4), "")
	step(Input{Kind: Synced}, "→ n2 2; delivers 4; delivers 2")
}

func TestMessagesBeginInstancesUpToTheLimit(t *testing.T) {
	step := boot(t, Stores{})
	step(ask(func(e *echo) { e.each.At("a]/").link.Send(2, 1) }), "slot[a%5D%2F] → n2 1")
	step(message("slot[b]/slot[c]", int8(2)), "delivers 2")
	step(message("slot[a%5D%2F]", "text"), "drops it: decode int: bytes follow the value")
	step(message("slot[c]", 3), "drops it: no link has this path")
	step(ask(func(e *echo) { e.each.At("c") }), "n1 slot: no instance for c")
}

func TestRetiredInstancesStayRetiredAfterAStart(t *testing.T) {
	stores := Stores{"slot[a]": {{2}}, "slot[c]": {{6}}}
	step := boot(t, stores)
	step(ask(func(e *echo) { e.each.At("b").timer.Set(1); e.each.Retire("c") }),
		"slot[b] clears its store; slot[a] clears its store; slot#retired clears its store; slot#retired writes c")
	step(Input{Kind: Fire, Path: "slot[b]"}, "drops it: the timer is not set")
	step = boot(t, stores)
	step(message("slot[a]", 1), "drops it: no link has this path")
	step(message("slot[c]", 4), "delivers 3; delivers 4")
}

func TestBugsNameTheirPathAndStopTheNode(t *testing.T) {
	for want, in := range map[string]Input{
		"n1 slot[a]: runtime error: integer divide by zero, in the step: slot[a] ← n2 0": message("slot[a]", 0),

		"n1 a/b: 2 votes exceed the bound of 1": ask(func(e *echo) { e.In("a").In("b").Bound("votes", 1, func() int { return 2 }) }),
		"n1: a second Link has this path":       ask(func(e *echo) { NewLink(e.Context, func(ID, int) {}) }),
		"n1 a: NewLink: cannot encode error":    ask(func(e *echo) { NewLink(e.In("a"), func(ID, error) {}) }),
		"n1: Now has no result":                 ask(func(e *echo) { e.Now() }),
	} {
		step := boot(t, Stores{})
		step(in, want)
		step(message("", 1), want)
	}
}

func TestStoresKeepARecordThatComesInParts(t *testing.T) {
	stores := Stores{}

	stores.Apply([]Write{{Path: "log", Parts: [][]byte{[]byte("a"), []byte("b")}}})

	if got := stores["log"]; len(got) != 1 || string(got[0]) != "ab" {
		t.Errorf("got %q, want the record ab", got)
	}
}
