//go:build integration

package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: no node of an older release is a member of a raised cluster. Method: a node whose row says
// format 1, as those of all releases do.

func joinAsOlder(t *testing.T, address string) *writer {
	w := join(t, address, func(c *Config) { c.Address = "old:7071" })
	_, err := w.cluster.Beat(t.Context()) // gives it a session
	must(t, err)
	w.run(t, `UPDATE node SET format = 1 WHERE address = 'old:7071'`)
	return w
}

func TestRaiseIsRefusedWhileAnOlderNodeIsAMember(t *testing.T) {
	address := newURL(t)
	old, w := joinAsOlder(t, address), join(t, address)
	err := host.Raise(t.Context(), w.group(), 2)
	if want := fmt.Sprintf("node %v at old:7071: upgrade", old.cluster.Self()); !errors.Is(err, host.ErrOlderNode) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want ErrOlderNode with %q", err, want)
	}
	wantRefusal(t, Config{URL: address, Reader: 2}, "format 2 is unknown to node")
	if format, nodes := w.number(t, `SELECT format FROM cluster`), w.number(t, `SELECT count(*) FROM node`); format != 1 || nodes != 2 {
		t.Errorf("got format %d and %d nodes after the refusals, want 1 and 2", format, nodes)
	}
	waits := 0
	late := join(t, address, func(c *Config) {
		c.Reader, c.Waits = 2, func(error) { waits++; must(t, old.cluster.Close()) }
	})
	if format, known := w.number(t, `SELECT format FROM cluster`), host.ReaderOf(late.group()); format != 2 || known != 2 || waits != 1 {
		t.Errorf("got format %d, known as %d, after %d waits; want 2, 2 and 1", format, known, waits)
	}
	must(t, host.Raise(t.Context(), w.group(), 2))
}

func TestStartRemovesAnOlderNodeThatWasKilled(t *testing.T) {
	address := newURL(t)
	old := joinAsOlder(t, address)
	old.run(t, `UPDATE node SET lock = 0`) // no session has this lock
	join(t, address, func(c *Config) { c.Reader = 2 })
	if _, err := old.cluster.Beat(t.Context()); !errors.Is(err, host.ErrDead) {
		t.Errorf("beat of the older node: got %v, want ErrDead", err)
	}
}

func TestNodeWithTheSameFormatMayBeOlder(t *testing.T) {
	w := join(t, newURL(t))
	must(t, w.cluster.CheckUpgraded(t.Context()))
	w.run(t, `UPDATE node SET format = 3`)
	if err := w.cluster.CheckUpgraded(t.Context()); !errors.Is(err, host.ErrOlderNode) || !strings.Contains(err.Error(), "this feature is unknown to node") {
		t.Errorf("got %v, want ErrOlderNode", err)
	}
}
