package translate_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var (
	seven    = msg.Ref{Kind: "transfer", Key: "7"}
	aPromise = msg.PromiseID{Target: seven, Run: 12, Step: 3}
)

func TestConflictPoliciesAndStatusesHaveNames(t *testing.T) {
	for name, want := range map[string]msg.ConflictPolicy{"": msg.ConflictAttach, "attach": msg.ConflictAttach, "reject": msg.ConflictReject, "replace": msg.ConflictReplace} {
		if got, err := translate.ConflictPolicy(name); err != nil || got != want {
			t.Errorf("%q: got %d, %v", name, got, err)
		}
	}
	for name, want := range map[string]msg.WorkflowStatus{"": msg.WorkflowNone, "running": msg.WorkflowRunning, "completed": msg.WorkflowCompleted,
		"failed": msg.WorkflowFailed, "cancelled": msg.WorkflowCancelled, "terminated": msg.WorkflowTerminated} {
		if got, err := translate.WorkflowStatus(name); err != nil || got != want {
			t.Errorf("%q: got %s, %v", name, got, err)
		}
	}
	for _, name := range []string{"none", "runs", "x"} {
		if _, err := translate.WorkflowStatus(name); err == nil || !strings.Contains(err.Message, "parked, running, completed, failed, cancelled, terminated") {
			t.Errorf("%q: got %v, want the statuses that exist", name, err)
		}
		if _, err := translate.ConflictPolicy(name); err == nil || !strings.Contains(err.Message, "attach, reject, replace") {
			t.Errorf("%q: got %v, want the policies that exist", name, err)
		}
	}
}

func TestRejectionReturnsTheErrorOfABody(t *testing.T) {
	for body, want := range map[string]msg.Error{
		``:                            {Code: "failed"},
		`{}`:                          {Code: "failed"},
		`{"code":"no","message":"m"}`: {Code: "no", Message: "m"},
		`{"code":"no","class":"conflict","detail":{"a": 1}}`: {Code: "no", Class: msg.ClassConflict, Detail: []byte(`{"a": 1}`)},
		`{"class":2}`:              {Code: "failed", Class: msg.ClassNotFound},
		`{"class":"unavailable"}`:  {Code: "failed", Class: msg.ClassUnavailable},
		`{"detail_base64":"AAE="}`: {Code: "failed", Detail: []byte{0, 1}},
	} {
		got, err := translate.Rejection(msg.Payload{Body: []byte(body)})
		if err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", body, got, err, want)
		}
	}
	for body, says := range map[string]string{
		`{"class":7}`: "want one of failed", `{"class":"bad"}`: "want one of failed", `{"class":-1}`: "want one of failed", `{"class":{}}`: "want one of failed",
		`[]`: "the body is not an error", `"no"`: "the body is not an error", `{"codee":"x"}`: "codee", `{"code":5}`: "the body is not an error",
	} {
		if _, err := translate.Rejection(msg.Payload{Body: []byte(body)}); err == nil || err.Code != msg.CodeInvalidArgument || !strings.Contains(err.Message, says) {
			t.Errorf("%s: got %v, want invalid_argument that says %q", body, err, says)
		}
	}
	if _, err := translate.Rejection(msg.Payload{ContentType: "x/y"}); err == nil || !strings.Contains(err.Message, "x/y") {
		t.Errorf("another content type: got %v", err)
	}
}

// noon is the start of all workflows in the tests.
var noon = msg.TimeOf(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))

func running() *msg.Workflow {
	return &msg.Workflow{Run: 12, Status: msg.WorkflowRunning, StartedAt: noon}
}

func completed() *msg.Workflow {
	return &msg.Workflow{Run: 12, Status: msg.WorkflowCompleted, StartedAt: noon, EndedAt: noon + 1e9, Output: msg.Payload{Body: []byte(`"done"`)}}
}

func TestDescriptionsOfWorkflows(t *testing.T) {
	const prefix = `{"id":"7","name":"transfer","status":`
	refused := &msg.Error{Code: "insufficient_funds", Class: msg.ClassConflict, Message: "no"}
	ended := func(status msg.WorkflowStatus, err *msg.Error) *msg.Workflow {
		return &msg.Workflow{Run: 12, Status: status, StartedAt: noon, EndedAt: noon + 1e9, Err: err, Promises: []msg.StepNumber{1}, Paused: true, Cancelling: true}
	}
	busy := running()
	busy.Paused, busy.Cancelling, busy.CodeVersion, busy.Promises = true, true, "v7", []msg.StepNumber{3, 4}
	for _, c := range []struct {
		reply msg.Reply
		want  string
	}{
		{msg.Reply{Workflow: running()}, `"running","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z"}`},
		{msg.Reply{Workflow: busy, Parked: []msg.Parked{{Reason: "step 3 is another", Since: noon, Waiting: 2}}},
			`"running","run":12,"run_count":1,"code_version":"v7","started_at":"2026-03-01T12:00:00Z","paused":true,"cancelling":true,` +
				`"parked":{"reason":"step 3 is another","since":"2026-03-01T12:00:00Z","waiting":2},` +
				`"promises":[{"step":3,"id":"` + aPromise.String() + `"},{"step":4,"id":"` + msg.PromiseID{Target: seven, Run: 12, Step: 4}.String() + `"}]}`},
		{msg.Reply{Workflow: completed()}, `"completed","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","ended_at":"2026-03-01T12:00:01Z","result":"done"}`},
		{msg.Reply{Workflow: ended(msg.WorkflowFailed, refused)},
			`"failed","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","ended_at":"2026-03-01T12:00:01Z","error":{"class":3,"code":"insufficient_funds","message":"no"}}`},
		{msg.Reply{Workflow: ended(msg.WorkflowCancelled, &msg.Error{Code: msg.CodeCancelled, Class: msg.ClassConflict})},
			`"cancelled","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","ended_at":"2026-03-01T12:00:01Z","error":{"class":3,"code":"cancelled","message":""}}`},
		{msg.Reply{Workflow: &msg.Workflow{Run: 12, Status: msg.WorkflowCompleted, StartedAt: noon, EndedAt: noon + 1e9, Tombstone: true}},
			`"completed","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","ended_at":"2026-03-01T12:00:01Z","tombstone":true}`},
		{msg.Reply{Workflow: ended(msg.WorkflowTerminated, nil)}, `"terminated","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","ended_at":"2026-03-01T12:00:01Z"}`},
	} {
		if got, err := answerTo(msg.OperationDescribe, seven, &c.reply); err != nil || got != prefix+c.want {
			t.Errorf("got\n%s, %v, want\n%s", got, err, prefix+c.want)
		}
	}
}

// journal returns a snapshot of a workflow with the given journal.
func journal(entries ...msg.Entry) *msg.Snapshot {
	var items []string
	for i := range entries {
		items = append(items, string(msg.AppendEntry(nil, &entries[i])))
	}
	return &msg.Snapshot{Fields: fields{names: []string{msg.JournalField}, lists: map[string][]string{msg.JournalField: items}}}
}

func payload(body string) msg.Payload { return msg.Payload{Body: []byte(body)} }

func TestHistoriesShowOutcomesAtTheirSteps(t *testing.T) {
	state := journal(
		msg.Entry{Time: noon, Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart, Payload: payload("5")}}, Steps: []msg.Step{
			{Kind: msg.StepActivity, Name: "charge"}, {Kind: msg.StepLocal, Name: "price", Output: payload("9")}, {Kind: msg.StepPromise},
		}},
		msg.Entry{Time: noon + 1e9, Deliveries: []msg.Delivery{
			{Kind: msg.DeliverySignal, Name: "approve", Payload: payload("true")}, {Kind: msg.DeliveryCancel},
			{Kind: msg.DeliveryOutcome, Step: 1, Err: &msg.Error{Code: "declined", Class: msg.ClassDenied, Message: "no"}},
		}, Steps: []msg.Step{{Kind: msg.StepPatch, Name: "v2", Output: payload("true")}, {Kind: msg.StepTimer}}},
		msg.Entry{Time: noon + 2e9, Deliveries: []msg.Delivery{
			{Kind: msg.DeliveryOutcome, Step: 3, Payload: payload(`"yes"`)}, {Kind: msg.DeliveryOutcome, Step: 5}, {Kind: msg.DeliveryOutcome, Step: 5, Payload: payload("2")},
		}},
	)
	got, err := answerTo(msg.OperationHistory, seven, &msg.Reply{Workflow: running(), State: state})
	const t0, t1, t2 = `"time":"2026-03-01T12:00:00Z"`, `"time":"2026-03-01T12:00:01Z"`, `"time":"2026-03-01T12:00:02Z"`
	want := `{"id":"7","name":"transfer","status":"running","run":12,"run_count":1,"started_at":"2026-03-01T12:00:00Z","entries":[` +
		`{` + t0 + `,"deliveries":[{"kind":"start","payload":5}],"steps":[` +
		`{"number":1,"kind":"activity","name":"charge","outcome":{` + t1 + `,"error":{"class":4,"code":"declined","message":"no"}}},` +
		`{"number":2,"kind":"local","name":"price","outcome":{` + t0 + `,"result":9}},` +
		`{"number":3,"kind":"promise","promise":"` + aPromise.String() + `","outcome":{` + t2 + `,"result":"yes"}}]},` +
		`{` + t1 + `,"deliveries":[{"kind":"signal","name":"approve","payload":true},{"kind":"cancel"},{"kind":"outcome","step":1}],"steps":[` +
		`{"number":4,"kind":"patch","name":"v2","outcome":{` + t1 + `,"result":true}},` +
		`{"number":5,"kind":"timer","outcome":{` + t2 + `,"result":null}}]},` +
		`{` + t2 + `,"deliveries":[{"kind":"outcome","step":3},{"kind":"outcome","step":5},{"kind":"outcome","step":5}],"steps":[]}]}`
	if err != nil || got != want {
		t.Errorf("got\n%s, %v, want\n%s", got, err, want)
	}
}

func TestHistoriesHaveAWordForEachKindOfStepAndDelivery(t *testing.T) {
	kinds := 0
	for kind := uint8(1); ; kind++ {
		entry := msg.Entry{Steps: []msg.Step{{Kind: msg.StepKind(kind)}}, Deliveries: []msg.Delivery{{Kind: msg.DeliveryKind(kind)}}}
		if kind > uint8(msg.DeliveryCancel) {
			entry.Deliveries = nil
		}
		if _, err := msg.DecodeEntry(msg.AppendEntry(nil, &entry)); err != nil {
			break
		}
		got, err := answerTo(msg.OperationHistory, seven, &msg.Reply{Workflow: running(), State: journal(entry)})
		if err != nil || strings.Contains(got, `"kind":""`) {
			t.Errorf("kind %d: got %s, %v", kind, got, err)
		}
		kinds++
	}
	if kinds < int(msg.StepFinish) {
		t.Errorf("%d kinds of steps can be stored, want at least %d", kinds, msg.StepFinish)
	}
}

func TestDamagedAndLargeHistoriesAreErrors(t *testing.T) {
	damaged := &msg.Snapshot{Fields: fields{names: []string{msg.JournalField}, lists: map[string][]string{msg.JournalField: {"\xff"}}}}
	if _, err := answerTo(msg.OperationHistory, seven, &msg.Reply{Workflow: running(), State: damaged}); err == nil || err.Code != msg.CodeFailed || !strings.Contains(err.Message, "entry 0") {
		t.Errorf("got %v, want an error about entry 0", err)
	}
	big := msg.Entry{Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart, Payload: payload(`"` + strings.Repeat("x", 8<<20) + `"`)}}}
	large := journal(big, big, big, big, big, big, big, big, big)
	if _, err := answerTo(msg.OperationHistory, seven, &msg.Reply{Workflow: running(), State: large}); err == nil || err.Code != msg.CodePayloadTooLarge {
		t.Errorf("got %v, want payload_too_large", err)
	}
	got, err := answerTo(msg.OperationHistory, seven, &msg.Reply{Workflow: running()})
	if err != nil || !strings.HasSuffix(got, `"entries":[]}`) {
		t.Errorf("a workflow without a journal: got %s, %v", got, err)
	}
}

func TestRepeatedStartWithoutAnIDHasOneID(t *testing.T) {
	door := &scriptedDoor{}
	door.answer = func(context.Context, *msg.Request) msg.Reply {
		if len(door.asked) == 1 {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "recovering")}
		}
		return msg.Reply{}
	}
	reply, err := translate.NewConn(door).Invoke(t.Context(), client.Request{Operation: client.Start, Kind: "transfer"})
	id := door.asked[0].Target.Key
	if err != nil || len(door.asked) != 2 || door.asked[1].Target.Key != id || len(id) != 32 || !strings.Contains(string(reply.Body), id) {
		t.Errorf("got %s, %v; the Door got %+v", reply.Body, err, door.asked)
	}
}

// TestChangesHaveASession checks that all changes have one, except for starts that attach to
// the run of a repeat.
func TestChangesHaveASession(t *testing.T) {
	for _, c := range []struct {
		request client.Request
		want    bool
	}{
		{client.Request{Operation: client.Start}, false},
		{client.Request{Operation: client.Start, OnConflict: "reject"}, true},
		{client.Request{Operation: client.Start, OnConflict: "replace"}, true},
		{client.Request{Operation: client.Signal, Handler: "approve"}, true},
		{client.Request{Operation: client.Query, Handler: "progress"}, false},
		{client.Request{Operation: client.Describe}, false},
		{client.Request{Operation: client.History}, false},
		{client.Request{Operation: client.Raise, Handler: "moved", OneWay: true}, true},
		{client.Request{Operation: client.Raise, Handler: "moved"}, true},
		{client.Request{Operation: client.Cancel}, true},
		{client.Request{Operation: client.Terminate}, true},
		{client.Request{Operation: client.Pause}, true},
		{client.Request{Operation: client.Resume}, true},
		{client.Request{Operation: client.Restart}, true},
		{client.Request{Operation: client.Resolve, Promise: aPromise.String()}, true},
		{client.Request{Operation: client.Reject, Promise: aPromise.String()}, true},
	} {
		door := always(msg.Reply{Found: true, Workflow: running()})
		c.request.Kind, c.request.Key = "transfer", "7"
		if _, err := translate.NewConn(door).Invoke(t.Context(), c.request); err != nil {
			t.Fatal(err)
		}
		if got := !door.asked[0].Identity.IsZero(); got != c.want {
			t.Errorf("%s %s: identity %v, want %v", c.request.Operation, c.request.OnConflict, got, c.want)
		}
	}
}

func TestStartThatReplacesWaitsForItsOwnRun(t *testing.T) {
	door := &scriptedDoor{answer: func(_ context.Context, r *msg.Request) msg.Reply {
		switch r.Operation {
		case msg.OperationSubmit:
			return msg.Reply{Invocation: anID}
		case msg.OperationResult:
			return msg.Reply{Status: msg.StatusFailed, Err: &msg.Error{Code: "declined", Class: msg.ClassDenied, Message: "no"}}
		}
		return msg.Reply{Workflow: completed()}
	}}
	start := client.Request{Operation: client.Start, Kind: "transfer", Key: "7", Wait: true, OnConflict: "replace"}
	if reply, err := translate.NewConn(door).Invoke(t.Context(), start); err != nil || !strings.Contains(string(reply.Body), `"status":"failed"`) {
		t.Fatalf("got %s, %v, want the failure of its own run", reply.Body, err)
	}
	if len(door.asked) != 2 || door.asked[1].Operation != msg.OperationResult || door.asked[1].Invocation != anID || !door.asked[1].Wait {
		t.Errorf("the Door got %+v, want a start and a result", door.asked)
	}
	lost := &scriptedDoor{answer: func(_ context.Context, r *msg.Request) msg.Reply {
		if r.Operation == msg.OperationResult {
			return msg.Reply{Err: translate.NoInvocation(anID)}
		}
		return msg.Reply{Invocation: anID}
	}}
	if _, err := translate.NewConn(lost).Invoke(t.Context(), start); failureOf(t, err).Code != msg.CodeNotFound {
		t.Errorf("got %v, want that the invocation is unknown", err)
	}
}

// The id gets another run, or loses its run, between the acceptance of a start and the description.
func TestStartThatWaitsByItsIDGetsNoResultOfAnotherInput(t *testing.T) {
	accepted := running()
	accepted.Input = msg.Fingerprint{1}
	repaired, laterPass, other := completed(), completed(), completed()
	repaired.Run, repaired.Input = 20, accepted.Input
	laterPass.Run, laterPass.FirstPass = 20, accepted.Run
	other.Run, other.Input = 20, msg.Fingerprint{2}
	stored := msg.Reply{Status: msg.StatusCompleted, Payload: payload(`"own"`)}

	for name, c := range map[string]struct {
		described *msg.Workflow
		result    msg.Reply
		want      string
	}{
		"a repair":                   {repaired, stored, `"result":"done"`},
		"a later pass":               {laterPass, stored, `"result":"done"`},
		"another input":              {other, stored, `"result":"own"`},
		"no run":                     {nil, stored, `"result":"own"`},
		"only the key has an answer": {other, msg.Reply{Err: translate.NoInvocation(anID)}, `"result":"repeated"`},
	} {
		starts := 0
		door := &scriptedDoor{answer: func(_ context.Context, r *msg.Request) msg.Reply {
			switch r.Operation {
			case msg.OperationDescribe:
				return msg.Reply{Workflow: c.described}
			case msg.OperationResult:
				return c.result
			}
			starts++
			if starts > 1 {
				return msg.Reply{Invocation: anID, Workflow: msg.EndedWith(payload(`"repeated"`), nil)}
			}
			return msg.Reply{Invocation: anID, Workflow: accepted}
		}}

		start := client.Request{Operation: client.Start, Kind: "transfer", Key: "7", Wait: true, OnConflict: "reject", IdempotencyKey: "k"}
		if reply, err := translate.NewConn(door).Invoke(t.Context(), start); err != nil || !strings.Contains(string(reply.Body), c.want) {
			t.Errorf("%s: got %s, %v, want %s", name, reply.Body, err, c.want)
		}
	}
}

func TestWaitForAWorkflowEndsWithTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	p := &partitions{answer: func(_ msg.Partition, c msg.Command) (msg.Reply, bool) {
		if c.Request.Operation == msg.OperationDescribe {
			cancel()
			return msg.Reply{}, false
		}
		return msg.Reply{}, true
	}}
	_, err := translate.NewConn(openIngress(p)).Invoke(ctx, client.Request{Operation: client.Start, Kind: "transfer", Key: "7", Wait: true})
	if failed := failureOf(t, err); !errors.Is(err, context.Canceled) || failed.Unknown {
		t.Errorf("got %v with unknown=%v, want the error of the context with a known result", err, failed.Unknown)
	}
	if all := p.told; all[len(all)-1].Kind != msg.CommandLeave {
		t.Errorf("got commands %+v, want a leave at the end", all)
	}
}
