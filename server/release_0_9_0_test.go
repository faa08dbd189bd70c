//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Release 0.9.0 is the first to store requests to and from another application, the notes of a debounce, buried starting
// signals, and the policies RejectIfOpen and RenewIfFailed. Never change what this file stores or asks for.

func init() {
	additions["0.9.0"] = addition{app: (*pier).app090, fill: stevedore.fill090, finish: stevedore.finish090}
}

var (
	bonds = holdfast.NewEntity[[]string]("bond")
	lodge = holdfast.NewUpdate[string, int](bonds, "lodge")

	convoy     = holdfast.NewWorkflow[string, string]("convoy")
	convoyLeft = holdfast.NewSignal[string](convoy, "refloat")

	pilotage = holdfast.NewQueue("pilotage")
	pilot    = holdfast.NewWorkflow[itinerary, int]("pilot")

	trade      = holdfast.NewWorkflow[itinerary, string]("trade")
	tradeMoved = holdfast.NewSignal[string](trade, "refloat")

	slate      = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("slate")
	chalked    = holdfast.NewSignal[string](slate, "chalk", holdfast.StartsRun())
	slateRead  = holdfast.NewSignal[string](slate, "refloat")
	checkSlate = holdfast.NewActivity[holdfast.Void, holdfast.Void]("check-slate")
)

// The kinds of the other application. See border.
var (
	foreignBonds      = holdfast.NewEntity[[]string](foreignPrefix + "bond")
	foreignLodge      = holdfast.NewUpdate[string, int](foreignBonds, "lodge")
	foreignConvoy     = holdfast.NewWorkflow[string, string](foreignPrefix + "convoy")
	foreignConvoyLeft = holdfast.NewSignal[string](foreignConvoy, "refloat")
	foreignPilot      = holdfast.NewWorkflow[itinerary, int](foreignPrefix + "pilot")
	foreignAnchorage  = holdfast.NewWorkflow[itinerary, int](foreignPrefix + "anchorage")
)

const foreignPrefix = "foreign-"

// border is the connection to the other application. It leads back to the same server, to the kinds without
// foreignPrefix, so one file has both the caller's and the callee's side of each request.
//
// While the data is written, it loses the requests for a key that ends with "-unsent", and the answers for "-unanswered".
type border struct{ pier *pier }

// Invoke implements client.Conn.
func (b border) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	closed := &client.Error{Code: "unavailable", Message: "the border is closed", InTransit: true}
	home := b.pier.server.Load()
	if home == nil || b.pier.writes() && strings.HasSuffix(r.Key, "-unsent") {
		return client.Reply{}, closed
	}

	r.Kind = strings.TrimPrefix(r.Kind, foreignPrefix)
	reply, err := home.Client().Conn().Invoke(ctx, r)
	if b.pier.writes() && strings.HasSuffix(r.Key, "-unanswered") {
		return client.Reply{}, closed
	}
	return reply, err
}

func (p *pier) app090() *holdfast.App {
	return holdfast.NewApp("trade",
		holdfast.Remote("abroad", holdfast.NewClient(border{p}), foreignBonds, foreignConvoy, foreignPilot, foreignAnchorage),
		lodge.Handle(p.lodge),
		convoy.Handle(runConvoy).Retain(ages).Locks(func(order string) []holdfast.Ref {
			if key, locks := strings.CutPrefix(order, "wait and lock "); locks {
				return []holdfast.Ref{bonds.Ref(key)}
			}
			return nil
		}),
		pilotage.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Debounce: 100 * time.Millisecond}}),
		pilot.InQueue(pilotage, func(in itinerary) holdfast.Ticket { return holdfast.Ticket{Key: in.Key} }),
		pilot.Handle(func(ctx *holdfast.WorkflowContext, in itinerary) (int, error) {
			return lodge.Call(ctx, in.name(), in.Cargo)
		}).Retain(ages),
		trade.Handle(func(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
			return tradeLegs[in.Leg](ctx, in)
		}).Retain(ages),
		slate.Handle(readSlate).Retain(ages),
		checkSlate.Handle(func(context.Context, holdfast.Void) (holdfast.Void, error) {
			if p.writes() {
				return holdfast.None, errLost.Withf("the slate")
			}
			return holdfast.None, nil
		}))
}

// lodge stores a text with its carried header.
func (p *pier) lodge(ctx *holdfast.UpdateContext[[]string], text string) (int, error) {
	if p.writes() && text == "refused" {
		return 0, errLost.Withf("the bond")
	}
	ctx.State = append(ctx.State, text+" for "+holdfast.HeaderFrom(ctx.Context(), ownerHeader))
	return len(ctx.State), nil
}

// runConvoy fails, waits for a signal, or ends at once, as its order says. Its result has the order or the signal.
func runConvoy(ctx *holdfast.WorkflowContext, order string) (_ string, err error) {
	if order == "fail" {
		return "", errLost.Withf("the convoy")
	}
	if strings.HasPrefix(order, "wait") {
		order, err = convoyLeft.Receive(ctx).Await(ctx)
	}
	return order + " for " + holdfast.HeaderFrom(ctx.Context(), ownerHeader), err
}

// readSlate fails while the data is written, before it has received a starting signal.
func readSlate(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
	if _, err := slateRead.Receive(ctx).Await(ctx); err != nil {
		return holdfast.None, err
	}
	if _, err := checkSlate.Call(ctx, holdfast.None); err != nil {
		return holdfast.None, err
	}

	for next := chalked.Receive(ctx); next.Ready(ctx); next = chalked.Receive(ctx) {
		text, err := next.Await(ctx)
		if err == nil {
			_, err = lodge.Call(ctx, ctx.ID(), text)
		}
		if err != nil {
			return holdfast.None, err
		}
	}
	return holdfast.None, nil
}

// tradeLegs has the code of each run of trade. A run's targets have its own id as their key.
var tradeLegs = map[string]func(*holdfast.WorkflowContext, itinerary) (string, error){
	"bond-unsent": sendAndCallAbroad, "bond-unanswered": sendAndCallAbroad, "bond-locked": sendAndCallAbroad,
	"bond-later": sendAbroad, "convoy-unsent": signalChildAbroad, "convoy-unanswered": signalChildAbroad,
	"convoy-open": steerChildAbroad, "convoy-cancelled": steerChildAbroad, "pilots": debounceAbroad,
	"tries": repeatChild, "joined": joinChild, "policies": sendPoliciesAbroad,
}

func sendAndCallAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	foreignLodge.Send(ctx, in.name(), "sent")
	count, err := foreignLodge.Call(ctx, in.name(), "called")
	return fmt.Sprint(count), err
}

// sendAbroad leaves a dead letter and a delayed message.
func sendAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	foreignLodge.Send(ctx, in.name(), "refused")
	foreignLodge.Send(ctx, in.name(), "delayed", holdfast.After(soon))
	return "sent", nil
}

func signalChildAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	child := foreignConvoy.Start(ctx, in.name(), "wait")
	foreignConvoyLeft.Send(ctx, in.name(), "early")
	return child.Await(ctx)
}

// steerChildAbroad passes its signal on to a child that has begun.
func steerChildAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	child := foreignConvoy.Start(ctx, in.name(), "wait")
	signal, err := tradeMoved.Receive(ctx).Await(ctx)
	if err != nil {
		return "", err
	}
	foreignConvoyLeft.Send(ctx, in.name(), signal)
	return child.Await(ctx)
}

// debounceAbroad leaves one key of a queue with only a note, and one that also has a waiting ticket.
func debounceAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	for _, cargo := range []string{"first", "last"} {
		foreignAnchorage.Send(ctx, in.name()+"-"+cargo, itinerary{in.name(), "anchored", cargo})
	}
	_, first := foreignPilot.Call(ctx, in.name()+"-in", itinerary{in.Key, in.Leg, "in"})
	_, moved := tradeMoved.Receive(ctx).Await(ctx)
	count, second := foreignPilot.Call(ctx, in.name()+"-out", itinerary{in.Key, in.Leg, "out"})
	return fmt.Sprint(count), errors.Join(first, moved, second)
}

// repeatChild runs one id four times. The third run is open in the data.
func repeatChild(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	ifFailed, ifEnded := holdfast.OnConflict(holdfast.RenewIfFailed), holdfast.OnConflict(holdfast.RejectIfOpen)
	failure := failureCode(convoy.Call(ctx, in.name(), "fail", ifFailed))
	second, secondErr := convoy.Call(ctx, in.name(), "second", ifFailed)
	third, thirdErr := convoy.Call(ctx, in.name(), "wait", ifEnded)
	fourth, fourthErr := convoy.Call(ctx, in.name(), "fourth", ifEnded)
	return strings.Join([]string{failure, second, third, fourth}, ", "), errors.Join(secondErr, thirdErr, fourthErr)
}

func joinChild(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	return convoy.Call(ctx, in.name(), "wait", holdfast.OnConflict(holdfast.RenewIfFailed))
}

// unsentPolicies are starts for ids whose first run has ended, with the order of the run that each id has afterwards.
var unsentPolicies = []struct {
	id, first, want string
	policy          holdfast.ConflictPolicy
}{
	{"mended", "fail", "second", holdfast.RenewIfFailed},
	{"spared", "first", "first", holdfast.RenewIfFailed},
	{"repeated", "first", "second", holdfast.RejectIfOpen},
	{"renewed", "first", "second", holdfast.Renew},
}

func sendPoliciesAbroad(ctx *holdfast.WorkflowContext, in itinerary) (string, error) {
	for _, start := range unsentPolicies {
		id := in.name() + "-" + start.id + "-unsent"
		if _, err := convoy.Call(ctx, id, start.first); err != nil && !errors.Is(err, errLost) {
			return "", err
		}
		foreignConvoy.Send(ctx, id, "second", holdfast.OnConflict(start.policy))
	}
	return "sent", nil
}

func (v stevedore) fill090() {
	v.t.Helper()
	v.fillTrades()
	v.fillSlates()
	v.fillRecall()
}

// fillRecall leaves a cancellation with its reason in the inbox of a paused run.
func (v stevedore) fillRecall() {
	v.t.Helper()
	v.startPaused("recalled")
	recall, err := http.NewRequestWithContext(v.t.Context(), http.MethodPost, v.text("http://"+v.Addr()+"/v1/workflows/convoy/KEY-recalled/cancel"), nil)
	if err != nil {
		v.t.Fatal(err)
	}
	recall.Header.Set("Holdfast-Reason", "storm")
	response, err := http.DefaultClient.Do(recall)
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		v.t.Fatalf("the cancellation: got %s, want a success", response.Status)
	}
}

func (v stevedore) finish090() {
	v.t.Helper()
	v.finishBonds()
	v.finishConvoys()
	v.finishPolicies()
	v.finishSlates()

	v.do("POST workflows/convoy/KEY-recalled/resume", "", "KEY-recalled")
	v.await("workflows/convoy/KEY-recalled", `"status":"cancelled"`)
	v.await("workflows/convoy/KEY-recalled/history", "storm")
}

func (v stevedore) startPaused(name string) {
	v.t.Helper()
	v.do("POST workflows/convoy/KEY-"+name, `"wait"`, "")
	v.await("workflows/convoy/KEY-"+name, `"refloat"`)
	v.do("POST workflows/convoy/KEY-"+name+"/pause", "", "")
}

func (v stevedore) fillTrades() {
	v.t.Helper()
	v.do("POST workflows/convoy/KEY-locker", `"wait and lock KEY-bond-locked"`, "")
	v.await("workflows/convoy/KEY-locker", `"refloat"`)
	v.startPaused("joined")
	for leg := range tradeLegs {
		in := itinerary{Key: v.key, Leg: leg}
		if _, err := trade.Submit(v.Client().With(v.t.Context()), in.name(), in, holdfast.Header(ownerHeader, v.key)); err != nil {
			v.t.Fatal(err)
		}
	}

	v.wantBond("bond-unanswered", "sent")
	v.await("waiting?kind=bond&key=KEY-bond-locked", "lodge")
	v.await("dead-letters?kind=remote.abroad", "bond/KEY-bond-later")
	for _, leg := range []string{"convoy-unanswered", "convoy-open", "convoy-cancelled"} {
		v.await("workflows/convoy/KEY-"+leg, `"refloat"`)
	}
	v.await("workflows/anchorage/KEY-pilots-first", "superseded")
	v.await("workflows/trade/KEY-pilots", `"refloat"`)
	v.await("workflows/convoy/KEY-tries", `"refloat"`)
	v.wantTraded("policies", "sent")
	v.await("workflows/trade/KEY-joined", "convoy")
}

// wantBond waits until a bond has exactly these texts, each with the header of its first sender.
func (v stevedore) wantBond(name string, texts ...string) {
	v.t.Helper()
	v.await("entities/bond/KEY-"+name, `["`+strings.Join(texts, ` for KEY","`)+` for KEY"]`)
}

func (v stevedore) wantTraded(leg, result string) {
	v.t.Helper()
	v.await("workflows/trade/KEY-"+leg, `"status":"completed"`, `"result":"`+result+`"`)
}

// finishBonds checks that each request to an entity of the other application takes effect once, in its order.
func (v stevedore) finishBonds() {
	v.t.Helper()
	v.refloat("convoy", "locker", "end")
	for _, leg := range []string{"bond-unsent", "bond-unanswered", "bond-locked"} {
		v.wantTraded(leg, "2")
		v.wantBond(leg, "sent", "called")
	}

	v.wantBond("bond-later", "delayed")
	var page answer.DeadLetterPage
	v.decode(v.do("GET dead-letters?kind=remote.abroad", "", ""), &page)
	for _, letter := range page.DeadLetters {
		if strings.Contains(letter.Reason, v.text("bond/KEY-bond-later")) {
			v.do("POST dead-letters/"+letter.ID+"/redeliver", "", "KEY-refused")
		}
	}
	v.wantBond("bond-later", "delayed", "refused")
}

// finishConvoys checks the children in the other application.
func (v stevedore) finishConvoys() {
	v.t.Helper()
	v.wantTraded("convoy-unsent", "early for KEY")
	v.wantTraded("convoy-unanswered", "early for KEY")

	v.refloat("trade", "convoy-open", "late")
	v.wantTraded("convoy-open", "late for KEY")

	// The other application cancels a run only for the start that owns it.
	v.do("POST workflows/trade/KEY-convoy-cancelled/cancel", "", "KEY-convoy-cancelled")
	v.await("workflows/convoy/KEY-convoy-cancelled", `"status":"cancelled"`)
	v.await("workflows/trade/KEY-convoy-cancelled", `"status":"cancelled"`)

	v.refloat("trade", "pilots", "out")
	v.wantTraded("pilots", "2")
	v.wantBond("pilots", "in", "out")
	v.wantRack("pilots-anchored", "last")
}

func (v stevedore) finishPolicies() {
	v.t.Helper()
	v.refloat("convoy", "tries", "third")
	v.wantTraded("tries", "lost, second for KEY, third for KEY, fourth for KEY")

	v.do("POST workflows/convoy/KEY-joined/resume", "", "KEY-joined")
	v.refloat("convoy", "joined", "shared")
	v.wantTraded("joined", "shared for ")

	v.await("dead-letters?kind=remote.abroad", "convoy/KEY-policies-spared-unsent")
	for _, start := range unsentPolicies {
		v.await("workflows/convoy/KEY-policies-"+start.id+"-unsent", `"result":"`+start.want+` for KEY"`)
	}
}

// fillSlates leaves two runs that have buried their starting signals, and one that is open with them.
func (v stevedore) fillSlates() {
	v.t.Helper()
	for _, name := range []string{"slate-restarted", "slate-redelivered", "slate-open"} {
		for _, text := range []string{"1", "2", "3"} {
			if err := chalked.Submit(v.Client().With(v.t.Context()), v.key+"-"+name, text, holdfast.Header(ownerHeader, v.key)); err != nil {
				v.t.Fatal(err)
			}
		}
		if name != "slate-open" {
			v.refloat("slate", name, "old")
			v.await("dead-letters?kind=slate&key=KEY-"+name, `"total":3`)
		}
	}
}

func (v stevedore) finishSlates() {
	v.t.Helper()
	v.await("dead-letters?kind=slate&key=KEY-slate-restarted", `"total":3`)
	v.do("POST workflows/slate/KEY-slate-restarted/restart?from=failed", "", "KEY-slate")

	v.do("POST bulk/dead-letters/redeliver?kind=slate&key=KEY-slate-redelivered&until=0s", "", "")
	v.await("dead-letters?kind=slate&key=KEY-slate-redelivered", `"dead_letters":[]`)
	v.await("workflows/slate/KEY-slate-redelivered", `"status":"running"`)
	v.refloat("slate", "slate-redelivered", "new")
	v.refloat("slate", "slate-open", "new")

	for _, name := range []string{"slate-restarted", "slate-redelivered", "slate-open"} {
		v.await("workflows/slate/KEY-"+name, `"status":"completed"`)
		v.await("dead-letters?kind=slate&key=KEY-"+name, `"dead_letters":[]`)
		v.wantBond(name, "1", "2", "3")
	}
}
