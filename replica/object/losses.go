package object

// This file reports the fields that a rollback takes out of the snapshots. It refuses nothing: a node cannot know
// whether its entries would have set such a field, or whether any other node still has the data.

import (
	"errors"
	"fmt"
	"slices"
)

// lacks returns the fields of value and command that only the other version has. Results do not shape the value.
func (t types) lacks(other types) ([]string, error) {
	values, valueErr := t.Value.Lacks("value", other.Value)
	commands, commandErr := t.Command.Lacks("command", other.Command)
	return append(values, commands...), errors.Join(valueErr, commandErr)
}

// noteLosses precedes a snapshot, which replaces the data from which a dropped field could return.
func (o *Object[V, C, R]) noteLosses() {
	for _, version := range o.types.versions {
		dropped, err := o.types.present.lacks(version)
		o.must(err)
		for _, field := range dropped {
			if !slices.Contains(o.lost, field) {
				o.lost = append(o.lost, field)
				o.report(fmt.Sprintf("this node takes a snapshot without the dropped field %s, and loses any data of it: "+
					"if other nodes keep that data, replace this member when the field returns", field))
			}
		}
	}
}

// inheritLosses reports the lost fields of a snapshot that have returned, and keeps the others for later snapshots.
func (o *Object[V, C, R]) inheritLosses(written header) {
	added, err := written.types().lacks(o.types.present)
	o.must(err)

	o.lost = nil
	for _, field := range written.Lost {
		if !slices.Contains(added, field) {
			o.lost = append(o.lost, field)
			continue
		}
		o.report(fmt.Sprintf("the field %s has returned, and this node's snapshot has lost any earlier data of it: "+
			"compare reads at all nodes, and replace this member if others have that data", field))
	}
}
