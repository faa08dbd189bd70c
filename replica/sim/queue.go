package sim

import "time"

// queue is a heap of functions by their time, and then by the order of their pushes.
type queue struct {
	events []pending
	pushed uint64
}

type pending struct {
	at     time.Duration
	number uint64
	run    func()
}

func (p pending) before(q pending) bool { return p.at < q.at || p.at == q.at && p.number < q.number }

func (q *queue) push(at time.Duration, run func()) {
	q.pushed++
	q.events = append(q.events, pending{at, q.pushed, run})
	for e, i := q.events, len(q.events)-1; e[i].before(e[(i-1)/2]); i = (i - 1) / 2 {
		e[i], e[(i-1)/2] = e[(i-1)/2], e[i]
	}
}

func (q *queue) pop() pending {
	e, first, n := q.events, q.events[0], len(q.events)-1
	e[0], e[n], q.events = e[n], pending{}, e[:n]
	for i, child := 0, 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && e[child+1].before(e[child]) {
			child++
		}
		if e[i].before(e[child]) {
			break
		}
		e[i], e[child] = e[child], e[i]
	}
	return first
}
