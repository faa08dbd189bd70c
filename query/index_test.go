package query

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Goal: a view gives the same results as a plain table, and reads only the rows that match. Method: a
// partition in a slice that counts the rows it returns, and SQLite's own copy of the table.

// indexed has the view v. Each of its groups has the same orders, for the keys 0, 1 and so on.
type indexed struct {
	*fixture
	index   view.Index
	rows    []view.Found
	read    int
	changes bool // its version, after each page
}

func newIndexed(orders ...view.Order) *indexed {
	x := &indexed{fixture: newFixture(), index: view.Index{View: "v", Version: "1", Order: orders[0].Type()}}
	add := func(key int, c msg.Change) {
		rows, _ := view.RowsOf(msg.Ref{Kind: "a", Key: fmt.Sprint(key)}, "", c.Value)
		x.rows = append(x.rows, rows...)
	}
	for n, order := range orders {
		var rows []view.Row
		for _, group := range []string{"7", "g", "g\x00", "h", "h"} { // only their places tell the rows of h apart
			rows = append(rows, view.Row{Group: group, Order: order, Value: []byte("1")})
		}
		c, _ := x.index.Change("", rows)
		add(n, c)
	}
	add(-1, x.index.Failed("", context.Canceled))
	slices.SortFunc(x.rows, func(a, b view.Found) int { return strings.Compare(a.Place, b.Place) })
	x.more, _ = survey.ViewTablesIn(context.Background(), views.New(x.do), `"view/v"`)
	return x
}

func (x *indexed) do(_ context.Context, r *msg.Request) msg.Reply {
	if r.Operation == msg.OperationViews {
		body, _ := json.Marshal(view.Status{Indexes: []view.Index{x.index}})
		return msg.Reply{Payload: msg.Payload{Body: body}}
	}
	q, _ := view.DecodeQuery(r.Payload.Body)
	page := view.Merge(&q, []view.Page{{Rows: slices.DeleteFunc(slices.Clone(x.rows), func(r view.Found) bool { return r.Place < q.From || r.Place >= q.Before })}})
	if x.read, page.Version = x.read+len(page.Rows), x.index.Version+";"; x.changes {
		x.index.Version += "+"
	}
	return msg.Reply{Payload: page.Encode()}
}

// compare runs a query with V for the view and for its copy. It returns the result, and the rows that it has read from the view.
func (x *indexed) compare(t *testing.T, text string) (result string, read int) {
	t.Helper()
	want := x.ask(`WITH V AS MATERIALIZED (SELECT * FROM "view/v") ` + text)
	x.read = 0
	if result = x.ask(strings.ReplaceAll(text, " V", ` "view/v"`)); result != want || !strings.HasPrefix(want, "[") {
		t.Errorf("%s: got %.300s, want %.300s", text, result, want)
	}
	return result, x.read
}

func counted(count int) (orders []view.Order) {
	for n := range count {
		orders = append(orders, view.Int(int64(n)))
	}
	return orders
}

func TestViewReadsOnlyTheRowsThatMatch(t *testing.T) {
	half, _ := view.Float(1.5)
	day := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		orders []view.Order
		bounds []string
	}{
		{[]view.Order{view.Int(-1), view.Int(1), view.Int(1), half, view.Int(1<<53 + 1), view.Uint(math.MaxUint64)}, []string{"1", "1.5", "'1'", "9007199254740992.0"}},
		{[]view.Order{view.Text(""), view.Text("a"), view.Text("a\x00"), view.Text("é")}, []string{"''", "'a'"}},
		{[]view.Order{view.Time(day.Add(-1)), view.Time(day), view.Time(day.Add(999_999)), view.Time(day.Add(time.Millisecond))}, []string{"'2026-01-31'", "'2026-01-31 00:00:00.000'"}},
	} {
		x := newIndexed(c.orders...)
		for _, operator := range operators {
			conditions := []string{"grp " + operator + " 'g'"}
			for _, bound := range c.bounds {
				conditions = append(conditions, "grp = 'g' AND ord "+operator+" "+bound)
			}
			for _, condition := range conditions {
				if count, read := x.compare(t, "SELECT count(*) FROM V WHERE "+condition); count != fmt.Sprintf("[[%d]]", read) {
					t.Errorf("%s: got %d rows read for the count %s", condition, read, count)
				}
			}
		}
	}
}

func TestIndexOfAViewChangesNoResult(t *testing.T) {
	x := newIndexed(append(counted(120), view.Uint(math.MaxUint64))...)
	for text, readMax := range map[string]int{
		"SELECT count(*), min(grp) FROM V":                                               605,
		"SELECT ord FROM V WHERE grp = 'h' ORDER BY ord DESC LIMIT 3":                    views.LimitDefault,
		"SELECT ord FROM V WHERE grp = 'h' ORDER BY grp, ord DESC":                       242,
		"SELECT grp, ord FROM V WHERE grp > 'a' ORDER BY grp DESC, ord DESC LIMIT 3":     views.LimitDefault,
		"SELECT grp, ord FROM V WHERE grp > 'a' ORDER BY grp, ord DESC LIMIT 3":          484,
		"SELECT ord FROM V WHERE grp > 'a' ORDER BY ord LIMIT 3":                         484,
		"SELECT key FROM V WHERE grp = 7 ORDER BY key LIMIT 3":                           121,
		"SELECT ord FROM V WHERE grp IN ('g', 'h') AND ord BETWEEN 3 AND 4 ORDER BY ord": 6,
		"SELECT count(*) FROM V WHERE grp = 'h' AND ord < 2 OR grp > 'gg'":               246,
		"SELECT key FROM V WHERE grp = 'g' AND (ord, key) > (118, '118') ORDER BY ord":   3,
		"SELECT key FROM V WHERE grp = 'g' AND ord >= 18446744073709551615":              121,
		"SELECT count(*) FROM V WHERE grp = 'G' COLLATE NOCASE":                          605,
		"SELECT count(*) FROM V WHERE grp = '' OR grp = NULL":                            0,
		"SELECT sum(v.key) FROM things JOIN V v ON grp = 'g' AND ord = n WHERE n < 9":    121,
	} {
		if _, read := x.compare(t, text); read > readMax {
			t.Errorf("%s: got %d rows read, want at most %d", text, read, readMax)
		}
	}
}

func TestTimesOfAViewMatchPatternsAndKeepTheirOrderInAllYears(t *testing.T) {
	day := time.Date(2026, 1, 31, 19, 0, 0, 0, time.UTC)
	x := newIndexed(view.Time(day.AddDate(-3000, 0, 0)), view.Time(time.Time{}), view.Time(day), view.Time(day.AddDate(9000, 0, 0)))
	for condition, want := range map[string]string{
		"LIKE '2026-01%'": "2", "LIKE '2026-01-31%'": "2", "GLOB '2026-01-31 19*'": "2", "< '2027-01-01'": "0,1,2", "> '2027-01-01'": "3",
		"= '0000-01-01 00:00:00.000'": "0", ">= '0000-01-01'": "0,1,2,3", "= '9999-12-31 23:59:59.999'": "3",
	} {
		if got, _ := x.compare(t, "SELECT group_concat(key) FROM V WHERE grp = 'g' AND ord "+condition); got != `[["`+want+`"]]` {
			t.Errorf("%s: got %s, want the keys %s", condition, got, want)
		}
	}
}

func TestViewLeadsToRowsOfOtherTablesByTheirKeys(t *testing.T) {
	x := newIndexed(counted(lookupsMax + 6)...)
	x.want(t, `SELECT count(*) FROM things JOIN "view/v" USING (kind, key) WHERE grp = 'g'`, "[[70]]")
	if slices.ContainsFunc(x.reads, func(s survey.Selection) bool { return s.Key == "" }) {
		t.Errorf("got the reads %v, want a key in each", x.reads)
	}
}

func TestViewRefusesWrongBoundsAndMixedVersions(t *testing.T) {
	for condition, order := range map[string]view.Order{
		"grp > 1": view.Int(1), "grp = hex(zeroblob(500000))": view.Int(1), "grp = 'g' AND ord > 'one'": view.Int(1),
		"grp = 'g' AND ord > 1": view.Text("a"), "grp = 'g' AND ord > '2026-01-31T00:00:00Z'": view.Time(time.Time{}),
	} {
		newIndexed(order).want(t, `SELECT * FROM "view/v" WHERE `+condition, "invalid_argument")
	}
	newIndexed(view.Int(1)).want(t, `SELECT key FROM "view/v" WHERE grp >= 17`, "invalid_argument: grp of view v is compared with 17:")
	newIndexed(view.Text("a")).want(t, `SELECT key FROM "view/v" WHERE grp = 'g' AND ord > 0.1`, "invalid_argument: ord of view v is compared with 0.1:")
	x := newIndexed(counted(30)...)
	x.changes = true
	x.want(t, `SELECT count(*) FROM "view/v"`, "unavailable: view v has just changed")
}
