package recovery

import (
	"cmp"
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

// CheckProgram is CheckApp and CheckKinds. The new rules also record the name and the fields of an application, and
// a new restore. The partitions get the field log with them, and the gaps of their log group.
func CheckProgram(group []partition.Recovered, d program.Description, now msg.Time) (NewKinds, error) {
	log := msg.NewFieldLog(group[0].Engine.Tables().Rules.Values())
	if err := CheckApp(log, d); err != nil {
		return NewKinds{}, err
	}
	kinds, err := CheckKinds(group, d.Kinds)
	if err != nil {
		return kinds, err
	}

	isRestored := d.Restored > log.RestoredAt()
	partition.ShareGaps(group, isRestored, now)

	if d.Fields != nil {
		for _, p := range group {
			now = max(now, p.Engine.Tables().Time+1) // the clock may have gone back
		}
		name := msg.SlotFields{Slot: msg.OwnerSlot, Paths: ownersWith(log, d)}
		rules, leftOut := log.Deploy(append([]msg.SlotFields{name, log.RenamesMark()}, d.Fields()...), now)
		kinds.Rules = append(kinds.Rules, rules...)
		kinds.LeftOut = leftOut
	}
	if isRestored {
		kinds.Rules = append(kinds.Rules, msg.RestoreRule(d.Restored))
	}

	log = msg.NewFieldLog(slices.Concat(log.Rules(), kinds.Rules))
	kinds.FieldLogFull = log.IsFull()
	kinds.RestoredAt = log.RestoredAt()
	for _, p := range group {
		p.Engine.SetFieldLog(log)
	}
	return kinds, nil
}

// CheckApp returns ErrOtherApp if an application is none of the owners of the data. Data of an earlier release has
// no owners: it is refused if both have kinds, and share none.
func CheckApp(log *msg.FieldLog, d program.Description) error {
	owners := log.At(msg.OwnerSlot, msg.AnyTime)
	if d.Fields == nil || slices.Contains(owners, d.App) || slices.Contains(owners, d.RenamedFrom) {
		return nil
	}
	if len(owners) > 0 {
		return fmt.Errorf("%w: %w: %q, not %q; use other data (--data) or, if the application was renamed, add --renamed-from %[3]s",
			host.ErrIncompatible, ErrOtherApp, owners[0], d.App)
	}
	missing, shared := compareKinds(log, d)
	if missing == "" || shared || d.RenamedFrom != "" || !slices.ContainsFunc(d.Kinds, func(k msg.Kind) bool { return !strings.HasPrefix(k.Name, `\`) }) {
		return nil
	}
	return fmt.Errorf("%w: %w: %q has none of its kinds, such as %s; use other data (--data) or, if it is the right data, add --renamed-from %[3]s",
		host.ErrIncompatible, ErrOtherApp, d.App, missing)
}

// ownersWith returns the owners of the data once an application has opened it, sorted. One that lacks a kind of data
// without owners may be the wrong one, and must not lock the right one out.
func ownersWith(log *msg.FieldLog, d program.Description) []string {
	if missing, _ := compareKinds(log, d); missing != "" && !log.Has(msg.OwnerSlot) && d.RenamedFrom == "" {
		return nil
	}
	owners := append(log.At(msg.OwnerSlot, msg.AnyTime), d.App, cmp.Or(d.RenamedFrom, d.App))
	slices.Sort(owners)
	return slices.Compact(owners)
}

// compareKinds returns a kind of the data that an application lacks, if any, and whether it has one of them.
func compareKinds(log *msg.FieldLog, d program.Description) (missing string, shared bool) {
	for _, rule := range log.Rules() {
		switch {
		case strings.HasPrefix(rule.Kind, `\`):
		case slices.ContainsFunc(d.Kinds, func(k msg.Kind) bool { return k.Name == rule.Kind }):
			shared = true
		default:
			missing = rule.Kind
		}
	}
	return missing, shared
}
