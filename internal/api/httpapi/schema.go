package httpapi

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/base/gojson"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// schemaNames are the names of schemas in the OpenAPI document, by the structs that
// they describe. Other structs are described where they occur.
var schemaNames = map[reflect.Type]string{
	reflect.TypeFor[answer.Failure]():                         "Error",
	reflect.TypeFor[answer.Error]():                           "ErrorObject",
	reflect.TypeFor[answer.KeyPage]():                         "Page",
	reflect.TypeFor[answer.Entity]():                          "Entity",
	reflect.TypeFor[answer.Submitted]():                       "Submitted",
	reflect.TypeFor[answer.Invocation]():                      "Invocation",
	reflect.TypeFor[answer.ParkedPage]():                      "ParkedPage",
	reflect.TypeFor[answer.Overview]():                        "Overview",
	reflect.TypeFor[answer.Kinds]():                           "Kinds",
	reflect.TypeFor[answer.RunPage]():                         "RunPage",
	reflect.TypeFor[answer.TimerPage]():                       "TimerPage",
	reflect.TypeFor[answer.WaitingPage]():                     "WaitingPage",
	reflect.TypeFor[answer.Bulk]():                            "Bulk",
	reflect.TypeFor[answer.Rows]():                            "Rows",
	reflect.TypeFor[answer.Tables]():                          "Tables",
	reflect.TypeFor[answer.Cluster]():                         "Cluster",
	reflect.TypeFor[answer.FilesCheck]():                      "FilesCheck",
	reflect.TypeFor[answer.Compaction]():                      "Compaction",
	reflect.TypeFor[answer.CompactionStatus]():                "CompactionStatus",
	reflect.TypeFor[answer.Activation]():                      "Activation",
	reflect.TypeFor[answer.Erasure]():                         "Erasure",
	reflect.TypeFor[answer.Pools]():                           "Pools",
	reflect.TypeFor[demand.Answer]():                          "Demand",
	reflect.TypeFor[answer.Replicas]():                        "Replicas",
	reflect.TypeFor[answer.Backups]():                         "Backups",
	reflect.TypeFor[answer.LockPage]():                        "LockPage",
	reflect.TypeFor[answer.DeadLetterPage]():                  "DeadLetterPage",
	reflect.TypeFor[answer.Caller]():                          "Caller",
	reflect.TypeFor[answer.TopicPage]():                       "TopicPage",
	reflect.TypeFor[answer.ErasedEvents]():                    "ErasedEvents",
	reflect.TypeFor[answer.Topic]():                           "Topic",
	reflect.TypeFor[answer.FeedKey]():                         "FeedKey",
	reflect.TypeFor[answer.Endpoint]():                        "Endpoint",
	reflect.TypeFor[answer.Queue]():                           "Queue",
	reflect.TypeFor[answer.Queues]():                          "Queues",
	reflect.TypeFor[answer.QueueKeys]():                       "QueueKeys",
	reflect.TypeFor[answer.PermitPage]():                      "PermitPage",
	reflect.TypeFor[views.List]():                             "Views",
	reflect.TypeFor[views.View]():                             "View",
	reflect.TypeFor[views.Groups]():                           "ViewGroups",
	reflect.TypeFor[views.Rows]():                             "ViewRows",
	reflect.TypeFor[views.Total]():                            "ViewCount",
	reflect.TypeFor[connect.Source]():                         "Source",
	reflect.TypeFor[connect.Sink]():                           "Sink",
	reflect.TypeFor[connect.Letters]():                        "Letters",
	reflect.TypeFor[connect.Count]():                          "LetterCount",
	reflect.TypeFor[client.Queued]():                          "Queued",
	reflect.TypeFor[topic.Receiver]():                         "Receiver",
	reflect.TypeFor[answer.EventPage]():                       "EventPage",
	reflect.TypeFor[answer.Schedules]():                       "Schedules",
	reflect.TypeFor[answer.Backfilled]():                      "Backfilled",
	reflect.TypeFor[answer.Schedule]():                        "Schedule",
	reflect.TypeFor[answer.StepPage[client.PendingStep]]():    "StepPage",
	reflect.TypeFor[answer.EntityDetails]():                   "EntityDetails",
	reflect.TypeFor[answer.Reminders]():                       "Reminders",
	reflect.TypeFor[answer.Description[client.PendingStep]](): "Workflow",
	reflect.TypeFor[client.PendingStep]():                     "PendingStep",
	reflect.TypeFor[answer.Progress]():                        "Progress",
	reflect.TypeFor[crossing.Report]():                        "Awaited",
	reflect.TypeFor[answer.KeptRuns]():                        "KeptRuns",
	reflect.TypeFor[answer.WorkflowPage]():                    "Workflows",
	reflect.TypeFor[answer.History[client.PendingStep]]():     "History",
}

// schemaNotes add to the schemas of members what their Go types do not say. A key is
// the struct that declares the member and its name in JSON.
var schemaNotes = map[string]object{
	"Error.class": described(object{}, "Of a failed invocation, and with ?remote=true: 0 failed, 1 invalid argument, 2 not found, 3 conflict, "+
		"4 denied, 5 exhausted, 6 unavailable"),
	"Error.also":         described(object{}, "Codes of the errors that this one wraps or is joined with"),
	"Failure.final":      described(object{}, "The error is the stored answer of a request to a run: a retry with its key gets it again"),
	"Invocation.status":  {"enum": []string{"pending", "completed", "failed"}},
	"End.status":         {"enum": []string{crossing.Completed, crossing.Failed, crossing.Unknown}},
	"End.own":            described(object{}, "The start has begun the present run of its id"),
	"Report.unavailable": described(object{}, "The number of starts whose partition has not answered"),
	"Workflow.status": described(object{"enum": []string{"scheduled", "running", "completed", "failed", "cancelled", "terminated"}},
		"A run is scheduled until the time of its delayed start"),
	"Workflow.tombstone":          described(object{}, "Its retention is over: result, error and history are deleted"),
	"Workflow.edition":            described(object{}, "Absent before the first turn, and may be absent for edition 1"),
	"Workflow.run_count":          described(object{}, "The count of runs of this id up to this one; 1 for the first"),
	"Workflow.attributes":         described(object{"type": "object"}, "The values that the run has set, by name; absent in lists"),
	"Workflow.unreceived_signals": described(object{"type": "object"}, "The counts of the signals that have ended unreceived and are no dead letters, by name"),
	"Progress.version":            described(object{}, "Changes with the status or the progress, and has no order"),
	"Progress.progress":           described(object{}, "Absent until the run has published a value"),
	"Compensation.kind":           {"enum": []string{"on_failure", "cleanup"}},
	"Compensation.undoes":         described(object{}, "The earliest step that it may undo"),
	"Promise.id":                  described(object{}, "Resolves or rejects the promise"),
	"Pending.pending":             described(object{}, "A page of the steps without an outcome"),
	"Pending.pending_total":       described(object{}, "Number of steps without an outcome, on all pages"),
	"Pending.pending_next":        described(object{}, "The parameter after for the next page"),
	"Pending.cause":               described(object{}, "The chain of waits to their cause: each link is about the target of the one before it"),
	"History.journal":             described(object{}, "The entries as they are stored, for ?journal=true"),
	"Delivery.kind":               {"enum": []string{"start", "outcome", "signal", "cancel", "restart"}},
	"PendingStep.kind":            {"enum": []string{"activity", "call", "child", "event", "lock", "promise", "send", "signal", "timer"}},
	"PendingStep.state": described(object{"enum": []string{"running", "retrying", "queued", "locked", "event", "parked", "paused", "deferred", "answered", "permit", "no_worker", answer.StateHeld, answer.StateRemote}},
		"The reason for the wait; absent if the step is on its way"),
	"Queued.why":         {"enum": []string{"concurrency", "key_concurrency", "rate", "key_rate", "debounce", "paused", "undeclared"}},
	"Queued.position":    described(object{}, "In its key, from 1; with farther, the true position is higher"),
	"View.state":         {"enum": []string{views.StateReady, views.StateRebuilding, views.StateMixed, views.StateDeleting}},
	"Key.of":             {"enum": []string{demand.OfPool, demand.OfKAR, demand.OfCloudstate}},
	"Answer.idle_ms":     described(object{}, "The time without work of each name that is not listed"),
	"Answer.unknown":     described(object{}, "Why the counts may be too low; absent if they are complete"),
	"Source.lag":         described(object{}, "Offsets that are not read, and open records; absent if the broker does not answer"),
	"Source.open":        described(object{}, "Records that are read, and whose target has not run"),
	"PendingStep.reason": described(object{}, "Why the target is parked; with no_worker the pool or place, and with remote the application that has the target"),
	"PendingStep.ahead":  described(object{}, "Inputs that the target processes first"),
	"PendingStep.due_at": described(object{}, "When the timer fires or the next attempt begins"),

	"StepHeartbeat.detail":     described(object{}, "With detail_bytes, a string with the beginning of the detail"),
	"StepHeartbeat.changed_at": described(object{}, "When the server got this detail; absent if it has read it from storage"),
	"Notable.quiet_since":      described(object{}, "The last new detail of quietest, or the beginning of its attempt; absent if unknown"),
}

// answerSchemas returns the schemas of all answers by their names.
func answerSchemas() object {
	schemas := object{}
	for t, name := range schemaNames {
		schemas[name] = structSchema(t)
	}
	return schemas
}

// schemaOf returns the schema of the values that encoding/json writes for a type, or a
// reference to it.
func schemaOf(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[json.RawMessage]():
		return object{}
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[[]byte]():
		return object{"type": "string", "contentEncoding": "base64"}
	case reflect.TypeFor[answer.Workflow](): // in a list, without its pending steps
		return reference("Workflow")
	case reflect.TypeFor[answer.QueuePlace]():
		return reference("Queued")
	}
	if name, ok := schemaNames[t]; ok {
		return reference(name)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return schemaOf(t.Elem())
	case reflect.Struct:
		return structSchema(t)
	case reflect.Slice:
		return object{"type": "array", "items": schemaOf(t.Elem())}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number"}
	}
	return object{"type": "integer"}
}

// structSchema returns the schema of a struct. Members that encoding/json may leave
// out are not required.
func structSchema(t reflect.Type) object {
	required, members := []string{}, object{}
	for _, f := range gojson.Fields(t) {
		if f.Role != gojson.Written {
			continue
		}
		declaring, _, _ := strings.Cut(f.Owner.Name(), "[") // without type arguments
		schema := schemaOf(f.Type)
		maps.Copy(schema, schemaNotes[declaring+"."+f.Member])
		members[f.Member] = schema
		if !f.HasOption("omitempty") && !f.HasOption("omitzero") {
			required = append(required, f.Member)
		}
	}
	return object{"type": "object", "required": required, "properties": members}
}
