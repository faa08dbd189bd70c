package engine

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the engine's part in the turns that local steps divide, and in the queries that wait for those turns.
// See docs/design/workflows.md#local-steps.

// chooseNext decides, before the record of a turn that a local step has ended, whether the next turn takes inputs. One that does
// runs no local code, because its repeat after a crash could get more inputs, and then give the step another id.
// So if nothing waits, the next turn takes none, and a series needs only one record for each step.
func (g *group) chooseNext(o *msg.Outcome) {
	i, now := g.i, g.p.now
	o.Yielded = i.live.queue.Len() > 0 || i.workflow().Paused || i.carries() || backlog{g.p, i}.mayBeBehind() ||
		slices.ContainsFunc(o.Remind, func(r msg.Reminder) bool { return r.Due <= now })
	o.AwaitsLog = o.AwaitsLog && !o.Yielded
}

// prepareNext follows the record of a turn, and notes all that the next turn has to know.
func (g *group) prepareNext(o *msg.Outcome, record msg.Index) {
	i := g.i
	i.owned.previous = g.run.id
	i.owned.awaitsLog, i.owned.replies, i.owned.awaitsReply = o.AwaitsLog || o.Widens, o.TakesReplies, o.AwaitsReply
	if o.HasResults || o.Widens {
		i.owned.results = record
	}
	if g.turn.Queries != nil {
		g.settleQueries(o.Ended)
	}
	if o.Yielded {
		backlog{g.p, i}.catchUp()
	}
	if o.Tail != nil && i.live.queue.Len() > 0 {
		first := *i.live.queue.At(0)
		first.holdsSignals = first.mode() == msg.ModeQuery && (len(i.workflow().Begin) > 1 || i.carries())
	}
}

// putsOff reports whether an input has to wait although the next turn of a run with Yielded takes inputs.
//
// A query waits until the run does, or a pass ends: between two steps it could precede Answer, or see half a change. If the run has put
// off a wait, the query lets one more stretch pass, so that it sees the signals that came before it.
//
// Signals pass such a query, unless a tail call has carried some past it. A busy loop would never wait otherwise.
func (g *group) putsOff(in *input, w *msg.Workflow) bool {
	m := in.message
	switch {
	case in.mode() == msg.ModeSignal:
		return w.Unfinished && (*g.i.live.queue.At(0)).holdsSignals
	case in.mode() != msg.ModeQuery, m.Handler == msg.HandlerPromise, m.Deadline > 0 && g.p.now > m.Deadline:
		return false
	case w.Unfinished:
		return true
	}
	rest := g.i.owned.previous + 1 // never 0
	in.firstRest = cmp.Or(in.firstRest, rest)
	return in.firstRest == rest
}

// mayBeBehind reports whether a timer of the instance may be due, and not queued yet.
func (b backlog) mayBeBehind() bool {
	next := b.p.timers.Next()
	return b.i.owned.reminders.Len() > 0 && next != 0 && next <= b.p.now
}

// catchUp queues the timers that have become due during a local step, each before the inputs that came after its
// time. The next turn would otherwise begin before the next tick, and go on past a deadline.
func (b backlog) catchUp() {
	p, i := b.p, b.i
	if !b.mayBeBehind() {
		return
	}
	timers := b.overdueTimers()
	if len(timers) == 0 {
		return
	}
	waiting := make([]*input, i.live.queue.Len())
	for n := range waiting {
		waiting[n] = p.queues.pop(i)
	}
	for _, in := range waiting {
		timers = b.queueUntil(timers, moment{time: in.since()})
		p.queues.push(i.live, in)
	}
	b.queueUntil(timers, moment{time: msg.Never})
	i.live.passed = 0
}

// recallOverdue recalls the attempts of a scope whose timer fires while a local step keeps the run from stopping it.
// One that waits in its runner could otherwise begin after the deadline.
func (b backlog) recallOverdue(timer *reminder) {
	i, w := b.i, b.i.workflow()
	if w == nil || w.Paused || i.live == nil || i.live.running == nil {
		return
	}
	if i.live.running.group == nil || i.owned.tasks.Len() > recallsMax {
		return
	}
	step, _ := strconv.ParseUint(timer.Name, 10, 64) // there is no step 0
	for t := range i.owned.tasks.All() {
		if t.running && !t.recalled && step != 0 && t.ScopeTimer == msg.StepNumber(step) {
			t.recalled = true
			b.p.out.interrupt(&msg.TaskRun{Target: i.ref, Task: t.Task, Recalled: true})
		}
	}
}

// recallsMax bounds the tasks that each timer of a busy run examines. With more, only the run's next turn stops them.
const recallsMax = 1024

// awaitStop lets an activity that has failed after recallOverdue wait for the stop, which gives it the error of its scope.
func (a activity) awaitStop(err *msg.Error) {
	a.recalled = false
	a.lost = a.lost || err.Impact != msg.ImpactNone
	a.scheduleAt(a.p.now.Add(overduePause))
}

// withdrawTurn takes back the turn of a run that an operator stops, if the node still holds it, after a crash or under overload.
func (i *instance) withdrawTurn(out *Output) {
	if l := i.live; l != nil && l.running != nil && l.running.group != nil {
		out.add(msg.EffectWithdraw).Turn = l.running.group.turn
	}
}

// isReturned reports whether an input is an update that has failed earlier: see msg.LetterMarks.Failure.
func (in *input) isReturned() bool {
	return in.message.Kind == msg.MessageSend && in.message.Marks.Letter().Failure != ""
}

// buryReturned makes a dead letter of such an input, without running its handler.
func (in *input) buryReturned(p *Partition) {
	m := *in.message
	reason := m.Marks.Letter().Failure
	m.Marks.Update(func(marks *msg.RareMarks) { marks.Letter.Failure = "" })
	in.message = &m
	p.buryInput(in, msg.Errorf(msg.CodeFailed, "%s", reason), reason)
}

// The last turn of a pass answers the queries that group.putsOff has kept waiting. Afterwards the journal of the pass is gone,
// so they cannot get turns of their own.

// waitingQueries returns the queries that no undelivered input precedes, or nil.
func (g *group) waitingQueries() *msg.WaitingQueries {
	var list msg.WaitingQueries
	queue := &g.i.live.queue
	for n := range min(queue.Len(), groupMax) {
		in := *queue.At(n)
		if in.mode() != msg.ModeQuery {
			break
		}
		list = append(list, msg.WaitingQuery{Message: *in.message, Order: in.order, PassedBy: int(in.passedBy) + g.signalsAfter(in)})
	}
	if list == nil || g.i.carries() {
		return nil
	}
	return new(list)
}

// signalsAfter counts the signals of the turn that have passed a query.
func (g *group) signalsAfter(query *input) (count int) {
	for _, in := range g.inputs {
		if in.mode() == msg.ModeSignal && in.order > query.order {
			count++
		}
	}
	return count
}

// settleQueries replies to the queries that the turn has answered. It follows the turn's record, for which the replies wait.
func (g *group) settleQueries(ended bool) {
	queue := &g.i.live.queue
	place := 0
	for _, q := range *g.turn.Queries {
		if place == queue.Len() || (*queue.At(place)).order != q.Order { // it was refused during the turn
			continue
		}
		in := *queue.At(place)
		switch {
		case q.Answer != nil:
			g.p.endRun(g.p.queues.remove(g.i, place), q.Answer)
			continue
		case ended: // the next pass gets only some of those signals
			in.passedBy = 0
		default:
			in.passedBy = uint8(min(q.PassedBy, math.MaxUint8))
		}
		place++
	}
}
