package httpapi

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// object is a JSON object. encoding/json sorts its members, so equal descriptions have
// equal documents.
type object = map[string]any

// OpenAPI returns the OpenAPI 3.1 document of a program. It has a path for every
// handler with the schemas of its input and output, the paths that every kind has,
// and those of the server.
func OpenAPI(d program.Description, version string) []byte {
	paths := serverPaths()
	addSurveys(paths)
	addSchedules(paths)
	addBackups(paths)
	addHooks(paths)
	addTopics(paths)
	addFeeds(paths)
	addQueues(paths)
	addViews(paths)
	addConnections(paths)
	tags := []object{}
	for i := range d.Kinds {
		kind := &d.Kinds[i]
		if kind.Hidden() {
			continue
		}
		tags = append(tags, described(object{"name": kind.Name}, kind.Doc))
		if kind.Form == msg.FormWorkflow {
			addWorkflow(paths, kind)
			continue
		}
		addKind(paths, kind)
	}
	title := d.App
	if title == "" {
		title = "holdfast"
	}
	if d.CodeVersion != "" {
		version = d.CodeVersion
	}
	document := object{
		"openapi":    "3.1.0",
		"info":       object{"title": title, "version": version},
		"tags":       append(tags, object{"name": "server"}),
		"paths":      paths,
		"components": components(),
	}
	text, err := json.MarshalIndent(document, "", "  ")
	invariant.Check(err == nil, "the OpenAPI document does not encode: %v", err)
	return text
}

func described(o object, doc string) object {
	if doc != "" {
		o["description"] = doc
	}
	return o
}

// addKind adds the paths of one kind.
func addKind(paths object, kind *msg.Kind) {
	root := "/v1/entities/" + kind.Name
	operation := func(id, summary string, parameters []object, responses object) object {
		return withParameters(object{
			"operationId": kind.Name + "." + id, "tags": []string{kind.Name}, "summary": summary, "responses": withErrors(responses),
		}, parameters)
	}
	paths[root] = object{
		"get": operation("_list", "List keys in order",
			[]object{limitParameter, queryParameter("after", stringSchema), queryParameter("prefix", nameSchema), queryParameter("details", object{"type": "boolean"}), parameterRef("Partial")},
			object{"200": jsonResponse("A page of keys; next is empty after the last", reference("Page"))}),
	}
	paths[root+"/{key}/_details"] = object{
		"parameters": []object{keyParameter},
		"get":        operation("_details", "Return the queue, lock and last changes", nil, object{"200": jsonResponse("The details", reference("EntityDetails"))}),
	}
	paths[root+"/{key}"] = object{
		"parameters": []object{keyParameter},
		"get":        operation("_inspect", "Return the committed state", nil, object{"200": jsonResponse("The state. "+watchDoc, reference("Entity"))}),
		"head":       operation("_exists", "Report whether an entity exists", nil, object{"200": emptyResponse("It exists")}),
		"delete":     operation("_delete", "Delete an entity", []object{parameterRef("IdempotencyKey")}, object{"204": emptyResponse("The entity is deleted")}),
	}
	paths[root+"/{key}/reminders"] = object{
		"parameters": []object{keyParameter},
		"get":        operation("_reminders", "List the reminders of an entity", nil, object{"200": jsonResponse("The reminders", reference("Reminders"))}),
	}
	for i := range kind.Handlers {
		addHandler(paths, root, kind, &kind.Handlers[i])
	}
}

// addHandler adds the paths of one handler: a call, and a send for an update. A
// message to a machine has no reply, so it has only a send.
func addHandler(paths object, root string, kind *msg.Kind, handler *msg.Handler) {
	path := root + "/{key}/" + handler.Name
	operation := func(id string, parameters []object, responses object) object {
		return object{"parameters": []object{keyParameter}, "post": post(kind, handler, id, parameters, responses)}
	}
	result := outputResponse(handler)
	common := []object{parameterRef("IdempotencyKey"), parameterRef("RequestTimeout"), parameterRef("Exact")}
	id := kind.Name + "." + handler.Name
	if handler.Mode == msg.ModeRead {
		peek := queryParameter("peek", object{"type": "boolean"})
		paths[path] = operation(id, []object{parameterRef("RequestTimeout"), parameterRef("Exact"), peek}, object{"200": result})
		return
	}
	if kind.Form != msg.FormMachine {
		paths[path] = operation(id, common, object{"200": result})
	}
	paths[path+"/send"] = operation(id+".send",
		append(common, queryParameter("delay", durationSchema), queryParameter("at", timeSchema)),
		object{"202": jsonResponse("The request is durable", reference("Submitted"))})
}

// post returns the operation that runs a handler.
func post(kind *msg.Kind, handler *msg.Handler, id string, parameters []object, responses object) object {
	o := withParameters(object{"operationId": id, "tags": []string{kind.Name}, "responses": withErrors(responses)}, parameters)
	if handler.Input != nil {
		o["requestBody"] = object{"required": true, "content": jsonContent(json.RawMessage(handler.Input))}
	}
	return described(o, handler.Doc)
}

func outputResponse(handler *msg.Handler) object {
	if handler.Output == nil {
		return emptyResponse("null, because the handler has no output")
	}
	return jsonResponse("The handler's output", json.RawMessage(handler.Output))
}

func serverOperation(id, summary string, responses object, parameters ...object) object {
	return withParameters(object{
		"operationId": id, "tags": []string{"server"}, "summary": summary, "responses": withErrors(responses),
	}, parameters)
}

// serverPaths returns the paths that every server has.
func serverPaths() object {
	operation := serverOperation
	withBody := func(o object, text string) object {
		o["requestBody"] = described(object{"content": jsonContent(object{})}, text)
		return o
	}
	done := object{"204": emptyResponse("Done")}
	id, promise, kind := invocationParameter, promiseParameter, pathParameter("kind")
	planned, group, node := object{"202": emptyResponse("The nodes follow the change")}, pathParameter("group"), pathParameter("node")
	return object{
		"/v1/cluster": object{"get": operation("cluster", "Return the nodes, log groups and moves of the cluster",
			object{"200": jsonResponse("The cluster as this node sees it", reference("Cluster"))})},
		"/v1/cluster/groups/{group}/move": object{"post": operation("move", "Move a log group to a node, and pin it there", planned,
			group, object{"name": "node", "in": "query", "required": true, "schema": nameSchema})},
		"/v1/cluster/files/claim":          object{"post": operation("claimFiles", "Let this database, and no other, write and delete the objects in the bucket", done)},
		"/v1/cluster/groups/{group}/unpin": object{"post": operation("unpin", "Let the cluster choose the owner of a log group", planned, group)},
		"/v1/cluster/nodes/{node}/drain":   object{"post": operation("drain", "Move all log groups away from a node", planned, node)},
		"/v1/cluster/nodes/{node}/undrain": object{"post": operation("undrain", "Let a drained node own log groups again", planned, node)},
		PoolsPath: object{"get": operation("pools", "Return the pools with their workers and attempts",
			object{"200": jsonResponse("The pools, over all nodes", reference("Pools"))})},
		DemandPath: object{"get": operation("demand", "Return the work for pools, KAR and Cloudstate, or wait for a change",
			object{"200": jsonResponse("The demand, over all nodes", reference("Demand"))},
			described(queryParameter("after", object{"type": "string"}), "The member state of an earlier answer: wait while it is the same"),
			queryParameter("wait", durationSchema))},
		"/v1/compact": object{"post": operation("compact", "Remove erased and deleted data from all files, and wait for that",
			object{"200": jsonResponse("The size of the state on disk, before and after", reference("Compaction"))},
			described(queryParameter("resume", object{"type": "boolean"}), "Finish the last compaction, and begin no other")),
			"get": operation("compactionStatus", "Return the progress of compactions",
				object{"200": jsonResponse("The oldest pending erasure, and the present steps", reference("CompactionStatus"))})},
		"/v1/inventory": object{"get": operation("inventory", "Return stored values for the command workflow check",
			object{"200": jsonResponse("A page in a binary form", inventorySchema)},
			queryParameter("partition", object{"type": "integer", "minimum": 0, "maximum": 1<<16 - 1}), queryParameter("after", object{"type": "string"}))},
		"/v1/replicas": object{"get": operation("replicas", "Return the replicas and their leader",
			object{"200": jsonResponse("The replicas as this one sees them", reference("Replicas"))})},
		"/v1/replicas/{replica}/add": object{"post": operation("addReplica", "Add a replica under a new ID", done,
			pathParameter("replica"), object{"name": "address", "in": "query", "required": true, "schema": nameSchema})},
		"/v1/replicas/{replica}/remove": object{"post": operation("removeReplica", "Remove a replica for good", done, pathParameter("replica"))},
		"/v1/invocations/{id}": object{"get": operation("invocation", "Return the status and result of a sent request",
			object{"200": jsonResponse("The status, and the result or error", reference("Invocation"))}, id, queryParameter("wait", durationSchema))},
		"/v1/promises/{id}/resolve": object{"post": withBody(operation("resolve", "Resolve a promise of a workflow with the body",
			object{"202": emptyResponse("The promise is completed")}, promise, parameterRef("IdempotencyKey")), "The result")},
		"/v1/promises/{id}/reject": object{"post": withBody(operation("reject", "Reject a promise of a workflow with the error in the body",
			object{"202": emptyResponse("The promise is completed")}, promise, parameterRef("IdempotencyKey")), "The error: code, class, message, detail")},
		"/v1/parked/{kind}/{key}/resume": object{"post": operation("resume", "Retry the input at which an entity is parked", done, kind, keyParameter)},
		"/v1/parked/{kind}/{key}/skip":   object{"post": operation("skip", "Move the input at which an entity is parked to the dead letters", done, kind, keyParameter, parameterRef("IdempotencyKey"))},
		"/v1/waiting/{kind}/{key}/{item}/end": object{"post": operation("endItem", "End a waiting message or an activity; it becomes a dead letter, or its caller gets an error", done,
			kind, keyParameter, object{"name": "item", "in": "path", "required": true, "schema": object{"type": "string", "pattern": `^[1-9][0-9]{0,17}(\.[1-9][0-9]{0,8})?$`}})},
		"/v1/events/{name}": object{"post": withBody(operation("raise", "Apply an event to every entity that it names, or to none",
			object{"200": emptyResponse("The event is applied to every entity")}, pathParameter("name"), parameterRef("IdempotencyKey"), parameterRef("RequestTimeout"), parameterRef("Exact")), "The event")},
		"/v1/events/{name}/send": object{"post": withBody(operation("sendEvent", "Raise an event without waiting",
			object{"202": jsonResponse("The request is durable", reference("Submitted"))}, pathParameter("name"), parameterRef("IdempotencyKey")), "The event")},
		"/v1/locks": object{"get": operation("locks", "List the keys that workflows hold",
			object{"200": jsonResponse("A page of keys; next is empty after the last", reference("LockPage"))}, limitParameter, cursorParameter)},
		"/v1/locks/{kind}/{key}/release": object{"post": operation("release", "Release a lock; later requests of its holders to the key are refused", done,
			kind, keyParameter, queryParameter("workflow", nameSchema), queryParameter("id", nameSchema), queryParameter("run", object{"type": "integer", "minimum": 1, "format": "int64"}))},
		"/v1/dead-letters/{id}":           object{"delete": operation("discard", "Delete a dead letter", done, id)},
		"/v1/dead-letters/{id}/redeliver": object{"post": operation("redeliver", "Send a dead letter to its entity again", done, id)},
		"/v1/whoami":                      object{"get": operation("whoami", "Return the name and role of the caller", object{"200": jsonResponse("The caller", reference("Caller"))})},
		"/healthz":                        object{"get": operation("health", "Report whether the process answers", object{"200": emptyResponse("The process answers")})},
		"/readyz":                         object{"get": operation("ready", "Report whether the server admits requests", object{"200": emptyResponse("The server admits requests")})},
		"/metrics":                        object{"get": operation("metrics", "Return metrics in the Prometheus text format", object{"200": emptyResponse("The metrics")})},
		"/openapi.json":                   object{"get": operation("openapi", "Return this document", object{"200": emptyResponse("The document")})},
	}
}

var (
	stringSchema = object{"type": "string"}
	nameSchema   = object{"type": "string", "minLength": 1}
	// The formats go-duration, cursor, key and promise-id are private to Holdfast:
	// patterns cannot describe these values.
	durationSchema = object{"type": "string", "format": "go-duration", "minLength": 1,
		"description": "A duration such as 1h30m or 7d, or a number of seconds"}
	cursorSchema = object{"type": "string", "format": "cursor"}
	timeSchema   = object{"type": "string", "format": "date-time"}
	keyParameter = object{
		"name": "key", "in": "path", "required": true,
		"description": "1 to 1,024 bytes of UTF-8, escaped; not . or ..",
		"schema":      object{"type": "string", "format": "key", "minLength": 1, "maxLength": msg.KeyBytesMax},
	}
	invocationParameter = object{"name": "id", "in": "path", "required": true,
		"schema": object{"type": "string", "pattern": "^[0-9a-fA-F]{32}$"}}
	promiseParameter = object{"name": "id", "in": "path", "required": true, "description": "The id that the workflow has published",
		"schema": object{"type": "string", "format": "promise-id", "minLength": 1}}
)

var (
	limitParameter  = queryParameter("limit", object{"type": "integer", "minimum": 1, "maximum": translate.ListLimitMax, "default": translate.ListLimitDefault})
	cursorParameter = described(queryParameter("after", cursorSchema), "The member next of the previous page, unchanged")
)

// withParameters adds parameters to an operation, unless the list is empty.
func withParameters(operation object, parameters []object) object {
	if len(parameters) > 0 {
		operation["parameters"] = parameters
	}
	return operation
}

func pathParameter(name string) object {
	return object{"name": name, "in": "path", "required": true, "schema": stringSchema}
}

func queryParameter(name string, schema object) object {
	return object{"name": name, "in": "query", "schema": schema}
}

func parameterRef(name string) object {
	return object{"$ref": "#/components/parameters/" + name}
}

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

func jsonContent(schema any) object {
	return object{"application/json": object{"schema": schema}}
}

func jsonResponse(text string, schema any) object {
	return object{"description": text, "content": jsonContent(schema)}
}

func emptyResponse(text string) object { return object{"description": text} }

// withErrors adds the answer to a request that fails.
func withErrors(responses object) object {
	responses["default"] = object{"$ref": "#/components/responses/Error"}
	return responses
}

func components() object {
	return object{
		"responses": object{"Error": jsonResponse(
			"400 invalid_argument, 401 unauthenticated, 403 denied, 404 not_found, 405 method_not_allowed, 409 conflict or cancelled, "+
				"413 payload_too_large, 422 unprocessable, 429 resource_exhausted, 500 failed or panic, 503 unavailable or broker_failed, "+
				"504 deadline_exceeded; or a handler's own code with the status of its class",
			reference("Error"))},
		"parameters": object{
			"IdempotencyKey": object{"name": headerIdempotencyKey, "in": "header",
				"description": "Requests with the same key and body are processed once",
				"schema":      object{"type": "string", "pattern": "^[!-~]([ -~]{0,253}[!-~])?$"}},
			"RequestTimeout": object{"name": headerRequestTimeout, "in": "header",
				"description": "Above zero; after this time the request neither starts nor waits",
				"schema":      durationSchema},
			"Partial": object{"name": headerPartial, "in": "header",
				"description": "If true, the answer leaves out the log groups without a node, and names them in unavailable",
				"schema":      object{"type": "boolean"}},
			"Exact": object{"name": headerExact, "in": "header",
				"description": "If true, an input with unknown fields is refused; by default they are ignored",
				"schema":      object{"type": "boolean"}},
		},
		"schemas":         answerSchemas(),
		"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer", "description": "Needed if the server has a login"}},
	}
}
