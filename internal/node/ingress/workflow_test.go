package ingress_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The tests of this file check requests for workflows with partitions that record them.

var (
	seven    = msg.Ref{Kind: "transfer", Key: "7"}
	aPromise = msg.PromiseID{Target: seven, Run: 12, Step: 3}
)

func startOf(change ...func(*msg.Request)) *msg.Request {
	r := &msg.Request{Operation: msg.OperationSubmit, Mode: msg.ModeWorkflow, Target: seven, Handler: msg.HandlerRun}
	for _, f := range change {
		f(r)
	}
	return r
}

func TestInvalidWorkflowRequestsAreRefused(t *testing.T) {
	of := func(o msg.Operation, mode msg.Mode, kind, handler string) *msg.Request {
		return &msg.Request{Operation: o, Mode: mode, Target: msg.Ref{Kind: kind, Key: "7"}, Handler: handler, Limit: 1}
	}
	key := func(key string) *msg.Request { return startOf(func(r *msg.Request) { r.Target.Key = key }) }
	for _, c := range []struct {
		name     string
		request  *msg.Request
		code     string
		mentions []string
	}{
		{"an unknown workflow, naming those that exist", of(msg.OperationSubmit, msg.ModeWorkflow, "transfr", "run"), msg.CodeNotFound, []string{`workflow "transfr"`, "transfer, watch"}},
		{"a description of an unknown workflow", of(msg.OperationDescribe, 0, "x", ""), msg.CodeNotFound, []string{`workflow "x"`, "transfer, watch"}},
		{"a list of an unknown workflow", of(msg.OperationList, msg.ModeWorkflow, "x", ""), msg.CodeNotFound, []string{`workflow "x"`, "transfer, watch"}},
		{"an unknown signal, naming those that exist", of(msg.OperationSubmit, msg.ModeSignal, "transfer", "x"), msg.CodeNotFound, []string{`signal "x"`, "signals: approve"}},
		{"a query as a signal", of(msg.OperationSubmit, msg.ModeSignal, "transfer", "progress"), msg.CodeNotFound, []string{`signal "progress"`, "signals: approve"}},
		{"the function as a signal", of(msg.OperationSubmit, msg.ModeSignal, "transfer", msg.HandlerRun), msg.CodeNotFound, []string{`signal "run"`}},
		{"an unknown query, naming those that exist", of(msg.OperationCall, msg.ModeQuery, "transfer", "x"), msg.CodeNotFound, []string{`query "x"`, "queries: progress"}},
		{"the function as a query", of(msg.OperationCall, msg.ModeQuery, "transfer", msg.HandlerRun), msg.CodeNotFound, []string{`query "run"`}},
		{"a query of a workflow that has none", of(msg.OperationCall, msg.ModeQuery, "watch", "x"), msg.CodeNotFound, []string{"queries: none"}},
		{"a workflow without a function", of(msg.OperationSubmit, msg.ModeWorkflow, "watch", msg.HandlerRun), msg.CodeNotFound, []string{"watch", "no function"}},
		{"a start of an entity", of(msg.OperationSubmit, msg.ModeWorkflow, "account", "deposit"), msg.CodeNotFound, []string{"account", "not a workflow", "/v1/entities/account"}},
		{"a description of an entity", of(msg.OperationDescribe, 0, "account", ""), msg.CodeNotFound, []string{"/v1/entities/account"}},
		{"runs of an entity", of(msg.OperationList, msg.ModeWorkflow, "account", ""), msg.CodeNotFound, []string{"/v1/entities/account"}},
		{"resuming an entity as a workflow", of(msg.OperationResume, msg.ModeWorkflow, "account", ""), msg.CodeNotFound, []string{"/v1/entities/account"}},
		{"a call of a workflow as an entity", of(msg.OperationCall, 0, "transfer", msg.HandlerRun), msg.CodeNotFound, []string{"transfer", "is a workflow", "/v1/workflows/transfer"}},
		{"a submission to a workflow as an entity", of(msg.OperationSubmit, 0, "transfer", "approve"), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"a peek at a workflow", of(msg.OperationPeek, 0, "transfer", "progress"), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"an inspection of a workflow", of(msg.OperationInspect, 0, "transfer", ""), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"whether a workflow exists", of(msg.OperationExists, 0, "transfer", ""), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"deleting a workflow", of(msg.OperationDelete, 0, "transfer", ""), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"reminders of a workflow", of(msg.OperationReminders, 0, "transfer", ""), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"keys of a workflow", of(msg.OperationList, 0, "transfer", ""), msg.CodeNotFound, []string{"/v1/workflows/transfer"}},
		{"an unknown kind, naming no workflow", of(msg.OperationCall, 0, "x", "h"), msg.CodeNotFound, []string{"kinds: account, cart, light, mute"}},
		{"no id", key(""), msg.CodeInvalidArgument, []string{"invalid id of a workflow", "empty"}},
		{"the id ..", key(".."), msg.CodeInvalidArgument, []string{"invalid id of a workflow", `".."`}},
		{"an overlong id", key(strings.Repeat("k", msg.KeyBytesMax+1)), msg.CodeInvalidArgument, []string{"1025", "1024"}},
		{"an input that is too large", startOf(func(r *msg.Request) { r.Payload.Body = make([]byte, 1001) }), msg.CodePayloadTooLarge, []string{"1001", "1000"}},
		{"a result of a promise that is too large", &msg.Request{Operation: msg.OperationResolve, Target: seven, Promise: aPromise, Payload: msg.Payload{Body: make([]byte, 1001)}},
			msg.CodePayloadTooLarge, []string{"1001", "1000"}},
		{"a start that is too far away", startOf(func(r *msg.Request) { r.NotBefore = msg.TimeOf(time.Now().Add(101 * 365 * 24 * time.Hour)) }), msg.CodeInvalidArgument, []string{"100 years"}},
		{"resuming an unknown workflow", of(msg.OperationResume, msg.ModeWorkflow, "x", ""), msg.CodeNotFound, []string{`workflow "x"`, "transfer, watch"}},
		{"a list of nothing", &msg.Request{Operation: msg.OperationList, Mode: msg.ModeWorkflow, Target: seven}, msg.CodeInvalidArgument, []string{"limit"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := now(msg.Reply{})
			err := openIngress(p).Do(t.Context(), c.request).Err
			if err == nil || err.Code != c.code {
				t.Fatalf("got %v, want code %s", err, c.code)
			}
			for _, want := range c.mentions {
				if !strings.Contains(err.Message, want) {
					t.Errorf("%q does not mention %s", err.Message, want)
				}
			}
			if told := p.beyondSearches(); len(told) != 0 {
				t.Errorf("a partition has received %+v", told)
			}
		})
	}
}

// workflowRequests lists all operations on workflows, and whether they are new work.
var workflowRequests = []struct {
	name    string
	request msg.Request
	writes  bool
}{
	{"a start", *startOf(), true},
	{"a call of the function", *startOf(func(r *msg.Request) { r.Operation = msg.OperationCall }), true},
	{"a signal", msg.Request{Operation: msg.OperationSubmit, Mode: msg.ModeSignal, Target: seven, Handler: "approve"}, true},
	{"a signal by an alias", msg.Request{Operation: msg.OperationSubmit, Mode: msg.ModeSignal, Target: seven, Handler: "accept"}, true},
	{"a query", msg.Request{Operation: msg.OperationCall, Mode: msg.ModeQuery, Target: seven, Handler: "progress"}, false},
	{"a description", msg.Request{Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Target: seven}, false},
	{"a history", msg.Request{Operation: msg.OperationHistory, Target: seven}, false},
	{"a cancellation", msg.Request{Operation: msg.OperationCancel, Target: seven}, false},
	{"an end", msg.Request{Operation: msg.OperationTerminate, Target: seven}, false},
	{"a pause", msg.Request{Operation: msg.OperationPause, Target: seven}, false},
	{"the end of a pause", msg.Request{Operation: msg.OperationResume, Mode: msg.ModeWorkflow, Target: seven}, false},
	{"taking up what is parked", msg.Request{Operation: msg.OperationResume, Target: seven}, false},
	{"skipping what is parked", msg.Request{Operation: msg.OperationSkip, Target: seven}, false},
	{"a restart", msg.Request{Operation: msg.OperationRestart, Target: seven}, true},
	{"a promise", msg.Request{Operation: msg.OperationResolve, Target: seven, Promise: aPromise}, true},
}

func TestWorkflowRequestsGoToTheirPartition(t *testing.T) {
	want := msg.PartitionOf(seven, "", partitionCount)
	for _, c := range workflowRequests {
		p := now(msg.Reply{Found: true})
		request := c.request
		if reply := openIngress(p).Do(t.Context(), &request); reply.Err != nil || !reply.Found {
			t.Errorf("%s: got %+v", c.name, reply)
		}
		if all := p.commands(); len(all) != 1 || all[0].partition != want {
			t.Errorf("%s: got commands %+v, want one request to partition %d", c.name, all, want)
		}
	}
}

// TestWithoutRoomWorkflowsCanBeEnded checks that reads, and operations that make room, are
// admitted.
func TestWithoutRoomWorkflowsCanBeEnded(t *testing.T) {
	for _, c := range workflowRequests {
		p := now(msg.Reply{Found: true})
		p.full = errFull
		request := c.request
		err := openIngress(p).Do(t.Context(), &request).Err
		if refused := err != nil && err.Code == msg.CodeResourceExhausted; refused != c.writes {
			t.Errorf("%s: got %v, want an error: %v", c.name, err, c.writes)
		}
	}
}

func TestRunsAreMergedWithTheirKeys(t *testing.T) {
	keys := [partitionCount][]string{{"b", "e"}, {}, {"a", "c"}, {"d"}}
	p := &partitions{answer: func(p msg.Partition, c msg.Command) (msg.Reply, bool) {
		reply := msg.Reply{Found: true, Keys: keys[p]}
		for _, key := range keys[p] {
			reply.Workflows = append(reply.Workflows, &msg.Workflow{CodeVersion: key})
		}
		return reply, c.Request.Status == msg.WorkflowFailed && c.Request.After == "A"
	}}
	request := &msg.Request{Operation: msg.OperationList, Mode: msg.ModeWorkflow, Target: seven, After: "A", Limit: 4, Status: msg.WorkflowFailed}
	reply := openIngress(p).Do(t.Context(), request)
	if want := []string{"a", "b", "c", "d"}; !reflect.DeepEqual(reply.Keys, want) || len(reply.Workflows) != len(want) {
		t.Fatalf("got %v and %d workflows, want %v", reply.Keys, len(reply.Workflows), want)
	}
	for n, key := range reply.Keys {
		if got := reply.Workflows[n].CodeVersion; got != key {
			t.Errorf("run %s has the workflow of %s", key, got)
		}
	}
}
