//go:build integration

package scenarios

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: with Alias, a new name changes nothing for stored data. Method: all names change while a run is open.

// adder is an app whose handlers have names that end with a suffix.
type adder struct {
	app  *holdfast.App
	run  holdfast.Workflow[void, string]
	next holdfast.Signal[int]
	seen holdfast.Query[void, int]
}

func newAdder(suffix, other string) (r adder) {
	r.run = holdfast.NewWorkflow[void, string]("relay")
	r.next = holdfast.NewSignal[int](r.run, "next"+suffix, holdfast.Alias("next"+other))
	r.seen = holdfast.NewQuery[void, int](r.run, "seen"+suffix, holdfast.Alias("seen"+other))
	sums := holdfast.NewEntity[int]("sum")
	add := holdfast.NewUpdate[int, int](sums, "add"+suffix, holdfast.Alias("add"+other))
	remind := holdfast.NewUpdate[holdfast.Address[int], void](sums, "remind")
	r.app = holdfast.NewApp("relays",
		add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State += n
			return ctx.State, nil
		}),
		remind.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], _ holdfast.Address[int]) error {
			add.Remind(ctx, "later", holdfast.After(time.Minute), 100)
			return nil
		})),
		r.run.Handle(func(ctx *holdfast.WorkflowContext, _ void) (string, error) {
			var got []int
			r.seen.Answer(ctx, func(void) (int, error) { return len(got), nil })
			add.Send(ctx, "k", 10, holdfast.After(time.Minute))
			remind.Send(ctx, "k", add.To("k"))
			for range 3 {
				n, err := r.next.Receive(ctx).Await(ctx)
				if err != nil {
					return "", err
				}
				sum, err := add.Call(ctx, "k", n)
				if err != nil {
					return "", err
				}
				got = append(got, sum)
				if err := ctx.Sleep(time.Hour); err != nil {
					return "", err
				}
			}
			return fmt.Sprint(got), nil
		}))
	return r
}

func TestAnAliasCoversTheSignalsAndStepsOfAJournal(t *testing.T) {
	before := newAdder("-old", "-unused")
	deployed(t, func(d *deployment) {
		d.deploy(before.app)
		_, err := before.run.Submit(d.client(), "r", void{})
		d.must(err)
		d.must(before.next.Submit(d.client(), "r", 1))
		d.must(before.next.Submit(d.client(), "r", 2))
		d.pass(time.Second)
		d.deploy(newAdder("-new", "-old").app)
		d.must(before.next.Submit(d.client(), "r", 3))
		if n, err := before.seen.Call(d.client(), "r", void{}); n != 1 || err != nil {
			t.Fatalf("the query: got %d and %v, want 1", n, err)
		}
		d.pass(4 * time.Hour)
		d.want("GET workflows/relay/r", http.StatusOK, "[1 113 116]")
	})
}

func TestAMachineIsShownInThePresentNameOfItsState(t *testing.T) {
	app := func(state string, opts ...holdfast.HandleOption) *holdfast.App {
		m := holdfast.NewMachine[int]("door")
		knock := holdfast.NewMessage[void](m, "knock").Do(func(*holdfast.MachineContext[int], void) error { return nil })
		return holdfast.NewApp("doors", m.Handle(m.State(state, opts...).When(knock)))
	}
	deployed(t, func(d *deployment) {
		d.deploy(app("shut"))
		d.does("POST entities/door/k/knock/send")
		d.deploy(app("closed", holdfast.Alias("shut")))
		d.wantShown("door/k", `{"stack":["closed"],"data":0}`)
	})
}

// A deployment without Alias writes the journal that release 0.5.0 has written with it.
func TestARunThatHasGoneOnWithoutARenamedSignalStillReplays(t *testing.T) {
	listener := func(name string, opts ...holdfast.HandleOption) holdfast.Part {
		w := holdfast.NewWorkflow[void, []int]("listener")
		listen := holdfast.NewSignal[int](w, "listen")
		signal := holdfast.NewSignal[int](w, name, opts...)
		return w.Handle(func(ctx *holdfast.WorkflowContext, _ void) ([]int, error) {
			got := make([]int, 2)
			_, err := listen.Receive(ctx).Await(ctx)
			for n := 0; n < len(got) && err == nil; n++ {
				got[n], err = signal.Receive(ctx).Await(ctx)
			}
			return got, err
		})
	}
	run := holdfast.Ref{Kind: "listener", Key: "r"}
	p := newPlant(t, 0, listener("go"))
	p.marked = true
	p.tell(msg.OperationSubmit, run, msg.HandlerRun, "")
	p.tell(msg.OperationSubmit, run, "go", "1")
	p.deploy([]holdfast.Part{listener("proceed")})
	p.tell(msg.OperationSubmit, run, "proceed", "2")
	p.tell(msg.OperationSubmit, run, "listen", "0")

	p.marked = false
	p.deploy([]holdfast.Part{listener("proceed", holdfast.Alias("go"))})
	got := p.tell(msg.OperationSubmit, run, "proceed", "3")

	if output := string(got.Workflow.Output.Body); output != "[2,3]" {
		t.Errorf("got %s, and parked as %v; want [2,3]", output, got.Parked)
	}
}
