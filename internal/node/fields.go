package node

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// readingRows is a program as executors call it. A turn with partial fields also reads the entries that it replaces,
// so that the requests of its partition need not wait for loads.
type readingRows struct{ program.Program }

// Turn implements program.Program.
func (p readingRows) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if !field.ReadsRows(t.State.Fields) {
		return p.Program.Turn(ctx, t)
	}
	o, err := p.turn(ctx, t)
	if err != nil {
		return &msg.Outcome{Run: t.Run, Fault: err.Error(), Passing: true}
	}
	return o
}

func (p readingRows) turn(ctx context.Context, t *msg.Turn) (o *msg.Outcome, err error) {
	defer rows.Catch(&err)
	o = p.Program.Turn(ctx, t)
	field.ReadReplaced(t.State.Fields, o.Changes)
	return o, nil
}
