package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// ErrOtherApp reports data of an application with another name.
var ErrOtherApp = errors.New("the data belongs to another application")

// Slots of the field log that have names of applications in place of fields.
const (
	slotOwners msg.Slot = "app"
	slotGuests msg.Slot = "guest" // they have found data without an owner, and none of their kinds in it
)

// CheckProgram is CheckApp and CheckKinds. The new rules also record the name and the fields of an application, and
// the partitions get the field log with them.
func CheckProgram(group []partition.Recovered, d program.Description, now msg.Time) (NewKinds, error) {
	log := msg.NewFieldLog(group[0].Engine.Tables().Rules.Values())
	if err := CheckApp(log, d); err != nil {
		return NewKinds{}, err
	}
	kinds, err := CheckKinds(group, d.Kinds)
	if err != nil {
		return kinds, err
	}
	if d.Fields != nil {
		for _, p := range group {
			now = max(now, p.Engine.Tables().Time+1) // the clock may have gone back
		}
		name := msg.SlotFields{Slot: slotOfApp(log, d), Paths: []string{d.App}}
		kinds.Rules = append(kinds.Rules, log.Changes(append([]msg.SlotFields{name}, d.Fields()...), now)...)
	}
	log = msg.NewFieldLog(slices.Concat(log.Rules(), kinds.Rules))
	for _, p := range group {
		p.Engine.SetFieldLog(log)
	}
	return kinds, nil
}

// CheckApp returns ErrOtherApp if the data has had owners, and an application is none of them.
func CheckApp(log *msg.FieldLog, d program.Description) error {
	owners := log.At(slotOwners, msg.AnyTime)
	if d.Fields == nil || len(owners) == 0 || slices.Contains(owners, d.App) || slices.Contains(owners, d.RenamedFrom) {
		return nil
	}
	return fmt.Errorf("%w: %w: %q, not %q; use other data (--data) or, if the application was renamed, add --renamed-from %[3]s",
		host.ErrIncompatible, ErrOtherApp, owners[0], d.App)
}

// slotOfApp returns the slot for the name of an application. A wrong program that is started on the data of an
// earlier release must not lock the right one out.
func slotOfApp(log *msg.FieldLog, d program.Description) msg.Slot {
	used, shared := false, false
	for _, rule := range log.Rules() {
		if !strings.HasPrefix(rule.Kind, `\`) {
			used, shared = true, shared || slices.ContainsFunc(d.Kinds, func(k msg.Kind) bool { return k.Name == rule.Kind })
		}
	}
	if !log.Has(slotOwners) && (used && !shared || slices.Contains(log.At(slotGuests, msg.AnyTime), d.App)) {
		return slotGuests
	}
	return slotOwners
}
