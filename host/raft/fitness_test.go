package raft

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// startWithDisks starts three replicas, and returns the switches that fill their disks, by ID.
func (r *rig) startWithDisks() *[4]atomic.Bool {
	full := new([4]atomic.Bool)
	for id := replica.ID(1); id <= 3; id++ {
		c := r.config(id)
		c.room = func(host.Log) error {
			if full[id].Load() {
				return host.ErrFull
			}
			return nil
		}
		started, err := Open(r.Context(), c)
		r.must(err)
		r.replicas[id] = started
	}
	time.Sleep(3 * time.Second) // all connect to each other
	return full
}

// wantLeaderSoon checks that a replica takes over within three seconds, and has all frames.
func (r *rig) wantLeaderSoon(want replica.ID) {
	r.Helper()
	time.Sleep(3 * time.Second)
	r.must(r.host.Close())
	if got := r.lead(); got != want {
		r.Fatalf("got the leader %v, want %v", got, want)
	}
	r.append(1)
}

func (r *rig) wantProblem(at, of replica.ID, text string) {
	r.Helper()
	s, err := r.replicas[at].Status(r.Context())
	r.must(err)
	if got := s.Members[of-1].Problem; !strings.Contains(got, text) {
		r.Errorf("got the problem %q for %v, want %q", got, of, text)
	}
}

func TestLeaderWithoutRoomHandsOverOnlyToAReplicaWithRoom(t *testing.T) {
	simulate(t, func(r *rig) {
		full := r.startWithDisks()
		first := r.lead()
		second, third := first%3+1, (first+1)%3+1
		full[first].Store(true)
		time.Sleep(time.Second) // the others notice it later
		full[second].Store(true)
		full[third].Store(true)
		time.Sleep(10 * time.Second)
		r.append(1)
		r.wantProblem(first, second, "no space left")

		full[third].Store(false)
		r.wantLeaderSoon(third)
		r.wantProblem(third, first, "no space left")
		full[first].Store(false)
		time.Sleep(2 * restMin)
		r.append(1) // the leader stays
	})
}

func TestDisqualifiedLeaderHandsOverWhileAFollowerIsDown(t *testing.T) {
	simulate(t, func(r *rig) {
		r.startWithDisks()
		first := r.lead()
		r.kill(first%3 + 1)
		r.replicas[first].Disqualify(host.ErrCorrupt)
		r.wantLeaderSoon((first+1)%3 + 1)
	})
}

func TestFaultThatFollowsTheLeaderMovesItLessAndLess(t *testing.T) {
	simulate(t, func(r *rig) {
		full := r.startWithDisks()
		var moves [2]int // in each half of the time
		last := r.leader()
		for second := range 120 {
			if leader := r.leader(); leader != last {
				moves[second/60]++
				full[last].Store(false)
				last = leader
			}
			full[last].Store(true)
			time.Sleep(time.Second)
		}
		if moves[0] == 0 || moves[1] > 3 {
			r.Errorf("got %v moves in two minutes, want at most one for each replica in the second", moves)
		}
	})
}

func TestMembersThatOfferToLeadTakeTurnsAsSuccessors(t *testing.T) {
	members := []raft.Progress{{Member: raft.Member{ID: 1}}, {Member: raft.Member{ID: 2}}}
	fit, unfit, silent := report{Offer: offerMade}, report{Offer: offerDeclined}, report{silent: true}
	for _, c := range []struct {
		answers    []report
		last, want replica.ID
	}{
		{[]report{unfit, fit}, 2, 2},
		{[]report{unfit, silent}, 0, 0},
		{[]report{fit, fit}, 1, 2},
		{[]report{fit, fit}, 2, 1},
	} {
		if got := chooseSuccessor(members, c.answers, c.last); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestLeaderReportsAStallWhileItLasts(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2, 3)
		leader := r.replicas[r.lead()]
		hanging, end := context.WithCancel(r.Context())
		defer end()
		r.must(leader.call(r.Context(), func(_ *machine, done func(error)) { done(nil); <-hanging.Done() }))
		time.Sleep(3 * time.Second)
		r.wantError(leader.StallErr(), errStalled, "")
		end()
		time.Sleep(time.Second)
		r.must(leader.StallErr())
	})
}

func TestLeaderWritesAgainAfterAFailedHandOver(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		r.lead()
		r.host.replica.handOver(r.Context(), 3)
		defer time.AfterFunc(time.Minute, func() { r.host.end(errors.New("the entry was lost")) }).Stop()
		r.append(1)
	})
}
