package exact

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// attemptsMax is the number of panics after which a message is a dead letter.
const attemptsMax = 5

// begin returns a turn on a copy of an entity.
func (j *judge) begin(w *world, target string) *turn {
	e, exists := w.entities[target]
	if !exists && j.root.Has("initial") {
		e.data = Initial()
	}
	return &turn{root: j.root, data: e.data.clone(), stack: slices.Clone(e.stack)}
}

func (j *judge) hasInitialiser(target string) bool {
	return j.root.Has("oncreate") && kindOf(target) == "box"
}

// isMissing reports whether an input finds no entity, and cannot begin with the initial state.
func (j *judge) isMissing(w *world, in *input, target string) bool {
	if _, exists := w.entities[target]; exists {
		return false
	}
	return j.hasInitialiser(target) || j.root.Has("strict") && kindOf(target) == "tag" && !in.node.Has("creates")
}

// answered returns the world, or nothing if the caller of the input has got another answer.
func (j *judge) answered(w *world, in *input, answer string) []*world {
	if got := j.answers[in.caller]; in.caller != 0 && got != Unknown && got != answer {
		j.expect("the answer " + answer)
		return nil
	}
	return []*world{w}
}

// refuse consumes an input with an error, which goes to its caller or into a dead letter.
func (j *judge) refuse(w *world, index int, code string, now time.Duration) []*world {
	in := w.pending[index]
	if code == Panicked && (in.caller == 0 || j.answers[in.caller] == Unknown) {
		return j.retry(w, index, now)
	}
	if in.caller == 0 && !in.unsure && j.position < j.listed && !slices.Contains(j.letters, in.node.Line) {
		j.expect(fmt.Sprint("a dead letter of line ", in.node.Line))
		return nil
	}
	next := w.without(index, now)
	if in.caller == 0 || j.answers[in.caller] == Unknown {
		in.unsure = in.caller != 0
		next.letters = append(next.letters, in)
	}
	return j.answered(next, &in, code)
}

// retry returns the worlds after the panic of an input without a waiting caller, the likely one first. It may
// be tried more often than five times, because a start forgets attempts.
func (j *judge) retry(w *world, index int, now time.Duration) []*world {
	in := &w.pending[index]
	attempts := countTurns(j.trace[:j.position+1], in)
	if attempts < attemptsMax && in.caller == 0 {
		return []*world{w}
	}
	givenUp := j.refuse(w, index, "", now)
	if attempts%attemptsMax == 0 || countTurns(j.trace[j.position+1:], in) == 0 {
		return append(givenUp, w)
	}
	return append([]*world{w}, givenUp...)
}

// countTurns returns the number of turns that have run the statements of an input.
func countTurns(trace []Entry, in *input) (count int) {
	mark := fmt.Sprintf(" %d:", in.node.Line)
	for _, e := range trace {
		if e.Kind == Turn && slices.Contains(in.to, e.Target) && strings.Contains(" "+e.Text, mark) {
			count++
		}
	}
	return count
}

// handle returns the worlds after the handler of an update or message has seen a text. The text of
// a machine that defers, ignores or lacks the message is empty.
func (j *judge) handle(w *world, index int, seen string, now time.Duration) []*world {
	in := &w.pending[index]
	target := in.to[0]
	if j.isMissing(w, in, target) || in.deadline > 0 && now > in.deadline {
		return nil
	}
	t, verb := j.begin(w, target), ""
	if kindOf(target) != "bot" {
		t.handle(in.node)
	} else {
		verb = t.react(in.node)
	}
	if t.text() != seen {
		j.expect("the turn " + t.text())
		return nil
	}
	return j.finish(w, index, t, verb, now)
}

func (j *judge) finish(w *world, index int, t *turn, verb string, now time.Duration) []*world {
	in := &w.pending[index]
	target := in.to[0]
	switch {
	case !t.commits():
		worlds := j.refuse(w, index, t.failure, now)
		for _, next := range worlds {
			if in.caller != 0 && j.answers[in.caller] == Refused {
				next.touch(target, now)
			}
		}
		return worlds
	case verb == "ignore":
		return []*world{w.without(index, now)}
	case verb == "defer":
		return []*world{w.deferring(index, t, now)}
	}
	next := w.without(index, now)
	next.commit(t, target, in.caller, now)
	switch {
	case t.failure != "":
		return j.answered(next, in, t.failure)
	case len(t.effects) > 0 && t.effects[len(t.effects)-1].Op == "tail":
		return []*world{next}
	}
	return j.answered(next, in, fmt.Sprint(t.data.N))
}

// deferring returns the world after a machine has deferred a message. A new machine keeps its entry.
func (w *world) deferring(index int, t *turn, now time.Duration) *world {
	next := w.clone()
	in := &next.pending[index]
	target := in.to[0]
	in.unsure = false
	if in.rank == 0 {
		in.rank = w.lastRank(target) + 1
	}
	rank := in.rank
	if _, exists := w.entities[target]; !exists {
		if t.text() == "" {
			now = in.ready // no handler has shown the time of the step
		}
		next.commit(t, target, 0, now)
	}
	for i := range next.pending {
		if next.pending[i].rank == rank && next.pending[i].to[0] == target {
			next.pending[i].deferred = true
		}
	}
	return next
}

// apply returns the worlds in which an event is decided by the turn at a position of the trace. This turn
// refuses the event, or it is the last of its turns.
// A crash may have lost the turns of a later event from the same statement, so those before it may count instead.
func (j *judge) apply(w *world, index, position int) []*world {
	if worlds := j.applyTurns(w, index, position, false); len(worlds) > 0 {
		return worlds
	}
	return j.applyTurns(w, index, position, true)
}

// applyTurns is apply with the latest turns of the event, or with the latest ones that no crash may have lost.
func (j *judge) applyTurns(w *world, index, position int, onlySure bool) []*world {
	in, last := &w.pending[index], &j.trace[position]
	next := w.without(index, last.At)
	others := slices.DeleteFunc(slices.Clone(in.to), func(target string) bool { return target == last.Target })
	for _, target := range slices.Concat([]string{last.Target}, others) {
		seen, migrations := j.latestTurn(position, target, in.node, onlySure)
		if seen == nil || j.isMissing(w, in, target) || !w.mayRun(index, target, last.At) {
			return nil
		}
		t := j.begin(w, target)
		if older := w.entities[target].older; len(migrations) > 0 && len(older) >= len(migrations) {
			t.data = older[len(older)-len(migrations)].clone()
		}
		t.handle(in.node)
		for _, deployment := range migrations { // an entity may have taken the event before a deployment
			t.data = t.data.Migrated(deployment)
		}
		switch {
		case t.text() != seen.Text:
			j.expect("the turn " + t.text())
			return nil
		case t.failure != "" && target == last.Target:
			return j.refuse(w, index, t.failure, last.At)
		case t.failure != "":
			return nil
		}
		sent := len(next.pending)
		next.commit(t, target, 0, seen.At)
		for i := sent; i < len(next.pending); i++ {
			next.pending[i].queued = max(next.pending[i].queued, last.At) // it leaves at the commit
		}
	}
	return j.answered(next, in, Done)
}

// unseenSteps returns the worlds after a step at a target in which no handler records a turn.
func (j *judge) unseenSteps(w *world, target string, now time.Duration) (worlds []*world) {
	for index := range w.pending {
		in := &w.pending[index]
		switch {
		case !slices.Contains(in.to, target):
		case in.unsure && (in.isEvent() || isLook(in.node) && in.node.Op != "delete"): // it would change nothing
		case in.deadline > 0 && now >= in.deadline && !in.unsure:
			worlds = append(worlds, j.refuse(w, index, "deadline_exceeded", now)...)
		case in.isEvent():
			worlds = append(worlds, j.unseenRefusal(w, index, target, now)...)
		case w.mayRun(index, target, now):
			worlds = append(worlds, j.unseenTurn(w, index, now)...)
		}
	}
	e, exists := w.entities[target]
	end := w.endOf(e)
	if exists && w.ttl > 0 && now >= end && w.lastRank(target) == 0 { // deferred messages keep a machine
		expired := w.clone()
		expired.remove(target, end)
		worlds = append(worlds, expired)
	}
	return worlds
}

func (j *judge) unseenRefusal(w *world, index int, target string, now time.Duration) []*world {
	in := &w.pending[index]
	switch {
	case w.unfit || w.deaf && kindOf(target) == "tag":
		if answer := j.answers[in.caller]; answer != Done {
			return j.refuse(w, index, answer, now)
		}
	case j.isMissing(w, in, target) && w.mayRun(index, target, now):
		return j.refuse(w, index, NotFound, now)
	}
	return nil
}

func (j *judge) unseenTurn(w *world, index int, now time.Duration) []*world {
	in := &w.pending[index]
	target := in.to[0]
	switch {
	case isLook(in.node):
		next := w.without(index, now)
		answer := j.look(next, in)
		if in.node.Op == "inspect" && w.migrated && j.answers[in.caller] == Unreadable {
			answer = Unreadable
		}
		return j.answered(next, in, answer)
	case kindOf(target) == "bot":
		return j.handle(w, index, "", now)
	case !j.isMissing(w, in, target):
		return nil
	case j.hasInitialiser(target):
		next := w.clone()
		next.entities[target] = entity{data: Initial(), used: in.ready}
		return []*world{next}
	}
	return j.refuse(w, index, NotFound, now)
}

// isLook reports whether a request has no handler with statements.
func isLook(n *script.Node) bool {
	return slices.Contains([]string{"read", "peek", "inspect", "exists", "reminders", "list", "delete"}, n.Op)
}

// look does a request without statements, and returns its answer.
func (j *judge) look(w *world, in *input) string {
	target := in.to[0]
	e, exists := w.entities[target]
	switch in.node.Op {
	case "delete":
		w.remove(target, in.ready)
		return Done
	case "exists", "list":
		return fmt.Sprint(exists)
	case "reminders":
		return w.reminders(target)
	case "inspect":
		if !exists {
			return NotFound
		}
		return fmt.Sprint(e.stack, e.data)
	}
	if j.isMissing(w, in, target) {
		return NotFound
	}
	if in.node.Op == "read" && j.answers[in.caller] != Unknown {
		w.touch(target, in.ready)
	}
	return j.begin(w, target).data.String()
}

func (w *world) reminders(target string) string {
	var names []string
	for _, in := range w.pending {
		if in.reminder != "" && in.to[0] == target {
			names = append(names, in.reminder)
		}
	}
	slices.Sort(names)
	return "[" + strings.Join(names, " ") + "]"
}
