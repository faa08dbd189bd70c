//go:build integration

package postgres

// Goal: a running process uses no older dump, and continues at the right server. Method: real servers take turns behind a proxy.

import (
	"errors"
	"testing"
)

func TestRunningNodeRefusesAnOlderDumpAndContinuesAtTheRightServer(t *testing.T) {
	for name, timeline := range map[string]int{"equal timeline": 1, "higher timeline": 2} {
		t.Run(name, func(t *testing.T) {
			stale, right := twoSystems(t, timeline)
			p, url := newProxy(t, right.URL())
			w := own(t, url)
			beat(t, w.cluster)
			must(t, errors.Join(right.CopyTo(stale), w.append(1)))
			before := dumpOf(t, stale)

			leadTo(t, p, stale)
			awaitBeat(t, w.cluster, errOlderCopy.Error())
			wantRefusal(t, Config{URL: url, Lineage: w.cluster.Lineage()}, errOlderCopy.Error())

			leadTo(t, p, right)
			awaitBeat(t, w.cluster, isServed)
			must(t, w.append(2))
			check(t, w.log, w)
			if w.cluster.LostCommits() != nil || dumpOf(t, stale) != before {
				t.Errorf("got the loss %v or a changed dump, want neither", w.cluster.LostCommits())
			}
		})
	}
}

// The dump has no row of this node, which has written no frame. If it joined, it would take all log groups.
func TestIdleNodeRefusesADumpFromBeforeItsStart(t *testing.T) {
	stale, right := twoSystems(t, 1)
	for name, work := range map[string]func(*writer) error{
		"a peer has had a beat": func(peer *writer) error {
			_, err := peer.cluster.Beat(t.Context())
			return err
		},
		"a peer has taken a log group and stopped": func(peer *writer) error {
			return errors.Join(peer.acquire(), peer.group().Close(), peer.cluster.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			peer := own(t, right.URL())
			must(t, errors.Join(right.CopyTo(stale), work(peer)))
			p, url := newProxy(t, right.URL())
			idle := join(t, url)
			beat(t, idle.cluster)

			leadTo(t, p, stale)
			awaitBeat(t, idle.cluster, errOlderCopy.Error())

			leadTo(t, p, right)
			awaitBeat(t, idle.cluster, isServed)
		})
	}
}

func TestListOfServersLeadsPastAnOlderDump(t *testing.T) {
	stale, right := twoSystems(t, 2)
	w := own(t, right.URL())
	must(t, errors.Join(right.CopyTo(stale), w.append(1)))
	beat(t, w.cluster)

	second := joinAgain(t, w, urlOf(address(t, stale), address(t, right)))
	beat(t, second.cluster)
	_, err := second.cluster.findPrimary(t.Context(), 1)

	if got := second.cluster.history.primary.Load().String(); got != address(t, right) || err != nil {
		t.Errorf("got the primary %s and %v, want the right server", got, err)
	}
}

// Faster nodes have removed this one, and it has no frame to look for.
func TestDoubtAloneRefusesNoServerWithAnEqualTimeline(t *testing.T) {
	old, next := twoSystems(t, 1)
	p, url := newProxy(t, old.URL())
	idle := join(t, url)
	beat(t, idle.cluster)
	must(t, old.CopyTo(next))
	execute(t, next.URL(), `DELETE FROM node`)

	leadTo(t, p, next)
	awaitBeat(t, idle.cluster, "dead")

	beat(t, joinAgain(t, idle, url).cluster)
}
