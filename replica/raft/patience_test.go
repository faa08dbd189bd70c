package raft

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

func TestLeaderKeepsItsTermOnlyForTheAnnouncedDelay(t *testing.T) {
	for name, c := range map[string]struct {
		delay, silence time.Duration
		stays          bool
	}{
		"announced": {5 * time.Second, 3 * time.Second, true},
		"exceeded":  {5 * time.Second, 7 * time.Second, false},
		"withdrawn": {0, time.Second, false},
	} {
		for seed := range seeds(3, 30) {
			w := newWorld(t, seed, options{nodes: 3})
			w.converge(w.ids...)
			before := w.lists[1].status
			for _, delay := range []time.Duration{time.Minute, c.delay} {
				w.sim.Ask(before.Leader, func(l *list) { l.log.ExpectDelay(delay) })
				w.work(time.Second)
			}
			w.sim.Drop = func(from replica.ID, m replica.Message) bool {
				return (from == before.Leader) != (m.To == before.Leader)
			}
			w.work(c.silence)
			w.sim.Drop = nil
			w.converge(w.ids...)
			if after := w.lists[1].status; (after.Term == before.Term) != c.stays {
				t.Errorf("%s, seed %d: term %d has followed %d", name, seed, after.Term, before.Term)
			}
		}
	}
}

func TestAnnouncedDelayEndsWithItsLeader(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := newWorld(t, 1, options{nodes: 3})
		w.converge(w.ids...)
		before := w.lists[1].status
		w.sim.Ask(before.Leader, func(l *list) { l.log.ExpectDelay(time.Minute) })
		w.work(time.Second)
		w.crash(before.Leader)
		w.run(time.Second)
		for _, id := range w.ids {
			if id == before.Leader && restarts {
				w.restart(id)
			} else if id != before.Leader && !restarts {
				w.sim.Ask(id, func(l *list) { l.log.NoteGone(before.Leader) })
			}
		}
		w.run(2 * time.Second)
		if w.newestTerm() == before.Term {
			t.Errorf("with restarts %v, there is no election", restarts)
		}
	}
}
