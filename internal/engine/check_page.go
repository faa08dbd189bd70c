package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// This file decides which rows a page of the inventory needs from the store.

// inventoryPage returns the rows that an OperationInventory will list, or nil.
func (q request) inventoryPage() *rows.Page {
	var from inventory.Cursor
	if codec.Decode("Cursor", q.Payload.Body, &from) != nil {
		return nil
	}
	if c := q.p.cache; c.page != nil { // the command has its page, or waits behind the one that has
		return c.page
	}
	return q.p.cache.inventoryPage(from)
}

// inventoryPage returns the rows for a cursor, which are not loaded yet, or nil if it needs none.
func (c *cache) inventoryPage(from inventory.Cursor) *rows.Page {
	if from.Part >= inventory.PartState && from.Part <= inventory.PartReminder {
		if x := c.selectUnfinished(from); x != nil {
			g := c.newPage(from.Ref, c.PageRows, x.skips)
			g.Chooser = x
			return g
		}
	}

	switch {
	case c.whole, from.Part < inventory.PartState, from.Part == inventory.PartRecent && c.hasRunIndex():
		return nil
	case from.Part == inventory.PartField:
		return c.newPage(from.Ref, 1, isUnlisted)
	case from.Part == inventory.PartRecent:
		return c.newPage(from.Ref, c.PageRows, c.bound.isHiddenOrEntity)
	case from.Part == inventory.PartJournal:
		return &rows.Page{Chooser: &wantedRuns{from.Runs, c.keys}, RowsMax: c.PageRows}
	}
	return c.newPage(from.Ref, c.PageRows, isUnlisted)
}

// loadedInventoryPage is inventoryPage with its rows. Unless they were loaded for the command, the loop waits for
// the store. The cache may be nil.
func (c *cache) loadedInventoryPage(from inventory.Cursor) *rows.Page {
	if c == nil {
		return nil
	}
	if c.executing && c.page != nil {
		return c.page
	}

	g := c.inventoryPage(from)
	if g != nil {
		g.InMemory = c.large
		c.read("", g.Read)
	}
	return g
}
