package mcp

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
)

// tool is one request of the HTTP interface.
type tool struct {
	name, doc string
	row       *operations.Row
	required  string // the arguments for the placeholders of the row, and then any that choose another row
	more      string // the other arguments
}

const keyArgument = "idempotency_key"

var tools = []tool{
	{"overview", "Return the counts of workflows, and all failures grouped by cause.", operations.Overview, "", ""},
	{"kinds", "List the kinds of entities and the workflows, with their handlers and the schemas of their inputs.", operations.Kinds, "", ""},
	{"list_workflows", "List runs of workflows, the newest first.", operations.FindRuns, "", "name is find schedule since cause limit after"},
	{"list_entities", "List the keys of a kind of entities.", operations.ListEntities, "kind", "prefix limit after"},
	{"describe_workflow", "Return the status, result or error of a run, its open promises and its pending steps.", operations.Describe, "name id", "wait"},
	{"describe_entity", "Return the state of an entity.", operations.Inspect, "kind key", ""},
	{"history", "Return the last steps of a run, with their results and attempts.", operations.Steps, "name id", "before limit run"},
	{"runs", "List the runs of an id, with who has restarted or stopped them.", operations.KeptRuns, "name id", ""},
	{"list_schedules", "List the schedules of workflows, with their next times and problems.", operations.ListSchedules, "", "name limit after"},
	{"list_queues", "List the queues, with their limits, their running and waiting work, and why it waits.", operations.ListQueues, "", ""},
	{"queue_keys", "List the busiest keys of a queue, with their limits and why their work waits.", operations.ListQueueKeys, "queue", "limit"},
	{"list_pools", "List the pools, with their workers and their running and waiting attempts.", operations.ListPools, "", ""},
	{"list_sources", "List the sources, with their lag, their number of dead letters and their problems.", operations.Sources.List, "", ""},
	{"list_sinks", "List the sinks, with their lag and their problems.", operations.Sinks.List, "", ""},
	{"read", "Run a read-only handler of an entity.", operations.Call, "kind key handler", "input"},
	{"call", "Run a handler of an entity, which may change it.", operations.Call, "kind key handler", "input"},
	{"start", "Start a workflow.", operations.Start, "name id", "input wait"},
	{"signal", "Send a signal to a run.", operations.Signal, "name id signal", "input run"},
	{"request", "Send a request to a run, and return its reply. A pending signal with request:true takes one. If the status is pending, repeat the call with the same arguments.",
		operations.Ask, "name id request", "input wait run"},
	{"complete_promise", `Resolve a promise with the input, or reject it with {"code","message"}.`, operations.Resolve, "promise outcome", "input"},
}

type object = map[string]any

func text(doc string) object { return object{"type": "string", "minLength": 1, "description": doc} }

// schemas describes the arguments.
var schemas = map[string]object{
	"name": text("of the workflow"), "id": text("of the run"), "signal": text("its name"), "request": text("its name"),
	"kind": text("of the entity"), "key": text("of the entity"), "handler": text("its name"), "queue": text("its name"),
	"is":        text("active, running, retrying, awaiting, sleeping, paused, parked, completed, failed, cancelled, terminated or erased"),
	"find":      text("a text in the id, input or error"),
	"schedule":  text("the id of a schedule of the workflow in name"),
	"since":     text("a date or time in UTC, or a duration before now such as 1h"),
	"cause":     text("from the overview"),
	"prefix":    text("the beginning of the keys"),
	"after":     text("the member next of the previous page"),
	"wait":      text("the time to wait for the end of the run or for its reply, such as 10s; at most 45s count"),
	"promise":   text("the id from describe_workflow"),
	keyArgument: text("a new unique text of printable ASCII for each intended change; the same text to repeat a call safely"),
	"outcome":   {"type": "string", "enum": []string{"resolve", "reject"}},
	"limit":     {"type": "integer", "description": "the length of a page; default 100"},
	"before":    {"type": "integer", "description": "only steps before this one"},
	"run":       {"type": "integer", "description": "a run's number, from describe_workflow or runs. history shows that run; signal and request are refused if another has replaced it"},
	"input":     {"description": "a JSON value, with the schema that the tool kinds shows"},
}

func (t tool) changes() bool { return t.fill(nil, 0).Effect() != operations.Reads }

func (t tool) schema() object {
	required, properties := strings.Fields(t.required), object{}
	if t.changes() {
		required = append(required, keyArgument)
	}
	for _, name := range slices.Concat(required, strings.Fields(t.more)) {
		properties[name] = schemas[name]
	}
	return object{"type": "object", "required": required, "properties": properties, "additionalProperties": false}
}

type arguments map[string]json.RawMessage

// limitDefault is the length of a page. Some routes have a larger one of their own.
const limitDefault = 100

// withDefaults returns the arguments with those that the server must not choose.
func (t tool) withDefaults(given arguments) arguments {
	all := arguments{}
	if slices.Contains(strings.Fields(t.more), "limit") {
		all.setLimit(limitDefault)
	}
	if t.name == "request" {
		all["wait"] = strconv.AppendQuote(nil, timeout.String()) // fill shortens it to the time that is left
	}
	maps.Copy(all, given)
	return all
}

func (a arguments) setLimit(limit int) { a["limit"] = []byte(strconv.Itoa(limit)) }

// text returns a string without its quotes, or a number.
func (a arguments) text(name string) (text string) {
	if json.Unmarshal(a[name], &text) != nil {
		return string(a[name])
	}
	return text
}

// parameter returns an argument as the HTTP interface takes it.
func (a arguments) parameter(name string, waitMax time.Duration) string {
	text := a.text(name)
	number, notNumber := strconv.ParseFloat(text, 64)
	wait, _ := spelling.Duration(text) // the server explains an invalid one
	switch {
	case name == "wait" && (wait > waitMax || notNumber == nil && number > waitMax.Seconds()):
		return waitMax.String()
	case schemas[name]["type"] == "integer" && notNumber == nil: // JSON Schema counts 2.0 and 2e1 as integers
		return strconv.FormatFloat(number, 'f', -1, 64)
	}
	return text
}

// fill returns the request for some arguments.
func (t tool) fill(given arguments, waitMax time.Duration) operations.Request {
	r := operations.Request{Row: t.row, Query: url.Values{}, Body: given["input"]}
	for _, name := range strings.Fields(t.required)[:strings.Count(t.row.Path, "{")] {
		r.Segments = append(r.Segments, given.text(name))
	}
	for name := range strings.FieldsSeq(t.more) {
		if given[name] != nil && name != "input" {
			r.Query.Set(name, given.parameter(name, waitMax))
		}
	}

	switch {
	case t.name == "read":
		r.Query.Set("peek", "true")
	case t.row == operations.Resolve && given.text("outcome") == "reject":
		r.Row = operations.Reject
	}
	return r
}
