package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file makes one program of several apps, for a simulation. Each app keeps its carried headers, its Exact and its
// interceptors, and reaches the others only through its Remotes. Fake replaces some functions of a program with those of another.

// membership has the app of each kind and activity of such a program.
type membership struct {
	apps       []*App
	kinds      map[string]*App
	activities map[string]*App
}

// Beside returns a program that also has the apps of some others, and never dials. It leaves out an app if this
// program has one of its kinds, as a version from before a split does.
func (p *Program) Beside(others []*Program) (*Program, error) {
	if p.courier == nil && len(others) == 0 {
		return p, nil
	}

	first := p.app
	all := &App{Name: first.Name, At: first.At, Errors: first.Errors, versions: first.versions}
	all.members = &membership{kinds: map[string]*App{}, activities: map[string]*App{}}
	all.addMember(first)
	for _, other := range others {
		if !slices.ContainsFunc(other.app.kinds(), func(k *boundKind) bool { return all.members.kinds[k.declaration.Name] == first }) {
			all.addMember(other.app)
		}
	}

	for _, r := range all.remotes {
		for _, k := range r.Kinds {
			if all.members.kinds[k.Name] == nil {
				return nil, fmt.Errorf("%s: nothing serves %s of application %s: pass that app, or a fake of it, to holdfasttest.Remotes", r.At, k.Name, r.Name)
			}
		}
	}
	if err := all.Validate(); err != nil {
		return nil, fmt.Errorf("the apps of a simulation share their names: %w", err)
	}
	return all.Program(), nil
}

// RunsOwnCode reports whether the runs of a kind execute code of the app under test: no fake, no code of an app beside
// it, and no remote child, which only stands for a run in another application.
func (p *Program) RunsOwnCode(kind string) bool {
	k := p.kinds.Get(kind)
	return k != nil && k.fake == nil && p.app.ownerOf(kind) == p.app.callers()[0]
}

// addMember adds an app to that of a simulation.
func (a *App) addMember(member *App) {
	m := a.members
	m.apps = append(m.apps, member)
	for name := range member.kindNames() {
		m.kinds[name] = member
	}
	for _, b := range member.activities {
		m.activities[b.Activity.Name] = member
	}

	shared := *member
	shared.Exact = false
	shared.interceptors = nil
	for _, i := range member.interceptors {
		shared.interceptors = append(shared.interceptors, i.onlyFor(member.kindNames()))
	}
	if len(a.Codecs) > 0 { // The apps share one disk.
		shared.Codecs = nil
	}
	shared.AddTo(a)
}

// onlyFor returns an interceptor that lets the turns and attempts of all other kinds pass.
func (i *Interceptor) onlyFor(kinds map[string]bool) *Interceptor {
	return &Interceptor{At: i.At, Fn: func(ctx context.Context, info Info, next func(context.Context) error) error {
		if kinds[info.Target.Kind] {
			return i.Fn(ctx, info, next)
		}
		return next(ctx)
	}}
}

func (a *App) kindNames() map[string]bool {
	names := map[string]bool{}
	for _, k := range a.kinds() {
		names[k.declaration.Name] = true
	}
	return names
}

// callers returns the apps of a simulation, or else the app itself.
func (a *App) callers() []*App {
	if a.members == nil {
		return []*App{a}
	}
	return a.members.apps
}

// ownerOf returns the app whose settings apply to a kind.
func (a *App) ownerOf(kind string) *App {
	if a.members == nil || a.members.kinds[kind] == nil {
		return a
	}
	return a.members.kinds[kind]
}

// refuseStrangers returns an outcome, or its refusal if it uses code of another app as if that were in its process.
func (m *membership) refuseStrangers(t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	own := m.kinds[t.Message.Target.Kind]
	var err error
	check := func(owner *App, sort, name string) {
		if own != nil && owner != nil && owner != own {
			err = fmt.Errorf("%s %s is not bound in app %s, but in %s: see %s", sort, name, own.Name, owner.Name, msg.RemotePage)
		}
	}

	if o.Tail != nil {
		check(m.kinds[o.Tail.Target.Kind], "kind", o.Tail.Target.Kind)
	}
	for n := range o.Sends {
		check(m.kinds[o.Sends[n].Target.Kind], "kind", o.Sends[n].Target.Kind)
		for _, ref := range o.Sends[n].Refs {
			check(m.kinds[ref.Kind], "kind", ref.Kind)
		}
	}
	for n := range o.Tasks {
		if name := o.Tasks[n].Activity; own != nil && !slices.ContainsFunc(own.activities, func(b *ActivityBinding) bool { return b.Activity.Name == name }) {
			check(m.activities[name], "activity", name)
		}
	}

	if err != nil {
		return courier.Refuse(t, err)
	}
	return o
}

// Fake lets the workflows, and the activities that run within a turn, use the functions of another program, where that has
// one of the same name. Options and interceptors stay. It must precede the first turn.
func (p *Program) Fake(fakes *Program) {
	fakes.description.Carried = p.description.Carried // it runs the other attempts itself
	for name, fake := range fakes.activities {
		if own := p.activities[name]; own != nil {
			p.activities[name] = &ActivityBinding{Activity: own.Activity, At: own.At, Options: own.Options, Code: fake.Code}
		}
	}
	p.faked = map[*Workflow]*Workflow{}
	for name, fake := range fakes.kinds.All() {
		if own := p.kinds.Get(name); own != nil && fake.workflow() != nil {
			own.fake = fake.workflow().Run
			p.faked[fake.workflow()] = own.workflow()
		}
	}
}
