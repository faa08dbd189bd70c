package translate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/program"
)

// ContentTypeJSON is the default content type of payloads.
const ContentTypeJSON = "application/json"

// InspectBytesMax limits the JSON text of an entity's state, which is held in memory.
// 64 MiB is 64 times the default limit of a root. Handlers can return larger maps and
// lists in pages.
const InspectBytesMax = 64 << 20

// Details are the parts of an answer about a run that the reply of its partition does
// not have.
type Details struct {
	Pending answer.Pending[client.PendingStep]
	Queued  *answer.QueuePlace
	Journal bool // a history includes the entries in their stored form
	Runs    bool // the kept runs in place of a history

	Present program.Present // of the state of an entity; nil: it is shown as it is stored
	Kinds   []msg.Kind      // of the program, for a list of dead letters
}

// Presenter is a Door that presents the state of an entity itself, for the caller of a request. With an error,
// Present returns the stored state.
type Presenter interface {
	Present(ctx context.Context, of msg.Ref, stored *msg.Snapshot) (*msg.Snapshot, error)
}

// presentOf returns the function that presents states for the caller of a request. With an error it returns the stored state.
func presentOf(ctx context.Context, d Door) program.Present {
	p, ok := d.(Presenter)
	if !ok {
		return d.Describe().Present.StateOf
	}
	return func(of msg.Ref, stored *msg.Snapshot) (*msg.Snapshot, error) { return p.Present(ctx, of, stored) }
}

// render returns the answer to a request, or its error. The HTTP interface and the connection
// in process both use it, so their answers have the same bytes. For the states of a run's
// pending steps it sends further requests to the Door.
func render(ctx context.Context, d Door, asked *client.Request, r *msg.Request, reply *msg.Reply, journal bool) (client.Reply, *msg.Error) {
	if err := failure(r.Operation, reply); err != nil {
		return client.Reply{}, explainRetry(ctx, d, r, err)
	}
	details := Details{Journal: journal, Runs: asked.Operation == client.KeptRuns}
	switch asked.Operation {
	case client.Inspect:
		return entityOf(r.Target, reply, presentOf(ctx, d))
	case client.Next, client.NextOfRun:
		return watched(ctx, d, r, reply)
	case ListDeadLetters:
		details.Kinds = d.Describe().Kinds
	case client.Progress, client.NextProgress:
		return progressOf(r.Target, reply, asked.Operation == client.NextProgress)
	case client.Describe, client.History:
		if asked.Operation == client.History {
			ctx = withShownHistory(ctx, r.Target)
		}
		page, err := pendingPage(asked.After, asked.Limit)
		if err == nil {
			// A poll of the status names no limit, and must not pay for the search.
			page.Notable = page.After == 0 && (asked.Limit > 0 || asked.Operation == client.History)
			details.Queued = pending.Place(ctx, d, r.Target, reply.Ticket)
			details.Pending, err = pendingSteps(ctx, d, r.Target, reply, page)
		}
		if err != nil {
			return client.Reply{}, err
		}
		if page.After == 0 && (details.Queued != nil || len(details.Pending.PendingSteps) > 0 || reply.Workflow != nil && reply.Workflow.HandedOver()) {
			own := *reply // the reply of a call must not escape to the heap
			details.Pending.Cause = pending.Cause(ctx, d, r.Target, pending.Waits{Reply: &own, Queued: details.Queued, Steps: details.Pending.PendingSteps})
		}
	}
	return Answer(r, reply, details)
}

// Answer returns the answer to a request whose reply has no error. The body is empty if the
// request has no result. The caller must not modify it, because the engine may keep the
// output of a handler.
func Answer(r *msg.Request, reply *msg.Reply, details Details) (client.Reply, *msg.Error) {
	if isAboutRun(r) {
		return answerAboutRun(r, reply, details)
	}
	switch r.Operation {
	case msg.OperationCall, msg.OperationPeek:
		return outputOf(reply), nil
	case msg.OperationRaise:
		if r.Wait {
			return outputOf(reply), nil
		}
		return submitted(reply), nil
	case msg.OperationSubmit:
		if r.Mode == msg.ModeSignal {
			return client.Reply{}, nil
		}
		return submitted(reply), nil
	case msg.OperationInspect:
		return entityOf(r.Target, reply, details.Present.StateOf)
	case msg.OperationDetails:
		return encode(detailsOf(reply))
	case msg.OperationExists:
		return client.Reply{Body: strconv.AppendBool(nil, reply.Found), ContentType: ContentTypeJSON}, nil
	case msg.OperationReminders:
		return encode(&answer.Reminders{Reminders: each(reply.Reminders, reminderOf)})
	case msg.OperationResult:
		return invocationOf(r.Invocation, reply)
	case msg.OperationCancel:
		if reply.IsSpared() {
			return encode(&crossing.Spared{Joined: true})
		}
	}
	if r.Operation.IsList() {
		return encode(pageOf(r, reply, details.Kinds))
	}
	return client.Reply{}, nil
}

// Output is Answer for a request that calls, peeks or submits to an entity.
func Output(operation msg.Operation, reply *msg.Reply) client.Reply {
	if operation == msg.OperationSubmit {
		return submitted(reply)
	}
	return outputOf(reply)
}

// encode returns an answer in JSON. It fails if a stored payload with the content type
// JSON is invalid.
func encode(body any) (client.Reply, *msg.Error) {
	text, err := answer.Encode(body)
	if err != nil {
		return client.Reply{}, msg.Errorf(msg.CodeFailed, "%v", err)
	}
	return client.Reply{Body: text, ContentType: ContentTypeJSON}, nil
}

// outputOf returns the output of a handler or query. An empty JSON output becomes null.
func outputOf(reply *msg.Reply) client.Reply {
	return client.Reply{Body: outputBody(&reply.Payload), ContentType: cmp.Or(reply.Payload.ContentType, ContentTypeJSON)}
}

func outputBody(p *msg.Payload) []byte {
	if len(p.Body) == 0 && (p.ContentType == "" || p.ContentType == ContentTypeJSON) {
		return jsonNull
	}
	return p.Body
}

var jsonNull = []byte("null")

// valueOf returns a payload as a JSON value. A payload that is not JSON, or too deep for an
// answer, becomes an answer.Data.
func valueOf(p msg.Payload) json.RawMessage {
	output := outputOf(&msg.Reply{Payload: InWords(p)})
	if output.ContentType == ContentTypeJSON && !plain.IsDeeper(output.Body, plain.ShownLevelsMax) {
		return output.Body
	}
	return dataOf(answer.Data{ContentType: output.ContentType, Base64: output.Body})
}

func dataOf(data answer.Data) json.RawMessage {
	text, _ := answer.Encode(&data) // strings and bytes always encode
	return text
}

// Failure returns the answer to a request that has failed.
func Failure(e *msg.Error) *answer.Failure {
	return &answer.Failure{Error: errorOf(e), Final: e.Advice.Final, RetryAfter: e.Advice.PauseSeconds}
}

// errorOf returns an error without its class.
func errorOf(e *msg.Error) answer.Error {
	shown := answer.Error{Code: e.Code, Message: e.Message, Also: e.EncodedAlso()}
	shown.SetDetail(e.Detail)
	return shown
}

// failureOf returns the error of an invocation, run or step, or nil. It includes the
// class, because the status of the HTTP answer is not that of the error.
func failureOf(e *msg.Error) *answer.Error {
	if e == nil {
		return nil
	}
	shown, class := errorOf(e), uint8(e.Class)
	shown.Class = &class
	return &shown
}

func submitted(reply *msg.Reply) client.Reply {
	id := reply.Invocation.String()
	text, _ := answer.Encode(&answer.Submitted{InvocationID: id}) // strings always encode
	return client.Reply{Body: text, ContentType: ContentTypeJSON, InvocationID: id}
}

func reminderOf(r *msg.Reminder) answer.Reminder {
	shown := answer.Reminder{Name: r.Name, Handler: r.Handler, Due: r.Due.Std(), Cron: r.Schedule.Cron}
	if r.Schedule.Every > 0 {
		shown.Every = r.Schedule.Every.String()
	}
	return shown
}

func invocationOf(id msg.InvocationID, reply *msg.Reply) (client.Reply, *msg.Error) {
	shown := &answer.Invocation{ID: id.String(), Status: reply.Status.String()}
	switch reply.Status {
	case msg.StatusUnknown:
		return client.Reply{}, NoInvocation(id)
	case msg.StatusCompleted:
		shown.Result = valueOf(reply.Payload)
	case msg.StatusFailed:
		shown.Error = failureOf(reply.Err)
	}
	answered, err := encode(shown)
	answered.InvocationID = shown.ID
	return answered, err
}

// each converts the elements of a list. The result is never nil, which JSON has as null.
func each[From, To any](list []From, convert func(*From) To) []To {
	converted := make([]To, len(list))
	for n := range list {
		converted[n] = convert(&list[n])
	}
	return converted
}

// entityOf returns the answer with the state of an entity, as its handlers would get it. A state
// that they cannot get is shown as it is stored, with the reason.
func entityOf(target msg.Ref, reply *msg.Reply, present program.Present) (client.Reply, *msg.Error) {
	if !reply.Found {
		return client.Reply{}, NeverExisted(target)
	}
	entity := answer.Entity{Kind: target.Kind, Key: target.Key, Version: uint64(reply.Version)}
	state, unreadable := present(target, reply.State)
	if unreadable != nil {
		entity.Unreadable = unreadable.Error()
	}
	var err *msg.Error
	if entity.State, err = appendSnapshot(nil, state); err != nil {
		return client.Reply{}, err
	}
	if state != reply.State && len(entity.State) > InspectBytesMax {
		return client.Reply{}, stateTooLarge()
	}
	answered, err := encode(&entity)
	answered.Version = uint64(reply.Version)
	return answered, err
}

// StateJSON returns the state of an entity as answers show it.
func StateJSON(s *msg.Snapshot) (json.RawMessage, *msg.Error) { return appendSnapshot(nil, s) }

// appendSnapshot appends the state of an entity or, for a machine, its stack and data.
// The functions below do not use encoding/json, because the names of maps and lists
// differ from kind to kind, and large ones are not copied.
func appendSnapshot(b []byte, s *msg.Snapshot) ([]byte, *msg.Error) {
	if s == nil || !s.Machine || s.Fields == nil {
		return appendState(b, s)
	}
	var root struct{ Stack, Data json.RawMessage }
	if json.Unmarshal(s.Root.Body, &root) != nil || len(root.Stack) == 0 {
		return appendState(b, s)
	}
	b = append(append(b, `{"stack":`...), root.Stack...)
	b, err := appendState(append(b, `,"data":`...), &msg.Snapshot{Root: msg.Payload{Body: root.Data}, Fields: s.Fields})
	if err != nil {
		return nil, err
	}
	return append(b, '}'), nil
}

// appendState appends a root with its maps and lists as members. If the root is not an
// object, it becomes the member "root".
func appendState(b []byte, s *msg.Snapshot) ([]byte, *msg.Error) {
	if s == nil {
		return append(b, jsonNull...), nil
	}
	if s.Fields == nil || len(s.Fields.Names()) == 0 {
		return append(b, valueOf(s.Root)...), nil
	}
	members, ok := membersOf(s.Root)
	if !ok {
		b = append(b, `{"root":`...)
		b = append(append(b, valueOf(s.Root)...), ',')
	} else {
		b = appendMembers(append(b, '{'), members, s.Fields)
	}
	for i, name := range s.Fields.Names() {
		b = answer.AppendString(appendComma(b, i), name)
		b = appendField(append(b, ':'), s.Fields, name)
		if len(b) > InspectBytesMax {
			return nil, stateTooLarge()
		}
	}
	return append(b, '}'), nil
}

func stateTooLarge() *msg.Error {
	return msg.Errorf(msg.CodePayloadTooLarge,
		"the state has more than %d bytes of JSON: write a handler that returns it in parts", InspectBytesMax)
}

// member is a member of a JSON object.
type member struct {
	name  string
	value json.RawMessage
}

// membersOf returns the members of a root and reports whether it is a JSON object. An
// empty root counts as an object.
func membersOf(root msg.Payload) (members []member, ok bool) {
	if root.ContentType != "" && root.ContentType != ContentTypeJSON || plain.IsDeeper(root.Body, plain.ShownLevelsMax) {
		return nil, false
	}
	if len(root.Body) == 0 {
		return nil, true
	}
	decoder := json.NewDecoder(bytes.NewReader(root.Body))
	if open, err := decoder.Token(); err != nil || open != json.Delim('{') {
		return nil, false
	}
	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return nil, false
		}
		m := member{name: name.(string)} // in an object, this token is always a name
		if decoder.Decode(&m.value) != nil {
			return nil, false
		}
		members = append(members, m)
	}
	return members, true
}

// appendMembers appends the members that no map or list of the same name replaces, each
// with a comma.
func appendMembers(b []byte, members []member, fields msg.Fields) []byte {
	replaced := make(map[string]bool)
	for _, name := range fields.Names() {
		replaced[name] = true
	}
	for _, m := range members {
		if replaced[m.name] {
			continue
		}
		b = append(answer.AppendString(b, m.name), ':')
		b = append(append(b, m.value...), ',')
	}
	return b
}

// appendField appends a map as an object, or a list as an array. It stops above
// InspectBytesMax.
func appendField(b []byte, fields msg.Fields, name string) []byte {
	first := true
	separate := func() {
		if !first {
			b = append(b, ',')
		}
		first = false
	}
	if fields.IsList(name) {
		b = append(b, '[')
		fields.Items(name, func(_ int, value []byte) bool {
			separate()
			b = appendStored(b, value)
			return len(b) <= InspectBytesMax
		})
		return append(b, ']')
	}
	b = append(b, '{')
	fields.Entries(name, func(key string, value []byte) bool {
		separate()
		b = append(answer.AppendString(b, key), ':')
		b = appendStored(b, value)
		return len(b) <= InspectBytesMax
	})
	return append(b, '}')
}

// appendStored appends an entry of a map or list, which has no content type.
func appendStored(b, value []byte) []byte {
	if !plain.IsEmbeddable(value) {
		value = dataOf(answer.Data{Base64: value})
	}
	return append(b, value...)
}

func appendComma(b []byte, i int) []byte {
	if i > 0 {
		return append(b, ',')
	}
	return b
}
