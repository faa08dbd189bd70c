package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var runAccepted = empty(http.StatusAccepted, "The request is durable")

// workflowRoutes returns the routes that each workflow has.
func workflowRoutes() []route {
	status := queryParameter("status", object{"enum": []string{"scheduled", "running", "parked", "completed", "failed", "cancelled", "terminated"}})
	return slices.Concat(workflowHandlerRoutes(), askRoutes(), stepRoutes(), []route{
		{row: operations.ListRuns, summary: "List runs, in an unspecified order", label: RouteRuns,
			need: needCall, takes: []object{limitParameter, cursorParameter, status},
			gives: returns("A page of runs; next is empty after the last", "Workflows"), serve: listing(client.ListRuns)},
		{row: operations.Describe, summary: "Describe a run", label: RouteDescribe,
			need: needRun, takes: []object{waitParameter, limitParameter, cursorParameter},
			gives: returns("The status, and the result or error of a run that has ended. "+watchDoc, "Workflow"),
			serve: describeRun, watch: watching(client.NextOfRun)},
		{row: operations.Progress, summary: "Return the status of a run, and the last value that it has published",
			label: RouteDescribe, need: access.Need{Role: access.Call, Handler: msg.HandlerRun, Part: string(client.Progress)},
			gives: handlerOutput, forKind: describeProgress, serve: onKey(client.Progress), watch: watching(client.NextProgress)},
		{row: operations.KeptRuns, summary: "List the runs of an id, with who has restarted or stopped them",
			label: RouteHistory, need: needCall,
			gives: returns("The earlier runs that are kept, and the present one", "KeptRuns"), serve: onKey(client.KeptRuns)},
		{row: operations.History, summary: "Return the deliveries and steps of a run", label: RouteHistory,
			need: needCall, takes: []object{flagParameter("journal", ""), earlierRunParameter}, gives: returns("The journal", "History"), serve: history},
		cancelRoute(),
		awaitRoute(),
		control(operations.Terminate, client.Terminate, "End a run at once"),
		control(operations.Pause, client.Pause, "Pause a run until it is resumed"),
		resumeRoute(),
		setEditionRoute(),
		control(operations.Accept, client.Accept, "Let a run continue whose recorded steps differ from the code in their values"),
	})
}

// control returns the route of an operation that is the last segment of its path.
func control(row *operations.Row, operation client.Operation, summary string) route {
	return route{row: row, summary: summary, label: RouteControl,
		need:  access.Need{Role: access.Operate, Handler: string(operation), Grantable: operation == client.Cancel},
		takes: []object{onceHeader, reasonHeader, presentRunParameter}, gives: runAccepted, serve: onRun(operation)}
}

// onRun is onKey for a route with presentRunParameter.
func onRun(operation client.Operation) serveFunc {
	return func(c call) (any, *msg.Error) {
		p := c.request(operation)
		if err := setPresentRun(&p, c.values); err != nil {
			return nil, err
		}
		return c.exchange(&p)
	}
}

// workflowHandlerRoutes returns the routes of a workflow's function, signals and queries.
func workflowHandlerRoutes() []route {
	input := optionalBody("The handler's input")
	onConflict := queryParameter("on_conflict", object{"enum": msg.ConflictPolicyNames(), "default": "attach"})
	ifStarted := flagParameter("if_started", "Return 404, and store nothing, if the id has no run")
	start := func(row *operations.Row, more ...object) route {
		return route{row: row, label: RouteStart, need: needRun, refine: needOfStart, body: input,
			takes: append([]object{onceHeader, timeoutHeader, exactHeader, waitParameter, onConflict, delayParameter, atParameter}, more...),
			gives: result{http.StatusAccepted, jsonResponse("The run has started", reference("Workflow"))},
			or:    returns("The run has ended, with a result or an error", "Workflow"), serve: startRun, forHandler: inMode(msg.ModeWorkflow)}
	}
	return []route{
		start(operations.Start, remoteParameter, placeParameter, restartedParameter),
		start(operations.StartNew),
		{row: operations.Signal, label: RouteSignal,
			need: needCall, takes: []object{onceHeader, timeoutHeader, exactHeader, delayParameter, atParameter, ifStarted, remoteParameter, presentRunParameter}, body: input,
			gives: empty(http.StatusAccepted, "The signal is durable"), forHandler: inMode(msg.ModeSignal), serve: signalRun},
		{row: operations.Query, label: RouteQuery,
			need: needCall, takes: []object{timeoutHeader, exactHeader}, body: input,
			gives: handlerOutput, forHandler: inMode(msg.ModeQuery), serve: queryRun},
	}
}

// inMode selects the handlers of a mode. Only the port of services starts and signals a foreign workflow.
func inMode(mode msg.Mode) func(*route, *msg.Kind, *msg.Handler) bool {
	return func(_ *route, kind *msg.Kind, handler *msg.Handler) bool {
		return handler.Mode == mode && !handler.Replies && !kind.Foreign
	}
}

func describeProgress(x *route, kind *msg.Kind) {
	schema := reference("Progress")
	if kind.Progress != nil {
		schema = object{"allOf": []object{schema, {"type": "object", "properties": object{"progress": json.RawMessage(kind.Progress)}}}}
	}
	x.gives = returnsSchema("The progress. "+watchDoc+" The stream ends with the run.", schema)
}

// needOfStart reserves a replacement for operators of the whole workflow, because it terminates a run.
func needOfStart(need access.Need, values url.Values) access.Need {
	for _, name := range values["on_conflict"] {
		if policy, _ := translate.ConflictPolicy(name); policy == msg.ConflictReplace { // startRun reports the error
			need.Role, need.Handler = access.Operate, ""
		}
	}
	return need
}

func startRun(c call) (any, *msg.Error) {
	p := c.request(client.Start)
	wait, badWait := c.waitOf(c.values)
	restarted, badRestart := boolean(c.values, "restart")
	if err := cmp.Or(badWait, badRestart, c.setDelay(&p.Request, c.values)); err != nil {
		return nil, err
	}
	p.OnConflict = c.values.Get("on_conflict")
	p.Wait, p.WaitMax = wait > 0, wait
	p.Place = c.values.Get("place")
	if p.Place != "" && !c.isRemote() {
		return nil, msg.Invalid("only another application gives a start its place: remove the parameter place")
	}
	p.Restarted = restarted
	if restarted && !c.isRemote() {
		return nil, msg.Invalid("only another application marks a start as part of a restart: remove the parameter restart")
	}

	result, err := c.ask(&p)
	if err != nil {
		return nil, err
	}
	status := http.StatusAccepted
	if result.Ended {
		status = http.StatusOK // also for a failed run: the request itself has succeeded
	}
	return written(writeAnswer(c.w, status, &result)), nil
}

func signalRun(c call) (_ any, err *msg.Error) {
	p := c.request(client.Signal)
	p.Handler = c.path.text(3)
	p.IfStarted, err = boolean(c.values, "if_started")
	if err := cmp.Or(err, c.setDelay(&p.Request, c.values), setPresentRun(&p, c.values)); err != nil {
		return nil, err
	}
	if p.PresentRun != 0 && (c.values.Has("delay") || c.values.Has("at")) {
		return nil, msg.Invalid("a delayed signal may reach a later run: remove ?run=, or the delay")
	}
	return c.exchange(&p)
}

func queryRun(c call) (any, *msg.Error) {
	p := c.request(client.Query)
	p.Handler = c.path.text(3)
	return c.exchange(&p)
}

func describeRun(c call) (any, *msg.Error) {
	p := c.request(client.Describe)
	wait, badWait := c.waitOf(c.values)
	if err := cmp.Or(badWait, setPage(&p.Request, c.values)); err != nil {
		return nil, err
	}
	p.WaitMax = wait
	return c.exchange(&p)
}

func history(c call) (_ any, err *msg.Error) {
	p := c.request(client.History)
	if p.Run, err = positive(c.values, "run"); err != nil {
		return nil, err
	}
	p.Journal, _ = boolean(c.values, "journal") // a release has taken any other value for false
	return c.exchange(&p)
}

func promiseRoutes() []route {
	id := described(pathParameter("id", object{"type": "string", "format": "promise-id", "minLength": 1}), "The id that the workflow has published")
	completion := func(row *operations.Row, operation client.Operation, summary, body string) route {
		return route{row: row, summary: summary, label: RoutePromise,
			need: access.Need{Role: access.Call, Handler: string(operation)}, takes: []object{id, onceHeader}, body: optionalBody(body),
			gives: empty(http.StatusAccepted, "The promise is completed"),
			serve: func(c call) (any, *msg.Error) {
				return c.exchange(&translate.Parsed{Request: client.Request{Operation: operation, Promise: c.path.text(0)}})
			}}
	}
	return []route{
		completion(operations.Resolve, client.Resolve, "Resolve a promise of a workflow with the body", "The result"),
		completion(operations.Reject, client.Reject, "Reject a promise of a workflow with the error in the body", "The error: code, class, message, detail"),
	}
}

func eventRoutes() []route {
	raise := func(c call) (any, *msg.Error) {
		return c.exchange(&translate.Parsed{Request: client.Request{Operation: client.Raise, Handler: c.path.text(0), OneWay: c.path.count == 2}})
	}
	return labelled(RouteEvent, []route{
		{row: operations.Raise, summary: "Apply an event to every entity that it names, or to none",
			need: needEvent, takes: []object{onceHeader, timeoutHeader, exactHeader}, body: optionalBody("The event"),
			gives: empty(http.StatusOK, "The event is applied to every entity"), serve: raise},
		{row: operations.SubmitEvent, summary: "Raise an event without waiting",
			need: needEvent, takes: []object{onceHeader}, body: optionalBody("The event"), gives: accepted, serve: raise},
	})
}
