//go:build integration

package postgres

import (
	"testing"
)

// TestBeatConnectsAgainBeforeItHasTheLock breaks a session that does not have its lock yet.
func TestBeatConnectsAgainBeforeItHasTheLock(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	c := join(t, address).cluster
	beat(t, c)
	c.locked = false
	p.cut()
	if _, err := c.Beat(t.Context()); err == nil {
		t.Error("beat on a broken connection: got no error")
	}
	beat(t, c)
}
