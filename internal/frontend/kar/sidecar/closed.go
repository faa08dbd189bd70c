package sidecar

import (
	"cmp"
	"errors"
	"syscall"
	"time"
)

// This file ends a command that has closed its port and lives on. A graceful application waits for its methods then, and
// one of them may wait for a callback.

var errPortClosed = errors.New("the application has closed its port and has not ended, so it was killed: start it again")

// portWatch follows the failures of one callback.
type portWatch struct {
	closed time.Time // since when the port is closed while an invocation waits; zero: it is not
}

// note has the command killed if its port has been closed for Config.StopTime. A command that starts may take any time.
func (w *portWatch) note(s *Sidecar, failure error) {
	switch {
	case !errors.Is(failure, syscall.ECONNREFUSED) || !s.needsOpenPort():
		w.closed = time.Time{}
	case w.closed.IsZero():
		w.closed = time.Now()
	case time.Since(w.closed) >= cmp.Or(s.config.StopTime, StopTimeDefault):
		s.doom.Do(func() {
			s.config.Logger.Error("invocations have waited for a closed port for -stop_timeout: the application is killed, and they are retried", "address", s.config.Application)
			s.logActive()
			s.doomCause = errPortClosed
			close(s.doomed)
		})
	}
}

// needsOpenPort reports whether invocations wait for a command that has started, and that nothing else is about to end.
func (s *Sidecar) needsOpenPort() bool {
	if s.config.Detached || !s.opened.Load() || s.client.Dismissed() || s.config.Gate.Asleep() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.attempts) > 0
}
