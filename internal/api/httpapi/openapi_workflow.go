package httpapi

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// runParameter is the id of a workflow, which has the form of a key.
var runParameter = object{"name": "id", "in": "path", "required": true, "description": keyParameter["description"], "schema": keyParameter["schema"]}

var reasonParameter = object{"name": headerReason, "in": "header", "schema": object{"type": "string"},
	"description": "Why the request is sent, percent-encoded; the history keeps 1 KiB"}

// restartOptions describes restartParameters.
var restartOptions = []object{
	described(queryParameter("from", object{"anyOf": []object{{"type": "integer", "minimum": 1, "format": "int64"}, {"type": "string", "enum": []string{"failed"}}}}),
		"Keep the results of the steps before this one, or before the one at which the run has failed"),
	described(queryParameter("force", object{"type": "boolean"}), "Also keep steps that a compensation may have undone, and repeat compensations"),
	described(queryParameter("drop_signals", object{"type": "boolean"}), "Leave out the signals that were not received before the step"),
	described(queryParameter("restart_children", object{"type": "boolean"}), "Start failed, cancelled and terminated children anew"),
}

// addWorkflow adds the paths of one workflow.
func addWorkflow(paths object, kind *msg.Kind) {
	root := "/v1/workflows/" + kind.Name
	one := root + "/{id}"
	id := runParameter
	operation := func(name, summary string, parameters []object, responses object) object {
		return withParameters(object{
			"operationId": kind.Name + "." + name, "tags": []string{kind.Name}, "summary": summary, "responses": withErrors(responses),
		}, parameters)
	}
	paths[root] = object{"get": operation("_runs", "List runs, in an unspecified order",
		[]object{
			queryParameter("status", object{"enum": []string{"scheduled", "running", "parked", "completed", "failed", "cancelled", "terminated"}}),
			limitParameter, cursorParameter,
		},
		object{"200": jsonResponse("A page of runs; next is empty after the last", reference("Workflows"))})}
	paths[one] = object{
		"parameters": []object{id},
		"get": operation("_describe", "Describe a run", []object{queryParameter("wait", durationSchema), limitParameter, cursorParameter},
			object{"200": jsonResponse("The status, and the result or error of a run that has ended. "+watchDoc, reference("Workflow"))}),
	}
	paths[one+"/progress"] = object{"parameters": []object{id},
		"get": operation("_progress", "Return the status of a run, and the last value that it has published", nil,
			object{"200": jsonResponse("The progress. "+watchDoc+" The stream ends with the run.", progressSchema(kind))})}
	number := object{"type": "integer", "minimum": 1, "format": "int64"}
	earlier := described(queryParameter("run", number), "An earlier run of the id; by default the present one")
	paths[one+"/runs"] = object{"parameters": []object{id},
		"get": operation("_kept_runs", "List the runs of an id, with who has restarted or stopped them", nil,
			object{"200": jsonResponse("The earlier runs that are kept, and the present one", reference("KeptRuns"))})}
	paths[one+"/history"] = object{"parameters": []object{id},
		"get": operation("_history", "Return the deliveries and steps of a run", []object{queryParameter("journal", object{"type": "boolean"}), earlier},
			object{"200": jsonResponse("The journal", reference("History"))})}
	accepted := object{"202": emptyResponse("The request is durable")}
	for name, summary := range map[string]string{
		"cancel": "Ask a run to stop", "terminate": "End a run at once", "pause": "Pause a run until it is resumed",
		"resume": "Resume a paused or parked run", "accept": "Let a run continue whose recorded steps differ from the code in their values",
	} {
		paths[one+"/"+name] = object{"parameters": []object{id},
			"post": operation("_"+name, summary, []object{parameterRef("IdempotencyKey"), reasonParameter}, accepted)}
	}
	run := described(queryParameter("run", number), "Refuse the request unless this is the present run")
	paths[one+"/steps"] = object{"parameters": []object{id},
		"get": operation("_steps", "Return the last steps of a run, with their times and attempts", []object{queryParameter("before", number), earlier, limitParameter, parameterRef("Partial")},
			object{"200": jsonResponse("A page of steps", reference("StepPage"))})}
	restart := operation("_restart", "End a run and start another", append([]object{parameterRef("IdempotencyKey"), reasonParameter, run, dryRunParameter}, restartOptions...),
		object{"200": jsonResponse("The result of a dry run", reference("Bulk")), "202": accepted["202"]})
	restart["requestBody"] = described(object{"content": jsonContent(object{})}, "Another input; by default the same")
	if kind.Foreign { // a restart has the same input, and begins at the beginning
		delete(restart, "requestBody")
		restart["parameters"] = []object{parameterRef("IdempotencyKey"), reasonParameter, run, dryRunParameter}
	}
	paths[one+"/restart"] = object{"parameters": []object{id}, "post": restart}
	for name, summary := range map[string]string{"retry": "Begin the next attempt of an activity now", "fail": "End an activity with its last error"} {
		paths[one+"/steps/{step}/"+name] = object{"parameters": []object{id, {"name": "step", "in": "path", "required": true, "schema": number}},
			"post": operation("_"+name, summary, []object{parameterRef("IdempotencyKey"), run}, object{"202": emptyResponse("The request is accepted")})}
	}
	if kind.Foreign { // only the port of services starts and signals its runs
		return
	}
	for i := range kind.Handlers {
		addWorkflowHandler(paths, root, kind, &kind.Handlers[i])
	}
}

// progressSchema returns the schema of the answer with the progress of a workflow's runs.
func progressSchema(kind *msg.Kind) object {
	if kind.Progress == nil {
		return reference("Progress")
	}
	return object{"allOf": []object{reference("Progress"), {"type": "object", "properties": object{"progress": json.RawMessage(kind.Progress)}}}}
}

// addWorkflowHandler adds the paths of a workflow's function, signal or query.
func addWorkflowHandler(paths object, root string, kind *msg.Kind, handler *msg.Handler) {
	id, one := runParameter, root+"/{id}"
	durable := []object{
		parameterRef("IdempotencyKey"), parameterRef("RequestTimeout"), parameterRef("Exact"), queryParameter("delay", durationSchema), queryParameter("at", timeSchema),
	}
	operation := func(parameters []object, responses object) object {
		return object{"parameters": []object{id}, "post": post(kind, handler, kind.Name+"."+handler.Name, parameters, responses)}
	}
	switch handler.Mode {
	case msg.ModeSignal:
		paths[one+"/signals/"+handler.Name] = operation(durable, object{"202": emptyResponse("The signal is durable")})
	case msg.ModeQuery:
		paths[one+"/queries/"+handler.Name] = operation([]object{parameterRef("RequestTimeout"), parameterRef("Exact")}, object{"200": outputResponse(handler)})
	case msg.ModeWorkflow:
		start := append(durable, queryParameter("wait", durationSchema),
			queryParameter("on_conflict", object{"enum": []string{"attach", "reject", "replace"}, "default": "attach"}))
		responses := object{
			"200": jsonResponse("The run has ended, with a result or an error", reference("Workflow")),
			"202": jsonResponse("The run has started", reference("Workflow")),
		}
		paths[one].(object)["post"] = post(kind, handler, kind.Name+".run", start, responses)
		paths[root].(object)["post"] = post(kind, handler, kind.Name+".run_new", start, responses)
	}
}
