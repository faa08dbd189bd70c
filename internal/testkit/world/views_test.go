//go:build integration

package world_test

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: views have the rows of the states after every change. Method: the random worlds get shelves and shipments,
// an index for every kind, and upgrades that add, change and remove all indexes.

// hasViews reports whether the world of a seed in TestSeeds has views, as a quarter of them do.
func hasViews(seed uint64) bool {
	return *viewsFlag || !*briefFlag && seed/4%4 == 3
}

// runSeed runs a world of TestSeeds.
func runSeed(c world.Config, clients, operations int) world.Result {
	if hasViews(c.Seed) {
		result, _ := runViews(c, clients, operations)
		return result
	}
	return run(c, clients, operations)
}

// indexVersions has the versions of the indexes in the programs of a world; 0: there are none.
var indexVersions = [][]int{{1, 2, 0, 2}, {0, 1, 0, 1}, {1, 0, 1}, {1, 2, 1, 0}, {1, 1}}

// runViews runs a random world with views, and returns the number of queries that clients have checked.
func runViews(c world.Config, clients, operations int) (_ world.Result, queries int) {
	l, plan := &ledger{outside: outside{}}, indexVersions[c.Seed/3%uint64(len(indexVersions))]
	var apps []*holdfast.App
	for n, version := range plan {
		first, second := versions(l.outside, shelfParts(version)...)
		apps = append(apps, []*holdfast.App{first, second}[min(n, 1)])
	}
	c.NewProgram = func(n int) program.Program { return indexAll(apps[n].Program(), plan[n]) }
	c.Program, c.Rates[fault.Upgrade] = c.NewProgram(0), 3*c.Rates[fault.Upgrade]
	for n := range plan[1:] {
		c.Upgrades = append(c.Upgrades, c.NewProgram(1+n))
	}
	w := l.populate((*ledger).act, c, clients, operations)
	h := addWarehouse(w, min(operations, 10))
	return l.run(w), h.queries
}

// indexed is a program with two more views, whose rows no turn supplies.
type indexed struct {
	program.Program
	description program.Description
}

func (p *indexed) Describe() program.Description { return p.description }
func (p *indexed) Close() error                  { return p.Program.(io.Closer).Close() }

// indexAll adds an index of the roots or runs of each kind, and one of the entries of some maps.
func indexAll(p program.Program, version int) program.Program {
	if version == 0 {
		return p
	}
	d := p.Describe()
	typed, x := d.Index, view.Index{View: "all", Version: strconv.Itoa(version), Order: view.TypeString}
	d.Indexes = slices.Clone(d.Indexes)
	for _, k := range d.Kinds {
		if x.Kind = k.Name; !k.Hidden() {
			d.Indexes = append(d.Indexes, x)
		}
	}
	for _, of := range [][2]string{{"cell", "Names"}, {"shelf", "Items"}} {
		x.View, x.Kind, x.Field = "all-entries", of[0], of[1]
		d.Indexes = append(d.Indexes, x)
	}
	d.Index = func(c *view.Call) view.Result {
		if strings.HasPrefix(c.Index.View, "all") {
			return indexAny(c)
		}
		return typed(c)
	}
	return &indexed{p, d}
}

// indexAny makes one row of the hash of each source.
func indexAny(c *view.Call) (result view.Result) {
	add := func(source string, value []byte, exists bool) {
		var rows []view.Row
		if hash := msg.FingerprintOf(value); exists {
			rows = []view.Row{{Group: fmt.Sprint(hash[0] % 3), Order: view.Text(fmt.Sprintf("%.40q %x", value, hash[:4])), Value: []byte(c.Index.Version)}}
		}
		change, err := c.Index.Change(source, rows)
		result.Changes, result.Err = append(result.Changes, change), cmp.Or(result.Err, err)
	}
	switch w, fields := c.Run, cmp.Or[msg.Fields](c.State.Fields, msg.Journal(nil)); {
	case w != nil:
		add("", fmt.Appendf(nil, "%s %d %d %d %v %s", w.ShownStatus(), w.Run, w.StartedAt, w.EndedAt, w.Attributes, c.Input.Body), true)
	case c.Index.Field == "":
		add("", fmt.Appendf(nil, "%d %s", fields.Len("Log"), c.State.Root.Body), true)
	case c.Keys != nil:
		for _, key := range c.Keys {
			value, exists := fields.Entry(c.Index.Field, key)
			add(key, value, exists)
		}
	default:
		fields.Entries(c.Index.Field, func(key string, value []byte) bool {
			if c.Limit > 0 && len(result.Changes) == c.Limit {
				result.Next = key
			} else if key >= c.From {
				add(key, value, true)
			}
			return result.Next == ""
		})
	}
	return result
}

// briefViews runs the brief world of a seed with views.
func briefViews(seed uint64) (world.Result, int) {
	c, _, _ := sized(seed)
	return runViews(shortened(c))
}

// TestBriefWorldsWithViews is for many seeds, like TestBriefWorldsWithRows.
func TestBriefWorldsWithViews(t *testing.T) {
	var rows, queries int
	for seed := *firstFlag; seed < *firstFlag+uint64(cmp.Or(*seedsFlag, fulltest.Count(2, 6))); seed++ {
		r, checked := briefViews(seed)
		if rows, queries = rows+r.ViewRows, queries+checked; r.Violation != "" {
			t.Errorf("seed %d: %.700s\nrepeat with: go test -tags integration ./internal/testkit/world -run 'TestSeeds$' -brief -views -seed=%d -nodes=%d", seed, r.Violation, seed, *nodesFlag)
		}
	}
	t.Logf("%d rows and %d queries are compared", rows, queries)
	wantSome(t, "rows", rows)
	wantSome(t, "queries", queries)
}
