package engine

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestEndedRunIsOneCompressedRow(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.config.Rows.RowBytes = 1 << 10
	r.withRoom().restart(nil)
	r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome { return &msg.Outcome{Run: t.Run, Ended: true} }
	input := strings.Repeat("order ", 1000)
	r.call(msg.Request{Target: flowRef("a"), Handler: msg.HandlerRun, Payload: body(input)})
	r.saveAll()
	row, _, _ := d.Get(rows.Keys(0).Of(rows.TableInstance, flowRef("a")))
	wantText(t, "one row, which is small", "true true", d.count(rows.TableEntry) == 0, len(row) < len(input)/4)
	r.restart(nil)
	if got, _ := r.instance(flowRef("a")).startInput(); string(got.Body) != input {
		t.Errorf("the input has %d bytes after a load, want it whole", len(got.Body))
	}
	r.sameAfterReplay()
}
