package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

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
	paths := map[string]object{}
	for _, x := range serverRoutes() {
		addRoute(paths, x, "server")
	}

	entities, workflows := entityRoutes(), workflowRoutes()
	tags := []object{}
	for i := range d.Kinds {
		kind := &d.Kinds[i]
		if kind.IsClosed() {
			continue
		}
		tags = append(tags, described(object{"name": kind.Name}, kind.Doc))
		if kind.Form == msg.FormWorkflow {
			addKind(paths, kind, workflows)
			continue
		}
		addKind(paths, kind, entities)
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

// addKind adds the routes of one kind or workflow.
func addKind(paths map[string]object, kind *msg.Kind, routes []route) {
	add := func(x route, handler string) {
		names := strings.NewReplacer("{kind}", kind.Name, "{handler}", handler)
		x.row = new(*x.row)
		x.row.Path = names.Replace(x.row.Path)
		x.row.Name = kind.Name + "." + names.Replace(x.row.Name)
		addRoute(paths, x, kind.Name)
	}
	for _, x := range routes {
		if x.forKind != nil {
			x.forKind(&x, kind)
		}
		if x.forHandler == nil && x.row.Name != "" {
			add(x, "")
		}
		for i := range kind.Handlers {
			handler := &kind.Handlers[i]
			if adapted := x.withHandler(handler); x.forHandler != nil && x.forHandler(&adapted, kind, handler) {
				add(adapted, handler.Name)
			}
		}
	}
}

// handlerOutput stands for the output of the handler in the path.
var handlerOutput = result{status: http.StatusOK}

// withHandler returns the route with the input, the output and the doc of a handler.
func (x route) withHandler(handler *msg.Handler) route {
	x.doc, x.body = handler.Doc, nil
	if handler.StartsRun {
		x.summary = "Send the signal, and start a run if the id has no open one"
	}
	if handler.Input != nil {
		x.body = requiredBody("", json.RawMessage(handler.Input))
	}
	switch {
	case x.gives.response != nil:
	case handler.Output == nil:
		x.gives = empty(http.StatusOK, "null, because the handler has no output")
	default:
		x.gives = returnsSchema("The handler's output", json.RawMessage(handler.Output))
	}
	return x
}

// addRoute adds the operation of a route.
func addRoute(paths map[string]object, x route, tag string) {
	e := endpointOf(x)
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	for _, r := range []result{x.gives, x.or} {
		if r.response != nil {
			responses[strconv.Itoa(r.status)] = r.response
		}
	}
	operation := described(object{"operationId": x.row.Name, "tags": []string{tag}, "responses": responses}, x.doc)
	if x.summary != "" {
		operation["summary"] = x.summary
	}
	if x.body != nil {
		operation["requestBody"] = x.body
	}
	path, parameters := e.documentedPath()
	if len(parameters) > 0 {
		operation["parameters"] = parameters
	}
	if paths[path] == nil {
		paths[path] = object{}
	}
	paths[path][strings.ToLower(e.row.Method)] = operation
}

// documentedPath returns the path without its meanings, and all parameters.
func (e *endpoint) documentedPath() (path string, parameters []object) {
	segments := strings.Split(e.row.Path, "/")
	for i, segment := range segments {
		name, meaning := placeholder(segment)
		if name == "" {
			continue
		}
		segments[i] = "{" + name + "}"
		switch {
		case slices.ContainsFunc(e.takes, func(p object) bool { return p["in"] == "path" && p["name"] == name }):
		case name == "key" || meaning == "key":
			parameters = append(parameters, described(pathParameter(name, keySchema), "1 to 1,024 bytes of UTF-8, escaped; not . or .."))
		default:
			parameters = append(parameters, pathParameter(name, stringSchema))
		}
	}
	return strings.Join(segments, "/"), append(parameters, e.takes...)
}

// result is the answer to a request that has succeeded.
type result struct {
	status   int
	response object
}

var (
	done     = empty(http.StatusNoContent, "Done")
	changed  = empty(http.StatusNoContent, "The change is durable")
	deleted  = empty(http.StatusNoContent, "It is deleted")
	accepted = result{http.StatusAccepted, jsonResponse("The request is durable", reference("Submitted"))}
)

func empty(status int, text string) result { return result{status, object{"description": text}} }

// returns describes an answer by the name of its schema in schemaNames.
func returns(text, schema string) result { return returnsSchema(text, reference(schema)) }

func returnsSchema(text string, schema any) result {
	return result{http.StatusOK, jsonResponse(text, schema)}
}

func optionalBody(text string) object {
	return described(object{"content": jsonContent(object{})}, text)
}

func requiredBody(text string, schema any) object {
	return described(object{"required": true, "content": jsonContent(schema)}, text)
}

// closedSchema describes an object that has no other members.
func closedSchema(members object, required ...string) object {
	schema := object{"type": "object", "additionalProperties": false, "properties": members}
	if required != nil {
		schema["required"] = required
	}
	return schema
}

func textSchema(doc string) object { return described(object{"type": "string"}, doc) }

func idempotencyKeySchema(doc string) object {
	return described(object{"type": "string", "pattern": "^[!-~]([ -~]{0,253}[!-~])?$"}, doc)
}

func flagSchema(doc string) object { return described(object{"type": "boolean"}, doc) }

//go:noinline
func integerSchema(least int, most uint64) object {
	return object{"type": "integer", "minimum": least, "maximum": most}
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
	keySchema    = object{"type": "string", "format": "key", "minLength": 1, "maxLength": msg.KeyBytesMax}
	numberSchema = object{"type": "integer", "minimum": 1, "format": "int64"}
)

var (
	limitParameter      = queryParameter("limit", object{"type": "integer", "minimum": 1, "maximum": translate.ListLimitMax, "default": translate.ListLimitDefault})
	cursorParameter     = described(queryParameter("after", cursorSchema), "The member next of the previous page, unchanged")
	afterParameter      = queryParameter("after", stringSchema)
	waitParameter       = queryParameter("wait", durationSchema)
	delayParameter      = queryParameter("delay", durationSchema)
	atParameter         = queryParameter("at", timeSchema)
	dryRunParameter     = flagParameter("dry_run", "Change nothing: count the matches, and the steps that a restart would repeat")
	invocationParameter = pathParameter("id", object{"type": "string", "pattern": "^[0-9a-fA-F]{32}$"})

	onceHeader    = parameterRef("IdempotencyKey")
	timeoutHeader = parameterRef("RequestTimeout")
	exactHeader   = parameterRef("Exact")
	partialHeader = parameterRef("Partial")
	reasonHeader  = object{"name": headerReason, "in": "header", "schema": stringSchema,
		"description": "Why the request is sent, percent-encoded; the history keeps 1 KiB"}
)

// The routes call these helpers hundreds of times, and a copy for each call would enlarge every user's program.

//go:noinline
func pathParameter(name string, schema object) object {
	return object{"name": name, "in": "path", "required": true, "schema": schema}
}

func flagParameter(name, doc string) object {
	return described(queryParameter(name, object{"type": "boolean"}), doc)
}

func required(parameter object) object {
	parameter["required"] = true
	return parameter
}

//go:noinline
func queryParameter(name string, schema object) object {
	return object{"name": name, "in": "query", "schema": schema}
}

func parameterRef(name string) object {
	return object{"$ref": "#/components/parameters/" + name}
}

//go:noinline
func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

//go:noinline
func jsonContent(schema any) object {
	return object{"application/json": object{"schema": schema}}
}

//go:noinline
func jsonResponse(text string, schema any) object {
	return object{"description": text, "content": jsonContent(schema)}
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
				"schema":      idempotencyKeySchema("")},
			"RequestTimeout": object{"name": headerRequestTimeout, "in": "header",
				"description": "Above zero; after this time the request neither starts nor waits",
				"schema":      durationSchema},
			"Partial": object{"name": headerPartial, "in": "header",
				"description": "If true, the answer leaves out the log groups without a node, and names them in unavailable",
				"schema":      object{"type": "boolean"}},
			"Exact": object{"name": headerExact, "in": "header",
				"description": "If true, an input with unknown fields is refused; by default they are ignored, except in protobuf messages",
				"schema":      object{"type": "boolean"}},
		},
		"schemas":         answerSchemas(),
		"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer", "description": "Needed if the server has a login"}},
	}
}
