//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

type binder struct {
	Count int
	Extra any
	Bill  *billStatus `json:",omitempty"`
	Notes holdfast.Map[string, any]
	Trail holdfast.List[any]
}

func binderApp(opts ...holdfast.HandleOption) *holdfast.App {
	binders := holdfast.NewEntity[binder]("binder", opts...)
	change := holdfast.NewUpdate[string, int](binders, "change")
	return holdfast.NewApp("a", change.Handle(func(ctx *holdfast.UpdateContext[binder], what string) (int, error) {
		switch s := &ctx.State; what {
		case "sound":
			s.Notes.Put("old", 1)
		case "field":
			s.Extra = secretMemo
		case "entry":
			s.Notes.Put("new", secretMemo)
		case "list":
			s.Trail = holdfast.List[any]{}
			s.Trail.Append(secretMemo)
		case "unreadable":
			s.Bill = new(billStatus)
		}
		ctx.State.Count++
		return ctx.State.Count, nil
	}))
}

func TestPlainJSONCuresTheRefusalsThatNameItAndKeepsTheState(t *testing.T) {
	deployed(t, func(d *deployment) {
		change := func(what string) string { return fmt.Sprintf("POST entities/binder/a/change %q", what) }
		lossy := []string{"field", "entry", "list"}

		d.deploy(binderApp())
		d.does(change("sound"))
		for _, what := range lossy {
			d.want(change(what), http.StatusInternalServerError, "a type of your own", "holdfast.PlainJSON()")
		}
		if _, answer := d.ask(change("unreadable")); !strings.Contains(answer, "field Bill ") || strings.Contains(answer, "PlainJSON") {
			d.t.Errorf("got %s, want a refusal without the codec, which cannot cure it", answer)
		}

		d.deploy(binderApp(plainJSON))
		for _, what := range lossy {
			d.does(change(what))
		}
		d.want(change("unreadable"), http.StatusInternalServerError, "cannot read what it has written", "Bill")

		d.crash()
		d.deploy(binderApp())
		d.does(change("sound"))
		d.wantShown("binder/a", `{"Count":5,"Extra":{"Text":"a"},"Notes":{"new":{"Text":"a"},"old":1},"Trail":[{"Text":"a"}]}`)
	})
}

func keeperApp[S any](value S, opts ...holdfast.HandleOption) *holdfast.App {
	swap := holdfast.NewUpdate[any, S](holdfast.NewEntity[S]("keeper", opts...), "swap", opts...)
	fetch := holdfast.NewActivity[S, S]("fetch", opts...)
	flow := holdfast.NewWorkflow[S, S]("flow", opts...)
	return holdfast.NewApp("a",
		swap.Handle(func(ctx *holdfast.UpdateContext[S], _ any) (S, error) {
			before := ctx.State
			ctx.State = value
			return before, nil
		}),
		fetch.Handle(func(context.Context, S) (S, error) { return value, nil }),
		flow.Handle(func(ctx *holdfast.WorkflowContext, _ S) (S, error) { return fetch.Call(ctx, value) }))
}

func TestPlainJSONTakesATypeThatIsInvalidWithoutIt(t *testing.T) {
	wantLoss(t, keeperApp(secretMemo).Validate(), "holdfast.PlainJSON()")

	for _, app := range []*holdfast.App{keeperApp(secretMemo, plainJSON), keeperApp(&secretMemo, plainJSON)} {
		if warnings := app.Warnings(); len(warnings) > 0 {
			t.Errorf("got the warnings %q", warnings)
		}
		deployed(t, func(d *deployment) {
			d.deploy(app)
			d.does(fmt.Sprint("POST entities/keeper/a/swap ", longID))
			d.deploy(app)

			d.want(`POST entities/keeper/a/swap 1`, http.StatusOK, `{"Text":"a"}`)
			d.wantShown("keeper/a", `{"Text":"a"}`)
			d.want(`POST workflows/flow/a?wait=1s {}`, http.StatusOK, `{"Text":"a"}`)
			d.want(`POST workflows/flow/b {"Text":5}`, http.StatusBadRequest, `field \"Text\"`)
		})
	}
}

func TestPlainJSONDoesNotExcuseAMapThatCannotBeStored(t *testing.T) {
	type hidden struct{ notes holdfast.Map[string, int] }

	wantLoss(t, keeperApp(hidden{notes: holdfast.Map[string, int]{}}, plainJSON).Validate(), "hidden.notes: a Map or List")
	wantLoss(t, keeperApp(&binder{}, plainJSON).Validate(), "must not be a pointer")
}

func TestRefusalOfAStateSaysWhenPlainJSONLosesAWholeValue(t *testing.T) {
	type amount struct{ cents int }
	const caveat = "amount as {}, so its whole value would be lost"

	wantLoss(t, keeperApp(struct{ Total amount }{}).Validate(), caveat)
	if err := keeperApp(secretMemo).Validate(); strings.Contains(err.Error(), "whole value") {
		t.Errorf("got %v, want no such warning for a struct that keeps a field", err)
	}

	note := holdfast.NewUpdate[int, int](holdfast.NewEntity[binder]("binder"), "note")
	deployed(t, func(d *deployment) {
		d.deploy(holdfast.NewApp("a", note.Handle(func(ctx *holdfast.UpdateContext[binder], cents int) (int, error) {
			ctx.State.Notes.Put("total", amount{cents})
			return cents, nil
		})))
		d.want("POST entities/binder/a/note 1050", http.StatusInternalServerError, caveat)
	})
}
