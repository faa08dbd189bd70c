//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The slipway extends the pier by the features of release 0.5.0, from format 6 on. This file has its application.
// Never change what it stores or asks for.

var (
	refit    = holdfast.NewWorkflow[itinerary, logbook]("refit")
	refloat  = holdfast.NewSignal[string](refit, "refloat")
	estimate = holdfast.NewRequest[string, string](refit, "estimate")

	handOver = holdfast.NewWorkflow[logbook, logbook]("hand-over")

	// A drydock locks the rack that its cargo names.
	drydock = holdfast.NewWorkflow[itinerary, logbook]("drydock")
	undock  = holdfast.NewSignal[string](drydock, "refloat")

	repaint = holdfast.NewLoop[[]int]("repaint")
	dried   = holdfast.NewSignal[string](repaint, "refloat")
	scrape  = holdfast.NewLoop[int]("scrape")

	caulk   = holdfast.NewActivity[itinerary, string]("caulk")
	engrave = holdfast.NewActivity[crate, string]("engrave", holdfast.Varies("Name"))
	chant   = holdfast.NewActivity[itinerary, string]("chant")
	shanty  = holdfast.NewStream[string]("shanty")
)

// stubborn is the cargo of a caulk whose attempt is running in the data, and ignores its context. Any other waits for a retry.
const stubborn = "stubborn"

func (p *pier) slipwayApp(version int) *holdfast.App {
	return holdfast.NewApp("slipway", curiosApp(), p.bindRepaint(version),
		refit.Handle(p.fit(refloat)).Retain(ages),
		drydock.Handle(p.fit(undock)).Retain(ages).Locks(func(in itinerary) []holdfast.Ref { return []holdfast.Ref{racks.Ref(in.Cargo)} }),
		handOver.Handle(func(ctx *holdfast.WorkflowContext, book logbook) (logbook, error) {
			_, err := stow.Call(ctx, ctx.ID(), crateOf("tail"))
			return book, err
		}),
		scrape.Handle(p.scrape).Retain(ages),
		caulk.Handle(p.caulk, holdfast.Within(ages)),
		engrave.Handle(func(_ context.Context, c crate) (string, error) { return c.Name, nil }),
		chant.Handle(p.chant, holdfast.Within(ages)),
		shanty.Options(holdfast.FeedOptions{For: ages}))
}

// age tells recorded results from those of code that has run again.
func (p *pier) age() string {
	if p.writes() {
		return "old"
	}
	return "new"
}

// caulk succeeds only after the data has been opened.
func (p *pier) caulk(ctx context.Context, in itinerary) (string, error) {
	id := holdfast.AttemptFrom(ctx).ID
	if !p.writes() {
		fmt.Fprintln(&p.caulked, in.name(), id)
		return id, nil
	}
	p.note(in.name()+" attempt", logbook{"id": id})
	if in.Cargo == stubborn {
		<-p.holds[in.Key]
	}
	return "", holdfast.RetryAfter(errors.New("no oakum"), soon)
}

// chant writes a part of a stream. In the data, a stubborn one has not ended its part.
func (p *pier) chant(ctx context.Context, in itinerary) (string, error) {
	w := shanty.Open(ctx, in.Key)
	if err := w.Write(p.age() + " " + in.Cargo); err != nil {
		return "", err
	}
	if in.Cargo == stubborn {
		if _, err := p.caulk(ctx, in); err != nil {
			return "", err
		}
	}
	return holdfast.AttemptFrom(ctx).ID, w.Close()
}

// bindRepaint binds the editions 1 and 2 in the two versions that write the data, and 3 afterwards. A loop has two
// passes, and returns their editions.
func (p *pier) bindRepaint(version int) holdfast.Part {
	pass := func(edition int) func(*holdfast.WorkflowContext, *[]int) (bool, error) {
		return func(ctx *holdfast.WorkflowContext, coats *[]int) (bool, error) {
			*coats = append(*coats, edition)
			if _, err := stow.Call(ctx, ctx.ID(), crateOf(fmt.Sprint(edition))); err != nil || len(*coats) == 2 {
				return true, err
			}
			_, err := dried.Receive(ctx).Await(ctx)
			return false, err
		}
	}
	newest := 3
	if p.writes() {
		newest = version + 1
	}
	binding := repaint.Handle(pass(newest)).Retain(ages).Edition(newest)
	for edition := 1; edition < newest; edition++ {
		binding.Earlier(edition, pass(edition))
	}
	return binding
}

// scrape is parked in data of format 6, because its second pass has not awaited its call.
func (p *pier) scrape(ctx *holdfast.WorkflowContext, passes *int) (done bool, err error) {
	*passes++
	call := stow.Start(ctx, ctx.ID(), crateOf(fmt.Sprint(*passes)))
	if *passes != 2 || !p.writes() {
		_, err = call.Await(ctx)
	}
	return *passes == 3, err
}

// fitting is one execution of a refit or a drydock.
type fitting struct {
	sailing
	signal holdfast.Signal[string]
}

// fittingLeg is the code of one sort of run.
type fittingLeg func(*fitting, *holdfast.WorkflowContext) error

var fittingLegs = map[string]fittingLeg{
	"stopped": (*fitting).stopScope, "scoped": (*fitting).stopScope, "timeouts": (*fitting).timeOut,
	"steps": (*fitting).makeSteps, "asked": (*fitting).answer, "stream": (*fitting).stream,
	"curios": (*fitting).passCurios, "bad-input": (*fitting).sendBadInput, "bad-reply": (*fitting).readBadReply, "bad-text": (*fitting).sendBadText,
	"prompt": func(*fitting, *holdfast.WorkflowContext) error { return nil },
	"idle":   (*fitting).wait, "slow-to-stop": (*fitting).cleanAfterCancel, "borrower": (*fitting).borrow,
}

func (p *pier) fit(signal holdfast.Signal[string]) func(*holdfast.WorkflowContext, itinerary) (logbook, error) {
	return func(ctx *holdfast.WorkflowContext, in itinerary) (logbook, error) {
		f := &fitting{sailing{pier: p, itinerary: in, book: logbook{}}, signal}
		f.draw(ctx, "first")
		p.note(ctx.ID(), f.book)
		leg := fittingLegs[in.Leg]
		if leg == nil {
			leg = jettyLegs[in.Leg]
		}
		if leg == nil {
			leg = slipwayEndings[in.Leg].code
		}
		return f.book, leg(f, ctx)
	}
}

// wait notes the values so far, and waits for a signal.
func (f *fitting) wait(ctx *holdfast.WorkflowContext) error {
	f.pier.note(ctx.ID(), f.book)
	f.pier.note(ctx.ID()+" waits", logbook{})
	_, err := f.signal.Receive(ctx).Await(ctx)
	return err
}

func (f *fitting) startCaulk(ctx *holdfast.WorkflowContext, cargo string) *holdfast.Future[string] {
	return caulk.Start(ctx, itinerary{f.Key, f.Leg, cargo})
}

// startChild starts a refit whose id is that of this run, followed by the leg.
func (f *fitting) startChild(ctx *holdfast.WorkflowContext, leg string, opts ...holdfast.CallOption) *holdfast.Future[logbook] {
	return refit.Start(ctx, f.name()+"-"+leg, itinerary{Key: f.name(), Leg: leg}, opts...)
}

// failureCode returns the code of an outcome's error.
func failureCode[T any](_ T, err error) string {
	if failure, ok := errors.AsType[*holdfast.Error](err); ok {
		return failure.Code
	}
	return fmt.Sprint(err)
}

// stopScope stops a scope with work of each sort at its first signal, and ends at the second.
func (f *fitting) stopScope(ctx *holdfast.WorkflowContext) error {
	scope, stop := ctx.WithLabel("in the shed").WithTimeout(ages)
	activity := f.startCaulk(scope, "")
	timer := scope.Timer(ages / 2)
	promise := holdfast.NewPromise[string](scope)
	child := f.startChild(scope, "idle")
	strand := holdfast.Go(scope, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		return holdfast.When(ctx, func() bool { return false }).Await(ctx)
	})
	f.book["promise"] = promise.Ref().ID
	err := f.wait(ctx)
	if f.Leg == "scoped" {
		_, _ = activity.Await(ctx) // its outcome is read below
	}
	stop()
	f.book["activity"] = failureCode(activity.Await(ctx))
	f.book["others"] = fmt.Sprint([]string{failureCode(timer.Await(ctx)), failureCode(promise.Await(ctx)),
		failureCode(child.Await(ctx)), failureCode(strand.Await(ctx))})
	return errors.Join(err, f.wait(ctx))
}

// timeOut has one timeout behind it, and another one ahead.
func (f *fitting) timeOut(ctx *holdfast.WorkflowContext) error {
	for _, limit := range []time.Duration{time.Millisecond, soon} {
		scope, stop := ctx.WithTimeout(limit)
		f.note()
		f.book[limit.String()] = failureCode(holdfast.NewPromise[string](scope).Await(scope))
		stop()
	}
	return nil
}

// makeSteps makes three series of local steps, and one more step after the data was opened.
func (f *fitting) makeSteps(ctx *holdfast.WorkflowContext) (err error) {
	strand := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		return holdfast.None, f.makeSeries(ctx, "strand")
	})
	if err := f.makeSeries(ctx, "early"); err != nil {
		return err
	}
	if _, err := strand.Await(ctx); err != nil {
		return err
	}
	if f.book["varied"], err = engrave.Call(ctx, crateOf(f.pier.age())); err != nil {
		return err
	}
	if err := f.makeSeries(ctx, "late"); err != nil {
		return err
	}
	f.note()
	if f.book["retried"], err = f.startCaulk(ctx, "").Await(ctx); err != nil {
		return err
	}
	f.book["last"], err = holdfast.Step(ctx, "last", func(context.Context) (string, error) { return f.pier.age(), nil })
	return err
}

// makeSeries draws values and reads the time between its steps, since neither may depend on where turns end.
func (f *fitting) makeSeries(ctx *holdfast.WorkflowContext, series string) (err error) {
	for n := range 3 {
		name := fmt.Sprint(series, " ", n)
		f.book[name], err = holdfast.Step(ctx, name, func(ctx context.Context) (string, error) {
			return f.pier.age() + " " + holdfast.AttemptFrom(ctx).ID, nil
		})
		if err != nil {
			return err
		}
		f.draw(ctx, name)
		f.book[name+" time"] = ctx.Now().UTC().Format(time.RFC3339Nano)
	}
	_, err = holdfast.Step(ctx, "fail", func(context.Context) (string, error) { return "", errLost.Withf("%s", f.pier.age()) })
	f.book[series+" error"] = fmt.Sprint(err)
	f.book[series+" local"], err = engrave.Call(ctx, crateOf(f.pier.age()), holdfast.Local())
	return err
}

// answer treats each request as its input says.
func (f *fitting) answer(ctx *holdfast.WorkflowContext) error {
	for {
		asked, err := estimate.Receive(ctx).Await(ctx)
		if err != nil {
			return err
		}
		age, err := holdfast.Step(ctx, "reckon", func(context.Context) (string, error) { return f.pier.age(), nil })
		switch asked.In {
		case "ignored":
			continue
		case "refused":
			err = errLost.Withf("%s", age)
		case "received":
			err = f.wait(ctx)
		}
		asked.Reply(ctx, age+" "+asked.In, err)
		if asked.In == "queued" {
			return nil
		}
	}
}

func (f *fitting) stream(ctx *holdfast.WorkflowContext) (err error) {
	if f.book["whole"], err = chant.Call(ctx, itinerary{f.Key, f.Leg, "whole"}); err != nil {
		return err
	}
	f.note()
	f.book[stubborn], err = chant.Call(ctx, itinerary{f.Key, f.Leg, stubborn})
	return err
}
