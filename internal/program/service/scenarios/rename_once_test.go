//go:build integration

package scenarios

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a field of an input looks renamed only if one deployment has replaced it, and no client can park anything with it.
// Method: several types are deployed in turn, while a client keeps the first.

type (
	withFax struct {
		Cents int
		Fax   string
	}
	withMemo struct {
		Cents int
		Memo  string `json:",omitempty"`
	}
	withFaxAndMemo struct {
		Cents     int
		Fax, Memo string
	}
	outerCents struct {
		Cents int
		Price struct{ Unit string }
	}
	innerCents struct {
		Price struct {
			Cents int
			Unit  string
		}
	}
)

func TestARemovalAndAnAdditionInTwoDeploymentsStopNoInput(t *testing.T) {
	const fee = ` {"Cents":5,"Fax":"1"}`
	for _, between := range []*holdfast.App{tillOfCents(), tillApp(func(in withFaxAndMemo) int { return in.Cents })} {
		deployed(t, func(d *deployment) {
			d.deploy(tillApp(func(in withFax) int { return in.Cents }))
			d.does("POST entities/till/k/credit/send?delay=1h"+fee, "POST entities/till/k/later"+fee)
			d.deploy(between)
			d.deploy(tillApp(func(in withMemo) int { return in.Cents }))
			d.does("POST entities/till/k/credit/send"+fee, "POST entities/till/k/credit"+fee)
			d.pass(2 * time.Hour)
			d.wantShown("till/k", "20")
			d.wantShown("till/event", "5")
		})
	}
}

func TestAStateIsProtectedOverSeveralDeployments(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[withFax]())
		d.does(patchShelf + `{"Cents":5,"Fax":"1"}`)
		d.deploy(plainShelf[withCents]())
		d.deploy(plainShelf[withMemo]())
		d.want(showShelf, http.StatusServiceUnavailable, "looks renamed")
	})
}

func TestAFieldInAnotherCaseIsNoNewerField(t *testing.T) {
	type before struct {
		withMemo
		Fax string
	}
	type after struct {
		Cents int    `json:"cents"`
		Memo  string `json:"memo,omitempty"`
	}
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[before]())
		d.does(patchShelf + `{"Cents":5,"Fax":"1"}`)
		d.deploy(plainShelf[after]())
		d.want(showShelf, http.StatusOK, `{"cents":5}`)
	})
}

func TestAFieldThatMovesToAnotherStructLooksRenamed(t *testing.T) {
	const price = ` {"Cents":5,"Price":{"Unit":"kg"}}`
	deployed(t, func(d *deployment) {
		d.deploy(tillApp(func(in outerCents) int { return in.Cents }))
		d.deploy(tillApp(func(in innerCents) int { return in.Price.Cents }))
		d.want("POST entities/till/k/credit"+price, http.StatusBadRequest, "looks renamed")
		d.want(`POST entities/till/k/credit {"Cents":5,"Price":{"cents":5}}`, http.StatusOK, "5")
	})
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[holding[outerCents]]())
		d.does(patchShelf+`{"Last":`+price+`}`, `POST entities/shelf/entry/patch {"Items":{"a":`+price+`}}`)
		d.deploy(plainShelf[holding[innerCents]]())
		d.want(showShelf, http.StatusServiceUnavailable, "Last.Cents")
		d.want("POST entities/shelf/entry/show", http.StatusServiceUnavailable, "Items.Cents")
	})
}

func TestAMessageWithARenamedFieldIsRefusedOnArrival(t *testing.T) {
	type withSum struct{ Sum int }
	credit := holdfast.NewUpdate[withCents, int](holdfast.NewEntity[int]("till"), "credit")
	deployed(t, func(d *deployment) {
		submit := func() {
			if _, err := credit.Submit(d.client(), "k", withCents{5}, holdfast.IdempotencyKey("once")); err != nil {
				t.Errorf("a message that was accepted before the rename: %v", err)
			}
			d.pass(time.Second)
		}
		d.deploy(tillOfCents())
		submit()
		for _, app := range []*holdfast.App{tillOfAmounts(), tillApp(func(in withSum) int { return in.Sum })} {
			d.deploy(app)
			for _, path := range []string{"entities/till/k/credit/send", "entities/meter/k/credit/send", "events/paid"} {
				d.want("POST "+path+` {"Cents":7}`, http.StatusBadRequest, "looks renamed")
			}
			submit()
			d.want("POST entities/till/k/credit {}", http.StatusOK, "5")
		}
	})
}

// billing is a workflow that returns its signal.
type billing[In any] struct {
	holdfast.Workflow[In, In]
	pay holdfast.Signal[In]
}

func newBilling[In any](opts ...holdfast.HandleOption) billing[In] {
	w := holdfast.NewWorkflow[In, In]("billing", opts...)
	return billing[In]{w, holdfast.NewSignal[In](w, "pay")}
}

func (b billing[In]) app() *holdfast.App {
	return holdfast.NewApp("billing", b.Handle(func(ctx *holdfast.WorkflowContext, _ In) (In, error) { return b.pay.Receive(ctx).Await(ctx) }))
}

func TestAStartOrSignalWithARenamedFieldIsRefusedOnArrival(t *testing.T) {
	old := newBilling[withCents]()
	deployed(t, func(d *deployment) {
		d.deploy(old.app())
		d.must(old.pay.Submit(d.client(), "done", withCents{}))
		_, err := old.Call(d.client(), "done", withCents{5})
		d.must(err)
		d.deploy(newBilling[withAmount]().app())
		_, err = old.Submit(d.client(), "new", withCents{5})
		d.wantRenamed(err)
		d.wantRenamed(old.pay.Submit(d.client(), "new", withCents{5}))
		_, err = old.Call(d.client(), "done", withCents{5}) // it only joins the run
		d.must(err)
		d.deploy(newBilling[withAmount](holdfast.Drops("Cents")).app())
		d.must(old.pay.Submit(d.client(), "new", withCents{5}))
	})
}

func (d *deployment) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *deployment) wantRenamed(err error) {
	d.t.Helper()
	if !errors.Is(err, holdfast.ErrInvalidArgument) || !strings.Contains(err.Error(), "looks renamed") {
		d.t.Errorf("got %v, want the refusal of a renamed field", err)
	}
}

func TestAnAliasDoesNotHideARenamedField(t *testing.T) {
	book := holdfast.NewUpdate[withAmount, int](holdfast.NewEntity[int]("till"), "book", holdfast.Alias("credit"))
	deployed(t, func(d *deployment) {
		d.deploy(tillOfCents())
		d.does(`POST entities/till/waits/credit/send?delay=1h {"Cents":5}`)
		d.deploy(holdfast.NewApp("tills", book.Handle(func(_ *holdfast.UpdateContext[int], in withAmount) (int, error) { return in.Amount, nil })))
		d.want(`POST entities/till/k/credit/send {"Cents":5}`, http.StatusBadRequest, "looks renamed")
		d.pass(2 * time.Hour)
		d.want("GET parked", http.StatusOK, `"waits"`, "looks renamed")
	})
}
