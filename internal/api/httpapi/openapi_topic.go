package httpapi

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// addTopics adds the paths of topics.
func addTopics(paths object) {
	withBody := func(o object, text string, content object) object {
		o["requestBody"] = described(object{"required": true, "content": content}, text)
		return o
	}
	text, optional := object{"type": "string", "minLength": 1}, object{"type": []string{"string", "null"}}
	event := object{"type": "object", "required": []string{"specversion", "id", "source", "type"}, "properties": object{
		"specversion": object{"const": "1.0"}, "id": text, "source": text, "type": text, "subject": optional,
		"datacontenttype": optional, "data": object{}, "data_base64": optional,
	}}
	modes := object{topic.TypeStructured: object{"schema": event}, "*/*": object{},
		topic.TypeBatch: object{"schema": object{"type": "array", "items": event, "maxItems": topic.BatchEventsMax}}}
	name, done := pathParameter("topic"), object{"204": emptyResponse("The change is durable")}
	from := described(queryParameter("from", object{"type": "integer", "minimum": 0, "maximum": uint64(math.MaxUint64)}), "The number of the first event; 0 means the oldest that the topic keeps")
	paths["/v1/topics/{topic}"] = object{
		"post": withBody(serverOperation("publish", "Add CloudEvents to a topic", done, name, parameterRef("IdempotencyKey")),
			"An event, a batch, or the data of an event whose attributes are ce- headers", modes),
		"get":    serverOperation("topic", "Describe a topic", object{"200": jsonResponse("The topic and its subscriptions", reference("Topic"))}, name),
		"delete": serverOperation("deleteTopic", "Delete the events of a topic; its subscriptions stay", done, name),
	}
	limit, erased := queryParameter("limit", object{"type": "integer", "minimum": 1, "maximum": topic.BatchEventsMax}), queryParameter("subject", text)
	erased["required"] = true
	paths["/v1/topics"] = object{"get": serverOperation("topics", "List the topics",
		object{"200": jsonResponse("A page of topics; next is the parameter after of the next page", reference("TopicPage"))}, queryParameter("after", object{"type": "string"}), limit)}
	paths["/v1/topics/{topic}/events"] = object{
		"get": serverOperation("topicEvents", "Read the events that a topic keeps",
			object{"200": jsonResponse("A page of CloudEvents; next is the parameter from of the next page", reference("EventPage"))}, name, from, queryParameter("subject", text), limit),
		"delete": serverOperation("eraseEvents", "Erase the events of a subject, with their dead letters",
			object{"200": jsonResponse("The erasure is durable", reference("ErasedEvents"))}, name, erased, parameterRef("IdempotencyKey")),
	}
	paths["/v1/topics/{topic}/settings"] = object{"put": withBody(serverOperation("setTopic", "Set the largest age of the events of a topic", done, name),
		"max_age is a duration such as 30d, or 0 for no limit",
		jsonContent(object{"type": "object", "required": []string{"max_age"}, "additionalProperties": false, "properties": object{"max_age": text}}))}
	paths["/v1/topics/{topic}/subscriptions/{name}/skip"] = object{"post": serverOperation("skipInSubscription",
		"Make a dead letter of the event that a URL does not take", done, name, pathParameter("name"))}
	paths["/v1/topics/{topic}/subscriptions/{name}"] = object{
		"put": withBody(serverOperation("subscribe", "Deliver the events of a topic to a handler or a URL", done, name, pathParameter("name"), from),
			"Either url, maybe with secret and old_secret to sign by Standard Webhooks, or kind and handler; key defaults to the subject of each event", jsonContent(reference("Receiver"))),
		"delete": serverOperation("unsubscribe", "Delete a subscription", done, name, pathParameter("name")),
	}
}
