package raft

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
)

// Goal: a leader's delay reaches each follower, and counts only while it is the leader's own and current one.

func simulateNotices(t *testing.T, test func(r *rig, leader, follower *Replica)) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		id := r.leader()
		time.Sleep(2 * noticePause)
		test(r, r.replicas[id], r.replicas[id%3+1])
	})
}

// block keeps the node of a replica from running.
func (r *rig) block(one *Replica) (resume func()) {
	waiting, resume := context.WithCancel(r.Context())
	r.must(one.call(r.Context(), func(_ *machine, done func(error)) {
		done(nil)
		<-waiting.Done()
	}))
	return resume
}

func (r *rig) wantDelay(when string, follower *Replica, want time.Duration) {
	r.Helper()
	time.Sleep(10 * time.Millisecond)
	if got := follower.LeaderDelay(); got != want {
		r.Errorf("%s: got a delay of %v, want %v", when, got, want)
	}
}

func (n *notices) connOf(id replica.ID) net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.conns[id]
}

func TestNoticeIsBoundedAndLastsAsLongAsItsConnection(t *testing.T) {
	simulateNotices(t, func(r *rig, leader, follower *Replica) {
		conn := leader.notices.connOf(follower.label.id)
		leader.announce(time.Hour)
		r.wantDelay("announced", follower, schedulerlag.Max)
		follower.noteSlow(follower.label.id%3+1, 0)
		r.wantDelay("withdrawn by another follower", follower, schedulerlag.Max)
		time.Sleep(5 * noticePause / 2)
		if leader.notices.connOf(follower.label.id) != conn {
			r.Error("the follower has got a second connection")
		}
		r.must(conn.Close())
		r.wantDelay("disconnected", follower, 0)
		time.Sleep(noticePause)
		r.wantDelay("connected again", follower, schedulerlag.Max)
	})
}

func TestFollowerThatReadsNoNoticeLosesItsConnection(t *testing.T) {
	simulate(t, func(r *rig) {
		near, far := net.Pipe()
		defer far.Close()
		n := notices{conns: map[replica.ID]net.Conn{1: near, 2: nil}}
		n.send(time.Second)
		if near.SetDeadline(time.Time{}) == nil {
			r.Error("the connection is open")
		}
	})
}

func TestLaggingLeaderOutlastsSilenceAndForgetsItsDelayWithItsTerm(t *testing.T) {
	simulateNotices(t, func(r *rig, leader, follower *Replica) {
		leader.announce(schedulerlag.Max)
		time.Sleep(time.Second)
		r.isolate(leader.label.id)
		time.Sleep(5 * time.Second)
		if !leader.view.Load().leading {
			r.Error("the leader has stepped down within its delay")
		}
		if got := follower.view.Load().leader; got == leader.label.id {
			r.Error("the follower waits for a leader that refuses connections")
		}
		time.Sleep(schedulerlag.Max)
		if got := leader.notices.delay.Load(); got != 0 {
			r.Errorf("the next term would begin with a delay of %v", time.Duration(got))
		}
	})
}

func TestEndOfADelayReachesANodeWithAFullMailbox(t *testing.T) {
	simulateNotices(t, func(r *rig, leader, _ *Replica) {
		leader.announce(schedulerlag.Max)
		time.AfterFunc(100*time.Millisecond, r.block(leader))
		for room := true; room; {
			room = leader.node.TryAsk(func(*machine) {})
		}
		began := time.Now()
		leader.announce(schedulerlag.Max)
		if took := time.Since(began); took > 0 {
			r.Errorf("a prediction has waited for the node for %v", took)
		}
		leader.announce(0)
		r.isolate(leader.label.id)
		time.Sleep(5 * time.Second)
		if leader.view.Load().leading {
			r.Error("the leader still excuses the silence of the others")
		}
	})
}

func TestLeaderReportsNoStallWithinItsPredictedDelay(t *testing.T) {
	livetest.Lag(t)
	simulateNotices(t, func(r *rig, leader, _ *Replica) {
		defer r.block(leader)()
		time.Sleep(3 * time.Second)
		r.must(leader.StallErr())
	})
}
