package httpapi

import (
	"net/http"
	"reflect"
	"strings"

	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// addFeeds adds the paths of feeds and their endpoints.
func addFeeds(paths object) {
	query := map[string]object{"after": queryParameter("after", stringSchema), "limit": limitParameter,
		"wait": queryParameter("wait", durationSchema), "state": queryParameter("state", object{"enum": endpointStates})}
	for _, route := range feedRoutes {
		var parameters []object
		for _, name := range []string{"feed", "key", "name"}[:strings.Count(route.path, "{")] {
			parameters = append(parameters, pathParameter(name))
		}
		for _, name := range route.parameters {
			parameters = append(parameters, query[name])
		}
		if route.method != http.MethodGet {
			parameters = append(parameters, parameterRef("IdempotencyKey"))
		}
		responses := object{"204": emptyResponse("The change is durable")}
		if route.answer != nil {
			responses = object{"200": jsonResponse("The result, which is durable", schemaOf(reflect.TypeOf(route.answer)))}
		}
		operation, members := serverOperation(route.id, route.summary, responses, parameters...), object{}
		for _, name := range endpointMembers[route.handler] {
			members[name] = stringSchema
		}
		if route.handler == feed.HandlerAppend {
			operation["requestBody"] = object{"required": true, "content": jsonContent(object{})}
		} else if len(members) > 0 {
			operation["requestBody"] = object{"required": route.method == http.MethodPut,
				"content": jsonContent(object{"type": "object", "additionalProperties": false, "properties": members})}
		}
		path := "/v1/feeds" + route.path
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path].(object)[strings.ToLower(route.method)] = operation
	}
}
