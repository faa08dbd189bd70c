package server

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
)

// MemoryOff is the value of Config.MemoryBytesMax for a server that does not watch its memory.
const MemoryOff = -1

// memoryBytesMin is the lowest Config.MemoryBytesMax. An empty server uses a part of it, and
// smaller numbers are mistakes in the unit.
const memoryBytesMin = 64 << 20

// watchMemory watches the memory of the process until the result is closed.
func (s *Server) watchMemory() *shortage.Watch {
	w := shortage.Start(s.config.MemoryBytesMax, s.config.Logger)
	s.memory = w
	s.config.connections.memory.Store(w)

	gauge := func(name, help string, value func(shortage.Status) int64) {
		s.metrics.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return float64(value(w.Status())) }))
	}
	gauge("holdfast_memory_limit_bytes", "Limit for the memory of the process; 0 if there is none.", func(s shortage.Status) int64 { return s.Limit.Bytes })
	gauge("holdfast_memory_used_bytes", "Memory in use, without garbage. New work is refused at 60% of the limit.", func(s shortage.Status) int64 { return s.Used })
	gauge("holdfast_memory_short", "1 while new work is refused because memory is short, otherwise 0.", func(status shortage.Status) int64 {
		if status.Short || s.stores.rows.Budget.IsShort() {
			return 1
		}
		return 0
	})
	return w
}

// memoryWatch returns the watch, or nil before Run. A handler may be made before that.
func (s *Server) memoryWatch() *shortage.Watch { return s.config.connections.memory.Load() }

// runIdleAfter is the time without a turn after which a shortage may evict a run. Busy runs stay, or each of their
// turns would be a replay.
const runIdleAfter = 3 * time.Second

// evictIdleRuns frees memory during a shortage. Otherwise only a turn evicts runs, and a shortage refuses the work
// that would cause one.
func (s *Server) evictIdleRuns() {
	if cache := s.workflows.Load(); cache != nil {
		(*cache).EvictIdleWorkflows()
	}
}

const eitherMemoryFlag = "--memory or --memory-bytes, whichever the logs of the nodes name"

// shortFlag returns the flag whose limit makes this server short of memory. If it is not, another node has refused.
func (s *Server) shortFlag() string {
	switch {
	case s.memory.Status().Short:
		return "--memory-bytes"
	case s.stores.rows.Budget.IsShort():
		return "--memory"
	}
	return eitherMemoryFlag
}

// smallState returns the memory of the state, and reports whether that is less than a tenth of the limit.
// The rest of the process, which may be a service that embeds the server, then causes a shortage.
func (s *Server) smallState() (bytes int64, ok bool) {
	bytes = s.stores.rows.Budget.Used()
	return bytes, bytes < s.memory.Status().Limit.Bytes/10
}

// explainShortage returns the refusal of a partition with its remedy.
func (s *Server) explainShortage(e *msg.Error) *msg.Error {
	if status := s.memory.Status(); status.Short && msg.NamesNoLimit(e) {
		if bytes, ok := s.smallState(); ok {
			explained := *e
			explained.Message = fmt.Sprintf("the server is short of memory and has refused new work: the process uses %d MiB, of which only "+
				"%d MiB are Holdfast's state; free other memory, or set Config.MemoryBytesMax to raise its limit (--memory-bytes)", status.Used>>20, bytes>>20)
			return &explained
		}
	}
	return withFlag(e, s.shortFlag())
}

// logSmallState logs each shortage that the state has not caused, until stop is called.
func (s *Server) logSmallState() (stop func()) {
	was := false // the watch announces under its lock
	return s.memory.Listen(func(short bool) {
		if bytes, ok := s.smallState(); ok && short && !was {
			s.config.Logger.Warn("little of the process's memory is Holdfast's state: free other memory, or raise Config.MemoryBytesMax", "state_bytes", bytes)
		}
		was = short
	})
}

// withFlag adds a flag to the refusal of a partition, which knows none. Other errors stay as they are.
func withFlag(e *msg.Error, flag string) *msg.Error {
	if !msg.NamesNoLimit(e) {
		return e
	}
	named := *e
	named.Message += " (" + flag + ")"
	return &named
}

// setMemoryBytes parses the flag --memory-bytes.
func (c *Config) setMemoryBytes(text string) error {
	if spelling.Fold(text) == "off" {
		c.MemoryBytesMax = MemoryOff
		return nil
	}
	if spelling.SetSize(&c.MemoryBytesMax)(text) != nil {
		return errors.New("want a size such as 512MiB or 4GiB, or off")
	}
	return nil
}
