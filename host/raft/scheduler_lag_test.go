package raft

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"
	"time"
)

// Goal: a notice keeps the term of a leader whose node gets no processor, and no longer than it should.
// Method: the node waits in a request for three seconds, so it sends no heartbeat.
func TestNoticeKeepsALeaderThatCannotSendHeartbeats(t *testing.T) {
	for name, c := range map[string]struct {
		delay time.Duration
		then  func(r *rig, leader *Replica)
		stays bool
	}{
		"announced": {4 * time.Second, func(*rig, *Replica) {}, true},
		"exceeded":  {1500 * time.Millisecond, func(*rig, *Replica) {}, false},
		"repeated":  {1500 * time.Millisecond, func(_ *rig, leader *Replica) { leader.announce(2 * time.Second) }, true},
		"withdrawn": {4 * time.Second, func(_ *rig, leader *Replica) { leader.announce(0) }, false},
		"gone":      {4 * time.Second, func(r *rig, leader *Replica) { r.isolate(leader.label.id) }, false},
	} {
		simulate(t, func(r *rig) {
			r.start(1, 2, 3)
			id := r.leader()
			leader, follower := r.replicas[id], r.replicas[id%3+1]
			time.Sleep(2 * noticePause)
			before := follower.view.Load()
			waiting, end := context.WithCancel(r.Context())
			defer end()
			r.must(leader.call(r.Context(), func(_ *machine, done func(error)) { done(nil); <-waiting.Done() }))
			leader.announce(c.delay)
			time.Sleep(time.Second)
			if got := follower.LeaderDelay(); got != c.delay {
				r.Errorf("%s: the follower knows of a delay of %v, want %v", name, got, c.delay)
			}
			c.then(r, leader)
			time.Sleep(2 * time.Second)
			end()
			time.Sleep(time.Second)
			if after := follower.view.Load(); (after.term == before.term) != c.stays {
				r.Errorf("%s: term %d has followed %d", name, after.term, before.term)
			}
		})
	}
}

func TestOnlyAFailedDialShowsThatALeaderIsGone(t *testing.T) {
	for outage, want := range map[error]bool{
		nil: false,
		&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}: true,
		&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}: false,
		fmt.Errorf("greet: %w", context.DeadlineExceeded):     false,
	} {
		if got := isGone(outage); got != want {
			t.Errorf("%v: got %v, want %v", outage, got, want)
		}
	}
}
