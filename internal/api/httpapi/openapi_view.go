package httpapi

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// addViews adds the paths of views. Declared ones come and go, so the name is a parameter.
func addViews(paths object) {
	name := pathParameter("view")
	group := described(object{"name": "group", "in": "path", "required": true, "schema": object{"type": "string", "format": "key", "minLength": 1, "maxLength": view.GroupBytesMax}},
		"1 to 1,024 bytes of UTF-8, escaped")
	flag := func(name, doc string) object { return described(queryParameter(name, object{"type": "boolean"}), doc) }
	bound := func(name, doc string) object {
		return described(queryParameter(name, object{"type": "string", "format": "order"}), doc+": a number, a string, or an RFC 3339 time, as the view is ordered")
	}
	shown := func() object { return object{"200": jsonResponse("The view", reference("View"))} }
	paths["/v1/views"] = object{"get": serverOperation("views", "List the views", object{"200": jsonResponse("All views", reference("Views"))})}
	paths["/v1/views/{view}"] = withViewChanges(object{"get": serverOperation("view", "Describe a view with its rebuild and its failures", shown(), name)})
	search := func(id, summary string, path ...object) object {
		return serverOperation(id, summary,
			object{"200": jsonResponse("A page of rows, whose next is empty after the last; or their number", object{"anyOf": []object{reference("ViewRows"), reference("ViewCount")}})},
			append(path, bound("from", "The lowest order"), bound("before", "All orders are below it"), flag("reverse", "The highest order comes first"),
				described(queryParameter("limit", object{"type": "integer", "minimum": 1, "maximum": math.MaxInt32, "default": views.LimitDefault}),
					"A page has at most 1,000 rows; a count has no limit by default"),
				described(queryParameter("after", object{"type": "string", "format": "row-cursor"}), "The member next of the previous page, or the cursor of a row"),
				flag("stale", "Answer during a rebuild, too"), flag("count", "Return the number of rows"),
				flag("sum", "Return the number of rows and the sum of their orders, which must be numbers"), parameterRef("RequestTimeout"))...)
	}
	paths["/v1/views/{view}/{group}"] = object{"get": search("findInView", "Return or count the rows of a group", name, group)}
	paths["/v1/views/{view}/rebuild"] = object{
		"post": serverOperation("rebuildView", "Begin to compute the rows of a view again", shown(), name),
		"get":  search("findInGroupRebuild", "Return or count the rows of the group with the name rebuild", name),
	}
}
