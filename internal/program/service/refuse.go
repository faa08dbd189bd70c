package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
)

// refuse is program.Description.Refuse.
func (p *Program) refuse(r *msg.Request) *msg.Error {
	if err := p.refuseInvalid(r); err != nil {
		return err
	}
	return p.refuseLoss(r)
}

// refuseInvalid returns the final error of a request, or nil.
func (p *Program) refuseInvalid(r *msg.Request) *msg.Error {
	if err := p.description.Carried.Check(r.Headers); err != nil {
		return err
	}
	if isFeed(r.Target.Kind) && (r.Handler == feed.HandlerAppend || r.Handler == feed.HandlerWrite) && p.feedInput(r.Target.Kind) != nil {
		return p.refuseEntry(r)
	}
	exact := r.Exact || p.exact
	if p.routed {
		if p.courier.Serves(r.Target.Kind) && (r.Operation.RunsHandler() || r.Operation == msg.OperationRestart) {
			return msg.ClosedKind(r.Target.Kind)
		}
		exact = exact || p.app.ownerOf(r.Target.Kind).Exact
	}
	answered := (r.Operation == msg.OperationCall || r.Operation == msg.OperationPeek) && r.Mode != msg.ModeWorkflow
	if answered && !exact && !p.generic {
		return nil // the handler refuses an input that it cannot decode, and nothing is stored
	}
	in := p.inputs[[2]string{r.Target.Kind, r.Handler}]
	if r.Operation == msg.OperationRaise {
		in = p.inputs[[2]string{"", r.Handler}]
	}
	if in == nil || answered && !exact && !in.MayRound(r.Payload) {
		return nil
	}
	return in.Refuse(r.Payload, exact)
}

// takesMessage is program.Description.TakesMessage.
func (p *Program) takesMessage(kind, handler string) bool {
	in := p.inputs[[2]string{kind, handler}]
	return in != nil && in.IsMessage()
}

// unknown is program.Description.Unknown. Of the entries of a Map or List it looks at
// the first.
func (p *Program) unknown(of msg.Ref, s *msg.Snapshot, yield func(what program.Unknown, name string)) {
	if of.Kind == program.ScheduleKind && p.schedules[of.Key] == nil {
		p.unknownSchedule(of.Key, s, yield)
	}
	if isFeed(of.Kind) && p.feedInput(of.Kind) == nil {
		yield(program.UnknownFeed, of.Kind[len(feed.KindPrefix):])
	}
	k := p.kinds.Get(of.Kind)
	if k == nil || k.declaration.plan == nil || int(s.StateVersion) != k.version() {
		return // Migrate reads older states
	}
	d, root := k.declaration, s.Root.Body
	if d.Form == msg.FormMachine {
		opened, _ := openMachine(root) // a root that cannot be read is a fault of the next turn
		for _, state := range opened.Stack {
			if !d.hasState(state) {
				yield(program.UnknownState, state)
			}
		}
		root = opened.Data
	}
	if !d.members.Knows(root) {
		d.members.Unknown(root, func(path string, _ []string) { yield(program.UnknownField, path) })
	}
	for _, f := range d.plan.Fields {
		form := d.members.Entries(f.Name)
		if form == nil || s.Fields == nil {
			continue
		}
		entry := entries.First(k.reader.state.declaredFields(s), f.Name)
		if k.options != nil && k.options.MigrateEntry != nil && entries.VersionOf(entry) < k.version() {
			continue // MigrateEntry reads older entries
		}
		form.Unknown(entry, func(path string, _ []string) { yield(program.UnknownField, f.Name+"."+path) })
	}
}

// hasState reports whether a machine declares a state, or an alias of that name.
func (k *Kind) hasState(name string) bool {
	return slices.ContainsFunc(k.states, func(s *State) bool { return s.Name == name || slices.Contains(s.Aliases, name) })
}
