//go:build integration

package world_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Gates are machines. A gate sends tokens on to their cells. If it is shut, tokens wait
// until it opens, which it does after a while.

type gate struct {
	Taken []string
	Wrong []string
}

// passage is a token on its way through a gate.
type passage struct{ Token, Cell string }

// shutFor is the time after which a shut gate opens by itself.
const shutFor = 200 * time.Millisecond

var (
	gates  = holdfast.NewMachine[gate]("gate")
	shut   = gates.State("shut")
	open   = gates.State("open")
	lifted = gates.State("lifted") // above open

	through = holdfast.NewMessage[passage](gates, "through")
	flip    = holdfast.NewMessage[holdfast.Void](gates, "flip")
	lift    = holdfast.NewMessage[holdfast.Void](gates, "lift")
	alarm   = holdfast.NewMessage[holdfast.Void](gates, "alarm")
	taken   = holdfast.NewMessage[passage](gates, "taken")
)

type gateContext = holdfast.MachineContext[gate]

// doThrough raises a second message, which runs in the same step.
func doThrough(m *gateContext, p passage) error {
	taken.Raise(m, p)
	return nil
}

func doTaken(m *gateContext, p passage) error {
	if slices.Contains(m.Data.Taken, p.Token) {
		m.Data.Wrong = append(m.Data.Wrong, p.Token+" arrived twice")
	}
	m.Data.Taken = append(m.Data.Taken, p.Token)
	cellAdd.Send(m, p.Cell, p.Token)
	return nil
}

func gateParts() holdfast.Part {
	to := func(change func(*gateContext)) func(*gateContext, holdfast.Void) error {
		return func(m *gateContext, _ holdfast.Void) error { change(m); return nil }
	}
	opens := to(func(m *gateContext) { m.Goto(open) })
	return gates.Handle(
		shut.When(
			holdfast.Entry(func(m *gateContext) error {
				alarm.Remind(m, "alarm", holdfast.After(shutFor), holdfast.Void{})
				return nil
			}),
			holdfast.Exit(func(m *gateContext) error { m.CancelReminder("alarm"); return nil }),
			through.Defer(), lift.Ignore(), flip.Do(opens), alarm.Do(opens),
		),
		open.When(
			through.Do(doThrough), taken.Do(doTaken), alarm.Ignore(),
			flip.Do(to(func(m *gateContext) { m.Goto(shut) })), lift.Do(to(func(m *gateContext) { m.Push(lifted) })),
		),
		lifted.When(
			flip.Do(to(func(m *gateContext) { m.Pop() })), lift.Ignore(),
		),
	)
}

// gate sends tokens through a gate in order, and changes the gate's state in between.
func (l *ledger) gate(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	k, order := key(c), []string{}
	for range 1 + c.Random.IntN(4) {
		t := l.newToken(key(c))
		err := through.Submit(door, k, passage{t.name, t.cell})
		expect(w, err)
		if t.acked = err == nil; t.acked {
			order = append(order, t.name)
		}
		switch c.Random.IntN(4) {
		case 0:
			expect(w, flip.Submit(door, k, holdfast.Void{}))
		case 1:
			expect(w, lift.Submit(door, k, holdfast.Void{}))
		}
	}
	l.orders = append(l.orders, passages{k, order})
}

// passages are tokens that a gate has to process in order.
type passages struct {
	gate   string
	tokens []string
}

// checkOpen returns an error while a gate is not open.
func checkOpen(s world.State) error {
	for _, k := range s.Keys("gate") {
		if g := gateOf(s, k); g.Stack[0] != "open" {
			return fmt.Errorf("gate %s is %v", k, g.Stack)
		}
	}
	return nil
}

// gateState is the stored state of a gate.
type gateState struct {
	Stack []string
	Data  gate
}

func gateOf(s world.State, key string) (g gateState) {
	if err := json.Unmarshal(s.Entity("gate", key).Root.Body, &g); err != nil || len(g.Stack) == 0 {
		g.Stack = []string{fmt.Sprint("not there: ", err)}
	}
	return g
}

// checkGates checks that gates processed the tokens of each client in order.
func (l *ledger) checkGates(s world.State) error {
	takenBy := map[string][]string{}
	for _, k := range s.Keys("gate") {
		g := gateOf(s, k)
		if len(g.Data.Wrong) > 0 {
			return fmt.Errorf("gate %s: %+v", k, g)
		}
		takenBy[k] = g.Data.Taken
	}
	for _, o := range l.orders {
		last := -1
		for _, t := range o.tokens {
			at := slices.Index(takenBy[o.gate], t)
			if at <= last {
				return fmt.Errorf("gate %s processed %v, want %v in order", o.gate, takenBy[o.gate], o.tokens)
			}
			last = at
		}
	}
	return nil
}
