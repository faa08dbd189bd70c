//go:build integration

package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// The jetty extends the slipway by the features of release 0.6.0, in data of format 7. This file has its application.
// Never change what it stores or asks for.

const ownerHeader = "owner"

var (
	hail   = holdfast.NewActivity[holdfast.Void, string]("hail")
	salute = holdfast.NewUpdate[holdfast.Void, holdfast.Void](holdfast.NewEntity[[]string]("lookout"), "salute")
	dredge = holdfast.NewActivity[holdfast.Void, string]("dredge")

	// Both run at most once. A flare has begun in the data, and a rocket waits for a worker.
	flare  = holdfast.NewActivity[itinerary, string]("flare")
	rocket = holdfast.NewActivity[itinerary, string]("rocket")

	patrol   = holdfast.NewLoop[[]int]("patrol")
	relieved = holdfast.NewSignal[string](patrol, "refloat")

	unload     = holdfast.NewWorkflow[crate, int]("unload")
	chartCoast = holdfast.NewWorkflow[holdfast.Void, []byte]("chart-coast")

	roadstead = holdfast.NewQueue("roadstead")
	anchorage = holdfast.NewWorkflow[itinerary, int]("anchorage")
)

var jettyLegs = map[string]fittingLeg{
	"owned": (*fitting).carryOwner, "once": (*fitting).fireOnce, "logged": (*fitting).callDredge,
	"mid-step": (*fitting).stayInStep, "mid-undo": (*fitting).stayInCompensation,
	"rebuilt": (*fitting).undoChild, "unasked": (*fitting).answerLater, "burst": (*fitting).sendBurst,
}

func (p *pier) jettyApp() *holdfast.App {
	return holdfast.NewApp("jetty", holdfast.Carry(ownerHeader), p.bindPatrol(),
		hail.Handle(func(ctx context.Context, _ holdfast.Void) (string, error) {
			return holdfast.HeaderFrom(ctx, ownerHeader), nil
		}, holdfast.Pool(tugs), holdfast.Within(ages)),
		salute.Handle(func(ctx *holdfast.UpdateContext[[]string], _ holdfast.Void) (holdfast.Void, error) {
			ctx.State = append(ctx.State, holdfast.HeaderFrom(ctx.Context(), ownerHeader))
			return holdfast.None, nil
		}),
		dredge.Handle(p.dredge, holdfast.Retry{First: ages / 2, Max: ages / 2}, holdfast.Within(ages)),
		flare.Handle(p.fire, holdfast.AtMostOnce(), holdfast.Within(ages)),
		rocket.Handle(p.fire, holdfast.AtMostOnce(), holdfast.Pool(tugs), holdfast.Within(ages)),
		unload.Handle(func(ctx *holdfast.WorkflowContext, c crate) (int, error) {
			return stow.Call(ctx, ctx.ID()+"-unloaded", c)
		}).Retain(ages),
		chartCoast.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) ([]byte, error) {
			return coastChart(ctx.ID()), nil
		}).Retain(ages),
		roadstead.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Debounce: soon}}),
		anchorage.InQueue(roadstead, func(in itinerary) holdfast.Ticket { return holdfast.Ticket{Key: in.Key} }),
		anchorage.Handle(func(ctx *holdfast.WorkflowContext, in itinerary) (int, error) {
			return stow.Call(ctx, in.name(), crateOf(in.Cargo))
		}).Retain(ages))
}

// coastChart returns 16 KiB that no compression shrinks, so that its ended run belongs in a file of values.
func coastChart(id string) (chart []byte) {
	for n := range 512 {
		sum := sha256.Sum256(fmt.Append(nil, id, n))
		chart = append(chart, sum[:]...)
	}
	return chart
}

func (p *pier) dredge(ctx context.Context, _ holdfast.Void) (string, error) {
	if p.writes() {
		holdfast.LogFrom(ctx).Info("struck a wreck")
		return "", errors.New("the bucket is stuck")
	}
	return p.age(), nil
}

// fire has an unknown outcome if it begins while the data is written, whether its server stops or is copied.
func (p *pier) fire(ctx context.Context, in itinerary) (string, error) {
	if _, err := p.caulk(ctx, in); err != nil {
		return "", holdfast.ErrOutcomeUnknown
	}
	return p.age(), nil
}

// bindPatrol binds the editions 1 and 2 while the data is written, and also 3 afterwards. A loop has two passes, which
// only wait, and returns their editions.
func (p *pier) bindPatrol() holdfast.Part {
	pass := func(edition int) func(*holdfast.WorkflowContext, *[]int) (bool, error) {
		return func(ctx *holdfast.WorkflowContext, editions *[]int) (bool, error) {
			p.note(fmt.Sprint(ctx.ID(), " pass ", len(*editions)+1), logbook{})
			_, err := relieved.Receive(ctx).Await(ctx)
			*editions = append(*editions, edition)
			return len(*editions) == 2, err
		}
	}
	newest := 3
	if p.writes() {
		newest = 2
	}
	binding := patrol.Handle(pass(newest)).Retain(ages).Edition(newest)
	for edition := 1; edition < newest; edition++ {
		binding.Earlier(edition, pass(edition))
	}
	return binding
}

// carryOwner leaves its header in its journal, in a delayed message, and in an activity with a worker's key.
func (f *fitting) carryOwner(ctx *holdfast.WorkflowContext) (err error) {
	salute.Send(ctx, f.name(), holdfast.None, holdfast.After(soon))
	f.book["hailed"], err = hail.Call(ctx, holdfast.None, holdfast.WorkerKey(f.Key))
	f.book["owner"] = holdfast.HeaderFrom(ctx.Context(), ownerHeader)
	return err
}

func (f *fitting) fireOnce(ctx *holdfast.WorkflowContext) error {
	waiting := rocket.Start(ctx, itinerary{Key: f.Key, Leg: "rocket"})
	f.book["flare"] = failureCode(flare.Call(ctx, itinerary{f.Key, "flare", stubborn}))
	f.book["rocket"] = failureCode(waiting.Await(ctx))
	return nil
}

func (f *fitting) callDredge(ctx *holdfast.WorkflowContext) (err error) {
	f.book["dredged"], err = dredge.Call(ctx, holdfast.None)
	return err
}

// stayInStep is in the second step of a series when the data is taken. It stows the results of both.
func (f *fitting) stayInStep(ctx *holdfast.WorkflowContext) error {
	age, first := holdfast.Step(ctx, "first", func(context.Context) (string, error) { return f.pier.age(), nil })
	id, second := holdfast.Step(ctx, "second", func(ctx context.Context) (string, error) {
		id := holdfast.AttemptFrom(ctx).ID
		if f.pier.writes() {
			f.pier.note(f.name()+" attempt", logbook{"id": id})
			<-f.pier.holds[f.Key]
		}
		return id, nil
	})
	return errors.Join(first, second, f.stow(ctx, age), f.stow(ctx, id))
}

func (f *fitting) stayInCompensation(ctx *holdfast.WorkflowContext) error {
	ctx.OnFailure(f.stayInStep)
	return errLost.Withf("rotten")
}

// undoChild calls a child after a signal, and undoes it if the signal says so. A restart then has to repeat the child.
func (f *fitting) undoChild(ctx *holdfast.WorkflowContext) error {
	reason, err := f.signal.Receive(ctx).Await(ctx)
	if err != nil {
		return err
	}
	f.register(ctx)
	if _, err := unload.Call(ctx, f.name(), crateOf("child")); err != nil || reason != "fail" {
		return err
	}
	return errLost.Withf("rotten")
}

func (f *fitting) answerLater(ctx *holdfast.WorkflowContext) error {
	return errors.Join(f.wait(ctx), f.answer(ctx))
}

// sendBurst starts runs of which a debounce keeps the last.
func (f *fitting) sendBurst(ctx *holdfast.WorkflowContext) error {
	for _, cargo := range []string{"first", "second", "last"} {
		anchorage.Send(ctx, f.name()+"-"+cargo, itinerary{f.Key, f.Leg, cargo})
	}
	return nil
}
