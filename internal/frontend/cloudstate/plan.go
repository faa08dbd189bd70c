package cloudstate

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file takes the steps of commands. The entity runs other commands while a plan waits, so
// forwards and synchronous effects may form circles.

// awaitWithin is how long an entity keeps a result for a proxy that has not asked for it. A proxy
// asks at once, unless it has died. The time is that of stored answers, and outlasts a jump of the clock.
const awaitWithin = 24 * time.Hour

// startPlan takes the first steps of a plan. It returns the name of the plan if a step waits.
func (t *turn) startPlan(p *Plan) (name string) {
	if t.takeSteps(p); len(p.Steps) == 0 {
		t.respond(p)
		return ""
	}
	name = t.newName()
	t.root.Plans++
	t.wait(name, p)
	return name
}

// takeSteps takes the steps of a plan up to one that waits.
func (t *turn) takeSteps(p *Plan) {
	for ; len(p.Steps) > 0 && p.Result.Code == 0; p.Steps = p.Steps[1:] {
		switch s := &p.Steps[0]; s.Kind {
		case StepEffect:
			t.invoke(&s.Command)
		case StepPublish:
			t.bridge.Publish(t.outcome, s.Command.Target.Key, msg.Payload{ContentType: codec.ContentType, Body: s.Command.Message.Payload.Value})
		case StepResult:
			p.Result.add(&s.Result)
		default:
			return
		}
	}
	p.Steps = nil
}

// wait sends the command of the first step, and stores the plan.
func (t *turn) wait(name string, p *Plan) {
	c := &p.Steps[0].Command
	c.To = remote.Address{Entity: t.Message.Target, Request: name}
	t.invoke(c)
	*c = Command{Service: c.Service, Method: c.Method}
	t.change(msg.ChangePut, fieldPlans, name, p)
}

func (t *turn) invoke(c *Command) {
	if c.Target.Kind == KindAction {
		c.Target.Key += t.newName()
	}
	t.send(c.Target, HandlerInvoke, c)
}

// add appends another result.
func (r *Result) add(more *Result) {
	r.Replies, r.Code, r.Failure = append(r.Replies, more.Replies...), more.Code, more.Failure
	size := len(r.Failure)
	for n := range r.Replies {
		size += r.Replies[n].Size()
	}
	if size > MessageBytesMax {
		*r = Result{Code: codeResourceExhausted, Failure: fmt.Sprintf("the command has run, but its replies are too large to store: %d bytes, want at most %d", size, MessageBytesMax)}
	}
}

// respond sends the result of a plan to its receiver.
func (t *turn) respond(p *Plan) {
	switch {
	case !p.To.Reply.IsZero():
		t.outcome.Replies = append(t.outcome.Replies, msg.LateReply{To: p.To.Reply, Payload: payload(&p.Result)})
	case p.To.Entity.Kind == topic.Kind:
		t.send(p.To.Entity, topic.HandlerAck, &topic.Ack{Ticket: p.To.Request, Delivered: true})
	case !p.To.IsZero():
		t.send(p.To.Entity, HandlerResult, &Told{Request: p.To.Request, Result: p.Result})
	case !p.Awaited:
		t.reportFailure(p.Of, &p.Result)
	}
}

// reportFailure writes a failure that no caller gets to the log.
func (t *turn) reportFailure(of string, r *Result) {
	if r.Code != 0 {
		t.outcome.Report(fmt.Sprintf("%s: %.*s", of, problemMax, r.Failure))
	}
}

// handleResult continues a plan. As in Cloudstate, the failure of a side effect does not fail the
// command.
func (t *turn) handleResult(told *Told) error {
	if group, ok := strings.CutPrefix(told.Request, followerPrefix); ok {
		return t.sendNextEvent(group)
	}
	var p Plan
	name := told.Request
	if err := t.entry(fieldPlans, name, &p); err != nil {
		return err
	}
	if s := &p.Steps[0]; s.Kind == StepForward {
		p.Result.add(&told.Result)
	} else {
		t.reportFailure(s.Command.Name(), &told.Result)
	}
	p.Steps = p.Steps[1:]
	switch t.takeSteps(&p); {
	case len(p.Steps) > 0:
		t.wait(name, &p)
	case p.Awaited:
		t.change(msg.ChangePut, fieldPlans, name, &p)
		t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: name, Handler: HandlerExpire, Payload: payload(&Await{name}), Due: t.Now.Add(awaitWithin)})
	default:
		t.respond(&p)
		t.removePlan(name)
	}
	return nil
}

// handleAwait replies with the result of a plan when it has ended.
func (t *turn) handleAwait(a *Await) error {
	if !t.hasPlan(a.Name) {
		t.outcome.Output = payload(&Result{Code: codeUnknown, Failure: fmt.Sprintf("the command has run, but its result has expired after %v", awaitWithin)})
		return nil
	}
	var p Plan
	if err := t.entry(fieldPlans, a.Name, &p); err != nil {
		return err
	}
	if len(p.Steps) == 0 {
		t.outcome.Output, t.outcome.Forget = payload(&p.Result), []string{a.Name}
		t.removePlan(a.Name)
		return nil
	}
	p.To, p.Awaited, t.outcome.Later = remote.Address{Reply: t.Message.ReplyTo}, false, true
	t.change(msg.ChangePut, fieldPlans, a.Name, &p)
	return nil
}

func (t *turn) handleExpire(a *Await) error {
	if t.hasPlan(a.Name) {
		t.removePlan(a.Name)
	}
	return nil
}

func (t *turn) hasPlan(name string) bool {
	_, ok := t.fields.Entry(fieldPlans, name)
	return ok
}

func (t *turn) removePlan(name string) {
	t.root.Plans--
	t.change(msg.ChangeRemove, fieldPlans, name, nil)
}
