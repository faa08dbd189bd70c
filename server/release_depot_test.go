//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The depot is the application whose data each release stores in each format. Never change what it
// stores or asks for: add handlers instead.

const (
	ages = 90 * 365 * 24 * time.Hour
	// soon is longer than the writing of the data takes. It is over when a later version opens them.
	soon = time.Minute
)

type crate struct {
	Name  string
	Grams int64
	Tags  []string          `json:"tags,omitempty"`
	Sizes map[string]uint16 `json:"sizes"`
}

func crateOf(name string) crate {
	return crate{Name: name, Grams: 1<<53 + 1, Tags: []string{"<é>"}, Sizes: map[string]uint16{"w": 2, "h": 3}}
}

// crateText returns the JSON of crateOf, but for the escapes of HTML.
func crateText(name string) string {
	return `{"Name":"` + name + `","Grams":9007199254740993,"tags":["<é>"],"sizes":{"h":3,"w":2}}`
}

type rack struct {
	Count   int
	Parcels holdfast.Map[string, crate]
	Arrived holdfast.List[string]
}

type hatch struct{ Passed []string }

var (
	racks = holdfast.NewEntity[rack]("rack")
	stow  = holdfast.NewUpdate[crate, int](racks, "stow")
	plan  = holdfast.NewUpdate[crate, holdfast.Void](racks, "plan")

	hatches              = holdfast.NewMachine[hatch]("hatch")
	hatchShut, hatchOpen = hatches.State("shut"), hatches.State("open")
	lift                 = holdfast.NewMessage[holdfast.Void](hatches, "lift")
	slide                = holdfast.NewMessage[crate](hatches, "slide")
	shove                = holdfast.NewMessage[crate](hatches, "shove")

	ship     = holdfast.NewWorkflow[shipment, crate]("ship")
	dispatch = holdfast.NewSignal[crate](ship, "dispatch")
	audit    = holdfast.NewWorkflow[crate, int]("audit")
	wrap     = holdfast.NewActivity[crate, crate]("wrap")
	errLost  = holdfast.NewError("lost", holdfast.NotFound)
)

// shipment is the input of a run. Its id is Key-Wait.
type shipment struct {
	Key, Wait string
	Parcel    crate
}

func depotApp(more ...holdfast.Part) *holdfast.App {
	pass := func(m *holdfast.MachineContext[hatch], p crate) error {
		m.Data.Passed = append(m.Data.Passed, p.Name)
		return nil
	}
	return holdfast.NewApp("depot", append(more,
		stow.Handle(func(ctx *holdfast.UpdateContext[rack], p crate) (int, error) {
			ctx.State.Count++
			ctx.State.Parcels.Put(p.Name, p)
			ctx.State.Arrived.Append(p.Name)
			return ctx.State.Count, nil
		}),
		plan.Handle(func(ctx *holdfast.UpdateContext[rack], p crate) (holdfast.Void, error) {
			stow.Remind(ctx, "soon", holdfast.After(soon), p)
			stow.Remind(ctx, "rarely", holdfast.Every(ages), p)
			return holdfast.None, nil
		}),
		hatches.Handle(
			hatchShut.When(slide.Defer(), lift.Do(func(m *holdfast.MachineContext[hatch], _ holdfast.Void) error {
				m.Goto(hatchOpen)
				return nil
			})),
			hatchOpen.When(slide.Do(pass), shove.Do(pass))),
		wrap.Handle(func(ctx context.Context, p crate) (crate, error) {
			if p.Name == "torn" && holdfast.AttemptFrom(ctx).Number == 1 {
				return p, errors.New("out of tape")
			}
			return p, nil
		}, holdfast.Retry{First: soon, Max: soon}, holdfast.Within(ages)),
		ship.Handle(runShipment).Retain(ages).Locks(func(s shipment) []holdfast.Ref {
			if s.Wait != "signal" {
				return nil
			}
			return []holdfast.Ref{racks.Ref(s.Key + "-signal")}
		}),
		audit.Handle(func(ctx *holdfast.WorkflowContext, p crate) (int, error) { return stow.Call(ctx, "audits", p) }).
			Retain(ages).Schedule("once", holdfast.After(soon), crateOf("audit")))...)
}

// runShipment takes some steps, and then waits as its input says.
func runShipment(ctx *holdfast.WorkflowContext, s shipment) (crate, error) {
	own := s.Key + "-" + s.Wait
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := stow.Call(ctx, own, crateOf("undone"))
		return err
	})
	p := s.Parcel
	if _, err := stow.Call(ctx, own, p); err != nil {
		return p, err
	}
	if s.Wait == "signal" {
		id := crateOf(ctx.NewID())
		wrapped, remote := wrap.Call(ctx, id)
		again, local := wrap.Call(ctx, wrapped, holdfast.Local())
		if err := errors.Join(remote, local); err != nil || again.Name != id.Name {
			return p, fmt.Errorf("got %v and %w, want %v", again, err, id)
		}
	}
	switch s.Wait {
	case "signal", "paused", "nested", "cancelled":
		return dispatch.Receive(ctx).Await(ctx)
	case "timer":
		return p, ctx.Sleep(soon)
	case "promise":
		promise := holdfast.NewPromise[crate](ctx)
		if _, err := stow.Call(ctx, s.Key+"-promises", crate{Name: promise.Ref().ID}); err != nil {
			return p, err
		}
		return promise.Await(ctx)
	case "child":
		return ship.Call(ctx, s.Key+"-nested", shipment{s.Key, "nested", p})
	case "retry":
		return wrap.Call(ctx, crateOf("torn"))
	case "failed":
		return p, errLost.Withf("fell off")
	}
	return p, nil
}

// depot sends requests to a server. In their texts, KEY stands for the key.
type depot struct {
	*runningServer
	key      string
	patience time.Duration
}

// send returns the status and the answer of a request with an idempotency key, which may be empty.
func (d depot) send(route, body, idempotencyKey string) (int, string) {
	d.t.Helper()
	method, path, _ := strings.Cut(d.text(route), " ")
	request, err := http.NewRequestWithContext(d.t.Context(), method, "http://"+d.Addr()+"/v1/"+path, strings.NewReader(d.text(body)))
	if err != nil {
		d.t.Fatal(err)
	}
	if idempotencyKey != "" {
		request.Header.Set("Idempotency-Key", d.text(idempotencyKey))
	}
	if strings.Contains(body, "specversion") {
		request.Header.Set("Content-Type", "application/cloudevents+json")
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		d.t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return response.StatusCode, strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(strings.TrimSpace(string(answer)))
}

func (d depot) text(s string) string { return strings.ReplaceAll(s, "KEY", d.key) }

// do sends a request that must succeed, and returns its answer. It repeats the request while the
// server is unavailable, as after a change of the leader.
func (d depot) do(route, body, idempotencyKey string) string {
	d.t.Helper()
	for end := time.Now().Add(d.patience); ; time.Sleep(20 * time.Millisecond) {
		status, answer := d.send(route, body, idempotencyKey)
		if status < 300 {
			return answer
		} else if status != http.StatusServiceUnavailable || time.Now().After(end) {
			d.t.Fatalf("%s: got %d %s, want a success", d.text(route), status, answer)
		}
	}
}

// await reads a path until its answer has all texts.
func (d depot) await(path string, texts ...string) {
	d.t.Helper()
	end := time.Now().Add(d.patience)
	for _, text := range texts {
		for ; ; time.Sleep(20 * time.Millisecond) {
			status, answer := d.send("GET "+path, "", "")
			if status == http.StatusOK && strings.Contains(answer, d.text(text)) {
				break
			} else if time.Now().After(end) {
				d.t.Fatalf("%s: got %d %s, want %s", d.text(path), status, answer, d.text(text))
			}
		}
	}
}

func shipmentText(wait string) string {
	return `{"Key":"KEY","Wait":"` + wait + `","Parcel":` + crateText(wait) + `}`
}

func eventText(name string) string {
	return `{"specversion":"1.0","id":"` + name + `","source":"dock","type":"arrived","data":` + crateText(name) + `}`
}

// fill stores something of each sort.
func (d depot) fill() {
	d.t.Helper()
	d.do("POST entities/rack/KEY/stow", crateText("first"), "KEY-first")
	d.do("POST entities/rack/KEY/stow", crateText("second"), "")
	d.do("POST entities/rack/KEY-reminded/plan", crateText("reminded"), "")
	d.do("POST entities/rack/KEY-sent/stow/send?delay="+soon.String(), crateText("sent"), "KEY-sent")
	d.do("POST entities/hatch/KEY/slide/send", crateText("deferred"), "")
	d.do("POST entities/hatch/KEY/shove/send", crateText("dead"), "")
	d.await("dead-letters", `"key":"KEY"`)
	for _, wait := range []string{"signal", "paused", "cancelled", "timer", "promise", "child", "retry", "failed", "completed"} {
		d.do("POST workflows/ship/KEY-"+wait, shipmentText(wait), "")
	}
	d.do("POST workflows/ship/KEY-delayed?delay="+soon.String(), shipmentText("delayed"), "")
	d.await("workflows/ship/KEY-retry", "out of tape")
	d.await("entities/rack/KEY-promises", `"Count":1`)
	time.Sleep(time.Second) // until each run waits
	d.do("POST entities/rack/KEY-signal/stow/send", crateText("behind the lock"), "")
	d.do("POST workflows/ship/KEY-paused/pause", "", "")
	d.do("POST workflows/ship/KEY-paused/signals/dispatch", crateText("early"), "")
}

func (d depot) fillTopic() {
	d.t.Helper()
	d.do("PUT topics/KEY/subscriptions/stow", `{"kind":"rack","handler":"stow","key":"KEY-topic"}`, "")
	d.do("POST topics/KEY", eventText("old"), "KEY-old")
}

// finishEntities checks the entities and the machine of fill, and continues them.
func (d depot) finishEntities() {
	d.t.Helper()
	if got := d.do("POST entities/rack/KEY/stow", crateText("first"), "KEY-first"); got != "1" {
		d.t.Errorf("repeated request: got %s, want the first answer, 1", got)
	}
	d.do("POST entities/rack/KEY/stow", crateText("third"), "KEY-third")
	d.await("entities/rack/KEY", `"Count":3`, `"first":`+crateText("first"), `"second":`+crateText("second"), `["first","second","third"]`)
	d.await("entities/rack/KEY-reminded", `["reminded"]`)
	d.await("entities/rack/KEY-reminded/reminders", `"rarely"`)
	d.await("entities/rack/KEY-sent", `["sent"]`)
	d.await("dead-letters?kind=hatch&key=KEY", `"shove"`, crateText("dead"))
	d.do("POST entities/hatch/KEY/lift/send", "", "KEY-lift")
	d.await("entities/hatch/KEY", `"open"`, `["deferred"]`)
	d.do("POST bulk/dead-letters/redeliver?kind=hatch&key=KEY&until=0s", "", "")
	d.await("entities/hatch/KEY", `["deferred","dead"]`)
}

// finishRuns checks the runs of fill, and ends the open ones. No step may happen twice.
func (d depot) finishRuns() {
	d.t.Helper()
	d.await("locks", `"id":"KEY-signal"`)
	d.await("workflows/ship/KEY-paused", `"paused":true`)
	d.do("POST workflows/ship/KEY-child", shipmentText("child"), "") // the same start attaches
	for _, run := range []string{"signal", "nested"} {
		d.do("POST workflows/ship/KEY-"+run+"/signals/dispatch", crateText("late"), "KEY-"+run)
	}
	d.do("POST workflows/ship/KEY-paused/resume", "", "KEY-resume")
	d.do("POST workflows/ship/KEY-cancelled/cancel", "", "KEY-cancel")
	_, promise, _ := strings.Cut(d.do("GET entities/rack/KEY-promises", "", ""), `"Arrived":["`)
	promise, _, _ = strings.Cut(promise, `"`)
	d.do("POST promises/"+promise+"/resolve", crateText("kept"), "KEY-resolve")
	for _, run := range []struct{ wait, status, outcome, stowed string }{
		{"signal", "completed", crateText("late"), `["signal","behind the lock"]`},
		{"paused", "completed", crateText("early"), `["paused"]`},
		{"timer", "completed", crateText("timer"), `["timer"]`},
		{"promise", "completed", crateText("kept"), `["promise"]`},
		{"nested", "completed", crateText("late"), `["child"]`},
		{"child", "completed", crateText("late"), `["child"]`},
		{"retry", "completed", crateText("torn"), `["retry"]`},
		{"delayed", "completed", crateText("delayed"), `["delayed"]`},
		{"completed", "completed", crateText("completed"), `["completed"]`},
		{"failed", "failed", `"code":"lost"`, `["failed","undone"]`},
		{"cancelled", "cancelled", `"code":"cancelled"`, `["cancelled","undone"]`},
	} {
		d.await("workflows/ship/KEY-"+run.wait, `"status":"`+run.status+`"`, run.outcome)
		d.await("workflows/ship/KEY-"+run.wait+"/history", `stow`)
		d.await("entities/rack/KEY-"+run.wait, run.stowed)
	}
	d.await("entities/rack/audits", `["audit"]`)
}

func (d depot) finishTopic() {
	d.t.Helper()
	d.do("POST topics/KEY", eventText("old"), "KEY-old") // a repeat
	d.do("POST topics/KEY", eventText("new"), "KEY-new")
	d.await("topics/KEY/events?from=0", crateText("old"), crateText("new"))
	d.await("entities/rack/KEY-topic", `["old","new"]`)
}
