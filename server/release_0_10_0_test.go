//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Release 0.10.0 is the first to store format 8. This file has the application, and release_0_10_0_data_test.go writes and
// continues its data. Never change what it stores or asks for.

func init() {
	additions["0.10.0"] = addition{app: (*pier).app0100, fill: stevedore.fill0100, finish: stevedore.finish0100}
}

const (
	// slips is a pool that never has a worker.
	slips = "slips"
	// chalkMarks is one more than the dead letters that fit into the record of a run's end.
	chalkMarks = 101
	// secondRound is the cargo of the second run or pass of a cruise.
	secondRound = "again"
)

var (
	cruise      = holdfast.NewWorkflow[itinerary, string]("cruise")
	cruiseMoved = holdfast.NewSignal[string](cruise, "refloat")
	spareSignal = holdfast.NewSignal[string](cruise, "spare")

	rivet   = holdfast.NewActivity[itinerary, string]("rivet")
	appeal  = holdfast.NewActivity[itinerary, string]("appeal")
	haulOut = holdfast.NewActivity[holdfast.Void, string]("haul-out")

	// Both have one attempt. A squib has begun in the data, and a fuse waits for a worker.
	squib = holdfast.NewActivity[itinerary, string]("squib")
	fuse  = holdfast.NewActivity[itinerary, string]("fuse")

	tolls   = holdfast.NewEntity[[]string]("toll")
	payToll = holdfast.NewUpdate[crate, holdfast.Void](tolls, "pay")

	dogwatch     = holdfast.NewWorkflow[string, string]("dogwatch")
	dogwatchEnds = holdfast.NewSignal[string](dogwatch, "refloat")
)

// The kinds of the other application. See strait.
var (
	farBonds  = holdfast.NewEntity[[]string](farPrefix + "bond")
	farLodge  = holdfast.NewUpdate[string, int](farBonds, "lodge")
	farConvoy = holdfast.NewWorkflow[string, string](farPrefix + "convoy")
)

const farPrefix = "far-"

// strait leads back to the same server, as border does.
//
// While the data is written, it spends the idempotency key of a request for a key that ends with "-doubted" on another
// input, and loses the answers for "-aged". Afterwards, it refuses a repeat of the latter that is too young.
type strait struct {
	pier   *pier
	opened time.Time
}

// Invoke implements client.Conn.
func (s strait) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	lost := &client.Error{Code: "unavailable", Message: "lost in the strait", InTransit: true, Unknown: true}
	home := s.pier.server.Load()
	if home == nil {
		return client.Reply{}, lost
	}
	conn := home.Client().Conn()
	r.Kind = strings.TrimPrefix(r.Kind, farPrefix)

	switch isAged := strings.HasSuffix(r.Key, "-aged"); {
	case s.pier.writes() && strings.HasSuffix(r.Key, "-doubted"):
		other := r
		other.Body = []byte(`"other"`)
		if _, err := conn.Invoke(ctx, other); err != nil {
			return client.Reply{}, lost
		}
	case s.pier.writes() && isAged:
		if s.pier.noted(r.Key) == nil {
			s.pier.note(r.Key, logbook{"sent": time.Now().Format(time.RFC3339Nano)})
		}
		_, _ = conn.Invoke(ctx, r) // its answer is lost either way
		return client.Reply{}, lost
	case isAged:
		sent, err := time.Parse(time.RFC3339Nano, s.pier.noted(r.Key)["sent"])
		if age := time.Duration(r.Crossing.AgeSeconds) * time.Second; err != nil || age < s.opened.Sub(sent) {
			return client.Reply{}, &client.Error{Code: "too_young", Final: true, Message: fmt.Sprintf("got the age %v, want the time since %v", age, sent)}
		}
	}
	return conn.Invoke(ctx, r)
}

func (p *pier) overseas() holdfast.Part {
	return holdfast.Remote("overseas", holdfast.NewClient(strait{p, time.Now()}), farBonds, farConvoy)
}

func (p *pier) app0100() *holdfast.App {
	oneAttempt := holdfast.Retry{Attempts: 1}
	return holdfast.NewApp("cruise", p.overseas(),
		cruise.Handle(func(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
			return cruiseLegs[in.Leg](cruising{p, in}, ctx)
		}).Retain(ages),
		rivet.Handle(p.rivet, holdfast.Retry{Attempts: 2, First: time.Millisecond}, holdfast.Within(ages)),
		appeal.Handle(p.appeal, holdfast.Within(ages)),
		haulOut.Handle(func(context.Context, holdfast.Void) (string, error) { return "hauled", nil }, holdfast.Pool(slips), holdfast.Within(ages)),
		squib.Handle(p.fire, oneAttempt, holdfast.Within(ages)),
		fuse.Handle(p.fire, oneAttempt, holdfast.Pool(tugs), holdfast.Within(ages)),
		tolls.Options(holdfast.EntityOptions[[]string]{IdleTTL: ages}),
		payToll.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], c crate) error {
			if p.writes() && c.Name == "forged" {
				return errors.New("the coin is forged")
			}
			ctx.State = append(ctx.State, c.Name)
			return nil
		})),
		dogwatch.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
			signal, err := dogwatchEnds.Receive(ctx).Await(ctx)
			if signal == "fail" {
				return "", errLost.Withf("the watch")
			}
			return signal, err
		}).Retain(ages))
}

// isMended reports whether the writer has changed the code of a failed run, in order to restart it.
func (p *pier) isMended(run string) bool { return p.noted(run+" mended") != nil }

// rivet returns its id. While the data is written, it fails without an answer, or waits for a retry once its run is mended.
func (p *pier) rivet(ctx context.Context, in itinerary) (string, error) {
	id := holdfast.AttemptFrom(ctx).ID
	switch {
	case !p.writes():
		return id, nil
	case p.isMended(in.name()):
		return "", holdfast.RetryAfter(errors.New("the rivet is cold"), soon)
	}
	p.note(in.name()+" attempt", logbook{"id": id})
	return "", errors.New("the hammer has slipped")
}

// appeal returns its id. While the data is written, it passes on a plain error that an update has stored.
func (p *pier) appeal(ctx context.Context, in itinerary) (string, error) {
	id := holdfast.AttemptFrom(ctx).ID
	p.note(in.name()+" attempt", logbook{"id": id})
	_, err := payToll.Call(holdfast.ClientFrom(ctx), in.name(), crate{Name: "forged"})
	return id, err
}

// cruising is one execution of a cruise. The targets of a run have its own id as their key.
type cruising struct {
	pier *pier
	itinerary
}

var cruiseLegs = map[string]func(cruising, *holdfast.WorkflowContext) (string, error){
	"charged": cruising.charge, "unrefunded": cruising.failToRefund, "unclean": cruising.failToClean,
	"quoting": cruising.quoteCompensation, "hiding": cruising.hideCompensation, "unpaid": cruising.failTwice,
	"riveted": cruising.callRivet, "offered": cruising.callRivet, "renumbered": cruising.callRivet, "appealed": cruising.callAppeal,
	"placed": cruising.callPlaces, "one-attempt": cruising.fireOnce, "promised": cruising.promiseTwice,
	"spare-ended": cruising.leaveSignals, "spare-open": cruising.leaveSignals, "chalked": cruising.chalkSlate,
	"doubted": cruising.callThrice, "aged": cruising.callOverseas, "erased": cruising.callFarChild, "laps": cruising.makeLaps,
	"old-child": cruising.meetOldChild, "old-far": cruising.meetOldChild, "old-far-later": cruising.meetOldChild, "anew": cruising.meetOldChild,
}

func (cruising) wait(ctx *holdfast.WorkflowContext) (string, error) {
	return cruiseMoved.Receive(ctx).Await(ctx)
}

// charge is cancelled while its update waits behind a lock.
func (s cruising) charge(ctx *holdfast.WorkflowContext) (string, error) {
	if _, err := lodge.Call(ctx, s.name(), "charge"); err != nil {
		return "", err
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := lodge.Call(ctx, s.name(), "refund")
		return err
	})
	return s.wait(ctx)
}

func refuseRefund(*holdfast.WorkflowContext) error { return errLost.Withf("the refund") }

func (s cruising) failToRefund(ctx *holdfast.WorkflowContext) (string, error) {
	ctx.OnFailure(refuseRefund)
	return s.wait(ctx)
}

func (cruising) failTwice(ctx *holdfast.WorkflowContext) (string, error) {
	ctx.OnFailure(refuseRefund)
	return "", errLost.Withf("the order")
}

func (cruising) failToClean(ctx *holdfast.WorkflowContext) (string, error) {
	ctx.Cleanup(func(*holdfast.WorkflowContext) error { return errLost.Withf("the broom") })
	return "shipped", nil
}

// quoteCompensation fails with the words of a failed compensation, although it has none.
func (s cruising) quoteCompensation(*holdfast.WorkflowContext) (string, error) {
	if !s.pier.writes() {
		return "renewed", nil
	}
	return "", errLost.Withf("the order; compensation: none")
}

// hideCompensation fails without those words, although a compensation of its child has failed.
func (s cruising) hideCompensation(ctx *holdfast.WorkflowContext) (string, error) {
	if !s.pier.writes() {
		return "renewed", nil
	}
	_, err := cruise.Call(ctx, s.name()+"-child", itinerary{Key: s.Key, Leg: "unpaid"})
	return "", concealed{err}
}

// concealed is an error that keeps the text of its cause to itself.
type concealed struct{ cause error }

func (concealed) Error() string   { return "concealed" }
func (c concealed) Unwrap() error { return c.cause }

// callRivet has another first step once it is mended, so the step that repeats the failed one has another number.
func (s cruising) callRivet(ctx *holdfast.WorkflowContext) (_ string, err error) {
	switch {
	case !s.pier.isMended(s.name()):
	case s.Leg == "offered":
		_, err = s.wait(ctx)
	default:
		err = ctx.Sleep(time.Millisecond)
	}
	if err != nil {
		return "", err
	}
	return rivet.Call(ctx, s.itinerary)
}

func (s cruising) callAppeal(ctx *holdfast.WorkflowContext) (string, error) {
	return appeal.Call(ctx, s.itinerary)
}

// callPlaces names a place that later versions serve, and one that they do not.
func (s cruising) callPlaces(ctx *holdfast.WorkflowContext) (string, error) {
	unserved := haulOut.Start(ctx, holdfast.None, holdfast.Pool(slips+"/east"))
	load, err := haul.Call(ctx, "keel", holdfast.Pool(tugs+"/west"))
	if err == nil {
		_, err = lodge.Call(ctx, s.name(), load)
	}
	if err != nil {
		return "", err
	}
	return unserved.Await(ctx)
}

func (s cruising) fireOnce(ctx *holdfast.WorkflowContext) (string, error) {
	begun := squib.Start(ctx, itinerary{s.Key, "squib", stubborn})
	waiting := fuse.Start(ctx, itinerary{s.Key, "fuse", ""})
	return failureCode(begun.Await(ctx)) + " " + failureCode(waiting.Await(ctx)), nil
}

// promiseTwice returns the values of two promises, and then their ids.
func (s cruising) promiseTwice(ctx *holdfast.WorkflowContext) (string, error) {
	first, second := holdfast.NewPromise[string](ctx), holdfast.NewPromise[string](ctx)
	s.pier.note(s.name(), logbook{"first": first.Ref().ID, "second": second.Ref().ID})

	one, firstErr := first.Await(ctx)
	two, secondErr := second.Await(ctx)
	return strings.Join([]string{one, two, first.Ref().ID, second.Ref().ID}, " "), errors.Join(firstErr, secondErr)
}

// leaveSignals receives only one spare signal.
func (s cruising) leaveSignals(ctx *holdfast.WorkflowContext) (string, error) {
	if _, err := spareSignal.Receive(ctx).Await(ctx); err != nil {
		return "", err
	}
	return s.wait(ctx)
}

// chalkSlate makes a slate fail with all its starting signals.
func (s cruising) chalkSlate(ctx *holdfast.WorkflowContext) (string, error) {
	for n := range chalkMarks {
		chalked.Send(ctx, s.name(), strconv.Itoa(n))
	}
	slateRead.Send(ctx, s.name(), "old")
	return "sent", nil
}

// callThrice has three requests with generated keys in one remote outbox, and returns the codes of their errors.
func (s cruising) callThrice(ctx *holdfast.WorkflowContext) (string, error) {
	var calls []*holdfast.Future[int]
	for _, text := range []string{"first", "second", "third"} {
		calls = append(calls, farLodge.Start(ctx, s.name(), text))
	}

	var codes []string
	for _, call := range calls {
		codes = append(codes, failureCode(call.Await(ctx)))
	}
	return strings.Join(codes, " "), nil
}

func (s cruising) callOverseas(ctx *holdfast.WorkflowContext) (string, error) {
	count, err := farLodge.Call(ctx, s.name(), "once")
	return strconv.Itoa(count), err
}

func (s cruising) callFarChild(ctx *holdfast.WorkflowContext) (string, error) {
	return farConvoy.Call(ctx, s.name(), "first")
}

// makeLaps has three passes, of which the first and the last wait.
func (s cruising) makeLaps(ctx *holdfast.WorkflowContext) (signal string, err error) {
	if s.Cargo != "+" {
		signal, err = s.wait(ctx)
	}
	if err != nil || s.Cargo == "++" {
		return signal, err
	}
	return cruise.Tail(ctx, s.name(), itinerary{s.Key, s.Leg, s.Cargo + "+"})
}

// meetOldChild calls one child in two passes, or in two runs for the leg "anew". The second time, it reads the outcome
// only after a signal. The legs "old-child" and "old-far" have that outcome by then.
func (s cruising) meetOldChild(ctx *holdfast.WorkflowContext) (string, error) {
	child := convoy
	if strings.HasPrefix(s.Leg, "old-far") {
		child = farConvoy
	}

	if s.Cargo != secondRound {
		result, err := child.Call(ctx, s.name(), "first")
		if err != nil || s.Leg == "anew" {
			return result, err
		}
		return cruise.Tail(ctx, s.name(), itinerary{s.Key, s.Leg, secondRound})
	}

	var old *holdfast.Future[string]
	if s.Leg == "old-child" || s.Leg == "old-far" {
		old = child.Start(ctx, s.name(), "first")
	}
	if _, err := s.wait(ctx); err != nil {
		return "", err
	}
	if old == nil {
		old = child.Start(ctx, s.name(), "first")
	}
	return old.Await(ctx)
}
