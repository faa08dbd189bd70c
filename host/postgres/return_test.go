//go:build integration

package postgres

// Goal: a process returns to a database system that it has left only if that loses no work, including that of other nodes.
// Method: real servers take turns behind a proxy, with and without a new dump.

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

const (
	isServed = "<nil>"
	isEnded  = "a copy has replaced the database"
)

// leadTo cuts the connections of a proxy, and sends new ones to a server.
func leadTo(t *testing.T, p *proxy, server *database.Server) {
	t.Helper()
	p.moveTo(address(t, server))
	p.cut()
}

// joinAgain ends a node, and returns the next one of its process.
func joinAgain(t *testing.T, w *writer, url string) *writer {
	t.Helper()
	_ = errors.Join(w.group().Close(), w.cluster.Close()) // as in a server, which goes on after any error
	return join(t, url, func(c *Config) { c.Lineage = w.cluster.Lineage() })
}

func TestNodeFollowsAFreshDumpBackToTheSystemThatItHasLeft(t *testing.T) {
	for name, c := range map[string]struct {
		timeline     int
		change, want string
	}{
		"equal timeline":            {1, ``, isServed},
		"higher timeline":           {2, ``, isEnded},
		"faster nodes have removed": {1, `DELETE FROM node`, "dead"},
	} {
		t.Run(name, func(t *testing.T) {
			old, next := twoSystems(t, c.timeline)
			p, url := newProxy(t, old.URL())
			first := own(t, url)
			beat(t, first.cluster)
			must(t, old.CopyTo(next))

			leadTo(t, p, next)
			w, writers := first, []*writer{first}
			if c.timeline == 1 {
				awaitBeat(t, w.cluster, isServed)
			} else {
				awaitBeat(t, w.cluster, isEnded)
				w = joinAgain(t, w, url)
				writers = append(writers, w)
				must(t, w.acquire())
			}
			must(t, errors.Join(w.append(1), w.append(2)))
			beat(t, w.cluster)

			leadTo(t, p, old)
			awaitBeat(t, w.cluster, errLeftSystem.Error())
			must(t, next.CopyTo(old))
			execute(t, old.URL(), c.change)
			awaitBeat(t, w.cluster, c.want)

			last := joinAgain(t, w, url)
			check(t, last.log, writers...)
			if loss := last.cluster.LostCommits(); loss != nil {
				t.Errorf("got the loss %v, want none", loss)
			}
			wantRefusal(t, Config{URL: next.URL(), Lineage: last.cluster.Lineage()}, errLeftSystem.Error())
		})
	}
}

// The old server has all commits of the idle node, and lacks those of its peer.
func TestIdleNodeDoesNotReturnToAnOutdatedSystem(t *testing.T) {
	const refusal = "it has no commit that this node has made on the later server"
	old, next := twoSystems(t, 1)
	p, url := newProxy(t, old.URL())
	idle := own(t, url)
	beat(t, idle.cluster)
	must(t, old.CopyTo(next))

	// The old server commits a beat whose answer is lost, so its row stays level with the first beat on the new one.
	p.loseAnswer()
	if _, err := idle.cluster.Beat(t.Context()); err == nil {
		t.Fatal("a beat without an answer has succeeded")
	}

	leadTo(t, p, next)
	s, err := idle.cluster.connect(t.Context())
	must(t, err)
	s.hangUp()
	execute(t, next.URL(), `UPDATE log_group SET owner = NULL`)
	must(t, siteAt(t, next.URL()).MarkMoved(t.Context())) // the idle node has had no beat there
	own(t, next.URL())

	leadTo(t, p, old)
	awaitBeat(t, idle.cluster, refusal)

	leadTo(t, p, next)
	awaitBeat(t, idle.cluster, isServed)
	leadTo(t, p, old)
	awaitBeat(t, idle.cluster, refusal)

	// Without the row, the frame from before the move proves nothing either.
	execute(t, old.URL(), `DELETE FROM node`)
	awaitBeat(t, idle.cluster, refusal)
}

func TestListOfServersLeadsBackToAFreshDump(t *testing.T) {
	old, next := twoSystems(t, 1)
	w := own(t, urlOf(address(t, old), address(t, next)))
	beat(t, w.cluster)
	must(t, old.CopyTo(next))
	old.Stop()
	awaitBeat(t, w.cluster, isServed)
	must(t, errors.Join(w.append(1), old.Start(t.Context()), next.CopyTo(old)))

	next.Stop()

	awaitBeat(t, w.cluster, isServed)
	must(t, w.append(2))
	check(t, w.log, w)
}

// An idle node has only its beats as evidence. Its frame from the first stay is on both systems, and proves nothing.
func TestIdleNodeFollowsAFreshDumpBackAndStaysThere(t *testing.T) {
	old, next := twoSystems(t, 1)
	p, url := newProxy(t, old.URL())
	idle := own(t, url)
	beat(t, idle.cluster)
	must(t, old.CopyTo(next))
	leadTo(t, p, next)
	awaitBeat(t, idle.cluster, isServed)
	beat(t, idle.cluster) // the old server may have committed the beat that the cut has failed
	must(t, next.CopyTo(old))

	leadTo(t, p, old)
	s, err := idle.cluster.connect(t.Context())
	must(t, err)
	s.hangUp()

	leadTo(t, p, next)
	awaitBeat(t, idle.cluster, "it has no commit that this node has made on the later server")
	leadTo(t, p, old)
	awaitBeat(t, idle.cluster, isServed)
}
