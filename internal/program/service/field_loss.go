package service

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file decides which fields of a stored value are lost: the value has them, they are not zero, the type had them when the
// value was accepted or has renamed them before, and the program neither reads nor drops them
// (docs/design/changing-types.md#the-field-log). It also finds the fields that are newer than a step.

// slot is the type of a msg.Slot in this program.
type slot struct {
	name  msg.Slot
	shape *shape.Shape
	drops []string
	probe func() *shape.Probe
	paths func() []string // sorted

	dropper string // the function that gives up a field, unless that is holdfast.Drops
	isAlias bool   // only a msg.Rename that is strict counts
}

// schemaMark begins a path that stands for the whole type. It changes with the types of the fields.
const schemaMark = `\`

func newSlot(name msg.Slot, of *shape.Shape, drops []string) *slot {
	s := &slot{name: name, shape: of, drops: drops, probe: sync.OnceValue(func() *shape.Probe { return shape.NewProbe(of) })}
	s.paths = sync.OnceValue(func() []string { return recordedPaths(of) })
	return s
}

// pathsKey has all that decides the paths of a shape.
type pathsKey struct {
	value                reflect.Type
	void, codec, message bool
}

// knownPaths has the result of recordedPaths by pathsKey. Many slots have the same type, and a simulation makes many programs.
var knownPaths sync.Map

// recordedPaths returns the sorted paths with which the field log describes a type. The caller must not change them.
func recordedPaths(of *shape.Shape) []string {
	key := pathsKey{value: of.Value, void: of.Void, codec: of.Codec != nil, message: of.IsMessage()}
	if known, ok := knownPaths.Load(key); ok {
		return known.([]string)
	}

	probe := shape.NewProbe(of)
	schema := of.FrozenHash(string(probe.Widths()))
	paths := append(probe.Paths(), fmt.Sprintf("%s%x", schemaMark, schema[:4]))
	slices.Sort(paths)
	paths = slices.Clip(slices.Compact(paths))

	knownPaths.Store(key, paths)
	return paths
}

// addSlots adds the slots of all declarations that the program serves.
func (p *Program) addSlots(a *App) {
	p.slots = map[msg.Slot]*slot{}
	p.receivers = map[[2]string]receiver{}
	add := func(name msg.Slot, of *shape.Shape, drops []string) { p.slots[name] = newSlot(name, of, drops) }

	for kind, k := range p.kinds.All() {
		d := k.declaration
		if d.Codec != nil && d.state != nil { // JSON names its fields itself
			add(msg.StateSlot(kind), new(shape.New(d.state, d.Codec, false, d.fieldOf.Element)), d.Drops)
		}
		for _, h := range d.declared() {
			for _, name := range append([]string{h.Name}, h.Aliases...) {
				add(msg.InputSlot(kind, name), &h.Input, h.Drops)
				add(msg.OutputSlot(kind, name), &h.Output, h.Drops)
			}
			p.addReceiver(k, h)
		}
	}

	for name, b := range p.activities {
		add(msg.InputSlot(msg.ActivityKind, name), &b.Activity.Input, b.Activity.Drops)
		add(msg.OutputSlot(msg.ActivityKind, name), &b.Activity.Output, b.Activity.Drops)
	}

	for _, f := range a.feeds {
		name := msg.InputSlot(msg.FeedKindPrefix+f.Name, msg.FeedAppendHandler)
		add(name, f.Value, f.Drops)
		p.slots[name].dropper = "Feed.Drops"
		if f.Stream {
			p.slots[name].dropper = "Stream.Drops"
		}
	}

	for _, b := range a.events {
		add(msg.InputSlot("", b.Event.Name), &b.Event.Shape, b.Event.Drops)
		p.receivers[[2]string{"", b.Event.Name}] = receiver{p.slots[msg.InputSlot("", b.Event.Name)]}
	}
}

// slotFields is program.Description.Fields.
func (p *Program) slotFields() (list []msg.SlotFields) {
	for _, name := range slices.Sorted(maps.Keys(p.slots)) {
		list = append(list, msg.SlotFields{Slot: name, Paths: p.slots[name].paths()})
	}
	for _, k := range p.kinds.All() {
		if k.reader == nil || k.declaration.Codec != nil {
			continue
		}
		codec := k.reader.state
		list = append(list, msg.SlotFields{Slot: codec.slotName, Paths: codec.slot().paths()}, msg.SlotFields{Slot: codec.layout, Paths: codec.layoutPaths()})
	}
	slices.SortFunc(list, func(a, b msg.SlotFields) int { return cmp.Compare(a.Slot, b.Slot) })
	return list
}

// isDropped reports whether a path is one of drops, or below one. As in JSON, case does not count.
func isDropped(drops []string, path string) bool {
	return slices.ContainsFunc(drops, func(dropped string) bool { return hasPrefixFold(path+".", dropped+".") })
}

func hasPrefixFold(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

// former returns the fields that the type had at a time, and neither has nor drops.
func (s *slot) former(log *msg.FieldLog, at msg.Time) []string {
	return slices.DeleteFunc(msg.PathsWithout(log.At(s.name, at), s.paths()), func(path string) bool {
		return strings.HasPrefix(path, schemaMark) || isDropped(s.drops, path)
	})
}

func (s *slot) hasLostFields(log *msg.FieldLog) bool {
	return log.MayHaveChanged(s.name) && len(s.former(log, msg.AnyTime)) > 0
}

// drops reports whether the declaration of a value, or the workflow that has it, drops a field.
func (p *Program) drops(s *slot, of msg.Ref, path string) bool {
	k := p.kinds.Get(of.Kind)
	return isDropped(s.drops, path) || (k != nil && k.workflow() != nil && isDropped(k.declaration.Drops, path))
}

// fieldLoss is a field of a value that an earlier type had, and that the program does not read.
type fieldLoss struct {
	path     string
	recorded string // of an unread member: its path in the field log, which may differ in case or end with a wildcard
	renamed  bool   // see slot.isRenamed
	doubt    bool   // the type may not have had it when the value was accepted
}

// losses returns the losses in the reading of a value that was accepted at a time.
func (s *slot) losses(r shape.Reading, log *msg.FieldLog, at msg.Time) (list []fieldLoss) {
	then, ever := s.former(log, at), s.former(log, msg.AnyTime)
	if r.Opaque { // without a time, the value may be newer than each recorded removal
		for _, path := range then {
			list = append(list, fieldLoss{path, "", s.isRenamedInCodec(log, path), at == msg.AnyTime && !slices.Contains(log.At(s.name, msg.LatestTime), path)})
		}
	}
	for _, e := range r.Unread {
		covers := func(path string) bool {
			prefix, all := strings.CutSuffix(path, members.Wildcard)
			return strings.EqualFold(path, e.Path) || (all && hasPrefixFold(e.Path, prefix))
		}
		n := slices.IndexFunc(ever, covers)
		switch {
		case n < 0 || isDropped(s.drops, e.Path):
		case slices.ContainsFunc(then, covers):
			list = append(list, fieldLoss{path: e.Path, recorded: ever[n], renamed: s.isRenamed(log, &r, ever[n], e.Absent)})
		case strings.EqualFold(ever[n], e.Path) && log.AddedAt(s.name, ever[n]) <= at: // its sender had an earlier type
			is := s.isRenamed(log, &r, ever[n], e.Absent)
			list = append(list, fieldLoss{path: e.Path, recorded: ever[n], renamed: is, doubt: !is})
		}
	}
	return list
}

// lostShownMax bounds the fields that the reason of a parked run names.
const lostShownMax = 10

// inputCheck returns workflow.Definition.CheckInput. It reads the input only if the type has lost a field.
func (p *Program) inputCheck(kind string) func(*msg.Turn, msg.Payload, string, bool) error {
	name := msg.InputSlot(kind, msg.HandlerRun)
	return func(t *msg.Turn, input msg.Payload, missing string, underWay bool) error {
		if missing == "" && !p.slots[name].hasLostFields(t.FieldLog) {
			return p.checkJournal(t)
		}

		s := p.slots[name]
		reading, err := s.probe().Read(input)
		if program.IsOutage(err) { // the run itself reports other errors
			return err
		}

		var lost []string
		for _, l := range s.losses(reading, t.FieldLog, t.Workflow.InputTime()) {
			// The rollback of an added field stops no run that is under way.
			if !l.doubt && (l.renamed || !underWay) {
				lost = append(lost, l.path)
			}
		}
		for _, e := range reading.Unread {
			passedOn := missing != "" && strings.EqualFold(lastName(e.Path), lastName(missing)) // so its type had it
			if passedOn && !isDropped(s.drops, e.Path) && !slices.Contains(lost, e.Path) {
				lost = append(lost, e.Path)
			}
		}

		if len(lost) == 0 {
			return p.checkJournal(t)
		}
		lost = lost[:min(len(lost), lostShownMax)]
		return fmt.Errorf("the input of workflow %v has lost a field: %s", t.Message.Target, s.explain(lost...))
	}
}

func lastName(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// explain describes lost fields, with the remedies.
func (s *slot) explain(paths ...string) string {
	quoted := make([]string, len(paths))
	for n, path := range paths {
		quoted[n] = strconv.Quote(path)
	}
	return fmt.Sprintf("type %v does not read the stored %s; keep the field, or give it up with %s(%s)",
		s.shape.Value, strings.Join(paths, " and "), cmp.Or(s.dropper, "holdfast.Drops"), strings.Join(quoted, ", "))
}

// LooksRenamed returns an error if a stored input of a workflow has a member that its type does not read, while the type has a
// field that the input lacks. A protobuf message gives no such evidence, because it lacks each field that is not set.
func (h *Handler) LooksRenamed(input msg.Payload) error {
	if h.Input.IsMessage() {
		return nil
	}
	reading, _ := shape.NewProbe(&h.Input).Read(input) // an input that does not decode has no unread members
	for _, unread := range reading.Unread {
		if len(unread.Absent) > 0 && !isDropped(h.Drops, unread.Path) && !isDropped(h.Kind.Drops, unread.Path) {
			return fmt.Errorf("field %s looks renamed to %s", unread.Path, unread.Absent[0])
		}
	}
	return nil
}

// stepDrops returns workflow.Definition.Drops.
func (p *Program) stepDrops(k *Kind) func(workflow.Receiver, string) bool {
	return func(to workflow.Receiver, field string) bool {
		if to.Activity {
			to.Kind = msg.ActivityKind
		}
		s, path := p.slots[msg.InputSlot(to.Kind, to.Name)], strings.TrimPrefix(strings.ReplaceAll(field, "[]", ""), ".")
		return isDropped(k.Drops, path) || (s != nil && isDropped(s.drops, path))
	}
}

// Later fields. A field of a protobuf message is left out of the comparison with a step that is older than the field. A newer
// client or worker may have sent it to code that ignored it, and later code passes it on (docs/design/values.md#protobuf-messages).

// inputAsOf is workflow.Definition.InputAsOf.
func (p *Program) inputAsOf(to workflow.Receiver, input msg.Payload, log *msg.FieldLog, at msg.Time) msg.Payload {
	if to.Activity {
		to.Kind = msg.ActivityKind
	}
	if s := p.slots[msg.InputSlot(to.Kind, to.Name)]; s != nil && s.shape.IsMessage() {
		input.Body = s.shape.Without(input.Body, p.addedAfter(s, log, at))
	}
	return input
}

// addedAfter returns the fields of which the field log shows that the code of a time could not read them.
// A check may precede the deployment that records its fields.
func (p *Program) addedAfter(s *slot, log *msg.FieldLog, at msg.Time) []string {
	if c := p.checker; c != nil { // its turns have no log
		log = c.Log
	}
	undeployed := p.checker != nil && !log.IsFull()
	if !log.MayHaveChanged(s.name) && !undeployed {
		return nil
	}
	then := log.At(s.name, at)
	if members.MayBeCut(then) {
		return nil
	}
	return slices.DeleteFunc(msg.PathsWithout(s.paths(), then), func(path string) bool {
		added := log.AddedAt(s.name, path)
		isLater := undeployed || (at < added && added != msg.LatestTime)
		return !isLater || !ignores(then, path)
	})
}

// ignores reports whether a type with some paths skips a field. If it has no struct in that place, it may take any JSON.
func ignores(paths []string, field string) bool {
	isField := func(path string) bool {
		return !strings.HasPrefix(path, schemaMark) && !strings.HasSuffix(path, members.Wildcard)
	}
	hasStruct := slices.ContainsFunc(paths, func(path string) bool { return isField(path) && isBeside(path, field) })
	return isField(field) && hasStruct && !slices.ContainsFunc(paths, func(path string) bool { return shape.IsSameName(path, field) })
}
