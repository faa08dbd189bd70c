//go:build integration

package scenarios

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: no handler gets zero in place of a field that was renamed, and no other change of a type stops an entity.
// Method: two types are deployed in turn, for states and for inputs.

type (
	withCents      struct{ Cents int }
	withAmount     struct{ Amount int }
	withBoth       struct{ Cents, Amount int }
	holding[V any] struct {
		Last  V
		Items holdfast.Map[string, V]
		Log   holdfast.List[V]
	}
)

func plainShelf[S any](opts ...holdfast.HandleOption) *holdfast.App {
	return shelfApp(holdfast.EntityOptions[S]{}, opts...)
}

func TestARenamedFieldOfAStateStopsItsEntity(t *testing.T) {
	type otherMap struct{ Stock holdfast.Map[string, int] }
	before, after := plainShelf[holding[withCents]](), plainShelf[holding[withAmount]]()
	dropping := plainShelf[holding[withAmount]](holdfast.Drops("Last.Cents", "Items.Cents", "Log.Cents"))
	for _, c := range []struct {
		path, state             string
		before, after, dropping *holdfast.App
	}{
		{"Cents", `{"Cents":500}`, plainShelf[withCents](), plainShelf[withAmount](), plainShelf[withAmount](holdfast.Drops("Cents"))},
		{"Items", `{"Items":{"a":500}}`, plainShelf[inMap](), plainShelf[otherMap](), plainShelf[otherMap](holdfast.Drops("Items"))},
		{"Last.Cents", `{"Last":{"Cents":500}}`, before, after, dropping},
		{"Items.Cents", `{"Items":{"a":{"Cents":500}}}`, before, after, dropping},
		{"Log.Cents", `{"Log":[{"Cents":500}]}`, before, after, dropping},
	} {
		t.Run(c.path, func(t *testing.T) {
			deployed(t, func(d *deployment) {
				d.deploy(c.before)
				d.does(patchShelf+c.state, "POST entities/shelf/zero/patch {}")
				d.deploy(c.after)
				d.want(showShelf, http.StatusServiceUnavailable, "looks renamed", `Drops(\"`+c.path+`\")`)
				d.want("GET entities/shelf/k", http.StatusOK, `"unreadable":`, "500")
				d.does("POST entities/shelf/zero/patch {}", "POST entities/shelf/new/patch {}")
				d.deploy(c.before)
				d.want(showShelf, http.StatusOK, "500")
				d.deploy(c.dropping)
				d.does(showShelf, touchShelf)
			})
		})
	}
}

func TestAMessageWaitsUntilMigrateCoversARenamedField(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[withCents]())
		d.does(patchShelf + `{"Cents":500}`)
		d.deploy(plainShelf[withAmount]())
		d.does("POST entities/shelf/k/patch/send {}")
		d.pass(time.Minute)
		d.want("GET parked", http.StatusOK, `"k"`, "looks renamed")
		d.deploy(shelfApp(migrates(1, func(_ int, old *withCents, s *withAmount) { s.Amount = old.Cents })))
		d.wantShelf(`{"Amount":500}`)
	})
}

func TestAddedAndRemovedFieldsStopNoEntity(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[withCents]())
		d.does(patchShelf + `{"Cents":500}`)
		d.deploy(plainShelf[withBoth]())
		d.does(patchShelf + `{"Amount":7}`)
		for _, app := range []*holdfast.App{plainShelf[withCents](), plainShelf[withAmount](), plainShelf[withBoth]()} {
			d.deploy(app)
			d.does(touchShelf)
		}
		d.wantShelf(`{"Cents":500,"Amount":7}`)
	})
}

// tillApp adds up the inputs of an update, of an event and of a machine's message.
func tillApp[In any](amount func(In) int, opts ...holdfast.HandleOption) *holdfast.App {
	tills, meters := holdfast.NewEntity[int]("till"), holdfast.NewMachine[int]("meter")
	credit, later := holdfast.NewUpdate[In, int](tills, "credit", opts...), holdfast.NewUpdate[In, holdfast.Void](tills, "later", opts...)
	paid := holdfast.NewEvent("paid", func(In) []holdfast.Ref { return []holdfast.Ref{tills.Ref("event")} }, opts...)
	return holdfast.NewApp("tills",
		credit.Handle(func(ctx *holdfast.UpdateContext[int], in In) (int, error) {
			ctx.State += amount(in)
			return ctx.State, nil
		}),
		later.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], in In) error {
			credit.Remind(ctx, "credit", holdfast.After(time.Hour), in)
			paid.Send(ctx, in, holdfast.After(time.Hour))
			return nil
		})),
		holdfast.On(tills, paid, func(ctx *holdfast.EventContext[int], in In) error {
			ctx.State += amount(in)
			return nil
		}),
		meters.Handle(meters.State("only").When(holdfast.NewMessage[In](meters, "credit", opts...).Do(func(m *holdfast.MachineContext[int], in In) error {
			m.Data += amount(in)
			return nil
		}))))
}

func tillOfCents() *holdfast.App { return tillApp(func(in withCents) int { return in.Cents }) }

func tillOfAmounts(opts ...holdfast.HandleOption) *holdfast.App {
	return tillApp(func(in withAmount) int { return in.Amount }, opts...)
}

func TestARenamedFieldOfAnInputIsNeverReadAsZero(t *testing.T) {
	const fee = ` {"Cents":500}`
	for want, remedy := range map[string]*holdfast.App{"500": tillOfCents(), "0": tillOfAmounts(holdfast.Drops("Cents"))} {
		deployed(t, func(d *deployment) {
			d.deploy(tillOfCents())
			d.does("POST entities/till/delayed/credit/send?delay=1h"+fee, "POST entities/meter/machine/credit/send?delay=1h"+fee, "POST entities/till/reminded/later"+fee)
			d.deploy(tillOfAmounts())
			d.pass(2 * time.Hour)
			d.want("GET parked", http.StatusOK, `"delayed"`, `"machine"`, `"reminded"`, `Drops(\"Cents\")`)
			d.want("GET dead-letters", http.StatusOK, "event paid failed", "looks renamed")
			d.want("POST entities/till/called/credit"+fee, http.StatusBadRequest, "looks renamed")
			d.want(`POST entities/till/called/credit {"Amount":1,"never":"known"}`, http.StatusOK, "1")
			d.deploy(remedy)
			d.wantShown("till/delayed", want)
			d.wantShown("till/reminded", want)
			d.wantShown("meter/machine", `{"stack":["only"],"data":`+want+`}`)
		})
	}
}

func TestARenameThatAnEarlierReleaseHasServedStopsNoEntity(t *testing.T) {
	for _, renamedBefore := range []bool{true, false} {
		log := msg.NewFieldLog(nil)
		start := func(app *holdfast.App, earlierRelease bool) {
			fields := app.Program().Describe().Fields()
			if earlierRelease {
				fields = slices.DeleteFunc(fields, func(f msg.SlotFields) bool { return !strings.HasPrefix(string(f.Slot), "in ") })
			} else {
				fields = append(fields, log.RenamesMark())
			}
			log = msg.NewFieldLog(slices.Concat(log.Rules(), log.Changes(fields, 1000)))
		}
		start(tillOfCents(), true)
		start(tillOfAmounts(), renamedBefore)
		start(tillOfAmounts(), false)
		turn := turnOn("till", "credit", `{"Cents":500}`, `1`)
		turn.Message.Kind = msg.MessageSend
		turn.State.SetFieldLog(log)
		if o := run(t, tillOfAmounts(), turn); (o.Fault == "") != renamedBefore || o.Err != nil {
			t.Errorf("renamed before the upgrade: %v; got the fault %q and the error %v", renamedBefore, o.Fault, o.Err)
		}
	}
}
