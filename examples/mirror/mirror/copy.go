package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

const (
	// PartsMax limits the parts of a table, and so the steps of one run.
	PartsMax = 1000
	// Width limits the parts that a run copies at once, and so its connections to the databases.
	Width = 8
)

// Backlog has the parts that are not copied yet.
type Backlog struct {
	Parts []Part
	Try   int
}

// Backfill calls Copy until no part is left. Copy returns the parts that have failed, and CopyPart a count of rows.
var (
	Backfill = holdfast.NewLoop[Backlog]("backfill")
	Copy     = holdfast.NewWorkflow[[]Part, []Part]("copy")
	CopyPart = holdfast.NewActivity[Part, int]("copy-part")
)

func split(slot Slot) []Part {
	parts := make([]Part, min(slot.Keys, PartsMax))
	for i := range parts {
		parts[i] = Part{Table: slot.Table, From: i * slot.Keys / len(parts), To: (i + 1) * slot.Keys / len(parts)}
	}
	return parts
}

// backfill tries until it is cancelled, because giving up would drop the slot and waste the parts that are copied.
// Each try is a child with its own ID, whose history outlives the pass.
func backfill(ctx *holdfast.WorkflowContext, b *Backlog) (done bool, err error) {
	b.Try++
	id := fmt.Sprintf("%s-%d", ctx.ID(), b.Try)
	if failed, err := Copy.Call(ctx, id, b.Parts); err == nil {
		b.Parts = failed
	}
	if len(b.Parts) == 0 {
		return true, nil
	}
	ctx.Log().Warn("parts are left", "count", len(b.Parts), "copy", id)
	return false, ctx.Sleep(time.Minute)
}

func copyParts(ctx *holdfast.WorkflowContext, parts []Part) (failed []Part, err error) {
	running := 0
	for _, part := range parts {
		if _, err := holdfast.When(ctx, func() bool { return running < Width }).Await(ctx); err != nil {
			return nil, err
		}
		running++
		holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
			defer func() { running-- }()
			label := fmt.Sprintf("%s %d to %d", part.Table, part.From, part.To-1)
			if _, err := CopyPart.Call(ctx.WithLabel(label), part); err != nil {
				failed = append(failed, part)
			}
			return holdfast.None, nil
		})
	}
	_, err = holdfast.When(ctx, func() bool { return running == 0 }).Await(ctx)
	return failed, err
}

func (a activities) copyPart(ctx context.Context, part Part) (int, error) {
	rows, err := a.db.Read(ctx, part)
	if err != nil {
		return 0, err
	}
	return len(rows), a.db.Write(ctx, part.Table, rows)
}
