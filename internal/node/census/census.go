// Package census finds stored data for which a program has no code, for example after a
// rename or a rollback.
//
// Invariants:
//
//  1. A census changes nothing and runs no handlers. The partitions must not run.
//  2. Every finding names its cure.
//  3. The time grows with the number of instances, not with the size of their states: a
//     census decodes at most sampleMax states of a kind in a partition.
//
// Of a hidden kind the package reports only that no program serves it; the programs that do check its data.
package census

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/courier"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// sampleMax is the largest number of states of a kind that are decoded in one partition. It
// is enough, because a rename affects nearly all states. 64,000 states of 1 kB take 0.1 s.
const sampleMax = 1000

// Finding is one name that stored data uses and the program does not have.
type Finding struct {
	What    program.Unknown `json:"what"`
	Kind    string          `json:"kind,omitempty"` // of the name; empty for kinds and activities
	Name    string          `json:"name"`
	Count   int             `json:"count"`   // instances or messages that use the name, in the sample
	Example string          `json:"example"` // one of them
	Cure    string          `json:"cure"`
}

// Stops reports whether entities, workflows or messages wait until the program has the code.
// Otherwise, the data is only kept.
func (f *Finding) Stops() bool {
	return f.What != program.UnknownField && f.What != program.UnknownSchedule && f.What != program.UnknownScheduled && f.What != program.UnknownKind
}

// String describes the finding for people.
func (f *Finding) String() string {
	name := f.Name
	if f.Kind != "" {
		name = f.Kind + "/" + name
	}
	return fmt.Sprintf("%s %s has no code, but %d instances or messages use it, such as %s: %s", f.What, name, f.Count, f.Example, f.Cure)
}

// cures describes what an operator can do about each kind of finding. %[1]q is the name.
var cures = map[program.Unknown]string{
	program.UnknownField:     "the field is kept; give the new field its stored name (by a json tag, or in its .proto file), convert it with Migrate (which gets no entries if MigrateEntry is set), or remove it with holdfast.Drops(%[1]q)",
	program.UnknownState:     "declare the new state with holdfast.Alias(%[1]q)",
	program.UnknownHandler:   "declare the new handler with holdfast.Alias(%[1]q)",
	program.UnknownKind:      "declare a kind with the name %[1]q again, or remove its entities with holdfast list and holdfast delete",
	program.UnknownWorkflow:  "bind a workflow with the name %[1]q until its last run has ended, or end its runs with holdfast bulk workflows terminate --name %[1]s --is active",
	program.UnknownFeed:      "its entries neither expire nor reach endpoints; bind it until holdfast feed delete has removed the keys in holdfast feed list %[1]s",
	program.UnknownActivity:  "bind an activity with the name %[1]q until no run needs it",
	program.UnknownSchedule:  "the schedule ends when it is next due; declare it again if it is still needed",
	program.UnknownScheduled: "its stored schedules wait; bind a workflow with the name %[1]q, or remove them with holdfast schedules delete",
}

// Cure returns what an operator can do about a name without code.
func Cure(what program.Unknown, name string) string {
	if what == program.UnknownWorkflow && name == invoke.Kind || what == program.UnknownActivity && name == invoke.Activity {
		return "start the server with --services, or end the invocations with holdfast bulk workflows terminate --name invocation --is active"
	}
	if h := msg.HiddenKindOf(name); h != nil && what == program.UnknownKind {
		return h.Enabled
	}
	isBound := what == program.UnknownKind || what == program.UnknownWorkflow || what == program.UnknownActivity
	if application := courier.ApplicationOf(name); application != "" && isBound {
		cure := fmt.Sprintf("if it belongs to Remote(%q), keep that with all its kinds until its requests and children have ended", application)
		if what == program.UnknownWorkflow {
			cure += ", because a termination fails only the parent, and the run in that application continues"
		}
		return cure + "; otherwise " + fmt.Sprintf(cures[what], name)
	}
	if !strings.Contains(cures[what], "%") {
		return cures[what]
	}
	return fmt.Sprintf(cures[what], name)
}

// Census collects findings.
type Census struct {
	description program.Description
	handlers    map[string]map[string]bool // by kind: names and aliases
	activities  map[string]bool
	found       map[place]*Finding
	uses        int
}

type place struct {
	what       program.Unknown
	kind, name string
}

// New returns an empty census for a program.
func New(d program.Description) *Census {
	c := &Census{description: d, handlers: map[string]map[string]bool{}, activities: map[string]bool{}, found: map[place]*Finding{}}
	for _, k := range d.Kinds {
		names := map[string]bool{msg.HandlerPromise: true}
		for _, h := range k.Handlers {
			names[h.Name] = true
			for _, alias := range h.Aliases {
				names[alias] = true
			}
		}
		c.handlers[k.Name] = names
	}
	for _, a := range d.Activities {
		c.activities[a.Name] = true
	}
	return c
}

// Partition checks all data in a partition.
func (c *Census) Partition(p *engine.Partition) {
	sampled := map[string]int{}
	p.Survey(func(h *engine.Held) {
		for _, name := range h.Activities {
			c.Activity(h.Ref, name)
		}
		if !c.served(h) {
			return
		}
		for _, name := range h.Handlers {
			c.Handler(h.Ref, name)
		}
		if sampled[h.Ref.Kind]++; h.Exists && sampled[h.Ref.Kind] <= sampleMax {
			state := p.State(h.Ref)
			c.State(h.Ref, &state)
		}
	})
	p.Messages(func(m *msg.Message, _ bool) {
		switch m.Kind {
		case msg.MessageCall, msg.MessageSend, msg.MessageTailCall, msg.MessageSignal:
			if c.handlers[m.Target.Kind] != nil {
				c.Handler(m.Target, m.Handler)
			}
		}
	})
}

// served reports whether the program has code for the kind of an instance, and adds a
// finding if it has none.
func (c *Census) served(h *engine.Held) bool {
	hidden := strings.HasPrefix(h.Ref.Kind, `\`)
	switch row := msg.HiddenKindOf(h.Ref.Kind); {
	case row != nil && row.Enabled != "" && h.Exists && c.handlers[h.Ref.Kind] == nil:
		c.add(program.UnknownKind, "", h.Ref.Kind, h.Ref)
		return true
	case hidden || c.handlers[h.Ref.Kind] != nil:
		return true
	case h.Running:
		c.add(program.UnknownWorkflow, "", h.Ref.Kind, h.Ref)
	case h.Exists:
		c.add(program.UnknownKind, "", h.Ref.Kind, h.Ref)
	}
	return false
}

// Activity checks the activity of a task of an instance.
func (c *Census) Activity(of msg.Ref, name string) {
	if !c.activities[name] {
		c.add(program.UnknownActivity, "", name, of)
	}
}

// Handler checks the handler of a reminder or message of an instance.
func (c *Census) Handler(of msg.Ref, name string) {
	if known := c.handlers[of.Kind]; name != "" && known != nil && !known[name] && !strings.HasPrefix(of.Kind, `\`) {
		c.add(program.UnknownHandler, of.Kind, name, of)
	}
}

// State checks the state of one entity.
func (c *Census) State(of msg.Ref, s *msg.Snapshot) {
	if c.description.Unknown == nil {
		return
	}
	c.description.Unknown(of, s, func(what program.Unknown, name string) {
		kind := of.Kind
		if what == program.UnknownSchedule || what == program.UnknownScheduled || what == program.UnknownFeed {
			kind = ""
		}
		c.add(what, kind, name, of)
	})
}

func (c *Census) add(what program.Unknown, kind, name string, of msg.Ref) {
	at := place{what, kind, name}
	if c.found[at] == nil {
		c.found[at] = &Finding{What: what, Kind: kind, Name: name, Example: of.String(), Cure: Cure(what, name)}
	}
	c.found[at].Count++
	c.uses++
}

// Merge adds the findings of another census. A finding that both have keeps its example.
func (c *Census) Merge(other *Census) {
	for at, f := range other.found {
		if c.found[at] == nil {
			c.found[at] = new(*f)
		} else {
			c.found[at].Count += f.Count
		}
	}
	c.uses += other.uses
}

// Uses returns the sum of the counts of all findings.
func (c *Census) Uses() int { return c.uses }

// Findings returns all findings, sorted by What, Kind and Name.
func (c *Census) Findings() []*Finding {
	list := make([]*Finding, 0, len(c.found))
	for _, f := range c.found {
		list = append(list, f)
	}
	sorting.Slice(list, func(a, b *Finding) int {
		return cmp.Or(strings.Compare(string(a.What), string(b.What)), strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	})
	return list
}
