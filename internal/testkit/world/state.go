package world

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// State is the durable state of all partitions at one position of each log. In a blind
// world with a node alone it is the current state of the process.
type State struct {
	world  *World
	reader bool // it shows only what a read would see; see AlwaysRead
}

// errWaits is the panic that ends a check of AlwaysRead where a read would wait.
var errWaits = errors.New("a read would have to wait")

// waitIf ends a check of AlwaysRead if a read would wait.
func (s State) waitIf(closed bool) {
	if s.reader && closed {
		panic(errWaits)
	}
}

// closed reports whether reads of an entity have to wait.
func (s State) closed(ref msg.Ref) bool {
	return s.engine(msg.PartitionOf(ref, s.affinity(ref.Kind), len(s.world.twins))).Closed(ref)
}

// affinity returns the affinity of a kind; empty: none.
func (s State) affinity(kind string) string {
	for _, k := range s.world.program.Describe().Kinds {
		if k.Name == kind {
			return k.Affinity
		}
	}
	return ""
}

// deciding returns the messages that commit events which some entities have committed
// already.
func (s State) deciding() (list []*msg.Message) {
	for _, m := range (State{world: s.world}).UnderWay() {
		if m.Kind == msg.MessageEventCommit {
			list = append(list, m)
		}
	}
	return list
}

// hasTwins reports whether checks read the twins. The memory of several nodes is no consistent
// state, so a blind cluster has twins, too.
func (w *World) hasTwins() bool { return !w.config.Blind || w.center != nil }

// engine returns the engine of a partition.
func (s State) engine(p msg.Partition) *engine.Partition {
	if live := s.world.machines[0].process; !s.world.hasTwins() && live != nil {
		return live.groups[0].engines[p].Engine
	}
	return s.world.twins[p].engine
}

// Context returns a context of the world, which never ends.
func (s State) Context() context.Context { return endless{} }

// Entity returns the state of an entity. Its Exists is false if there is none.
func (s State) Entity(kind, key string) msg.Snapshot {
	ref := msg.Ref{Kind: kind, Key: key}
	s.waitIf(s.reader && s.closed(ref))
	return s.engine(msg.PartitionOf(ref, s.affinity(kind), len(s.world.twins))).State(ref)
}

// OpenRun returns the header and the fields of the open run of an id. The header is nil if there is none.
func (s State) OpenRun(ref msg.Ref) (*msg.Workflow, msg.Fields) {
	reply := s.engine(msg.PartitionOf(ref, s.affinity(ref.Kind), len(s.world.twins))).Look(ref)
	if reply.Workflow == nil || reply.Workflow.Status.Ended() {
		return nil, nil
	}
	return reply.Workflow, reply.State.Fields
}

// Keys returns the sorted keys of all entities of a kind.
func (s State) Keys(kind string) (keys []string) {
	if s.reader {
		for _, m := range s.deciding() {
			s.waitIf(slices.ContainsFunc(m.Keys, func(k msg.LockKey) bool { return k.Ref.Kind == kind && s.closed(k.Ref) }))
		}
	}
	for p := range s.world.twins {
		s.engine(msg.Partition(p)).Entities(func(r msg.Ref) bool {
			if r.Kind == kind {
				keys = append(keys, r.Key)
			}
			return true
		})
	}
	slices.Sort(keys)
	return keys
}

// UnderWay returns the messages that were sent but not consumed yet.
func (s State) UnderWay() (list []*msg.Message) {
	s.waitIf(s.reader && len(s.deciding()) > 0)
	for p := range s.world.twins {
		s.engine(msg.Partition(p)).Messages(func(m *msg.Message, waits bool) {
			if waits || !s.engine(m.ID.Destination).HasConsumed(m.ID) {
				list = append(list, m)
			}
		})
	}
	return list
}

// runCheck runs a check and returns its error.
func (w *World) runCheck(c *check) error {
	before := w.setWorking(&work{check: c.name})
	w.checking = c.name
	defer func() {
		w.checking = ""
		w.working.Store(before)
		if c.owed = false; c.reader {
			r := recover()
			if c.owed = r == errWaits; r != nil && !c.owed {
				panic(r)
			}
		}
	}()
	return c.holds(State{w, c.reader})
}

// checkAlways runs the checks of Always and AlwaysRead.
func (w *World) checkAlways() {
	if !w.hasTwins() && !w.Settled() {
		return // the process is starting
	}
	for i := range w.checks {
		if err := w.runCheck(&w.checks[i]); err != nil {
			w.fail(ByAlways, "not always: %s: %v", w.checks[i].name, err)
		}
	}
}

// checkOwed runs the checks of AlwaysRead again that would have had to wait, after a
// record that lets reads go on. The next frame may close the same entities again.
func (w *World) checkOwed(r *msg.Record) {
	if len(r.Locks) == 0 && r.Decided == (msg.InvocationID{}) {
		return
	}
	for i := range w.checks {
		if !w.checks[i].owed {
			continue
		}
		if err := w.runCheck(&w.checks[i]); err != nil {
			w.fail(ByAlways, "not always: %s: %v", w.checks[i].name, err)
		}
	}
}

// checkFinally runs the checks of Finally.
func (w *World) checkFinally() {
	for i := range w.ends {
		if err := w.runCheck(&w.ends[i]); err != nil {
			w.fail(ByFinally, "not finally: %s: %v%s", w.ends[i].name, err, w.impatience())
		}
	}
}

// idle reports whether each log group is where it will stay, and has no work.
func (w *World) idle() bool {
	for g := range w.groups {
		if g.flushing > 0 || !g.idle() {
			return false
		}
	}
	return w.fleet.idle() && w.Settled()
}

// atRest reports whether no client, request or message is in progress.
func (w *World) atRest() bool { return w.clientsDone() && w.quiet() }

// quiet reports whether the processes only wait for clients and timers.
func (w *World) quiet() bool {
	if !w.idle() || w.watch.tickets.unreleased() != "" {
		return false
	}
	late, kept := w.leftOver()
	return late+kept == 0 && !w.building() && w.crossing() == "" && w.endlessWait() == ""
}

// hopesHold reports whether the checks of Eventually hold.
func (w *World) hopesHold() bool {
	for i := range w.hopes {
		if w.runCheck(&w.hopes[i]) != nil {
			return false
		}
	}
	return true
}

// unfinished describes what keeps the world from its end.
func (w *World) unfinished() string {
	if text := w.watch.tickets.unreleased(); text != "" {
		return text + w.stopped()
	}
	for _, c := range w.clients {
		if !c.done {
			return c.Name + " waits" + w.stopped()
		}
	}
	for i := range w.hopes {
		if err := w.runCheck(&w.hopes[i]); err != nil {
			return "not eventually: " + w.hopes[i].name + ": " + err.Error()
		}
	}
	if faulty := w.Faulty(); len(faulty) > 0 {
		return faulty[0]
	}
	return cmp.Or(w.crossing(), w.busy()) + w.stopped()
}

// stopped describes the entity that was parked last, as it may be the reason.
func (w *World) stopped() (text string) {
	for p := range w.processes {
		text += p.stopped
	}
	return text
}
