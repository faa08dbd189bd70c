package httpapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

var dryRunParameter = described(queryParameter("dry_run", object{"type": "boolean"}), "Change nothing: count the matches, and the steps that a restart would repeat")

// addSurveys adds the paths that read across partitions.
func addSurveys(paths object) {
	get := func(id, summary, schema string, filters ...[]string) object {
		parameters := append(filterParameters(slices.Concat(filters...)), parameterRef("Partial"))
		return object{"get": serverOperation(id, summary, object{"200": jsonResponse(summary, reference(schema))}, parameters...)}
	}
	paths["/v1/overview"] = get("overview", "Return the counts of runs, and the failures by cause", "Overview")
	paths["/v1/kinds"] = get("kinds", "List the kinds and workflows with their handlers and sizes", "Kinds")
	paths["/v1/workflows"] = get("runs", "List the runs of all workflows by their start", "RunPage", runFilters, pageFilters)
	paths["/v1/timers"] = get("timers", "List reminders, timers and delayed messages, the earliest first", "TimerPage", timerFilters)
	paths["/v1/waiting"] = get("waiting", "List accepted messages and activities that have not taken effect, the oldest first", "WaitingPage", waitingFilters, pageFilters)
	paths["/v1/parked"] = get("parked", "List parked entities, which process no inputs", "ParkedPage", stuckFilters, pageFilters)
	paths["/v1/dead-letters"] = get("deadLetters", "List dead letters: messages that are not retried", "DeadLetterPage", stuckFilters, pageFilters)

	tables := object{"get": serverOperation("tables", "List the tables of SQL queries", object{"200": jsonResponse("The tables", reference("Tables"))})}
	query := serverOperation("sql", "Run a read-only SQL query", object{"200": jsonResponse("The rows", reference("Rows"))})
	query["requestBody"] = object{"required": true, "content": jsonContent(object{
		"type": "object", "required": []string{"sql"}, "properties": object{
			"sql": object{"type": "string", "format": "sql", "minLength": 1},
			"parameters": described(object{"anyOf": []object{{"type": "array", "items": object{}}, {"type": "object"}, {"type": "null"}}},
				"An array with the value of each ?, or an object with that of each :NAME"),
		},
	})}
	tables["post"], paths["/v1/query"] = query, tables

	addErasure(paths)
	for name, list := range bulkLists {
		filters := append(filterParameters(list.filters), dryRunParameter)
		filters[slices.Index(list.filters, "until")]["required"] = true
		for action := range list.actions {
			filters := filters
			if action == "erase" {
				filters = append(slices.Clip(filters), childrenParameter)
			}
			if action == "restart" {
				filters = slices.Concat(filters, restartOptions)
			}
			paths["/v1/bulk/"+name+"/"+action] = object{"post": serverOperation("bulk."+name+"."+action,
				"Apply "+action+" to all rows of /v1/"+name+" that match", object{"200": jsonResponse("The counts and failures", reference("Bulk"))}, filters...)}
		}
	}
}

func filterParameters(names []string) (list []object) {
	for _, name := range names {
		list = append(list, filterParameter(name))
	}
	return list
}

func filterParameter(name string) object {
	switch name {
	case "limit":
		return limitParameter
	case "after":
		return described(queryParameter(name, object{"type": "string", "format": "place"}), "The member next of the previous page, unchanged")
	case "order":
		return queryParameter(name, object{"type": "string", "enum": []string{"newest", "oldest"}})
	case "since", "until":
		return described(queryParameter(name, object{"type": "string", "format": "past-time", "minLength": 1}), "An RFC 3339 time, a date or time in UTC, or a duration before now")
	case "cause":
		return described(queryParameter(name, object{"type": "string", "pattern": "^[0-9a-fA-F]{16}$"}), "A cause from /v1/overview")
	case "find":
		return described(queryParameter(name, nameSchema), "A text in the key, the input or the error, in any case")
	case "attribute":
		return described(queryParameter(name, object{"type": "string", "pattern": fmt.Sprintf("^[A-Za-z0-9_.-]{1,%d}(=|$)", msg.NameBytesMax)}),
			"NAME for the runs that have set an attribute, or NAME=VALUE with its JSON or its text")
	case "is", "type", "for":
		word := "(" + strings.Join(slices.Sorted(maps.Keys(conditionWords(name))), "|") + ")"
		return queryParameter(name, object{"type": "string", "pattern": "^" + word + "(," + word + ")*$"})
	}
	return queryParameter(name, nameSchema)
}
