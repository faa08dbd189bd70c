package explore

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// tracer collects events. The first starts are at 0, and each later event takes a millisecond.
type tracer struct {
	graph  *graph
	events []sim.Event
	now    time.Duration
	sent   map[input][]departure
	edge   *edge // that is running
}

type departure struct {
	at    time.Duration
	cause uint64
}

// trace runs the way to the last visit on new nodes.
func (s *search) trace() []sim.Event {
	var path []visit
	for v := s.visits[len(s.visits)-1]; v.edge != nil; v = s.visits[v.parent] {
		path = append(path, v)
	}
	t := &tracer{graph: s.graph, sent: map[input][]departure{}}
	runners := make([]*runner, len(s.ids))
	for i, id := range s.ids {
		runners[i] = s.follow(id, nil)
		runners[i].trace = t.add
	}
	for _, v := range slices.Backward(path) {
		t.edge = v.edge
		if runners[v.edge.to.id-1].run(v.edge.input, v.edge.choices); v.powerLoss {
			for _, r := range runners {
				r.run(crash, nil)
			}
		}
	}
	for _, f := range s.next.flights {
		if m := s.inputs[f.input()]; s.errQuiet && f.fate() == fragile {
			t.events = append(t.events, t.arrival(f.input(), sim.Event{Kind: sim.Lost, At: t.now + time.Millisecond, Node: m.to, Input: m.Input}))
		}
	}
	return t.events
}

func (t *tracer) add(e sim.Event) {
	if t.edge.from.phase != unborn {
		t.now += time.Millisecond
	}
	if e.At = t.now; e.Input.Kind == replica.Receive {
		e = t.arrival(t.edge.input, e)
		e.Effects.Input = e.Input
	}
	if e.Kind == sim.Stepped {
		for _, m := range e.Effects.Sends {
			in := t.graph.messageOf(e.Node, m)
			t.sent[in] = append(t.sent[in], departure{t.now, m.Cause})
		}
	}
	t.events = append(t.events, e.Clone())
}

// arrival adds the oldest departure of a message to its event. The last stays for repetitions.
func (t *tracer) arrival(in input, e sim.Event) sim.Event {
	if list := t.sent[in]; len(list) > 0 {
		e.Sent, e.Input.Cause, t.sent[in] = list[0].at, list[0].cause, list[min(1, len(list)-1):]
	}
	return e
}
