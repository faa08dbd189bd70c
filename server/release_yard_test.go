//go:build integration

package server

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// The yard extends the depot by the data of format 2, and by data that is large enough for rows of its own
// in format 3. Never change what it stores or asks for.

const (
	yardSuffix = "-yard"
	// A shed has fields that are loaded in parts, and one that is loaded whole.
	shedPlanks, shedNails = 700, 200
	// hatchCrates is the number of deferred messages in a large inbox.
	hatchCrates = 60
)

type shed struct {
	Planks, Nails holdfast.Map[string, string]
	Sawn          holdfast.List[string]
}

var (
	sheds = holdfast.NewEntity[shed]("shed")
	build = holdfast.NewUpdate[holdfast.Void, holdfast.Void](sheds, "build")
	tour  = holdfast.NewUpdate[holdfast.Void, string](sheds, "tour")

	quay    = holdfast.NewQueue("quay")
	berth   = holdfast.NewWorkflow[string, string]("berth")
	castOff = holdfast.NewSignal[string](berth, "cast-off")
	sweep   = holdfast.NewWorkflow[string, string]("sweep")
)

func plank(n int) (name, text string) { return fmt.Sprintf("%04d", n), fmt.Sprintf("%-100d", n) }

func yardParts() []holdfast.Part {
	return []holdfast.Part{
		build.Handle(buildShed), tour.Handle(tourShed),
		quay.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1}}),
		berth.InQueue(quay, func(key string) holdfast.Ticket { return holdfast.Ticket{Key: key} }),
		berth.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) { return castOff.Receive(ctx).Await(ctx) }).Retain(ages),
		sweep.Handle(func(_ *holdfast.WorkflowContext, in string) (string, error) { return in, nil }),
		sales.Handle(func(_ *holdfast.WorkflowContext, s sale) (int64, error) { return s.Cents, nil }).Retain(ages),
	}
}

func buildShed(ctx *holdfast.UpdateContext[shed], _ holdfast.Void) (holdfast.Void, error) {
	for n := range shedPlanks {
		name, text := plank(n)
		ctx.State.Planks.Put(name, text)
		if ctx.State.Sawn.Append(text); n < shedNails {
			ctx.State.Nails.Put(name, text)
		}
	}
	return holdfast.None, nil
}

// tourShed counts the entries and items that are as buildShed has made them, and all.
func tourShed(ctx *holdfast.UpdateContext[shed], _ holdfast.Void) (string, error) {
	s, right := &ctx.State, 0
	for n, item := range slices.Collect(s.Sawn.All()) {
		name, text := plank(n)
		board, _ := s.Planks.Get(name)
		nail, _ := s.Nails.Get(name)
		right += strings.Count(item+board+nail, text)
	}
	return fmt.Sprint(right, s.Sawn.Len()+s.Planks.Len()+s.Nails.Len()), nil
}

func (d depot) fillYard() {
	d.t.Helper()
	d.do("POST entities/shed/KEY/build", "", "")
	for n := range hatchCrates {
		d.do("POST entities/hatch/KEY-many/slide/send", crateText(fmt.Sprint(n)), "")
	}
	d.do("POST workflows/berth/KEY-first", `"KEY"`, "")
	d.do("POST workflows/berth/KEY-second", `"KEY"`, "")
	d.do("PATCH queues/quay/keys/KEY", `{"weight":3}`, "")
	d.do("PUT schedules/sweep/KEY", `{"cron":"@yearly","zone":"Asia/Tokyo","input":"KEY"}`, "")
	d.takeSales()
	d.deliver(d.text("KEY-old"), "old", 0, http.StatusNoContent)
	d.await("workflows/sale/KEY-old", `"completed"`)
}

// finishYard checks the data of fillYard, and continues it.
func (d depot) finishYard() {
	d.t.Helper()
	const all = 2*shedPlanks + shedNails
	if got, want := d.do("POST entities/shed/KEY/tour", "", ""), fmt.Sprintf(`"%d %[1]d"`, all); got != want {
		d.t.Errorf("right and all entries of the shed: got %s, want %s", got, want)
	}
	var names []string
	for n := range hatchCrates {
		names = append(names, fmt.Sprint(n))
	}
	d.do("POST entities/hatch/KEY-many/lift/send", "", "KEY-lift")
	d.await("entities/hatch/KEY-many", `["`+strings.Join(names, `","`)+`"]`)
	d.await("queues/quay/keys/KEY", `"weight":3`, `"running":1`, `"waiting":1`)
	for _, run := range []string{"first", "second"} {
		d.do("POST workflows/berth/KEY-"+run+"/signals/cast-off", `"gone"`, "KEY-"+run)
		d.await("workflows/berth/KEY-"+run, `"completed"`, `"gone"`)
	}
	d.await("schedules/sweep/KEY", `"zone":"Asia/Tokyo"`, `"input":"KEY"`)
	d.deliver(d.text("KEY-new"), "old", 0, http.StatusNoContent)
	d.await("workflows/sale/KEY-old", `"completed"`)
	d.await("workflows/sale/KEY-new", `"completed"`)
}
