package sidecar

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file finds a detached application that listens, but answers nothing. It may only be busy, and
// its methods cannot be stopped, so it keeps its actors until it is restarted.

const (
	// healthEvery is the pause between two requests for the health of the application.
	healthEvery = 2 * time.Second
	// healthTime bounds such a request. It is long, because each one stays in the backlog of a frozen application.
	healthTime = 30 * time.Second
	// busyTime is the silence after which a process gets no new actors. Most pauses of an event loop are shorter.
	busyTime = 10 * time.Second
)

// watchHealth asks the application for its health until ctx ends.
func (s *Sidecar) watchHealth(ctx context.Context) {
	for retry.Sleep(ctx, healthEvery) {
		s.asking.Store(true)
		r, err := s.callBackOnce(healthQuestion(healthTime))
		if err == nil && s.knownSDK() == sdkNone && sdkOf(r) != sdkNone { // the requests of identify may have failed by chance
			s.sdk.Store(new(sdkOf(r)))
		}
		if !isTimeout(err) {
			s.asking.Store(false)
			s.forgetLost()
		}
	}
}

// countSilence is called after each pause of lookEvery, and returns an error if the process must get no new actors.
// It reads no clock, which would count a freeze of the sidecar against the application.
func (s *Sidecar) countSilence() error {
	if s.asking.Load() {
		s.silence.Add(int64(lookEvery))
	} else {
		s.silence.Store(0)
	}
	return cmp.Or(s.checkSilence(busyTime), s.checkSilence(s.config.SilenceMax))
}

// checkSilence returns an error if the application has answered nothing for a limit; 0 is none.
func (s *Sidecar) checkSilence(limit time.Duration) error {
	if limit <= 0 || time.Duration(s.silence.Load()) < limit {
		return nil
	}
	return fmt.Errorf("the application has answered nothing for %v: restart it, unless it is busy", limit)
}
