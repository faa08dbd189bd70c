package httpapi

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// addConnections adds the paths of sources and sinks.
func addConnections(paths object) {
	text := func(doc string) object { return described(object{"type": "string"}, doc) }
	choice := func(doc string, words ...string) object { return described(object{"enum": append(words, "")}, doc) }
	flag := func(doc string) object { return described(object{"type": "boolean"}, doc) }
	number := func(least int, most uint64) object {
		return object{"type": "integer", "minimum": least, "maximum": most}
	}
	start := choice("The first position of a new one; default oldest", connect.Oldest, connect.Newest)
	addSteering(paths, "source", "Source", object{
		"from": text("BROKER/TOPIC, hook/NAME or events/APP/PERSISTENCE-ID"), "to": text("topic/NAME, entity/KIND/UPDATE, machine/KIND/MESSAGE, workflow/NAME or signal/WORKFLOW/SIGNAL"),
		"whole": flag("The sinks of a topic write the key and all headers of each record"),
		"key":   text("hex, subject or data.FIELD; default: the key of the record"), "start": start, "raw": flag("A topic gets only the value"),
		"tombstones": choice("For null values; by default they are dead letters", "delete", "skip", "deliver"),
		"type":       text("Of the events of a log, with commas between several; default: all"),
	}, object{"to": text("oldest, newest, nearest, an offset, or an RFC 3339 time"), "partition": described(number(0, math.MaxUint32), "Default: all")})
	addSteering(paths, "sink", "Sink", object{
		"from": text("topic/NAME, events/APP/PERSISTENCE-ID or view/NAME"), "to": text("BROKER/TOPIC; for a view also DATABASE/TABLE or topic/NAME"), "start": start,
		"exactly_once": flag("With Kafka's transactions"), "raw": flag("A record has only the body of its event"),
	}, object{"to": text("oldest, newest, or the number of an event")})

	name, id := pathParameter("name"), object{"name": "id", "in": "path", "required": true, "schema": number(1, math.MaxUint64)}
	remove := func(operation, summary string, parameters ...object) object {
		return serverOperation(operation, summary, object{"200": jsonResponse("The number of dead letters", reference("LetterCount"))}, parameters...)
	}
	paths["/v1/sinks/{name}/skip"] = object{"post": serverOperation("skipInSink", "Make a dead letter of the event or row that the target refuses",
		object{"200": jsonResponse("The sink", reference("Sink"))}, name)}
	paths["/v1/sources/{name}/letters"] = object{"get": serverOperation("sourceLetters", "List the dead letters of a source with their records",
		object{"200": jsonResponse("A page; with more, its last id is the after of the next", reference("Letters"))}, name, queryParameter("after", number(0, math.MaxUint64)))}
	paths["/v1/sources/{name}/letters/{id}"] = object{"delete": remove("discardLetter", "Delete a dead letter of a source", name, id)}
	paths["/v1/sources/{name}/letters/{id}/redeliver"] = object{"post": remove("redeliverLetter", "Send a dead letter again, by the present rule", name, id)}
	paths["/v1/sources/{name}/discard"] = object{"post": remove("discardLetters", "Delete all dead letters of a source", name)}
	paths["/v1/sources/{name}/redeliver"] = object{"post": remove("redeliverLetters", "Send all dead letters of a source again, by the present rule", name)}
}

// addSteering adds the paths that sources and sinks both have. Rule and seek have the members of their bodies.
func addSteering(paths object, word, schema string, rule, seek object) {
	path, name := "/v1/"+word+"s", pathParameter("name")
	showing := func(id, summary string) object {
		return serverOperation(id, summary, object{"200": jsonResponse("The "+word, reference(schema))}, name)
	}
	taking := func(o, members object, required ...string) object {
		o["requestBody"] = object{"required": true, "content": jsonContent(object{"type": "object", "required": required, "additionalProperties": false, "properties": members})}
		return o
	}
	list := object{"type": "object", "required": []string{word + "s"}, "properties": object{word + "s": object{"type": "array", "items": reference(schema)}}}
	paths[path] = object{"get": serverOperation(word+"s", "List the "+word+"s", object{"200": jsonResponse("All, by name", list)}, parameterRef("Partial"))}
	paths[path+"/{name}"] = object{
		"get": showing(word, "Describe a "+word),
		"put": taking(showing("set"+schema, "Make a "+word+", or replace its rule and keep its position"), rule, "from", "to"),
		"delete": serverOperation("delete"+schema, "Delete a "+word+" with its position", object{"204": emptyResponse("It is deleted")},
			name, described(queryParameter("force", object{"type": "boolean"}), "Also if it has work left")),
	}
	paths[path+"/{name}/pause"] = object{"post": showing("pause"+schema, "Stop a "+word+" at its position")}
	paths[path+"/{name}/resume"] = object{"post": showing("resume"+schema, "End the pause of a "+word)}
	paths[path+"/{name}/seek"] = object{"post": taking(showing("seek"+schema, "Move the position of a "+word), seek, "to")}
}
