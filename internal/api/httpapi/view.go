package httpapi

import (
	"cmp"
	"context"
	"math"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

func viewRoutes() []route {
	shown := returns("The view", "View")
	group := described(pathParameter("group", object{"type": "string", "format": "key", "minLength": 1, "maxLength": view.GroupBytesMax}),
		"1 to 1,024 bytes of UTF-8, escaped")
	named := access.Need{Role: access.Call, Named: true}
	ofRebuild := named
	ofRebuild.Key = "rebuild"
	return labelled(RouteView, []route{
		{row: operations.ListViews, summary: "List the views", label: RouteSurvey, gives: returns("All views", "Views"), serve: listViews},
		{row: operations.DescribeView, summary: "Describe a view with its rebuild and its failures, or list its groups", need: needOperate,
			takes: []object{flagParameter("groups", "Return a page of the groups, which after and limit select"), afterParameter, limitParameter},
			gives: returnsSchema("The view, or its groups", object{"anyOf": []object{reference("View"), reference("ViewGroups")}}), serve: showView},
		// A caller with limits may not declare a view, since a rule may show any entity.
		{row: operations.SetView, summary: "Declare a view over JSON fields, or replace its rule",
			body: requiredBody("", ruleSchema()), gives: shown, serve: timed(setView)},
		{row: operations.DeleteView, summary: "Delete a declared view with its rows", gives: deleted,
			serve: timed(func(ctx context.Context, c call) (any, *msg.Error) { return nil, c.views.Delete(ctx, c.path.text(0)) })},
		{row: operations.RebuildView, summary: "Begin to compute the rows of a view again", need: needOperate, gives: shown,
			serve: func(c call) (any, *msg.Error) { return c.views.Rebuild(c.r.Context(), c.path.text(0)) }},
		searchRoute(operations.Find, "Return or count the rows of a group", named, group),
		searchRoute(operations.FindInGroupRebuild, "Return or count the rows of the group with the name rebuild", ofRebuild),
	})
}

func searchRoute(row *operations.Row, summary string, need access.Need, path ...object) route {
	bound := func(name, doc string) object {
		return described(queryParameter(name, object{"type": "string", "format": "order"}), doc+": a number, a string, or an RFC 3339 time, as the view is ordered")
	}
	limit := queryParameter("limit", object{"type": "integer", "minimum": 1, "maximum": math.MaxInt32, "default": views.LimitDefault})
	after := queryParameter("after", object{"type": "string", "format": "row-cursor"})
	rows := object{"anyOf": []object{reference("ViewRows"), reference("ViewCount")}}
	return route{row: row, summary: summary, need: need,
		takes: append(path, bound("from", "The lowest order"), bound("before", "All orders are below it"),
			flagParameter("reverse", "The highest order comes first"),
			described(limit, "A page has at most 1,000 rows; a count has no limit by default"),
			described(after, "The member next of the previous page, or the cursor of a row"),
			flagParameter("stale", "Answer during a rebuild, too"), flagParameter("count", "Return the number of rows"),
			flagParameter("sum", "Return the number of rows and the sum of their orders, which must be numbers"), timeoutHeader),
		mayBeEmpty: []string{"from", "before", "after"}, // so may a string in an order
		gives:      returnsSchema("A page of rows, whose next is empty after the last; or their number", rows), serve: timed(search)}
}

func listViews(c call) (any, *msg.Error) {
	all, err := c.views.Describe(c.r.Context())
	return &views.List{Views: all}, err
}

func showView(c call) (any, *msg.Error) {
	var page client.Request
	groups, malformed := boolean(c.values, "groups")
	if err := cmp.Or(malformed, setPage(&page, c.values)); err != nil {
		return nil, err
	}
	if groups {
		return c.views.Groups(c.r.Context(), c.path.text(0), page.After, page.Limit)
	}
	return c.views.Show(c.r.Context(), c.path.text(0))
}

func search(ctx context.Context, c call) (any, *msg.Error) {
	s := views.Search{View: c.path.text(0), Group: c.path.text(1), Now: c.now}
	values := c.values
	if values.Has("from") {
		s.From = new(values.Get("from"))
	}
	if values.Has("before") {
		s.Before = new(values.Get("before"))
	}
	var page client.Request
	reverse, badReverse := boolean(values, "reverse")
	stale, badStale := boolean(values, "stale")
	count, badCount := boolean(values, "count")
	sum, badSum := boolean(values, "sum")
	if err := cmp.Or(setPage(&page, values), badReverse, badStale, badCount, badSum); err != nil {
		return nil, err
	}
	s.Reverse = reverse
	s.Stale = stale
	s.Sum = sum
	s.After = page.After
	s.Limit, _ = strconv.Atoi(values.Get("limit")) // setPage has checked it, but has cut it to a page
	body, err := c.views.Answer(ctx, s, count || sum)
	return []byte(body), err
}
