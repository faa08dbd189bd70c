//go:build integration

package postgres

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func wantRefusal(t *testing.T, config Config, want string) {
	t.Helper()
	config.Logger = quiet
	c, err := Open(t.Context(), config)
	if err == nil {
		c.Close()
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestNodeThatDoesNotFitIsRefused(t *testing.T) {
	address := newURL(t)
	w := join(t, address, func(c *Config) { c.App, c.Kinds = "bank", []msg.Kind{{Name: "account"}} })
	join(t, address, func(c *Config) { c.Kinds = []msg.Kind{{Name: "account"}, {Name: "card", Affinity: "person"}} })
	for want, config := range map[string]Config{
		"the cluster has 1 partitions, not 8":       {Partitions: 8},
		"the cluster has 1 log groups, not 2":       {Groups: 2},
		`belongs to application "bank", not "shop"`: {App: "shop"},
		"kind account was an entity":                {Kinds: []msg.Kind{{Name: "account", Form: msg.FormWorkflow}}},
		"kind card is now placed by its own key":    {Kinds: []msg.Kind{{Name: "new"}, {Name: "card"}}},
		"another cluster than before":               {Lineage: join(t, newURL(t)).cluster.Lineage()},
		"the clocks of this machine":                {Now: func() time.Time { return time.Now().Add(time.Minute) }},
		"set both with NTP":                         {Now: func() time.Time { return time.Now().Add(-time.Minute) }},
	} {
		config.URL = address
		wantRefusal(t, config, want)
	}
	if nodes, kinds := w.number(t, `SELECT count(*) FROM node`), w.number(t, `SELECT count(*) FROM kind`); nodes != 2 || kinds != 2 {
		t.Errorf("got %d nodes and %d kinds after the refusals, want 2 and 2", nodes, kinds)
	}
	wantRefusal(t, Config{URL: newURL(t), Lineage: w.cluster.Lineage()}, "another cluster than before, or none")
	w.run(t, fmt.Sprint(`UPDATE cluster SET format = `, msg.FormatNewest+1))
	wantRefusal(t, Config{URL: address}, fmt.Sprintf("the tables have format %d, this version reads format %d: use a newer", msg.FormatNewest+1, msg.FormatNewest))
}

func TestRenamedAppKeepsItsFirstName(t *testing.T) {
	address := newURL(t)
	w := own(t, address, func(c *Config) { c.App = "shop" })
	for n, names := range [][2]string{{"store", "shop"}, {"store"}, {"mall", "store"}, {"shop"}} {
		join(t, address, func(c *Config) { c.App, c.RenamedFrom, c.Version = names[0], names[1], fmt.Sprint(n) })
	}
	wantRefusal(t, Config{URL: address, App: "bank"}, "belongs to application")
	if others := w.number(t, `SELECT count(*) FROM program WHERE rank >= 0 AND app <> 'shop'`); others != 0 {
		t.Errorf("%d rows have another name", others)
	}
}

func TestProgramBindsAClusterFromItsFirstFrameOn(t *testing.T) {
	address := newURL(t)
	wrong := func(c *Config) { c.App, c.Kinds = "shop", []msg.Kind{{Name: "card"}} }
	right := func(c *Config) { c.App, c.Kinds = "bank", []msg.Kind{{Name: "card", Affinity: "person"}} }
	must(t, join(t, address, wrong).cluster.Close())
	must(t, own(t, address, right).cluster.Close())
	wantRefusal(t, Config{URL: address, App: "shop"}, "belongs to application")
	wantRefusal(t, Config{URL: address, Kinds: []msg.Kind{{Name: "card"}}}, "is now placed")
}

func TestRoleNeedsOnlyToOwnItsSchema(t *testing.T) {
	admin, role := join(t, newURL(t)), fmt.Sprint("plain", schemas.Add(1))
	address := server.URL() + "?schema=" + role + "&user=" + role
	for _, sql := range []string{`CREATE ROLE %s LOGIN`, `CREATE SCHEMA %s`} {
		admin.run(t, fmt.Sprintf(sql, role))
		wantRefusal(t, Config{URL: address}, "make it the owner of schema "+role)
	}
	admin.run(t, fmt.Sprintf(`ALTER SCHEMA %s OWNER TO %[1]s`, role))
	if d := beat(t, own(t, address).cluster); !d.Nodes[0].Connected {
		t.Error("the role does not see its session")
	}
	admin.run(t, fmt.Sprintf(`REVOKE DELETE ON %s.frame FROM %[1]s`, role))
	wantRefusal(t, Config{URL: address}, "lacks rights: permission denied for tables frame")
}

func TestRiskySettingsAndAClockThatGoesOffAreLogged(t *testing.T) {
	var log strings.Builder
	var clock clock
	address := newURL(t)
	w := join(t, address, clock.set, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	clock.pass()
	beat(t, w.cluster)
	beat(t, w.cluster)
	for _, want := range []string{"set synchronous_standby_names", "set fsync=on", "set both with NTP"} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want one line with %q, got %s", want, &log)
		}
	}
	join(t, address, clock.set, func(c *Config) { c.Lineage = w.cluster.Lineage() })
}

func TestVersionsRankInTheOrderOfTheirFirstStart(t *testing.T) {
	address, ranks := newURL(t), map[string]uint32{"z": 0, "a": 1}
	for _, version := range []string{"z", "a", "z"} {
		d := beat(t, own(t, address, func(c *Config) { c.Version = version }).cluster)
		for _, n := range d.Nodes {
			if n.Rank != ranks[n.Version] || d.Groups[0].Rank != ranks[version] {
				t.Errorf("owner of version %s: got node %+v and group %+v, want ranks %v", version, n, d.Groups[0], ranks)
			}
		}
	}
}
