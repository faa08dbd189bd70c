//go:build integration

package runs

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the workflows that run the body of a node, with their wrappers.

type (
	flow     = *holdfast.WorkflowContext
	future   = *holdfast.Future[task]
	workflow = holdfast.Workflow[task, task]
)

// task is the input of every workflow. It is also every result, so that all futures have one type.
type task struct {
	Line   int
	Path   string // distinguishes the runs of one line
	Second bool   // this is the second pass
	Token  string // of the effect of a leg; may be empty
}

const year = 365 * 24 * time.Hour

var (
	work  = holdfast.NewActivity[request, task]("work")
	vault = holdfast.NewEntity[int]("vault")

	plainFlow  = holdfast.NewWorkflow[task, task]("plain")
	lockedFlow = holdfast.NewWorkflow[task, task]("locked")
	plainLoop  = holdfast.NewLoop[task]("loop")
	lockedLoop = holdfast.NewLoop[task]("locked-loop")
	parentFlow = holdfast.NewWorkflow[task, task]("parent")
	emptyFlow  = holdfast.NewWorkflow[task, task]("empty")
)

func workflowOf(n *script.Node) workflow {
	switch {
	case n.Has("pass") && n.Has("locks"):
		return lockedLoop.Workflow
	case n.Has("pass"):
		return plainLoop.Workflow
	case n.Has("locks"):
		return lockedFlow
	}
	return plainFlow
}

// program is the code of one server.
type program struct {
	*site
	process context.Context
	runs    *sync.Map // the workflow of each ID that has begun
}

func (p *program) app() *holdfast.App {
	// Each run locks a key of its own, so no case can deadlock.
	ownKey := func(in task) []holdfast.Ref { return []holdfast.Ref{vault.Ref(in.Path)} }
	var carried holdfast.Parts
	if p.root.Op == script.Carriers {
		carried = append(carried, holdfast.Carry("tenant"))
	}
	fleeting := p.root.Time("fleeting")
	brief := p.root.Time("brief")
	return holdfast.NewApp("runs", carried, p.passParts(), p.repairParts(), p.sagaParts(),
		vault.Options(holdfast.EntityOptions[int]{}),
		work.Handle(p.attempt, p.bindingOptions()...),
		plainFlow.Handle(p.run).Retain(fleeting),
		lockedFlow.Handle(p.run).Retain(fleeting).Locks(ownKey),
		plainLoop.Handle(p.pass).Retain(fleeting),
		lockedLoop.Handle(p.pass).Retain(fleeting).Locks(ownKey),
		parentFlow.Handle(func(ctx flow, in task) (task, error) { return workflowOf(p.root).Call(ctx, "inner", in) }),
		emptyFlow.Handle(func(_ flow, in task) (task, error) { return in, nil }),
		agent.Handle(p.relay).Retain(brief),
		payment.Handle(p.collect).Retain(brief),
		singlePayment.Handle(p.collect).Retain(brief).Tombstones())
}

func (p *program) attempt(ctx context.Context, r request) (task, error) {
	return task{}, p.partner.serve(ctx, p.process, r)
}

func (p *program) run(ctx flow, in task) (task, error) {
	n := p.lines[in.Line]
	switch err := p.function(ctx, in); {
	case err != nil:
		return in, err
	case n.Has("again") && !in.Second:
		in.Second = true
		return workflowOf(n).Tail(ctx, ctx.ID(), in)
	case n.Has("tail"):
		return emptyFlow.Tail(ctx, "", in)
	}
	return in, nil
}

func (p *program) pass(ctx flow, state *task) (bool, error) {
	in := *state
	state.Second = true
	return in.Second, p.function(ctx, in)
}

func (p *program) function(ctx flow, in task) error {
	n := p.lines[in.Line]
	p.runs.Store(ctx.ID(), workflowOf(n))
	if n == p.root {
		p.desk.noteOrder(in.Path)
	}
	s := &strand{program: p, path: in.Path}
	if in.Second {
		if !n.Has("twice") {
			return nil
		}
		s.path += "b"
	}
	if n.Has("tidy") {
		ctx.Cleanup(func(flow) error { return nil })
	}
	if n.Has("guarded") {
		ctx.OnFailure(func(flow) error { return nil })
	}
	if n.Has("limited") {
		ctx, _ = ctx.WithTimeout(year)
	}
	if n.Has("limit") {
		ctx, _ = ctx.WithTimeout(n.Time("limit"))
	}
	// Without this sleep, a child's first attempt would race with a parent that ends at once.
	if n.Has("for") {
		if err := s.sleep(ctx, n); err != nil {
			return err
		}
	}
	return s.block(ctx, n)
}
