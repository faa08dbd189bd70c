package held

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// modelled is a command with the names of its lanes.
type modelled struct {
	msg.Command
	lanes []string
	wide  bool
	loads []*Load
}

func someCommand(random *rand.Rand) *modelled {
	a, b := msg.Ref{Kind: "k", Key: strconv.Itoa(random.IntN(8))}, msg.Ref{Kind: "k", Key: strconv.Itoa(random.IntN(8))}
	m := &modelled{Command: msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Target: a}}, lanes: []string{a.Key}}
	n := random.IntN(2)
	switch random.IntN(8) {
	case 0:
		m.Request.Identity.Session[0], m.lanes = byte(1+n), append(m.lanes, "session"+strconv.Itoa(n))
	case 1:
		m.Request.Operation, m.Request.Refs, m.lanes = msg.OperationRaise, []msg.Ref{a, b}, append(m.lanes, b.Key)
	case 2:
		m.Message = &msg.Message{ID: msg.MessageID{Source: msg.Partition(n)}, Target: a, Keys: []msg.LockKey{{Ref: b}}}
		m.Kind, m.lanes = msg.CommandDeliver, append(m.lanes, b.Key, "channel"+strconv.Itoa(n))
	case 3:
		m.Request.Operation, m.wide = msg.OperationErase, true
	case 4:
		m.Kind, m.lanes, m.wide = msg.CommandLeave, nil, true
	case 5:
		m.Kind, m.lanes = msg.CommandOutcome, nil
	}
	return m
}

func (m *modelled) isBehind(earlier []*modelled) bool {
	return slices.ContainsFunc(earlier, func(e *modelled) bool {
		return m.wide || slices.ContainsFunc(e.lanes, func(l string) bool { return slices.Contains(m.lanes, l) })
	})
}

func (m *modelled) waits(earlier []*modelled) bool {
	return m.isBehind(earlier) || slices.ContainsFunc(m.loads, func(l *Load) bool { return !l.IsDone() })
}

func TestCommandsWaitExactlyForTheirLoadsAndLanes(t *testing.T) {
	var q Queue
	var model []*modelled
	var running []*Load
	random := rand.New(rand.NewPCG(1, 2))
	addLoads := func(m *modelled) []*Load {
		for range random.IntN(3) {
			l, isNew := q.Fetch(new(rows.Memory), strconv.Itoa(random.IntN(50)), rows.ReadRow)
			m.loads = append(m.loads, l)
			if isNew {
				running = append(running, l)
			}
		}
		return m.loads
	}
	for step := msg.Time(0); step < 5000 || len(running) > 0; step++ {
		if len(running) == 0 || step < 5000 && len(model) < 12 {
			m := someCommand(random)
			if got := q.IsBehind(&m.Command); got != m.isBehind(model) {
				t.Fatalf("step %d: got behind %v for the lanes %q", step, got, m.lanes)
			}
			m.Now, model = step, append(model, m)
			q.Hold(&m.Command, addLoads(m))
		} else {
			n := random.IntN(len(running))
			finish(&q, running[n])
			running = slices.Delete(running, n, n+1)
		}
		for h := q.Ready(); h != nil; h = q.Ready() {
			n := slices.IndexFunc(model, func(m *modelled) bool { return m.Now == h.Now })
			if !q.Await(addLoads(model[n])) {
				continue
			}
			if model[n].waits(model[:n]) {
				t.Fatalf("step %d: command %d is ready too early", step, h.Now)
			}
			q.Release(q.Pop())
			model = slices.Delete(model, n, n+1)
		}
		for n, m := range model {
			if !m.waits(model[:n]) {
				t.Fatalf("step %d: command %d is held without a reason", step, m.Now)
			}
		}
	}
	if q.Len()+len(q.last)+len(q.fetched) > 0 {
		t.Errorf("got %d commands, %d lanes and %d loads at the end, want none", q.Len(), len(q.last), len(q.fetched))
	}
}
