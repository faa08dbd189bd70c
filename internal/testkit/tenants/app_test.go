//go:build integration

package tenants

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

type void = holdfast.Void

// job is the input of all handlers.
type job struct{ How, Key, Text string }

var (
	carts  = holdfast.NewEntity[string]("cart")
	change = holdfast.NewUpdate[job, void](carts, "do")
	look   = holdfast.NewRead[job, string](carts, "look")
	jams   = holdfast.NewEntity[int]("jam")
	push   = holdfast.NewUpdate[job, void](jams, "do")
	gates  = holdfast.NewMachine[string]("gate")
	shut   = gates.State("shut")
	ajar   = gates.State("ajar")
	knock  = holdfast.NewMessage[job](gates, "do")
	force  = holdfast.NewMessage[job](gates, "force")
	orders = holdfast.NewWorkflow[job, string]("order")
	nudge  = holdfast.NewSignal[job](orders, "do")
	label  = holdfast.NewAttribute[string](orders, "label")
	queued = holdfast.NewWorkflow[job, string]("queued")
	work   = holdfast.NewActivity[job, void]("work")
	retry  = holdfast.NewActivity[job, void]("retry")
	slow   = holdfast.NewActivity[job, void]("slow")
	paint  = holdfast.NewActivity[job, void]("paint")
	line   = holdfast.NewQueue("line")
	narrow = holdfast.NewQueue("narrow")
	inbox  = holdfast.NewFeed[string]("inbox")
	news   = holdfast.NewTopic[string]("news")
	byName = holdfast.NewView[string, string]("carts")
	merge  = holdfast.NewEvent("merge", func(j job) []holdfast.Ref {
		if j.How == "keys" {
			panic(ownSecret)
		}
		return []holdfast.Ref{carts.Ref(j.Key)}
	})

	errDeclined = holdfast.NewError("declined", holdfast.Conflict)
)

// fail fails as the job says. Without a text it has the secret of the searching tenant, which no request may contain.
func (j job) fail() error {
	text := j.Text
	if text == "" {
		text = ownSecret
	}
	switch j.How {
	case "panic":
		panic(text)
	case "plain":
		return errors.New(text)
	case "declared":
		return errDeclined.Withf("no")
	}
	return nil
}

func app() *holdfast.App {
	single := holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}
	byKey := func(j job) holdfast.Ticket { return holdfast.Ticket{Key: cmp.Or(j.Key, theirKey)} }
	fails := holdfast.NoResult(func(_ context.Context, j job) error { return j.fail() })
	return holdfast.NewApp("tenants", entities(),
		inbox.Options(holdfast.FeedOptions{}), line.Options(single), narrow.Options(single),
		work.Handle(fails, holdfast.Retry{Attempts: 1}),
		retry.Handle(fails, holdfast.Retry{First: time.Hour, Max: time.Hour}),
		paint.Handle(fails, holdfast.Pool("painters")),
		slow.Handle(holdfast.NoResult(func(ctx context.Context, _ job) error {
			<-ctx.Done()
			return ctx.Err()
		})),
		slow.InQueue(narrow, byKey),
		queued.Handle(run), queued.InQueue(line, byKey),
		orders.Handle(func(ctx *holdfast.WorkflowContext, j job) (string, error) {
			label.Set(ctx, j.Text)
			return run(ctx, j)
		}).Locks(func(j job) []holdfast.Ref {
			if j.How == "lock" {
				return []holdfast.Ref{carts.Ref(j.Key)}
			}
			return nil
		}))
}

func entities() holdfast.Parts {
	return holdfast.Parts{
		change.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[string], j job) error {
			ctx.State = j.Text
			change.Remind(ctx, "daily", holdfast.Every(24*time.Hour), j)
			return j.fail()
		})),
		look.Handle(func(ctx *holdfast.ReadContext[string], j job) (string, error) { return ctx.State, j.fail() }),
		holdfast.On(carts, merge, func(_ *holdfast.EventContext[string], j job) error { return j.fail() }),
		holdfast.Index(carts, byName, 1, func(key, state string, rows *holdfast.Rows[string, string]) {
			tenant, _, _ := strings.Cut(key, "/")
			rows.Add(tenant+"/", key, state)
		}),
		jams.Options(holdfast.EntityOptions[int]{Activate: func(*int) error { return errJammed }}),
		push.Handle(holdfast.NoResult(func(*holdfast.UpdateContext[int], job) error { return nil })),
		gates.Handle(shut.When(knock.Do(func(m *holdfast.MachineContext[string], j job) error {
			m.Data = j.Text
			return j.fail()
		})), ajar.When(force.Ignore())),
	}
}

// errJammed parks each entity of its kind.
var errJammed = errors.New(ownSecret)

// run is the function of both workflows.
func run(ctx *holdfast.WorkflowContext, j job) (_ string, err error) {
	plain := job{How: "plain", Text: j.Text}
	switch j.How {
	case "lock", "wait":
		_, err = nudge.Receive(ctx).Await(ctx)
	case "promise":
		_, err = holdfast.NewPromise[string](ctx).Await(ctx)
	case "child":
		return orders.Call(ctx, j.Key, job{How: "call", Key: j.Key, Text: j.Text})
	case "join":
		return queued.Call(ctx, j.Key, job{How: "wait"})
	case "call":
		_, err = push.Call(ctx, j.Key, j)
	case "retry":
		_, err = retry.Call(ctx, plain)
	case "slow":
		_, err = slow.Call(ctx, j)
	case "paint":
		_, err = paint.Call(ctx, j)
	case "undo":
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			_, err := work.Call(ctx, plain)
			return err
		})
		err = errDeclined.Withf("no")
	case "pass":
		_, err = orders.Call(ctx, j.Key, job{How: "undo", Text: j.Text})
		err = fmt.Errorf("the child: %w", err)
	case "quote":
		_, err = work.Call(ctx, job{How: "panic", Text: j.Text})
		err = errDeclined.Withf("pay: %v", err)
	default:
		err = j.fail()
	}
	return j.Text, err
}

// relay is a deployment whose object Relay passes its job to a cart, and does not catch the error.
type relay struct{}

const manifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Relay","ty":"VIRTUAL_OBJECT","handlers":[{"name":"do"}]}]}`

func (relay) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Method == http.MethodGet {
		w.Header().Set("Content-Type", "application/vnd.restate.endpointmanifest.v4+json")
		w.Body.WriteString(manifest)
		return w.Result(), nil
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	w.WriteHeader(http.StatusOK)
	w.Body.Write(frames.Append(nil, continuation(must(frames.Split(body)))...))
	return w.Result(), nil
}

func continuation(replay []frames.Frame) []frames.Frame {
	var m frames.Message
	var j job
	input := must(frames.Decode(frames.Frame{Type: frames.TypeOutput, Body: replay[1].Body})).Value // both have their value in field 14
	finish := func(output frames.Message) []frames.Frame {
		return []frames.Frame{{Type: frames.TypeOutput, Body: output}, {Type: frames.TypeEnd}}
	}
	last := replay[len(replay)-1]
	switch {
	case json.Unmarshal(input, &j) != nil || j.How == "refuse":
		return finish(m.Bytes(15, m.Number(1, http.StatusInternalServerError).Text(2, "sold out")))
	case len(replay) == 2:
		call := m.Text(1, "cart").Text(2, "do").Bytes(3, input).Text(5, j.Key).Number(10, 1).Number(11, 2)
		return []frames.Frame{{Type: frames.TypeCall, Body: call}, {Type: frames.TypeSuspension}}
	case last.Type != frames.TypeCall.Completion():
		return []frames.Frame{{Type: frames.TypeSuspension}}
	}
	result := must(frames.Decode(frames.Frame{Type: frames.TypeSignal, Body: last.Body[2:]})) // after its id, it has the fields of a signal
	if f := result.Failure; f != nil {
		return finish(m.Bytes(15, m.Number(1, uint64(f.Status)).Text(2, f.Message)))
	}
	return finish(m.Bytes(14, m.Text(1, string(input))))
}
