//go:build integration

package postgres

// Goal: a node follows another database system with a lower timeline only on evidence, and returns to no outdated one. Method: dumps
// of a real server are restored on others. The tests with pg_upgrade and whole processes are in crashtest/baddays.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// twoSystems returns a server with a timeline, and an empty one with timeline 1.
func twoSystems(t *testing.T, timeline int) (old, next *database.Server) {
	fulltest.Slow(t, "starts two real databases")
	t.Parallel()
	old = database.ForTest(t)
	for range timeline - 1 {
		must(t, old.SwitchTimeline(t.Context()))
	}
	return old, database.ForTest(t)
}

func execute(t *testing.T, address, sql string) {
	t.Helper()
	conn := connectTo(t, address)
	_, err := conn.Exec(t.Context(), sql)
	must(t, errors.Join(err, conn.Close(t.Context())))
}

// awaitBeat beats until the result has a text. A success has the text <nil>.
func awaitBeat(t *testing.T, c *Cluster, want string) {
	t.Helper()
	var err error
	livetest.Wait(func() bool {
		_, err = c.Beat(t.Context())
		return strings.Contains(fmt.Sprint(err), want) || errors.Is(err, host.ErrDead)
	})
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("beat: got %v, want %q", err, want)
	}
}

// moveTo sends new connections to another server, as a change of its name would. Open ones stay.
func (p *proxy) moveTo(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

func TestLowerTimelineIsFollowedOnlyOnEvidence(t *testing.T) {
	old, next := twoSystems(t, 2)
	const (
		follows = "a copy has replaced the database"
		refuses = "it is a replaced primary"
		noRow   = `DELETE FROM node;`
		trimmed = `DELETE FROM frame; UPDATE log_group SET oldest = 9;`
	)
	for _, c := range []struct {
		name, change, want string
		isIdle             bool
	}{
		{name: "whole copy", want: follows},
		{name: "beat of a node without frames", isIdle: true, want: follows},
		{name: "beat and trimmed frames", change: trimmed, want: follows},
		{name: "frames without the row", change: noRow, want: follows},
		{name: "older beat", change: `UPDATE node SET beat = beat - 1`, want: refuses},
		{name: "missing frame", change: `DELETE FROM frame`, want: refuses},
		{name: "other frame without the row", change: noRow + `UPDATE frame SET hash = 'other'`, want: refuses},
		{name: "trimmed frames without the row", change: noRow + trimmed, want: refuses},
		{name: "no row of a node without frames", change: noRow, isIdle: true, want: refuses},
		{name: "finished rehearsal", change: noRow + `UPDATE log_group SET epoch = epoch + 1`, want: refuses},
		{name: "another cluster", change: `UPDATE cluster SET certificate = 'other'`, want: refuses},
		{name: "marked as restored", change: noRow + `INSERT INTO program VALUES ('\restored 1', '', -1)`, want: refuses},
		{name: "unfinished restore", change: `ALTER TABLE node DROP CONSTRAINT node_pkey`, want: refuses},
		{name: "unfinished parallel restore", change: `ALTER TABLE store_slice DROP CONSTRAINT store_slice_pkey`, want: refuses},
		{name: "no tables", change: `DROP SCHEMA holdfast CASCADE`, want: refuses},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, name := newProxy(t, old.URL())
			w := join(t, name)
			if !c.isIdle {
				must(t, errors.Join(w.acquire(), w.append(0)))
			}
			beat(t, w.cluster)
			must(t, old.CopyTo(next))
			execute(t, old.URL(), `DROP SCHEMA holdfast CASCADE`)
			execute(t, next.URL(), c.change)

			p.moveTo(address(t, next))
			p.cut()

			awaitBeat(t, w.cluster, c.want)
			again, err := Open(t.Context(), Config{URL: name, Logger: quiet, Lineage: w.cluster.Lineage()})
			if err == nil {
				defer again.Close()
			}
			if joins := err == nil; joins != (c.want == follows) || w.cluster.LostCommits() != nil {
				t.Errorf("joining again: got %v, and the loss %v", err, w.cluster.LostCommits())
			}
		})
	}
}

// The copy has the last frame of an idle node either way. Only the nodes that run on it tell an upgrade from a rehearsal.
func TestRemovedNodeFollowsOnlyNodesOnMachinesThatItKnows(t *testing.T) {
	old, next := twoSystems(t, 2)
	at := func(address string) func(*Config) { return func(c *Config) { c.Address = address } }
	for name, c := range map[string]struct{ faster, want string }{
		"a peer that has joined again": {"peer.example:7072", "a copy has replaced the database"},
		"a running rehearsal":          {"rehearsal.example:7071", "as in a rehearsal"},
	} {
		t.Run(name, func(t *testing.T) {
			p, name := newProxy(t, old.URL())
			idle := own(t, name, at("idle.example:7071"))
			peer := join(t, old.URL(), at("peer.example:7071"))
			beat(t, idle.cluster)
			must(t, errors.Join(peer.group().Close(), peer.cluster.Close(), old.CopyTo(next)))
			execute(t, old.URL(), `DROP SCHEMA holdfast CASCADE`)
			execute(t, next.URL(), `DELETE FROM node; UPDATE log_group SET epoch = epoch + 1`)
			beat(t, join(t, next.URL(), at(c.faster)).cluster)

			p.moveTo(address(t, next))
			p.cut()

			awaitBeat(t, idle.cluster, c.want)
		})
	}
}

func TestListOfServersLeadsToTheUpgradedOneAndNeverBack(t *testing.T) {
	old, next := twoSystems(t, 2)
	rehearsal := database.ForTest(t)
	all := urlOf(address(t, old), address(t, rehearsal), address(t, next))
	w := own(t, all)
	must(t, old.CopyTo(rehearsal))
	must(t, w.append(1))
	beat(t, w.cluster)
	must(t, old.CopyTo(next))

	old.Stop()
	awaitBeat(t, w.cluster, "a copy has replaced the database")
	must(t, errors.Join(w.cluster.Close(), old.Start(t.Context())))

	lineage := w.cluster.Lineage()
	wantRefusal(t, Config{URL: rehearsal.URL(), Lineage: lineage}, "replaced primary")
	wantRefusal(t, Config{URL: old.URL(), Lineage: lineage}, errLeftSystem.Error())
	second := own(t, all, func(c *Config) { c.Lineage = lineage })
	check(t, second.log, w, second)

	// A slow beat asks the other servers, and the old one has the highest timeline.
	ctx, cancel := context.WithTimeout(t.Context(), searchAfter+2*searchPause)
	defer cancel()
	second.cluster.awaitPromotion(ctx, second.cluster.target.servers[0])
	beat(t, second.cluster)
	if got := second.cluster.history.primary.Load().String(); got != address(t, next) {
		t.Errorf("got the primary %s, want the upgraded server", got)
	}

	// The rehearsal now has an equal timeline, and comes first in the list.
	third := join(t, all, func(c *Config) { c.Lineage = second.cluster.Lineage() })
	check(t, third.log, w, second)
	wantRefusal(t, Config{URL: old.URL(), Lineage: third.cluster.Lineage()}, errLeftSystem.Error())
	beat(t, join(t, old.URL()).cluster) // a new process may go back
}

func TestOutdatedSystemWithAnEqualTimelineIsRefused(t *testing.T) {
	old, next := twoSystems(t, 1)
	p, name := newProxy(t, old.URL())
	w := own(t, name)
	beat(t, w.cluster)
	before := w.cluster.Lineage()
	must(t, old.CopyTo(next))

	p.moveTo(address(t, next))
	p.cut()
	awaitBeat(t, w.cluster, "<nil>")
	must(t, w.append(1))

	p.moveTo(address(t, old))
	p.cut()
	awaitBeat(t, w.cluster, errLeftSystem.Error())
	wantRefusal(t, Config{URL: name, Lineage: w.cluster.Lineage()}, errLeftSystem.Error())

	// A process can also change the system between two of its nodes.
	joined := join(t, next.URL(), func(c *Config) { c.Lineage = before })
	wantRefusal(t, Config{URL: name, Lineage: joined.cluster.Lineage()}, errLeftSystem.Error())
}

func TestRoleWithoutTheIdentifierWorksQuietlyAndFollowsNoUpgrade(t *testing.T) {
	old, next := twoSystems(t, 2)
	execute(t, next.URL(), `CREATE ROLE plain LOGIN`)
	execute(t, old.URL(), `CREATE ROLE plain LOGIN; CREATE SCHEMA holdfast AUTHORIZATION plain;
		REVOKE EXECUTE ON FUNCTION pg_control_system, pg_postmaster_start_time FROM PUBLIC`)
	p, name := newProxy(t, old.URL()+"?user=plain")

	w := own(t, name)
	beat(t, w.cluster)
	if log := old.Log(); strings.Contains(log, "ERROR") {
		t.Errorf("the database has logged an error: %s", log)
	}

	must(t, old.CopyTo(next))
	p.moveTo(address(t, next))
	p.cut()
	awaitBeat(t, w.cluster, "it is a replaced primary")
}
