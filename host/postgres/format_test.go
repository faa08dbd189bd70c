//go:build integration

package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: no node of an older release is a member of a raised cluster. Method: a node whose row says
// an earlier format.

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

func TestNodeOfTheLastReleaseDelaysTheNewestFormat(t *testing.T) {
	address := newURL(t)
	old := join(t, address, func(c *Config) { c.Reader = msg.FormatNewest - 1 })
	old.run(t, fmt.Sprint(`UPDATE node SET format = `, msg.FormatNewest-1))
	w, other := join(t, address), join(t, address)

	wantError(t, "raise", host.Raise(t.Context(), w.group(), msg.FormatNewest), host.ErrOlderNode)
	must(t, old.cluster.Close())
	must(t, host.Raise(t.Context(), w.group(), msg.FormatNewest))

	must(t, other.acquire())
	if known := host.ReaderOf(other.group()); known != msg.FormatNewest {
		t.Errorf("the next owner knows of format %d, want %d", known, msg.FormatNewest)
	}
}
