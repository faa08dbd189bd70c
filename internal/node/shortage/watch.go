package shortage

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Parts of the limit, in percent. The memory in use is only known after a collection, so it may
// pass beginPercent by a part of the distance to collectPercent. The rest of that distance is for
// accepted work, checkpoints, and the garbage of the next start.
const (
	endPercent     = 55
	beginPercent   = 60
	collectPercent = 80
	// collectPercentMin leaves room for some garbage at the beginning of a shortage; see collectorGoal.
	collectPercentMin = 65
	// heldPercent begins a shortage with less memory in use: the gaps that deletions leave only
	// take values of the same size, and Go moves nothing.
	heldPercent = 90
)

const (
	// growthPerSecond is more bytes than requests can add. It gives the pause between two looks.
	growthPerSecond = 1 << 30
	lookPauseMin    = 10 * time.Millisecond
	// limitPause is the time between two readings of the limit, and the longest pause between two looks.
	limitPause = 5 * time.Second
	// resourcePause replaces it for a resource limit, from which the memory of C is subtracted. With cgo, that has
	// the cache and the buffers of the store, which fill within a second.
	resourcePause = 250 * time.Millisecond
	// collectShare bounds the collections during a shortage to a tenth of the time.
	collectShare    = 10
	collectPauseMin = 250 * time.Millisecond
	// repeatPerSecond bounds the bytes of the checkpoints that follow the repeats of an announcement.
	repeatPerSecond = 20 << 20
	repeatPauseMin  = 2 * time.Second
	// lingerTime bounds a shortage below beginPercent. Accepted work may hold that much for days, and the server would
	// take new work beside it if no peak had come first. Clients repeat a refused request for longer than this.
	lingerTime = 15 * time.Second
)

// Status is the result of the last look at the memory.
type Status struct {
	Limit Limit
	Used  int64 // bytes
	Short bool
}

// Watch watches the memory of the process. It is safe for concurrent use. A nil Watch finds no
// limit and no shortage.
type Watch struct {
	process process
	logger  *slog.Logger
	status  atomic.Pointer[Status]
	stop    func()

	collections atomic.Int64 // that the Watch has begun
	growth      growth
	bodies      bodies
	attempts    atomic.Pointer[func() (running, coming int)] // see CountAttempts

	mu        sync.Mutex
	listeners map[*func(short bool)]struct{}
	goal      int64     // of the collector
	read      time.Time // of the limit
	collect   time.Time // of the next collection during a shortage
	repeat    time.Time // of the next announcement during a shortage
	reached   time.Time // of the last look that would have begun a shortage
}

// process is the runtime and the system, or a fake in tests.
type process interface {
	limit() Limit
	measure() usage
	collect()
	keepBelow(bytes int64) // sets the limit of the collector
}

// usage describes the memory of Go's runtime, in bytes.
type usage struct {
	used   int64 // the heap after the last collection, with stacks and tables
	fresh  int64 // allocated since; it may be garbage
	held   int64 // used, fresh, and the gaps between values
	mapped int64 // held, and free pages
	cycles int64 // not bytes: the collections that have ended
}

// Start starts a Watch, which the caller closes. Bytes is the limit; with 0, Start finds it. Start
// returns nil if bytes is negative, or if there is no limit.
func Start(bytes int64, logger *slog.Logger) *Watch {
	if bytes < 0 {
		return nil
	}
	p := openProcess(bytes)
	limit := p.limit()
	if limit.Bytes == 0 {
		p.close()
		return nil
	}
	if limit.isOfResource() {
		confineForeignMemory()
	}
	return start(p, p.close, logger)
}

func start(p process, closed func(), logger *slog.Logger) *Watch {
	w := &Watch{process: p, logger: logger, listeners: map[*func(bool)]struct{}{}}
	w.growth.due = make(chan struct{}, 1)
	w.status.Store(new(Status))
	pause := w.look(false)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-w.growth.due:
				w.grow(0)
				pause = w.look(false)
			case <-time.After(pause):
				pause = w.look(false)
			}
		}
	})
	w.stop = func() { cancel(); running.Wait(); closed() }
	return w
}

// Close stops the Watch. The caller calls it once.
func (w *Watch) Close() {
	if w != nil {
		w.stop()
	}
}

// Status returns the result of the last look.
func (w *Watch) Status() Status {
	if w == nil {
		return Status{}
	}
	return *w.status.Load()
}

// Pressure returns the bytes in use above the level at which a shortage ends. Caches give way to it, before one begins.
func (w *Watch) Pressure() int64 {
	s := w.Status()
	return max(s.Used-s.Limit.part(endPercent), 0)
}

// Listen calls a function when a shortage begins or ends, and every few seconds during it, until
// stop is called. The function must not block. Listen first takes an exact look, because its
// caller has just loaded data.
func (w *Watch) Listen(announce func(short bool)) (stop func()) {
	if w == nil {
		return func() {}
	}
	w.look(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listeners[&announce] = struct{}{}
	if w.Status().Short {
		announce(true)
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.listeners, &announce)
	}
}

// Measure returns a status that is not older than the call, and announces a change like any look. It collects garbage,
// and so blocks, unless there is no shortage even if all garbage counts. Concurrent callers share a collection.
// A caller bounds that cost by calling only after it has added a good part of the limit.
func (w *Watch) Measure() Status {
	if w == nil {
		return Status{}
	}
	return w.measureFor(0)
}

// measureFor is Measure for a caller that is about to take more bytes. It also collects if they could begin a shortage.
func (w *Watch) measureFor(comingBytes int64) Status {
	begun := w.collections.Load()
	w.mu.Lock()
	defer w.mu.Unlock()

	s, u := w.Status(), w.process.measure()
	mayBeShort := s.Short || u.used+u.fresh+comingBytes >= s.Limit.part(beginPercent) || s.Limit.isShort(u, false)
	if mayBeShort && w.collections.Load() == begun {
		u = w.collectGarbage()
	}
	return w.publish(s.Limit, u)
}

// look measures the memory and announces the result. It returns the pause before the next look.
func (w *Watch) look(exact bool) (pause time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	before, now := w.Status(), time.Now()
	limit := before.Limit
	if now.Sub(w.read) >= limit.readPause() {
		limit = w.readLimit()
	}

	// An exact look follows the loading of data that no garbage collection has measured yet.
	// It collects now if that data could begin a shortage.
	u := w.process.measure()
	mayEnd := before.Short && !now.Before(w.collect)
	mayBegin := !before.Short && exact && u.used+u.fresh >= limit.part(beginPercent)
	if mayEnd || mayBegin {
		u = w.collectGarbage()
	}

	if w.publish(limit, u).Short {
		return collectPauseMin
	}
	return min(max(timeFor(limit.part(beginPercent)-u.used-u.fresh, growthPerSecond), lookPauseMin), limitPause)
}

// readLimit returns the present limit, and adapts the collector to it. The caller has the lock.
func (w *Watch) readLimit() Limit {
	w.read = time.Now()
	limit := w.process.limit()
	if limit.Bytes == 0 {
		limit = w.Status().Limit
	}
	if goal := limit.collectorGoal(w.process.measure(), hasForeignMemory); goal != w.goal {
		w.goal = goal
		w.process.keepBelow(goal)
	}
	return limit
}

// readPause returns the time between two readings of a limit.
func (l Limit) readPause() time.Duration {
	if l.isOfResource() {
		return resourcePause
	}
	return limitPause
}

// collectorGoal returns the limit for the collector. Large values leave free pages between them that are too few for
// the next one, and a resource limit counts those for good. So the goal falls by as much as they have taken beyond it.
// Memory of C may grow after garbage has taken those pages, so with that the goal is the lowest from the start.
func (l Limit) collectorGoal(u usage, foreign bool) int64 {
	goal, lowest := l.part(collectPercent), l.part(collectPercentMin)
	switch {
	case !l.isOfResource():
		return goal
	case foreign:
		return lowest
	}
	return max(goal-max(u.mapped-goal, 0), lowest)
}

// collectGarbage returns the usage after a collection. The caller has the lock.
func (w *Watch) collectGarbage() usage {
	began := time.Now()
	w.collections.Add(1)
	w.process.collect()
	w.collect = time.Now().Add(max(collectShare*time.Since(began), collectPauseMin))
	return w.process.measure()
}

// publish announces and stores the status that follows from a usage. The caller has the lock.
func (w *Watch) publish(limit Limit, u usage) Status {
	if limit.isShort(u, false) {
		w.reached = time.Now()
	}
	was := w.Status().Short
	lingers := was && time.Since(w.reached) < lingerTime

	s := Status{Limit: limit, Used: u.used, Short: limit.isShort(u, lingers)}
	w.announce(s, was)
	w.status.Store(&s)
	return s
}

func (l Limit) part(percent int64) int64 { return l.Bytes / 100 * percent }

// isShort reports whether a shortage begins or, if there was one, continues.
func (l Limit) isShort(u usage, was bool) bool {
	margin := int64(0)
	if was {
		margin = l.part(beginPercent - endPercent)
	}
	return u.used+margin >= l.part(beginPercent) || u.held-u.fresh+margin >= l.part(heldPercent)
}

func timeFor(bytes, perSecond int64) time.Duration {
	return time.Duration(float64(bytes) / float64(perSecond) * float64(time.Second))
}

// announce tells the listeners and the log of a change, and repeats a shortage to the listeners.
func (w *Watch) announce(s Status, was bool) {
	if s.Short == was && (!s.Short || time.Now().Before(w.repeat)) {
		return
	}
	w.repeat = time.Now().Add(max(timeFor(s.Used, repeatPerSecond), repeatPauseMin))
	for listener := range w.listeners {
		(*listener)(s.Short)
	}
	facts := []any{"used_bytes", s.Used, "limit_bytes", s.Limit.Bytes, "limit", s.Limit.Source}
	switch {
	case !was:
		w.logger.Error("short of memory: new work is refused; delete data, or raise the limit of the process (--memory-bytes)", facts...)
	case !s.Short:
		w.logger.Info("memory is free again: new work is accepted", facts...)
	}
}
