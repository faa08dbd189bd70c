package courier

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// child is the code of the children that stand for the runs of a workflow in another application.
type child struct {
	to   *callee
	kind Kind
}

// run is the function of the child. Its steps are stored, so another sequence of steps needs an edition.
// They have no policies, which childRequest adds, so that a replay cannot differ.
func (d child) run(x *workflow.Context, input msg.Payload) (msg.Payload, *msg.Error) {
	end, err := d.startOrJoin(x, input)

	// Only an operator can bring a lost run back, so a cancellation ends this wait.
	if err == nil && end.Status == crossing.Unknown {
		question := round{Workflow: d.kind.Name, Question: crossing.Question{Starts: []crossing.Start{end.Start}}}
		end, err = endOf(x, x.Activity(d.to.activity(verbFind), encode(&question), new(workflow.Options)))
		if err != nil && err.Code != msg.CodeCancelled { // An operator has given the run up, and it may have completed.
			err = err.With(msg.CodeOutcomeUnknown)
		}
	}
	if err = cmp.Or(err, failureOf(&end)); err != nil {
		if rules, _ := x.Entry(); rules.Defaults() && end.CompensationFailed != nil {
			err = err.WithCompensations(msg.RelayedCompensations(*end.CompensationFailed))
		}
		return msg.Payload{}, err
	}

	output, unreadable := d.kind.Output(end.Result)
	if unreadable == nil {
		return output, nil
	}

	// The run has completed, so its parent must not get an error.
	failure := msg.Errorf(msg.CodeFailed, "read the result of %s/%s from application %s: %v", d.kind.Name, end.ID, d.to.Name, unreadable)
	if rules, _ := x.Entry(); rules.Defaults() {
		x.FailUnlessReplaying(fmt.Errorf("cannot %s; deploy code that can", failure.Message))
	}
	return msg.Payload{}, failure
}

// startOrJoin returns the end of the child's start. The one after a restart is refused if another run with this input
// is open by now, so a second start joins that run.
func (d child) startOrJoin(x *workflow.Context, input msg.Payload) (crossing.End, *msg.Error) {
	run := msg.Ref{Kind: d.kind.Name, Key: x.Target().Key}
	key := x.StartMarks().Remote().StartKey
	end, err := d.startAndWait(x, run, key, input)

	refusal := cmp.Or(err, failureOf(&end))
	if !end.Own && msg.IsStartConflict(refusal, run) && refusal.Has(msg.CodeAlreadyExists) {
		return d.startAndWait(x, run, key+"-join", input)
	}
	return end, err
}

// startAndWait sends a start with an idempotency key, passes on a cancellation, and returns the end of the start.
func (d child) startAndWait(x *workflow.Context, run msg.Ref, key string, input msg.Payload) (crossing.End, *msg.Error) {
	outbox := d.to.RemoteOutboxOfRun(run)
	named := msg.MarksOf(msg.RareMarks{Remote: msg.RemoteMarks{StartKey: key}})
	sure := x.WithoutCancel()
	start := sure.Call(msg.Outgoing{Target: outbox, Handler: msg.HandlerRequest, Payload: input, Marks: named})

	// The other application decides how a cancelled run ends, so the child goes on waiting.
	if cancelled := x.AwaitUntilCancelled(start); cancelled != nil {
		sure.Send(msg.Outgoing{Kind: msg.MessageSignal, Target: outbox, Handler: msg.HandlerRequest, Marks: named})
	}
	return endOf(sure, start)
}

// endOf waits for a step whose result is the end of a start.
func endOf(x *workflow.Context, step *workflow.Future) (end crossing.End, failure *msg.Error) {
	if cancelled := x.Await(step); cancelled != nil {
		return end, cancelled
	}
	result, failure := step.Outcome()
	if failure != nil {
		return end, failure
	}
	end, err := decode[crossing.End](result.Body)
	if err != nil {
		x.Fail(err)
	}
	return end, nil
}

// failureOf returns the error of a run, or nil if it has completed.
func failureOf(end *crossing.End) *msg.Error {
	if end.Status == crossing.Completed {
		return nil
	}
	e := end.Error
	if e == nil {
		return msg.Errorf(msg.CodeFailed, "the run has ended with the status %.64q", end.Status)
	}
	failure := &msg.Error{Code: e.Code, Class: msg.Class(*cmp.Or(e.Class, new(uint8))), Message: e.Message, Detail: e.DetailBytes()}
	return failure.With(e.Also...)
}

// childRequest returns the request for a message of a child: a start, or the cancellation of one.
func childRequest(t *msg.Turn, out *msg.Outgoing) request {
	own := t.Message.Target
	key := out.Marks.Remote().StartKey
	r := request{Sender: own.String(), Kind: msg.WorkflowOfRemoteChild(own.Kind), Key: own.Key}
	if out.Step == 0 {
		r.Operation = client.Cancel
		r.IdempotencyKey = key + "-cancel"
		r.Start = key
		return r
	}

	r.Operation = client.Start
	r.IdempotencyKey = key
	r.OfChild = true
	r.setInput(out.Payload)
	if out.Step == 1 {
		r.OnConflict = policyAfter(earlierEnds(t.State.Fields), out.Marks.Remote().Follows).Name()
	}
	return r
}

// policyAfter returns the conflict policy of a child's start. If a restart has started the child over, it does the same
// to the other application's run, unless that has always been a stranger's.
func policyAfter(ends []crossing.End, mayBeRestart bool) msg.ConflictPolicy {
	if mayBeRestart { // An earlier restart may have been refused.
		ends = slices.DeleteFunc(ends, func(e crossing.End) bool { return e.Status == "" })
	}
	if !slices.ContainsFunc(ends, func(e crossing.End) bool { return e.Own }) {
		return msg.ConflictAttach
	}

	switch last := ends[len(ends)-1]; {
	case last.Status == "": // Its start was refused, so this one may come from any parent.
		return msg.ConflictAttach
	case last.Error != nil && last.Error.Code != msg.CodeCancelled: // The other team may have mended the run by now.
		return msg.ConflictRenewIfFailed
	}

	// ConflictRenew would join a stranger's run with any input.
	return msg.ConflictRejectIfOpen
}

// earlierEnds returns the last end that each earlier run of a child has got, or else the zero value, oldest first.
// The fields may be nil.
func earlierEnds(fields msg.Fields) (ends []crossing.End) {
	if fields == nil {
		return nil
	}

	for _, name := range fields.Names() {
		if !msg.IsEarlierField(name) {
			continue
		}
		var fate crossing.Fate
		fields.Items(name, func(index int, item []byte) bool {
			if index > 0 { // The first item is the header of the run.
				fate.Add(item)
			}
			return true
		})
		ends = append(ends, fate.Last)
	}
	return ends
}
