//go:build integration

package postgres

import (
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
)

// A firewall forgets all connections of a node. New ones work, so only the request that finds out may fail.
func TestSilentIdleConnectionsFailNoLaterStatement(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(newURL(t) + "&connections=7")
	must(t, err)
	silencer := faulttest.New(t, faulttest.Config{Target: u.Host})
	u.Host = silencer.Address()
	c := join(t, u.String()).cluster
	beat(t, c)
	var all []*pgxpool.Conn
	for range c.pool.Stat().MaxConns() {
		conn, err := c.pool.Acquire(t.Context())
		must(t, err)
		all = append(all, conn)
	}
	for _, conn := range all {
		conn.Release()
	}
	silencer.Break(faulttest.Silent, "")
	if _, err := c.Beat(t.Context()); err == nil {
		t.Fatal("a beat has passed a silent connection")
	}
	must(t, c.Pin(t.Context(), 0, c.Self()))
}
