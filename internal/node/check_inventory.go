package node

import (
	"context"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// Inventory reads the data of a host, and calls each with the pages of each partition. It runs no code of
// the program and writes nothing. The caller closes the host.
func Inventory(ctx context.Context, c Config, each func(inventory.Read) error) (err error) {
	g := newGroup(c.withDefaults())
	defer g.closeStore()
	defer rows.Catch(&err)

	_, last, err := c.Host.Log().Acquire(ctx)
	if err != nil {
		return fmt.Errorf("acquire the log: %w", err)
	}
	recovered, err := g.recover(ctx, 0, &last)
	if err != nil {
		return err
	}

	log := msg.NewFieldLog(recovered[0].Engine.Tables().Rules.Values())
	for _, r := range recovered {
		r.Engine.SetFieldLog(log)
		read := func(from inventory.Cursor) (_ *inventory.Page, err error) {
			defer rows.Catch(&err) // here, because a program recovers from panics
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			return r.Engine.Inventory(from)()
		}
		if err := each(read); err != nil {
			return err
		}
	}
	return nil
}
