package service

import "github.com/holdfast-io/holdfast/internal/msg"

// checkMachine finds states and messages that are bound twice, to nil, or not at all.
// It cannot find states that no transition enters: transitions are in the code of
// reactions.
func (v *validation) checkMachine(k *boundKind) {
	d := k.declaration
	var binding *MachineBinding
	for _, b := range v.app.machines {
		switch {
		case b.Kind != d:
		case binding != nil:
			v.mistake(b.At, "machine %s is bound twice, first at %s", d.Name, binding.At)
		default:
			binding = b
		}
	}
	if o := k.options; o != nil && o.Strict {
		v.mistake(o.At, "machine %s: Strict is for entities: the first message creates a machine", d.Name)
	}
	if o := k.options; o != nil && o.Create != nil {
		v.mistake(o.At, "machine %s: OnCreate is for entities; use the Entry of the first state", d.Name)
	}
	for _, h := range d.declared() {
		v.checkHandler(h)
		if h.Creates {
			v.mistake(h.At, "message %v is declared with Creates(), which is for updates of Strict entities", h)
		}
	}
	if binding == nil {
		v.mistake(d.At, "machine %s is declared but not bound; add the result of its Handle to the app", d.Name)
		return
	}
	c := machineCheck{validation: v, machine: d, bound: map[*State]string{}, verbs: map[*Handler]map[Verb]bool{}}
	for i := range binding.States {
		c.checkState(binding, &binding.States[i])
	}
	c.checkDeclared()
}

// machineCheck is the check of one machine.
type machineCheck struct {
	*validation
	machine *Kind
	bound   map[*State]string          // where
	verbs   map[*Handler]map[Verb]bool // that any state has
}

func (c *machineCheck) checkState(b *MachineBinding, s *BoundState) {
	switch {
	case s.State == nil && s.At == "":
		c.mistake(b.At, "machine %s: a state is the zero value; give Handle the results of When", c.machine.Name)
		return
	case s.State == nil:
		c.mistake(s.At, "machine %s: a State is a zero value; declare it with the machine's State method", c.machine.Name)
		return
	case s.State.Kind != c.machine:
		c.mistake(s.At, "machine %s: %s is a state of another machine, declared at %s", c.machine.Name, s.State.Name, s.State.At)
		return
	case c.bound[s.State] != "":
		c.mistake(s.At, "machine %s: state %s is bound twice, first at %s", c.machine.Name, s.State.Name, c.bound[s.State])
		return
	}
	c.bound[s.State] = s.At
	actions := map[Verb]string{}
	messages := map[*Handler]string{}
	for i := range s.Reactions {
		c.checkRow(s, &s.Reactions[i], actions, messages)
	}
}

func (c *machineCheck) checkRow(s *BoundState, r *Reaction, actions map[Verb]string, messages map[*Handler]string) {
	word := map[Verb]string{Entry: "Entry", Exit: "Exit"}[r.Verb]
	switch {
	case r.At == "":
		c.mistake(s.At, "machine %s: state %s has a reaction that is the zero value", c.machine.Name, s.State.Name)
	case r.Unset && word != "":
		c.mistake(r.At, "machine %s: %s of state %s is bound to a nil function", c.machine.Name, word, s.State.Name)
	case word != "" && actions[r.Verb] != "":
		c.mistake(r.At, "machine %s: state %s has %s twice, first at %s", c.machine.Name, s.State.Name, word, actions[r.Verb])
	case word != "":
		actions[r.Verb] = r.At
	case r.Message == nil:
		c.mistake(r.At, "machine %s: state %s reacts to a Message that is a zero value; declare it with NewMessage", c.machine.Name, s.State.Name)
	case r.Message.Kind != c.machine:
		c.mistake(r.At, "machine %s: state %s reacts to %v, a message of another machine", c.machine.Name, s.State.Name, r.Message)
	case r.Unset:
		c.mistake(r.At, "machine %s: %s in state %s is bound to a nil function", c.machine.Name, r.Message.Name, s.State.Name)
	case messages[r.Message] != "":
		c.mistake(r.At, "machine %s: state %s reacts to %s twice, first at %s", c.machine.Name, s.State.Name, r.Message.Name, messages[r.Message])
	default:
		messages[r.Message] = r.At
		if c.verbs[r.Message] == nil {
			c.verbs[r.Message] = map[Verb]bool{}
		}
		c.verbs[r.Message][r.Verb] = true
	}
}

// checkDeclared finds what is declared but not bound, and bad names of states.
func (c *machineCheck) checkDeclared() {
	c.machine.mu.Lock()
	states := append([]*State(nil), c.machine.states...)
	c.machine.mu.Unlock()
	owner := map[string]*State{}
	for _, s := range states {
		if c.bound[s] == "" {
			c.mistake(s.At, "machine %s: state %s is declared but not bound; give Handle the result of its When, or remove the declaration", c.machine.Name, s.Name)
		}
		for _, name := range append([]string{s.Name}, s.Aliases...) {
			switch err := msg.ValidName(name); {
			case err != nil:
				c.mistake(s.At, "machine %s: state %q: %s", c.machine.Name, name, messageOf(err))
			case owner[name] != nil:
				c.mistake(s.At, "machine %s: the name %q is taken by the state declared at %s", c.machine.Name, name, owner[name].At)
			}
			owner[name] = s
		}
	}
	for _, h := range c.machine.declared() {
		switch verbs := c.verbs[h]; {
		case len(verbs) == 0:
			c.mistake(h.At, "message %v has no reaction; add Do, Defer or Ignore to a state, or remove the declaration", h)
		case verbs[Defer] && !verbs[Do] && !verbs[Ignore]:
			c.mistake(h.At, "message %v is deferred, but no state handles it", h)
		}
	}
}
