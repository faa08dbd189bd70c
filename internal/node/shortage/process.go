package shortage

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// collector is shared by all watches, because the process has one garbage collector.
var collector struct {
	sync.Mutex
	watches int
	own     int64 // the limit from before the first Watch: GOMEMLIMIT, or one that the program has set
	watched int64 // the limit that the last Watch wants
	ceiling *ceiling
}

// ownProcess is the process in which the package runs.
type ownProcess struct {
	configured int64 // 0: none
	own        int64 // see collector
	system     system
}

var _ process = (*ownProcess)(nil)

func openProcess(configured int64) *ownProcess {
	collector.Lock()
	defer collector.Unlock()
	collector.watches++
	if collector.watches == 1 {
		collector.own = debug.SetMemoryLimit(-1)
		collector.watched = collector.own
	}
	return &ownProcess{configured: configured, own: collector.own, system: system{root: os.DirFS("/")}}
}

// close gives the collector its own limit again, if no other Watch runs.
func (p *ownProcess) close() {
	collector.Lock()
	defer collector.Unlock()
	collector.watches--
	if collector.watches == 0 {
		debug.SetMemoryLimit(collector.own)
	}
}

func (p *ownProcess) limit() Limit {
	if p.configured > 0 {
		return Limit{p.configured, "--memory-bytes"}
	}
	l := p.system.limit(func() int64 { return p.measure().mapped })
	l.lower(p.own, "GOMEMLIMIT")
	return l
}

func (*ownProcess) keepBelow(bytes int64) {
	collector.Lock()
	defer collector.Unlock()
	collector.watched = bytes
	limitCollector()
}

func (*ownProcess) collect() { runtime.GC() }

func (*ownProcess) measure() usage {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)

	bytes := func(n int) int64 { return int64(samples[n].Value.Uint64()) }
	mapped := bytes(0)
	released := bytes(1)
	free := bytes(2)
	gaps := bytes(3)
	objects := bytes(4)
	live := bytes(5)

	u := usage{mapped: mapped, held: mapped - released - free, fresh: max(objects-live, 0)}
	u.cycles = int64(samples[6].Value.Uint64())
	u.used = u.held - gaps - u.fresh
	return u
}
