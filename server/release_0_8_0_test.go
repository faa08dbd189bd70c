//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// Release 0.8.0 is the first to store values of PlainJSON, values that their marshaler spells in two ways, the hash of a
// refusal, and a stopped activity without its input. Never change what this file stores or asks for.

func init() {
	additions["0.8.0"] = addition{app: (*pier).app080, fill: stevedore.fill080, finish: stevedore.finish080}
}

// gatePass loses a field in JSON, so only PlainJSON accepts it.
type gatePass struct {
	Holder string
	pin    int
}

// respelled keeps its JSON as text, and reads it back as a map, whose keys are then sorted.
type respelled struct{ Value any }

func (r respelled) MarshalJSON() ([]byte, error)     { return json.Marshal(r.Value) }
func (r *respelled) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &r.Value) }

var (
	enterPort   = holdfast.NewWorkflow[holdfast.Void, string]("enter-port")
	portEntered = holdfast.NewSignal[string](enterPort, "refloat")
	showPass    = holdfast.NewActivity[gatePass, gatePass]("show-pass", holdfast.WithCodec(holdfast.PlainJSON()))
	copyPass    = holdfast.NewActivity[gatePass, string]("copy-pass")
	declareLoad = holdfast.NewActivity[respelled, respelled]("declare-load")

	abandonLoad   = holdfast.NewWorkflow[string, string]("abandon-load")
	loadAbandoned = holdfast.NewSignal[string](abandonLoad, "refloat")
	carryLoad     = holdfast.NewActivity[itinerary, string]("carry-load")
)

func (p *pier) app080() *holdfast.App {
	return holdfast.NewApp("port",
		enterPort.Handle(holdfast.NoInput(p.enterPort)).Retain(ages),
		showPass.Handle(func(_ context.Context, pass gatePass) (gatePass, error) {
			return gatePass{Holder: p.age() + " " + pass.Holder, pin: 2}, nil
		}),
		copyPass.Handle(func(context.Context, gatePass) (string, error) { return "copied", nil }),
		declareLoad.Handle(func(_ context.Context, load respelled) (respelled, error) { return load, nil }),
		abandonLoad.Handle(p.abandonLoad).Retain(ages),
		carryLoad.Handle(func(ctx context.Context, in itinerary) (string, error) {
			return p.caulk(ctx, itinerary{in.Key, in.Leg, stubborn})
		}, holdfast.Within(ages)))
}

func (v stevedore) fill080() {
	v.t.Helper()
	v.do("POST workflows/enter-port/KEY-port", "", "")
	v.awaitNotes("port refusal")
	v.await("workflows/enter-port/KEY-port/history", "refused value", `"refloat"`)

	v.do("POST workflows/abandon-load/KEY-load", `"KEY"`, "")
	v.awaitNotes("load attempt")
	v.refloat("abandon-load", "load", "stop")
	v.await("workflows/abandon-load/KEY-load/history", `"kind":"cancel"`)
}

func (v stevedore) finish080() {
	v.t.Helper()
	v.refloat("enter-port", "port", "end")
	v.await("workflows/enter-port/KEY-port", `"status":"completed"`)
	want := "{old Ada 0} map[crates:3 tons:2] " + v.seen("port refusal")["text"]
	if got, err := enterPort.Result(v.Client().With(v.t.Context()), v.key+"-port"); err != nil || got != want {
		v.t.Errorf("the run with a refused value: got %q and %v, want %q", got, err, want)
	}

	v.refloat("abandon-load", "load", "end")
	v.await("workflows/abandon-load/KEY-load", `"result":"cancelled"`)
	v.wantCaulked("load", false)
}

// enterPort passes on two values that earlier releases refuse, and then one that is still refused.
func (p *pier) enterPort(ctx *holdfast.WorkflowContext) (string, error) {
	pass := gatePass{Holder: "Ada", pin: 1}
	shown, showErr := showPass.Call(ctx, pass)
	load, loadErr := declareLoad.Call(ctx, respelled{json.RawMessage(`{"tons":2,"crates":3}`)})

	_, refusal := copyPass.Call(ctx, pass)
	p.note(ctx.ID()+" refusal", logbook{"text": fmt.Sprint(refusal)})

	_, err := portEntered.Receive(ctx).Await(ctx)
	return fmt.Sprint(shown, load.Value, refusal), errors.Join(showErr, loadErr, err)
}

// abandonLoad stops a running attempt at its first signal, and ends at the second. The input has more than the 4 KiB
// that a stopped activity keeps.
func (p *pier) abandonLoad(ctx *holdfast.WorkflowContext, key string) (string, error) {
	scope, stop := ctx.WithCancel()
	carried := carryLoad.Start(scope, itinerary{key, "load", strings.Repeat(cargo, 2)})
	_, first := loadAbandoned.Receive(ctx).Await(ctx)
	stop()

	_, second := loadAbandoned.Receive(ctx).Await(ctx)
	return failureCode(carried.Await(ctx)), errors.Join(first, second)
}
