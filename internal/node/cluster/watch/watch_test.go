package watch

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: a node is dead when, and only when, its lease has ended for certain. Method: scripts
// of beats on a clock that the test sets.

var self, other = host.NodeID{1}, host.NodeID{2}

// observer is a node that looks at the directory every BeatEvery.
type observer struct {
	Watch
	now  time.Duration
	node host.Node // the other one
}

// look observes for a time, and returns when the other node was dead; 0: it was not.
func (o *observer) look(during time.Duration, beats bool) time.Duration {
	for end := o.now + during; o.now < end; {
		o.now += BeatEvery
		if beats {
			o.node.Beat++
		}
		d := &host.Directory{Nodes: []host.Node{{ID: self}, o.node}}
		if dead := o.Observe(o.now, d, self); len(dead) > 0 {
			return o.now
		}
	}
	return 0
}

func newObserver() *observer {
	return &observer{now: time.Hour, node: host.Node{ID: other, Connected: true}}
}

func TestNodeThatBeatsLives(t *testing.T) {
	o := newObserver()
	if at := o.look(time.Minute, true); at != 0 {
		t.Errorf("dead at %v", at)
	}
}

func TestNodeWithoutSessionIsDeadSoonAfterItsLease(t *testing.T) {
	o := newObserver()
	o.look(time.Minute, true)
	last := o.now
	o.node.Connected = false
	at := o.look(time.Minute, false) - last
	if lease := Lease * 5 / 4; at <= lease || at > Gone+BeatEvery {
		t.Errorf("dead after %v, want between %v and %v", at, lease, Gone+BeatEvery)
	}
}

func TestNodeWithSessionIsDeadAfterALongSilence(t *testing.T) {
	o := newObserver()
	o.look(time.Minute, true)
	last := o.now
	if at := o.look(time.Minute, false) - last; at <= Silent || at > Silent+BeatEvery {
		t.Errorf("dead after %v, want %v", at, Silent)
	}
}

// After an outage of the database no node has a session, and each connects in its own time.
func TestOutageOfTheDatabaseKillsNoNode(t *testing.T) {
	for _, late := range []time.Duration{0, Gone, Silent - BeatEvery} {
		o := newObserver()
		o.look(time.Minute, true)
		o.now += time.Minute
		o.node.Connected = false
		if at := o.look(late, false); at != 0 {
			t.Errorf("a node that connects %v after another was dead", late)
		}
		o.node.Connected = true
		if at := o.look(time.Minute, true); at != 0 {
			t.Errorf("a node that connected %v after another was dead", late)
		}
	}
}

func TestShortRestartOfTheDatabaseKillsNoNode(t *testing.T) {
	o := newObserver()
	o.look(time.Minute, true)
	o.now += BeatEvery
	o.Miss()
	o.node.Connected = false
	if at := o.look(Silent-BeatEvery, false); at != 0 {
		t.Errorf("a node that needs longer to connect was dead at %v", at)
	}
}
