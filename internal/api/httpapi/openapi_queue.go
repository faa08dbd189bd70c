package httpapi

import "github.com/holdfast-io/holdfast/internal/program/queue"

// addQueues adds the paths of queues.
func addQueues(paths object) {
	count := func(most int) object { return object{"type": "integer", "minimum": 0, "maximum": most} }
	period := described(object{"type": "string", "format": "go-duration", "minLength": 1}, "A duration such as 1h30m or 7d, from a millisecond to a year, or 0")
	limits := object{"type": "object", "minProperties": 1, "additionalProperties": false, "properties": object{
		"concurrency": count(queue.CountMax), "rate": count(queue.CountMax), "per": period, "backlog": count(queue.CountMax),
		"weight": count(queue.WeightMax), "debounce": period, "debounce_max": period,
	}}
	name, once := pathParameter("name"), parameterRef("IdempotencyKey")
	status := func() object {
		return object{"200": jsonResponse("The limits that apply, and the counts", reference("Queue"))}
	}
	limited := func(id, of string, get object, parameters ...object) object {
		patch := serverOperation("set"+id, "Override limits of "+of, status(), append(parameters, once)...)
		patch["requestBody"] = described(object{"required": true, "content": jsonContent(limits)}, "Absent limits stay as they are; 0 is no limit")
		return object{"get": get, "patch": patch, "delete": serverOperation("reset"+id, "Remove the overrides of "+of, status(), append(parameters, once)...)}
	}
	paths["/v1/queues"] = object{"get": serverOperation("queues", "List the queues", object{"200": jsonResponse("All queues", reference("Queues"))}, parameterRef("Partial"))}
	paths["/v1/queues/{name}"] = limited("Queue", "a queue in total", serverOperation("queue", "Describe a queue", status(), name), name)
	paths["/v1/queues/{name}/keys"] = limited("QueueKeys", "all keys of a queue", serverOperation("queueKeys", "List the busiest keys of a queue",
		object{"200": jsonResponse("The default limits of keys, and the busiest keys", reference("QueueKeys"))}, name, limitParameter), name)
	paths["/v1/queues/{name}/keys/{key}"] = limited("QueueKey", "one key of a queue",
		serverOperation("queueKey", "Describe a key of a queue", status(), name, keyParameter), name, keyParameter)
	paths["/v1/queues/{name}/permits"] = object{"get": serverOperation("permits", "List the permits of a queue",
		object{"200": jsonResponse("A page of permits; next is empty after the last", reference("PermitPage"))},
		name, queryParameter("key", keyParameter["schema"].(object)), limitParameter, queryParameter("after", stringSchema))}
	permit := described(queryParameter("permit", nameSchema), "The id in the list of permits")
	permit["required"] = true
	paths["/v1/queues/{name}/pause"] = object{"post": serverOperation("pauseQueue", "Let a queue grant no permits", status(), name, once)}
	paths["/v1/queues/{name}/resume"] = object{"post": serverOperation("resumeQueue", "End the pause of a queue", status(), name, once)}
	paths["/v1/queues/{name}/revoke"] = object{"post": serverOperation("revokePermit", "Free a permit without stopping its holder", status(), name, permit, once)}
}
