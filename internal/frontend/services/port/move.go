package port

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/frontend/services/fold"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file resumes invocations, also on another deployment. See docs/design/services.md#moving-to-another-deployment.

// The words in place of the id of a deployment.
const (
	deploymentKeep   = "keep"
	deploymentLatest = "latest"
)

// Resume sends a request that resumes an invocation, and ends its wait for the next attempt. Before that it moves the
// invocation to a deployment: an id, "latest", or "keep". With dry it changes nothing, and only returns a refusal.
//
// A repeat with the same identity finishes what the first request has left. A move only sets a value, and the
// partition recognises the resume and the retry.
func (c Config) Resume(ctx context.Context, resume msg.Request, deployment string, dry bool) *msg.Error {
	id, ok := invoke.ParseID(resume.Target.Key)
	if !ok || resume.Target.Kind != invoke.Kind {
		return msg.Invalid("%s is no invocation, so it has no deployment: resume it without one", resume.Target)
	}

	send := func(r *msg.Request) msg.Reply {
		r.Hidden = true
		r.Marks = resume.Marks
		r.Traceparent = resume.Traceparent
		return c.Door.Do(ctx, r)
	}

	var move *msg.Request
	var hasEnded bool
	var err *msg.Error
	if deployment != "" && deployment != deploymentKeep {
		move, hasEnded, err = c.planMove(ctx, id, deployment, resume.Holder.Run)
	}
	// The first request may have let the invocation end. A resume changes no ended run, so it only finds that answer.
	if hasEnded && !dry && send(&resume).Err == nil {
		return nil
	}
	if err != nil || dry {
		return err
	}

	if move != nil {
		if err := send(move).Err; err != nil {
			return err
		}
	}
	if err := send(&resume).Err; err != nil {
		return err
	}
	return retryNow(send, id, keyOf(resume.Identity))
}

// planMove returns the request that moves an invocation, or nil if it goes to the deployment anyway. Named is the run
// that the invocation must have, or 0.
func (c Config) planMove(ctx context.Context, id invoke.ID, deployment string, named msg.Index) (_ *msg.Request, hasEnded bool, _ *msg.Error) {
	reply := c.Door.Do(ctx, &msg.Request{Operation: msg.OperationHistory, Mode: msg.ModeWorkflow, Hidden: true, Target: id.Ref()})
	run := reply.Workflow
	switch {
	case reply.Err != nil || run == nil:
		return nil, false, cmp.Or(reply.Err, errNoInvocation)
	case named != 0 && named != run.Run:
		return nil, false, msg.RunReplaced(id.Ref(), named, run.Run)
	case run.Status.Ended():
		return nil, true, msg.Errorf(msg.CodeConflict, "%s has ended; it is %s", id, run.Status)
	}
	move, err := c.moveOf(ctx, id, deployment, run, reply.State.Fields)
	return move, false, err
}

// moveOf is planMove for an open invocation with its journal.
func (c Config) moveOf(ctx context.Context, id invoke.ID, deployment string, run *msg.Workflow, fields msg.Fields) (*msg.Request, *msg.Error) {
	from, unreadable := fold.PlacementOf(run, fields)
	if unreadable != nil {
		return nil, msg.Errorf(msg.CodeConflict, "read the journal of %s: %v", id, unreadable)
	}

	table, err := c.Registry.Refresh(ctx)
	if err != nil {
		return nil, err
	}

	// A run keeps the protocol with which it began, because the SDKs' random numbers depend on it
	// (docs/design/services.md#moving-to-another-deployment). The placement names the protocol only after a move. Until then it
	// is that of the present deployment.
	if present, _ := table.Find(from.Deployment, from.Service, ""); from.Deployment != "" && present != nil {
		from.Protocol = cmp.Or(from.Protocol, present.Protocol)
	}

	to, err := destination(table, from, deployment)
	switch {
	case err != nil:
		return nil, err
	case from.Deployment == "" && to.ID != deployment, to.ID == from.Deployment && !run.Paused:
		// Before its first command, a run has no deployment and takes the newest, so "latest" needs no move.
		// Only for that word does the id differ from the name that the operator gave.
		return nil, nil
	case !run.Paused:
		return nil, msg.Errorf(msg.CodeConflict, "%s is not paused: pause it before it moves to another deployment", id)
	}

	move := invoke.Request(msg.OperationSubmit, invoke.Move(id, run.Run, to.ID, from.Protocol))
	move.Mode = msg.ModeSignal
	return move, nil
}

// destination returns the deployment that an operator has named, if it can serve an invocation.
func destination(t *registry.Table, from fold.Placement, name string) (*registry.Deployment, *msg.Error) {
	id := name
	if name == deploymentLatest {
		id = ""
	}
	d, h := t.Find(id, from.Service, from.Handler)
	switch {
	case from.Sort.IsGo():
		return nil, msg.Invalid("the invocation is a delayed send to the Go kind %s: resume it without a deployment", from.Service)
	case d == nil && id == "":
		return nil, t.Missing("", from.Service, from.Handler)
	case d == nil:
		return nil, msg.Invalid("no deployment %.100q has the service %s: use latest, or an id of holdfast service list", id, from.Service)
	case h == nil:
		return nil, msg.Invalid("deployment %s has no handler %s/%s: choose another one", d.ID, from.Service, from.Handler)
	case h.Sort != from.Sort:
		return nil, msg.Invalid("deployment %s has %s/%s as another type of handler: choose another one", d.ID, from.Service, from.Handler)
	case from.Protocol != 0 && !d.Offers(from.Protocol):
		return nil, msg.Invalid("deployment %s lacks the protocol %d, with which the invocation has begun: use an SDK that has it", d.ID, from.Protocol)
	}
	return d, nil
}

// keyOf returns an idempotency key for a further request that belongs to an identity, or "". A number of a session
// serves only one request.
func keyOf(identity msg.Identity) string {
	if identity.IdempotencyKey != "" || identity.Session.IsZero() {
		return identity.IdempotencyKey
	}
	return fmt.Sprint("session ", identity.Session, " ", identity.SessionNumber)
}

// retryNow ends the wait of an invocation for its next attempt, if there is one.
func retryNow(send func(*msg.Request) msg.Reply, id invoke.ID, key string) *msg.Error {
	reply := send(&msg.Request{Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Target: id.Ref()})
	if reply.Err != nil || reply.State == nil || reply.State.Fields == nil {
		return reply.Err
	}
	step := lastAttempt(reply.State.Fields)
	if step == 0 {
		return nil
	}
	retry := &msg.Request{Operation: msg.OperationRetryStep, Mode: msg.ModeWorkflow, Target: id.Ref(), Steps: []msg.StepNumber{step}}
	retry.Identity.IdempotencyKey = key
	err := send(retry).Err
	if err != nil && err.Code == msg.CodeConflict { // the attempt runs, or has ended
		return nil
	}
	return err
}

// lastAttempt returns the step of the last activity in a journal, or 0.
func lastAttempt(fields msg.Fields) (last msg.StepNumber) {
	var entry msg.Entry
	var step msg.StepNumber
	fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		if entry.Decode(item) != nil {
			return false // the run is parked
		}
		for i := range entry.Steps {
			step++
			if entry.Steps[i].Kind == msg.StepActivity {
				last = step
			}
		}
		return true
	})
	return last
}
