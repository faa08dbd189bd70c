package courier

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Goal: outboxes and pollers keep their invariants and their stored form. Each test steps one entity by hand, without an
// engine. Package teams compares whole applications with a monolith.

const recordBytesMax = 8 << 20

var (
	order    = msg.Ref{Kind: "order", Key: "1"}
	account  = msg.Ref{Kind: "account", Key: "a"}
	shipment = msg.Ref{Kind: "shipment", Key: "s"}
)

// fields are the maps of an entity.
type fields struct {
	msg.Journal
	entries map[string][]byte
}

func (f fields) Len(string) int { return len(f.entries) }

func (f fields) Entry(_, key string) ([]byte, bool) { return f.entries[key], f.entries[key] != nil }

func (f fields) Entries(_ string, yield func(string, []byte) bool) {
	for _, key := range slices.Sorted(maps.Keys(f.entries)) {
		if !yield(key, f.entries[key]) {
			return
		}
	}
}

// answering is an application that is made of one function.
type answering func(client.Request) (client.Reply, error)

func (f answering) Invoke(_ context.Context, r client.Request) (client.Reply, error) { return f(r) }

// entity is an outbox or poller.
type entity struct {
	t       *testing.T
	courier *Courier
	now     msg.Time
	root    []byte // nil: it does not exist
	fields  fields
	task    *msg.Task
}

func newEntity(t *testing.T, other answering) *entity {
	kinds := []Kind{
		{Name: account.Kind, Handlers: []msg.Handler{{Name: "charge", Mode: msg.ModeUpdate}}},
		{Name: shipment.Kind, Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}}},
	}
	c := New([]Application{{Name: "other", Conn: other, Kinds: kinds}}, workflow.New(workflow.Config{}))
	return &entity{t: t, courier: c, now: 1000, fields: fields{entries: map[string][]byte{}}}
}

// step runs a turn, applies its outcome, and checks the invariants 5 and 6.
func (e *entity) step(m msg.Message) *msg.Outcome {
	e.t.Helper()
	m.Target = msg.Ref{Kind: "remote.other", Key: "k"}
	state := msg.Snapshot{Exists: e.root != nil, Root: msg.Payload{Body: e.root}, Fields: e.fields}
	o := e.courier.Turn(e.t.Context(), &msg.Turn{Message: &m, State: state, Now: e.now})
	if o.Fault != "" || o.Size() > recordBytesMax {
		e.t.Fatalf("%s has the fault %q, and writes %d bytes", m.Handler, o.Fault, o.Size())
	}

	if o.Root != nil {
		e.root = o.Root.Body
	}
	for _, c := range o.Changes {
		e.fields.entries[c.Key] = c.Value
		if c.Kind == msg.ChangeRemove {
			delete(e.fields.entries, c.Key)
		}
	}
	if o.Delete {
		e.root = nil
		clear(e.fields.entries)
	}

	if len(o.Stop) > 0 {
		e.task = nil
	}
	for n := range o.Tasks {
		if e.task != nil {
			e.t.Fatalf("%s starts a second activity", m.Handler)
		}
		e.task = &o.Tasks[n]
	}
	if exists := e.root != nil; exists != (e.task != nil) || exists != (len(e.fields.entries) > 0) {
		e.t.Fatalf("after %s: the root is %s, with %d entries and the task %v", m.Handler, e.root, len(e.fields.entries), e.task)
	}
	return o
}

// perform runs an attempt of the task. It returns the outcome of the turn that follows, or else the error to retry.
func (e *entity) perform() (*msg.Outcome, *msg.Error) {
	e.t.Helper()
	e.task.Attempt++
	result := e.courier.Perform(e.t.Context(), &msg.TaskRun{Target: msg.Ref{Kind: "remote.other"}, Task: *e.task})
	if result.Retryable {
		return nil, result.Err
	}
	handler := e.task.Handler
	e.task = nil
	return e.step(msg.Message{Handler: handler, Payload: result.Output, Err: result.Err}), nil
}

// charge routes a message from a step of the order, and gives it to the outbox.
func (e *entity) charge(kind msg.MessageKind, step msg.StepNumber, input msg.Payload) *msg.Outcome {
	e.t.Helper()
	turn := &msg.Turn{Mode: msg.ModeWorkflow, Message: &msg.Message{Target: order}, Workflow: &msg.Workflow{Run: 7, StartedAt: 5, Seed: msg.Fingerprint{1}}}
	headers := []msg.Header{{Name: ":caller", Value: "me"}, {Name: "tenant", Value: "t"}}
	sent := msg.Outgoing{Kind: kind, Step: step, Serial: msg.Serial{Count: uint32(step)}, Target: account, Handler: "charge", Payload: input, Headers: headers}
	out := e.courier.Route(e.t.Context(), turn, &msg.Outcome{Sends: []msg.Outgoing{sent}}).Sends[0]
	return e.step(msg.Message{Kind: kind, Handler: out.Handler, Payload: out.Payload, Headers: out.Headers, ReplyTo: stepOf(order, step)})
}

func (e *entity) watch(id string) *msg.Outcome {
	e.t.Helper()
	w := watch{Workflow: shipment.Kind, Key: "key-" + id, waiter: waiter{ID: id, ReplyTo: addressOf(stepOf(msg.Ref{Kind: "remote.other.shipment", Key: id}, 1))}}
	return e.step(msg.Message{Handler: handlerWatch, Payload: encode(&w)})
}

func stepOf(run msg.Ref, step msg.StepNumber) msg.ReplyTo {
	return msg.ReplyTo{Origin: 3, Target: run, Run: 7, Step: step}
}

func text(size int) msg.Payload {
	return msg.Payload{Body: []byte(strconv.Quote(strings.Repeat("<", size)))}
}

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// withoutFormat8 returns the entry of an outbox without the members that format 8 has added. It must have them.
func withoutFormat8(t *testing.T, entry []byte) string {
	t.Helper()
	text := string(entry)
	for _, member := range []string{`,"run":7`, `,"aged":true`} {
		before, after, found := strings.Cut(text, member)
		want(t, "has "+member, found, true)
		text = before + after
	}
	return text
}

// Release 0.9.0 has stored these names and values. Add cases for a new form, and change none.
func TestStoredFormsAreThoseOfTheFirstRelease(t *testing.T) {
	other := &msg.Remote{Name: "other"}
	want(t, "ferry", other.RemoteOutboxOf(order, account).String(), "remote.other/account-dba8ecc1c4ad516a7b917465b70f5eee")
	want(t, "ferry of a run", other.RemoteOutboxOfRun(shipment).String(), "remote.other/shipment-68994fab5e97881c5d8ccca222fe8033")
	want(t, "lookout", other.RemotePollerOf(shipment, 1).String(), "remote.other/shipment-waits-3-28")
	want(t, "deputy", other.RemoteChildKind(shipment.Kind), "remote.other.shipment")

	outbox := newEntity(t, nil)
	outbox.charge(msg.MessageCall, 2, msg.Payload{Body: []byte(`{"cents":5}`)})
	outbox.charge(msg.MessageSend, 3, msg.Payload{ContentType: "application/x-protobuf", Body: []byte{8, 255}})
	want(t, "root of a ferry", string(outbox.root), `{"head":0,"tail":2,"since":1000}`)
	want(t, "activity of a ferry", outbox.task.Activity+" "+outbox.task.Handler, "remote.other.deliver answered")
	want(t, "call", withoutFormat8(t, outbox.fields.entries["000000000000"]),
		`{"sender":"order/1","kind":"account","key":"a","handler":"charge","input":{"cents":5},"idempotency_key":"98cdcc0678c4eb8119f8a46af7f41ac0",`+
			`"since":1000,"headers":{"tenant":"t"},"reply_to":{"origin":3,"kind":"order","key":"1","run":7,"step":2}}`)
	want(t, "message", withoutFormat8(t, outbox.fields.entries["000000000001"]),
		`{"sender":"order/1","kind":"account","key":"a","handler":"charge","input_base64":"CP8=","content_type":"application/x-protobuf",`+
			`"idempotency_key":"9f62cac253d436115b9e76a0c35b80da","since":1000,"headers":{"tenant":"t"},`+
			`"reply_to":{"origin":3,"kind":"order","key":"1","run":7,"step":3},"sent":true}`)

	poller := newEntity(t, nil)
	poller.watch("s")
	want(t, "root of a lookout", string(poller.root), `{"workflow":"shipment","due":500000}`)
	want(t, "activity of a lookout", poller.task.Activity+" "+poller.task.Handler, "remote.other.await reported")
	want(t, "waiter", string(poller.fields.entries["key-s"]), `{"id":"s","reply_to":{"origin":3,"kind":"remote.other.shipment","key":"s","run":7,"step":1}}`)
	want(t, "round", string(poller.task.Input.Body), `{"starts":[{"id":"s","key":"key-s"}],"workflow":"shipment"}`)
}

func TestOutboxRepeatsARequestUntilItsAnswerAndKeepsTheOrder(t *testing.T) {
	var seen []string
	keys := map[string]string{}
	outbox := newEntity(t, func(r client.Request) (client.Reply, error) {
		seen = append(seen, string(r.Body))
		keys[r.IdempotencyKey] = r.Header["tenant"] + r.Header[":caller"]
		if len(seen)%2 == 1 {
			return client.Reply{}, &client.Error{Code: msg.CodeUnauthenticated, InTransit: true}
		}
		return client.Reply{Body: r.Body, ContentType: "application/json"}, nil
	})
	for step := range msg.StepNumber(3) {
		outbox.charge(msg.MessageCall, step+1, msg.Payload{Body: fmt.Append(nil, step+1)})
	}

	for step := range msg.StepNumber(3) {
		_, cause := outbox.perform()
		want(t, "cause", cause.Message, "application other: unauthenticated")
		o, _ := outbox.perform()
		want(t, "receiver", o.Replies[0].To, stepOf(order, step+1))
		want(t, "result", o.Replies[0].Payload.ContentType+string(o.Replies[0].Payload.Body), fmt.Sprint(step+1))
	}
	want(t, "requests", strings.Join(seen, " "), "1 1 2 2 3 3")
	want(t, "headers of the keys", strings.Join(slices.Collect(maps.Values(keys)), ""), "ttt")
	want(t, "the ferry exists", outbox.root != nil, false)
}

func TestFailedMessageIsRedeliveredUnderAnotherKey(t *testing.T) {
	var keys []string
	outbox := newEntity(t, func(r client.Request) (client.Reply, error) {
		if r.Operation == client.Submit {
			return client.Reply{}, nil
		}
		keys = append(keys, r.IdempotencyKey)
		return client.Reply{}, &client.Error{Code: "declined", Also: []string{":unapplied"}}
	})
	outbox.charge(msg.MessageCall, 1, text(1))
	o, _ := outbox.perform()
	want(t, "dead letters of a call", len(o.Sends), 0)
	want(t, "error of a call", o.Replies[0].Err.Code, "declined")

	outbox.charge(msg.MessageSend, 2, text(1))
	o, _ = outbox.perform()
	letter := o.Sends[0]
	want(t, "reason", letter.Marks.Letter().Failure, "charge of account/a has failed in application other: declined")
	want(t, "header", msg.HeaderOf(letter.Headers, "tenant"), "t")

	outbox.step(msg.Message{Kind: msg.MessageSend, Handler: letter.Handler, Payload: letter.Payload})
	outbox.perform()
	if len(keys) != 3 || len(keys[2]) != 32 || keys[2] == keys[1] {
		t.Errorf("got the keys %q, want a new one for the redelivery", keys)
	}
}

// letterKey returns the idempotency key in the dead letter of an outcome, or "no letter".
func letterKey(o *msg.Outcome) string {
	if len(o.Sends) == 0 {
		return "no letter"
	}
	letter, _ := decode[request](o.Sends[0].Payload.Body)
	return letter.IdempotencyKey
}

func TestOnlyAMessageWithoutAnEffectGetsANewKey(t *testing.T) {
	const oldKey, newKey = "9f62cac253d436115b9e76a0c35b80da", "b562c31c7fb75875d1597eb99a2ecc4d"
	for name, c := range map[string]struct {
		submission, call *client.Error
		result           int
		want             string
	}{
		"a refused submission":        {submission: &client.Error{Code: msg.CodePayloadTooLarge}, want: oldKey},
		"a large error":               {call: &client.Error{Code: "declined", Detail: make([]byte, errorBytesMax), Also: []string{":unapplied"}}, want: newKey},
		"an error of the handler":     {call: &client.Error{Code: "declined", Also: []string{":unapplied"}}, want: newKey},
		"a handler that says erased":  {call: &client.Error{Code: msg.CodeErased, Also: []string{":unapplied"}}, want: newKey},
		"an error after an effect":    {call: &client.Error{Code: "declined"}, want: "no letter"},
		"an erasure after an attempt": {submission: &client.Error{Code: msg.CodeErased}, want: "no letter"},
		"a result beyond the limit":   {result: resultBytesMax + 1, want: "no letter"},
	} {
		outbox := newEntity(t, func(r client.Request) (client.Reply, error) {
			if r.Operation == client.Submit && c.submission != nil {
				return client.Reply{}, c.submission
			}
			if r.Operation == client.Call && c.call != nil {
				return client.Reply{}, c.call
			}
			return client.Reply{Body: make([]byte, c.result)}, nil
		})
		outbox.charge(msg.MessageSend, 3, text(1))
		o, _ := outbox.perform()
		want(t, name, letterKey(o), c.want)
	}

	outbox := newEntity(t, nil)
	outbox.charge(msg.MessageSend, 3, text(1))
	outbox.task = nil
	ended := outbox.step(msg.Message{Handler: handlerAnswered, Err: msg.Errorf(msg.CodeFailed, "on request").WithImpact(msg.ImpactPossible)})
	want(t, "a message that an operator has ended", letterKey(ended), oldKey)
	want(t, "its reason", ended.Sends[0].Marks.Letter().Failure, "charge of account/a has no answer from application other: failed: on request")
}

func TestChildStartsOverOnlyARunThatItHasOwned(t *testing.T) {
	ended := func(own bool, code string) crossing.End {
		return crossing.End{Status: crossing.Failed, Own: own, Error: &answer.Error{Code: code}}
	}
	var refused crossing.End
	for name, c := range map[string]struct {
		ends         []crossing.End
		mayBeRestart bool
		want         msg.ConflictPolicy
	}{
		"the first run":                    {nil, false, msg.ConflictAttach},
		"a stranger's run":                 {[]crossing.End{ended(false, "lost")}, true, msg.ConflictAttach},
		"a failed run":                     {[]crossing.End{ended(true, "lost")}, true, msg.ConflictRenewIfFailed},
		"a mended run that failed again":   {[]crossing.End{ended(true, "lost"), ended(false, "lost")}, true, msg.ConflictRenewIfFailed},
		"a cancelled run":                  {[]crossing.End{ended(true, msg.CodeCancelled)}, true, msg.ConflictRejectIfOpen},
		"a restart after a refused one":    {[]crossing.End{ended(true, "lost"), refused}, true, msg.ConflictRenewIfFailed},
		"a new parent after a refused one": {[]crossing.End{ended(true, "lost"), refused}, false, msg.ConflictAttach},
	} {
		want(t, name, policyAfter(c.ends, c.mayBeRestart).Name(), c.want.Name())
	}
}

func TestLargestRequestsAndAnswersFitIntoRecords(t *testing.T) {
	answers := []struct {
		result, failure int
		code            string
	}{
		{result: resultBytesMax},
		{result: resultBytesMax + 1, code: msg.CodePayloadTooLarge},
		{failure: errorBytesMax - 1000, code: "declined"},
		{failure: recordBytesMax, code: msg.CodePayloadTooLarge},
		{},
	}
	next := 0
	outbox := newEntity(t, func(client.Request) (client.Reply, error) {
		if size := answers[next].failure; size > 0 {
			return client.Reply{}, &client.Error{Code: "declined", Detail: make([]byte, size)}
		}
		return client.Reply{Body: make([]byte, answers[next].result)}, nil
	})
	want(t, "error of a larger request", outbox.charge(msg.MessageSend, 9, text(requestBytesMax)).Err.Code, msg.CodePayloadTooLarge)
	for n, a := range answers {
		// Only a call gets its result, and only a message has a dead letter.
		kind := msg.MessageSend
		if a.result > 0 {
			kind = msg.MessageCall
		}
		outbox.charge(kind, msg.StepNumber(n+1), text(requestBytesMax-1000))
	}

	for next = range answers {
		o, _ := outbox.perform()
		code := ""
		if err := o.Replies[0].Err; err != nil {
			code = err.Code
		}
		want(t, fmt.Sprint("code of answer ", next), code, answers[next].code)
	}
}

// ending returns an application in which the runs with some results have ended.
func ending(t *testing.T, results map[string]msg.Payload) answering {
	return func(r client.Request) (client.Reply, error) {
		var question crossing.Question
		if err := json.Unmarshal(r.Body, &question); err != nil {
			t.Fatal(err)
		}
		var report crossing.Report
		for _, start := range question.Starts {
			if result, ended := results[start.ID]; ended {
				report.Starts = append(report.Starts, crossing.End{Start: start, Status: crossing.Completed, Result: result.Body})
			}
		}
		return client.Reply{Body: encode(&report).Body}, nil
	}
}

func TestStreamOfNewStartsKeepsNoResultAway(t *testing.T) {
	poller := newEntity(t, ending(t, map[string]msg.Payload{"0": text(1), "9": text(1)}))
	poller.watch("0")
	poller.watch("1")
	look := poller.task
	for n := 2; n < 10; n++ {
		poller.watch(strconv.Itoa(n))
	}
	want(t, "the task after further starts", poller.task, look)

	for _, id := range []string{"0", "9"} {
		o, _ := poller.perform()
		want(t, "replies", len(o.Replies), 1)
		want(t, "receiver", o.Replies[0].To.Target.Key, id)
	}
	want(t, "the last round only looks", strings.Contains(string(poller.task.Input.Body), "looks"), false)
}

func TestSilentPartitionHoldsUpNoLaterStart(t *testing.T) {
	poller := newEntity(t, func(client.Request) (client.Reply, error) {
		return client.Reply{Body: encode(&crossing.Report{Unavailable: 1}).Body}, nil
	})
	poller.watch("silent")
	poller.watch("early")
	_, cause := poller.perform()
	want(t, "error of the look", cause, nil)
	_, cause = poller.perform()
	want(t, "error of the wait", cause.Message, "application other: the partitions of 1 runs of shipment do not answer")

	poller.watch("late")
	want(t, "the round has the late start", strings.Contains(string(poller.task.Input.Body), "key-late"), true)
}

func TestFullPollerPassesStartsOnAndPausesForAQuarterSecond(t *testing.T) {
	poller := newEntity(t, ending(t, nil))
	for n := range waitsMax {
		want(t, "messages", len(poller.watch(strconv.Itoa(n)).Sends), 0)
	}
	other := &msg.Remote{Name: "other"}
	want(t, "next lookout", poller.watch(shipment.Key).Sends[0].Target, other.RemotePollerOf(shipment, 1))
	want(t, "entries", len(poller.fields.entries), waitsMax)

	poller.now = poller.task.Due
	poller.perform()
	want(t, "pause", time.Duration(poller.task.Due-poller.now), 256*time.Millisecond)
}

func TestLargeResultsArriveOneAfterAnother(t *testing.T) {
	results := map[string]msg.Payload{"a": text(resultBytesMax - 1000), "b": text(resultBytesMax - 1000), "c": text(resultBytesMax)}
	poller := newEntity(t, ending(t, results))
	for _, id := range []string{"a", "b", "c"} {
		poller.watch(id)
	}

	var statuses []string
	for poller.task != nil {
		o, _ := poller.perform()
		for _, reply := range o.Replies {
			end, _ := decode[crossing.End](reply.Payload.Body)
			statuses = append(statuses, end.ID+" "+end.Status)
		}
	}
	want(t, "ends", strings.Join(statuses, ", "), "a completed, b completed, c failed")
}

func TestRoundThatAnOperatorHasFailedIsFollowedByAnother(t *testing.T) {
	poller := newEntity(t, nil)
	poller.watch("a")
	poller.task = nil
	o := poller.step(msg.Message{Handler: handlerReported, Err: msg.Errorf(msg.CodeFailed, "on request")})
	want(t, "replies", len(o.Replies), 0)
	want(t, "tasks", len(o.Tasks), 1)
}
