//go:build integration

package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: every kind of server answers searches in views alike, and refuses what it cannot answer. Method: real servers,
// whose tallies GROUP:NAME have one row, ordered by their number.

func (r *runningServer) score(key string, n int64) {
	if _, err := add.Call(r.Client().With(r.t.Context()), key, n); err != nil {
		r.t.Error(err)
	}
}

// awaitView waits until the description of scores fits.
func (r *runningServer) awaitView(what string, fits func(*views.View) bool) {
	r.t.Helper()
	livetest.Eventually(r.t, what, func() bool {
		var v views.View
		status, text := r.ask("GET", "/v1/views/scores", "")
		return status == 200 && json.Unmarshal([]byte(text), &v) == nil && fits(&v)
	})
}

func isBuilt(v *views.View) bool { return v.State == views.StateReady }

// pagedOrders returns the orders in all pages of a search, and checks their count.
func pagedOrders(t *testing.T, c *holdfast.ClientContext, group string, span holdfast.Span[int64]) (orders []int64) {
	t.Helper()
	count, err := scoreView.Count(c, group, span)
	for span.Limit = 2; err == nil; {
		var page holdfast.Page[int64, int]
		page, err = scoreView.Page(c, group, span)
		for _, row := range page.Rows {
			orders = append(orders, row.Order)
		}
		if span.After = page.Next; page.Next == "" {
			break
		}
	}
	if err != nil || count != len(orders) {
		t.Errorf("group %q: got %v with the count %d, and %v", group, orders, count, err)
	}
	return orders
}

// checkSearches writes through each node in turn, and searches through each, in the process and over HTTP.
func checkSearches(t *testing.T, nodes ...*runningServer) {
	const group = "a/b ?%ü"
	for n, order := range []int64{9, -3, 100, 9, 10} {
		nodes[n%len(nodes)].score(fmt.Sprint(group, ":", n), order)
	}
	for n, other := range []string{group + "c", "..", "rebuild"} {
		nodes[0].score(other+":", int64(n))
	}
	for _, s := range nodes {
		s.awaitView("the view is built", isBuilt)
		remote := holdfast.Dial(s.Addr())
		for _, c := range []*holdfast.ClientContext{s.Client().With(t.Context()), remote.With(t.Context())} {
			for _, search := range []struct {
				group string
				span  holdfast.Span[int64]
				want  []int64
			}{
				{group, holdfast.Span[int64]{}, []int64{-3, 9, 9, 10, 100}},
				{group, holdfast.Span[int64]{From: new(int64(9)), Before: new(int64(100)), Reverse: true}, []int64{10, 9, 9}},
				{group, holdfast.Span[int64]{From: new(int64(10)), Before: new(int64(9))}, nil},
				{"..", holdfast.Span[int64]{}, []int64{1}}, {"rebuild", holdfast.Span[int64]{}, []int64{2}}, {"a", holdfast.Span[int64]{}, nil},
			} {
				if got := pagedOrders(t, c, search.group, search.span); !slices.Equal(got, search.want) {
					t.Errorf("%+v: got %v", search, got)
				}
			}
			if sum, err := scoreView.Sum(c, group, holdfast.Span[int64]{}); sum != 125 || err != nil {
				t.Errorf("got the sum %d and error %v, want 125", sum, err)
			}
		}
		_ = remote.Conn().(io.Closer).Close()
		s.expect("GET", "/v1/views/scores/"+url.PathEscape(group)+"?count=true&limit=4", "", 200, `{"count":4}`)
		s.expectWithin("GET", "/v1/views/score/a", "", 404, "did you mean scores")
		s.expectWithin("GET", "/v1/views", "", 200, `{"name":"names","state":"ready"`)
		s.expect("POST", "/v1/views/scores/rebuild", "", 200, "")
		s.awaitView("the view is rebuilt", isBuilt)
	}
}

func TestViewsAreSearchedAndCounted(t *testing.T) {
	s := startServer(t, Config{App: scoreApp(1, nil), DataDir: t.TempDir(), Partitions: 3}).waitReady()
	checkSearches(t, s)
	s.awaitFigure(`holdfast_view_queries_total{view="scores"} `, func(n float64) bool { return n > 20 })
	s.awaitFigure(`holdfast_view_builds{view="scores"} `, func(n float64) bool { return n == 0 })
	s.mustEnd()
}

func TestReplicasAndTheClusterSearchViews(t *testing.T) {
	fulltest.Slow(t, "starts replicas and a real database")
	t.Parallel()
	replicas := replicaConfigs(t)
	for i := range replicas {
		replicas[i].App = scoreApp(1, nil)
	}
	db := database.ForTest(t)
	node := Config{App: scoreApp(1, nil), Cluster: db.URL(), Partitions: 4, Groups: 2}
	for _, configs := range [][]Config{replicas[:], {node, node}} {
		nodes := startAll(t, configs)
		livetest.Eventually(t, "each node of a cluster has a log group", func() bool {
			return !slices.ContainsFunc(nodes, func(s *runningServer) bool {
				_, text := s.ask("GET", "/metrics", "")
				return strings.Contains(text, "\nholdfast_cluster_owned_groups 0\n") && s.config.Cluster != ""
			})
		})
		checkSearches(t, nodes...)
		for _, s := range nodes {
			_ = s.end() // the last replica has no majority
		}
	}
}

func TestBadSearchesGetClearErrors(t *testing.T) {
	s := startServer(t, Config{App: scoreApp(1, nil), DataDir: t.TempDir(), Partitions: 2}).waitReady()
	s.score("all:a", 1)
	page, err := scoreView.Page(s.Client().With(t.Context()), "all", holdfast.Span[int64]{})
	if err != nil {
		t.Fatal(err)
	}
	cursor := page.Rows[0].Cursor
	for path, want := range map[string]string{
		"names/all?after=" + cursor:                   "another view or group",
		"scores/other?after=" + cursor:                "another view or group",
		"scores/all?reverse=true&after=" + cursor:     "other direction",
		"scores/all?after=" + cursor[:len(cursor)-4]:  "no cursor",
		"scores/all?after=%21":                        "no cursor",
		"scores/all?from=2030-01-01":                  "ordered by numbers",
		"scores/all?before=NaN":                       "finite",
		"scores/all?from=":                            "no number",
		"names/all?from=" + strings.Repeat("x", 3000): "3000 bytes",
		"scores/" + strings.Repeat("x", 1025):         "1025 bytes",
		"scores/%FF":                                  "no UTF-8",
		"scores/all?limit=-1":                         "limit",
		"scores/all?count=maybe":                      "count",
		"scores/all?form=1":                           "form",
	} {
		s.expectWithin("GET", "/v1/views/"+path, "", 400, want)
	}
	s.expectWithin("GET", "/v1/views/scores/a/b", "", 404, "%2F")
	s.expectWithin("POST", "/v1/views/other/rebuild", "", 404, "no view")
	s.expect("POST", "/v1/views/scores/all", "", 405, "")
	s.expect("GET", "/v1/views/names/all?from=%FF%00'&before=", "", 200, `{"rows":[],"next":""}`)
	s.expect("GET", "/v1/views/scores/all?count=true&limit=99999999999999", "", 200, `{"count":1}`)
	s.expectWithin("GET", "/v1/views/scores/", "", 400, "the group is empty")
	remote := holdfast.Dial(s.Addr())
	defer remote.Conn().(io.Closer).Close()
	for _, c := range []*holdfast.Client{s.Client(), remote} {
		for _, group := range []string{"", strings.Repeat("x", 1<<20)} {
			if _, err := scoreView.Count(c.With(t.Context()), group, holdfast.Span[int64]{}); !errors.Is(err, holdfast.ErrInvalidArgument) || len(err.Error()) > 200 {
				t.Errorf("a group of %d bytes: got %.300v", len(group), err)
			}
		}
	}
	s.mustEnd()
}

func TestTokensAreLimitedByViewAndByAPrefixOfGroups(t *testing.T) {
	site := accesstest.NewSite(t)
	s := startServer(t, Config{App: scoreApp(1, nil), DataDir: t.TempDir(), Partitions: 1, Access: Access(site.Config)}).waitReady()
	tokens := map[string]string{}
	for name, grant := range map[string]access.Grant{
		"root": {Role: access.Operate}, "call": {Role: access.Call}, "worker": {Role: access.Worker},
		"kind":   {Role: access.Operate, Only: []string{"tally", "scores"}},
		"prefix": {Role: access.Operate, Prefix: "acme/"},
		"view":   {Role: access.Call, Only: []string{"view:scores"}},
		"keeper": {Role: access.Operate, Only: []string{"view:scores"}},
		"tenant": {Role: access.Operate, Only: []string{"view:scores"}, Prefix: "acme/"},
	} {
		var err error
		if tokens[name], err = access.AddToken(site.Tokens, access.Entry{Name: name, Grant: grant}); err != nil {
			t.Fatal(err)
		}
	}
	for line, allowed := range map[string]string{
		"GET /v1/views/scores/acme%2Fa":  "call view keeper tenant",
		"GET /v1/views/scores/acme2":     "call view keeper",
		"GET /v1/views/scores/rebuild":   "call view keeper",
		"GET /v1/views/names/acme%2Fa":   "call",
		"GET /v1/views/scores":           "keeper",
		"POST /v1/views/scores/rebuild":  "keeper",
		"PUT /v1/views/scores":           "",
		"DELETE /v1/views/scores":        "",
		"GET /v1/views":                  "",
		"GET /v1/entities/view:scores/a": "call",
	} {
		for name, token := range tokens {
			got := statusAs(s.Handler(), token, line)
			if want := name == "root" || slices.Contains(strings.Fields(allowed), name); got == 401 || (got != 403) != want {
				t.Errorf("%s by %s: got %d, want allowed=%v", line, name, got, want)
			}
		}
	}
	s.mustEnd()
}

func TestViewIsBuiltFromConvertedData(t *testing.T) {
	s := startServer(t, Config{App: scoreApp(1, nil), DataDir: oldTallies(t)}).waitReady()
	s.awaitView("the view is built", isBuilt)
	s.expectWithin("GET", "/v1/views/scores/a", "", 200, `"order":40`)
	s.mustEnd()
}

func TestRebuildContinuesAfterAKill(t *testing.T) {
	fulltest.Slow(t, "waits for a rebuild in another process")
	const entities, callers = 900, 30
	c := Config{App: scoreApp(1, nil), DataDir: t.TempDir(), Partitions: 1}
	s, want := startServer(t, c).waitReady(), make([]int64, entities)
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			for n := first; n < entities; n += callers {
				want[n] = int64(n)
				s.score(fmt.Sprintf("g:%03d", n), want[n])
			}
		})
	}
	all.Wait()
	s.mustEnd()

	t.Setenv(rebuildVariable, "1")
	m := startMortal(t, c.DataDir)
	m.awaitView("progress", func(v *views.View) bool { return len(v.Builds) == 1 && v.Builds[0].Done > 0 })
	m.expectWithin("GET", "/v1/views/scores/g", "", 503, "being rebuilt")
	m.expect("POST", "/v1/entities/tally/g:000/add", "-7", 200, "-7")
	m.Kill()
	want[0] = -7

	var log livetest.Buffer
	var repeated atomic.Bool
	c.Logger, c.App = slog.New(slog.NewTextHandler(&log, nil)), scoreApp(2, func(key string) {
		if repeated.CompareAndSwap(false, key == "g:001"); !strings.Contains(log.String(), "rebuilding a view") {
			time.Sleep(10 * time.Millisecond) // the log leaves out a rebuild that ends at once
		}
	})
	s = startServer(t, c).waitReady()
	s.awaitView("the view is built", isBuilt)
	var got []int64
	for row, err := range scoreView.Find(s.Client().With(t.Context()), "g", holdfast.Span[int64]{}) {
		if got = append(got, row.Order); err != nil || row.Value != 2 {
			t.Fatalf("got %+v and %v, want a row of version 2", row, err)
		}
	}
	if !slices.Equal(got, want) || repeated.Load() {
		t.Errorf("got the orders %v; the rebuild has begun again: %v", got, repeated.Load())
	}
	livetest.Eventually(t, "the log has the end", func() bool { return strings.Contains(log.String(), "view=scores done="+strconv.Itoa(entities)) })
	s.mustEnd()
}
