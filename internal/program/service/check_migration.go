package service

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
)

// This file checks what Migrate makes of the maps and lists of a stored state, before a deployment.

// reportEmptied names the maps and lists that have stored entries, and none in the result of Migrate. It is a problem
// if nothing shows that this is meant.
func (c *Checker) reportEmptied(of msg.Ref, codec *stateCodec, stored *msg.Snapshot, r *reading, state any) {
	for _, name := range entries.Names(stored.Fields) {
		if isDropped(codec.Drops, name) || slices.Contains(r.leftovers, name) {
			continue
		}
		n := slices.IndexFunc(codec.held, func(f heldField) bool { return f.name == name })
		switch {
		case slices.Contains(r.kept, name):
			c.report(of, Flaw{Field: name, Doubt: true, Problem: fmt.Sprintf("Migrate leaves out field %s, which keeps its entries "+
				"only in states from release 0.4.0 and earlier; copy the field in Migrate, or call Clear on it there", name)})
		case n >= 0 && n < len(codec.plan.Fields) && codec.lengthOf(state, n) == 0:
			field, _ := codec.fieldOf(codec.pointerTo(state, n))
			if field.IsZero() && !r.replaces(name) {
				continue // MigrateEntry converts its entries
			}
			meant := !field.IsZero() || codec.hasMoved(stored, r.root, name, state)
			c.report(of, Flaw{Field: name, Doubt: meant, Problem: fmt.Sprintf("Migrate returns field %s empty, so the next update deletes "+
				"its stored entries; copy the field in Migrate, or call Clear on it there if that is meant", name)})
		case n < 0 && r.replaces(name) && !codec.hasMoved(stored, r.root, name, state):
			c.report(of, Flaw{Field: name, Doubt: true, Problem: fmt.Sprintf("the result of Migrate has no field %s, so the next update deletes "+
				"its stored entries; if that is meant, give it up with holdfast.Drops(%q)", name, name)})
		}
	}
}

// checkMigratedEntries returns the error with which a server of the program would refuse the entries from Migrate.
func (c *Checker) checkMigratedEntries(codec *stateCodec, state any) error {
	log := c.deployedLog()
	if log == nil || !codec.mayHaveRenames(log) {
		return nil
	}
	return codec.checkOwnEntries(state, log)
}
