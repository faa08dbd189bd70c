package live

import (
	"container/heap"
	"math"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const never = time.Duration(math.MaxInt64)

// alarms is a heap of the timers that are set.
type alarms struct {
	list   []*alarm
	byPath map[string]*alarm
}

type alarm struct {
	path  string
	at    time.Duration
	index int
}

func (h *alarms) change(a replica.Alarm, now time.Duration) {
	if old := h.byPath[a.Path]; old != nil {
		heap.Remove(h, old.index)
	}
	if !a.Stop {
		heap.Push(h, &alarm{path: a.Path, at: now + min(a.After, never-now)})
	}
}

func (h *alarms) next() time.Duration {
	if len(h.list) == 0 {
		return never
	}
	return h.list[0].at
}

func (h *alarms) Len() int           { return len(h.list) }
func (h *alarms) Less(i, j int) bool { return h.list[i].at < h.list[j].at }

func (h *alarms) Swap(i, j int) {
	h.list[i], h.list[j] = h.list[j], h.list[i]
	h.list[i].index, h.list[j].index = i, j
}

func (h *alarms) Push(value any) {
	if h.byPath == nil {
		h.byPath = map[string]*alarm{}
	}
	a := value.(*alarm)
	a.index, h.list, h.byPath[a.path] = len(h.list), append(h.list, a), a
}

func (h *alarms) Pop() any {
	a := h.list[len(h.list)-1]
	h.list = h.list[:len(h.list)-1]
	delete(h.byPath, a.path)
	return a
}
