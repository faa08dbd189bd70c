package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// parcel is an input that a step does not keep as it was sent, if it is large: its outline lacks the affinity.
type parcel struct {
	Note  string
	Reply holdfast.Address[int]
}

// Goal: an erasure finds each child of a Go workflow, with any input and any sort of start.
func TestErasureTakesEachChildOfAGoWorkflow(t *testing.T) {
	add := holdfast.NewObjectHandler[parcel, holdfast.Void]("Cart", "add")
	packs := holdfast.NewWorkflow[parcel, holdfast.Void]("pack")
	for name, send := range map[string]func(*holdfast.WorkflowContext, parcel){
		"plain":    func(ctx *holdfast.WorkflowContext, p parcel) { add.Send(ctx, "ada", p) },
		"delayed":  func(ctx *holdfast.WorkflowContext, p parcel) { add.Send(ctx, "ada", p, holdfast.After(time.Minute)) },
		"waiting":  func(ctx *holdfast.WorkflowContext, p parcel) { add.Send(ctx, "ada", p, holdfast.After(time.Hour)) },
		"keyed":    func(ctx *holdfast.WorkflowContext, p parcel) { add.Send(ctx, "ada", p, holdfast.IdempotencyKey("k")) },
		"workflow": func(ctx *holdfast.WorkflowContext, p parcel) { packs.Send(ctx, "p", p) },
	} {
		fills := holdfast.NewWorkflow[int, holdfast.Void]("fill")
		app := holdfast.NewApp("shop",
			packs.Handle(func(*holdfast.WorkflowContext, parcel) (holdfast.Void, error) { return holdfast.None, nil }),
			fills.Handle(func(ctx *holdfast.WorkflowContext, size int) (holdfast.Void, error) {
				reply := holdfast.Address[int]{Kind: "inbox", Key: "ada", Handler: "put", Affinity: "user"}
				send(ctx, parcel{Note: strings.Repeat("x", size), Reply: reply})
				return holdfast.None, nil
			}))
		for _, size := range []string{"1", "20000"} {
			t.Run(name+" "+size, func(t *testing.T) {
				inSite(t, app, func(s *site) {
					s.want("POST /v1/workflows/fill/f "+size, "^20")
					time.Sleep(2 * time.Minute)
					s.want("POST /v1/erase/fill/f?children=true", `^200 .*"children":1}`)
					begun := len(s.shop.seen())
					time.Sleep(2 * time.Hour)
					if got := len(s.shop.seen()); got != begun {
						t.Errorf("got %d invocations, want the %d before the erasure", got, begun)
					}
				})
			})
		}
	}
}
