package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestEndedRunIsOneCompressedRowOnlyInTheNewFormat(t *testing.T) {
	for _, raised := range []bool{false, true} {
		r, d := newRowsRig(t, Limits{})
		r.config.Rows.RowBytes = 1 << 10
		r.config.Facts.HasRules = func() bool { return raised }
		r.withRoom().restart(nil)
		r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome { return &msg.Outcome{Run: t.Run, Ended: true} }
		input := strings.Repeat("order ", 1000)
		r.call(msg.Request{Target: flowRef("a"), Handler: msg.HandlerRun, Payload: body(input)})
		r.saveAll()
		row, _, _ := d.Get(rows.Keys(0).Of(rows.TableInstance, flowRef("a")))
		wantText(t, "one row, which is small", fmt.Sprint(raised, true), d.count(rows.TableEntry) == 0, len(row) < len(input)/4)
		r.restart(nil)
		if got, _ := r.instance(flowRef("a")).startInput(); string(got.Body) != input {
			t.Errorf("raised %v: the input has %d bytes after a load, want it whole", raised, len(got.Body))
		}
		r.sameAfterReplay()
	}
}
