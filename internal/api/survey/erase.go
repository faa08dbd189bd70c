package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// HeaderChildren marks the request of an action that erases runs with their children.
const HeaderChildren = ":children"

// erase erases all runs of the id of a row, also one that has replaced the selected one.
func (r *Reader) erase(ctx context.Context, row *msg.Row, shared msg.Request) *msg.Error {
	shared.Target = row.Ref
	_, err := translate.EraseTarget(ctx, r.config.Door, shared, msg.HeaderOf(shared.Headers, HeaderChildren) != "")
	return err
}

// NoteErasure makes the last counts stale, whose causes quote errors.
func (r *Reader) NoteErasure() {
	r.census.stale.Store(true)
	r.partialCensus.stale.Store(true)
}
