//go:build integration

package consoletest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

type room struct{ Seats holdfast.Map[string, int] }

var (
	rooms    = holdfast.NewEntity[room]("room")
	seat     = holdfast.NewUpdate[int, string](rooms, "seat")
	parcels  = holdfast.NewWorkflow[string, string]("parcel")
	shipper  = holdfast.NewAttribute[string](parcels, "shipper")
	roomsOf  = holdfast.NewView[int, string]("rooms-of", holdfast.Doc("The rooms of each user."))
	parcelOf = holdfast.NewView[string, string]("parcels")
)

func withViews(c *server.Config) {
	c.App = holdfast.NewApp("shop", c.App,
		seat.Handle(func(ctx *holdfast.UpdateContext[room], n int) (string, error) {
			ctx.State.Seats.Put("ada", n)
			ctx.State.Seats.Put(hostile, n)
			return "", nil
		}),
		holdfast.IndexEntries(rooms, func(r *room) *holdfast.Map[string, int] { return &r.Seats }, roomsOf, 1,
			func(_, user string, n int, rows *holdfast.Rows[int, string]) { rows.Add(user, n, hostile) }),
		parcels.Handle(func(ctx *holdfast.WorkflowContext, by string) (string, error) {
			if by != "" {
				shipper.Set(ctx, by)
			}
			return holdfast.NewPromise[string](ctx).Await(ctx)
		}),
		holdfast.IndexRuns(parcels, parcelOf, 1, func(run holdfast.RunInfo, by string, rows *holdfast.Rows[string, string]) {
			if by == "" {
				panic(hostile)
			}
			rows.Add(by, run.ID, by)
		}))
}

// indexed fills the views. The run parcel/lost cannot be indexed.
func (s *site) indexed(seats int) *site {
	for n := range seats {
		must(seat.Call(s.client, fmt.Sprint("r", n), n))
	}
	for id, by := range map[string]string{"p1": "acme", "p2": "acme=2", hostile: hostile, "lost": ""} {
		must(parcels.Submit(s.client, id, by))
		s.until("/v1/workflows/parcel/"+url.PathEscape(id), `"kind":"promise"`)
	}
	s.until("/v1/views/rooms-of", `"ready"`)
	s.until("/v1/views/parcels", `"ready"`)
	return s
}

func (v *view) isText() *view {
	v.Helper()
	if v.status != http.StatusOK || strings.Contains(v.html, "<script>") {
		v.Fatalf("%s: got status %d, or a script: %s", v.address, v.status, v.html)
	}
	return v
}

func TestViewsAndAttributesFindRuns(t *testing.T) {
	t.Parallel()
	s, escaped := serve(t, query.SQL(), withViews).indexed(52), url.QueryEscape(hostile)
	s.open("/ui/views").has("1 failure").follow("parcels").isText().has("The view is ready.").has(hostile).follow("parcel/lost").has("It waits")
	s.open("/ui/views/rooms-of?group=" + escaped).isText().has("The rooms of each user.").has("room/r49 entry " + hostile).lacks("room/r50").
		follow("Next page").has("52 rows, whose orders have the sum 1326.").has("room/r51").lacks("room/r49").lacks("Next page")
	s.open("/ui/views/rooms-of?group=ada&from=3&before=5&reverse=true").lacks("room/r5").lacks("room/r2").follow("room/r4").has("Seats")
	s.open("/ui/views/rooms-of?group=..").has("No row matches")
	s.open("/ui/views/rooms-of?group=ada&from=" + escaped).isText().has("is no number").has("Find")
	s.open("/ui/views/room-of").has("did you mean rooms-of?")

	s.open("/ui/workflows?attribute=shipper=" + escaped).isText().has("1 of 1.").follow("&lt;script").isText().has("shipper" + hostile)
	s.open("/ui/workflows/parcel/p2").follow("acme=2").has("parcel/p2").has("1 of 1.")
	s.open("/ui/workflows?attribute=shipper").has("3 of 3.").press("Pause…", "all=true").has("Pause 3 workflows?")
	for _, button := range []string{"Cancel…", "Erase…", "Restart from the beginning…"} {
		s.open("/ui/workflows?attribute=shipper").press(button, "all=true").has("write shipper=VALUE")
	}
	s.open("/ui/workflows?attribute=%3Dacme").has("want NAME or NAME=VALUE")
	s.open("/ui/workflows?attribute=shipper=%22acme%22").has("--attribute").press("Cancel…", "all=true").has("Cancel 1 workflow?").confirm("")
	s.until("/ui/workflows/parcel/p1", "It was cancelled")
	s.open("/ui/workflows?attribute=shipper=acme&is=ended").has("parcel/p1").has("1 of 1.")

	s.open("/ui/query").follow("<code>view/rooms-of").has("20 rows")
	s.sql("SELECT id FROM workflows WHERE attributes IS NULL").has(`[["lost"]]`)
	body := must(json.Marshal(map[string]any{"parameters": []any{hostile},
		"sql": `SELECT status, attributes->>'shipper' = ?1 FROM "view/parcels" JOIN workflows ON name = kind AND id = key WHERE grp = ?1`}))
	reply, err := client.HTTP(s.url).Invoke(t.Context(), client.Request{Operation: client.SQL, Body: body})
	if want := `[["running",1]]`; err != nil || !strings.Contains(string(reply.Body), want) {
		t.Errorf("got %s and %v, want %s", reply.Body, err, want)
	}
}

func TestPageOfAViewShowsItsRebuild(t *testing.T) {
	api := &recording{Answers: map[string]json.RawMessage{"GET /v1/overview": []byte("{}"), "GET /v1/kinds": []byte("{}"), "GET /v1/views/v": []byte(
		`{"name":"v","state":"rebuilding","partitions":4,"builds":[{"kind":"room","running":3,"done":120}],"differs":[{"kind":"room","key":"r"}]}`)}}
	page := httptest.NewRecorder()
	console.New(console.Config{API: api}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/ui/views/v", nil))
	(&view{site: &site{TB: t}, html: page.Body.String()}).has("The view is rebuilding; room has 120 done, and 3 of 4 partitions to go.").has("other rows than the stored ones for room/r")
}
