package mirror

import (
	"context"

	"github.com/holdfast-io/holdfast"
)

// Follow applies the changes of a table until it is stopped. Its heartbeat has the position.
var Follow = holdfast.NewActivity[Slot, holdfast.Void]("follow")

// follow reports a position only after it has written the changes before it. It also sends heartbeats while the table
// is idle, because a deployment ends the attempt at one of them.
func (a activities) follow(ctx context.Context, slot Slot) (holdfast.Void, error) {
	position, ok := holdfast.HeartbeatDetail[int64](ctx)
	if !ok {
		position = slot.Position
	}
	for {
		rows, next, err := a.db.Changes(ctx, slot.Table, position)
		if err != nil {
			return holdfast.None, err
		}
		if err := a.db.Write(ctx, slot.Table, rows); err != nil {
			return holdfast.None, err
		}
		position = next
		if err := holdfast.Heartbeat(ctx, position); err != nil {
			return holdfast.None, err
		}
	}
}
