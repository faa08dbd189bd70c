//go:build integration

package scenarios

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTailCallCarriesTheLockOnlyInTheNewFormat(t *testing.T) {
	for _, facts := range []bool{false, true} {
		d := newDepository(map[string]chore{"pay": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Tail(ctx, "a", relay{Amount: 5})
		}})
		p := newPlant(t, 0, d.parts...)
		p.marked, p.holding = !facts, "add"
		p.request(d.errandOf(msg.OperationSubmit, "p", locking("pay", "a")))
		p.runUntil(func() bool { return len(p.held) > 0 })
		w := p.request(ask(msg.OperationDescribe, d.run.Ref("p"), "", "")).Workflow
		if holds := len(w.Locks) > 0; holds != facts {
			t.Errorf("format 6 is %t: got the locks %v during the tail call", facts, w.Locks)
		}
	}
}
