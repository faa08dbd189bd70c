//go:build integration

package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// flows is a script that also has a workflow, "flow", which carries out a plan, and the
// activities of a test.
type flows struct {
	*script
	served []program.Activity

	mu       sync.Mutex
	attempts map[string][]*msg.TaskRun // by activity
	written  map[string]attemptFunc
}

// plan is the input of a flow. The flow starts all Activities at once and waits for their
// results, and repeats that as often as the plan says.
type plan struct {
	Activities []string `json:"activities,omitempty"`
	Task       msg.Task `json:"task"`
	Again      int      `json:"again,omitempty"` // number of repetitions
	Hour       bool     `json:"hour,omitempty"`  // also wait for a timer of one hour
}

// attemptFunc is an activity. It is retried after an error, unless that is a *msg.Error.
type attemptFunc func(ctx context.Context, t *msg.TaskRun, beat func(string)) (output string, err error)

// newFlows returns a program with activities. Activities without a description have no
// limit.
func newFlows(written map[string]attemptFunc, limited ...program.Activity) *flows {
	f := &flows{script: &script{}, attempts: map[string][]*msg.TaskRun{}, written: written, served: limited}
	for name := range written {
		if len(limited) == 0 || limited[0].Name != name {
			f.served = append(f.served, program.Activity{Name: name})
		}
	}
	return f
}

func (f *flows) Describe() program.Description {
	d := f.script.Describe()
	d.Activities = f.served
	d.Kinds = append(d.Kinds, msg.Kind{Name: "flow", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}}})
	return d
}

// Turn implements program.Program.
func (f *flows) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Mode != msg.ModeWorkflow {
		return f.script.Turn(ctx, t)
	}
	if hook, ok := f.hooks.Load("run"); ok {
		hook.(func(context.Context, *msg.Turn))(ctx, t)
	}
	state := &following{outcomes: map[msg.StepNumber]msg.Delivery{}}
	if t.State.Fields != nil {
		t.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			entry, err := msg.DecodeEntry(item)
			if err != nil {
				panic(err)
			}
			state.add(entry.Deliveries)
			state.asked += len(entry.Steps)
			return true
		})
	}
	state.add(t.Deliveries)
	return state.next(t)
}

// following is the state of a flow.
type following struct {
	plan      plan
	asked     int // steps in its journal
	outcomes  map[msg.StepNumber]msg.Delivery
	cancelled bool
}

func (f *following) add(list []msg.Delivery) {
	for _, d := range list {
		switch d.Kind {
		case msg.DeliveryStart:
			if err := json.Unmarshal(d.Payload.Body, &f.plan); err != nil {
				panic(err)
			}
		case msg.DeliveryOutcome:
			f.outcomes[d.Step] = d
		case msg.DeliveryCancel:
			f.cancelled = true
		}
	}
}

// next starts the next activities or ends the flow.
func (f *following) next(t *msg.Turn) *msg.Outcome {
	o := &msg.Outcome{Run: t.Run}
	switch {
	case f.cancelled:
		o.Ended, o.Err = true, msg.Errorf(msg.CodeCancelled, "cancelled on request")
	case len(f.outcomes) < f.asked:
	case f.asked > len(f.plan.Activities)*f.plan.Again:
		o.Ended, o.Output.Body = true, f.output()
	default:
		f.startActivities(t, o)
	}
	return o
}

func (f *following) startActivities(t *msg.Turn, o *msg.Outcome) {
	for _, name := range f.plan.Activities {
		task := f.plan.Task
		task.Activity, task.Step = name, msg.StepNumber(f.asked+len(o.Steps)+1)
		o.Tasks = append(o.Tasks, task)
		o.Steps = append(o.Steps, msg.Step{Kind: msg.StepActivity, Name: name})
	}
	if f.plan.Hour {
		o.Steps = append(o.Steps, msg.Step{Kind: msg.StepTimer})
		o.Remind = []msg.Reminder{{Name: fmt.Sprint(len(o.Steps)), Due: t.Now + 3600e9}}
	}
}

// output returns the results of the steps.
func (f *following) output() []byte {
	var list []string
	for step := range f.asked {
		d := f.outcomes[msg.StepNumber(step+1)]
		if d.Err != nil {
			list = append(list, d.Err.Code)
			continue
		}
		list = append(list, string(d.Payload.Body))
	}
	body, _ := json.Marshal(list)
	return body
}

// Perform implements program.Program.
func (f *flows) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	f.mu.Lock()
	activity := f.written[t.Task.Activity]
	f.attempts[t.Task.Activity] = append(f.attempts[t.Task.Activity], t)
	f.mu.Unlock()
	if activity == nil {
		return program.NotServed(t, "the test")
	}
	output, err := activity(ctx, t, func(detail string) { heartbeat(msg.Payload{Body: []byte(detail)}) })
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt, Output: msg.Payload{Body: []byte(output)}}
	if err != nil && !errors.As(err, &o.Err) {
		o.Err, o.Retryable = msg.Errorf(msg.CodeFailed, "%v", err), true
	}
	return o
}

// tried returns the attempts of an activity that have started.
func (f *flows) tried(name string) []*msg.TaskRun {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]*msg.TaskRun(nil), f.attempts[name]...)
}

// flow returns a request that runs a workflow with a plan.
func flow(operation msg.Operation, key string, p plan) *msg.Request {
	body, _ := json.Marshal(p)
	return &msg.Request{Operation: operation, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: "flow", Key: key}, Handler: msg.HandlerRun, Payload: msg.Payload{Body: body}}
}

// with starts the node with the program f.
func (r *rig) with(f *flows) *rig {
	r.t.Helper()
	r.script = f.script
	if err := r.startAs(f); err != nil {
		r.t.Fatal(err)
	}
	return r
}

// flow runs a workflow to its end and returns the reply.
func (r *rig) flow(key string, p plan) msg.Reply { return r.request(flow(msg.OperationCall, key, p)) }

// begin starts a workflow without waiting for its end.
func (r *rig) begin(key string, p plan) {
	r.t.Helper()
	r.must(r.request(flow(msg.OperationSubmit, key, p)))
}

func (r *rig) wantOutput(reply msg.Reply, want string) {
	r.t.Helper()
	if r.must(reply); string(reply.Payload.Body) != want {
		r.t.Fatalf("got %s, want %s", reply.Payload.Body, want)
	}
}
