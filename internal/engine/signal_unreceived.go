package engine

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides about the signals that end with a run or pass (docs/design/starts-and-signals.md#signals-that-were-never-received).
//
// Invariants:
//
//  1. Each is a dead letter or is counted in the header, unless an operator has asked to drop or erase it.
//  2. A signal that the code has received is neither. Only a turn can tell, so each turn notes in the header how many wait.

// passesOn reports whether the last turn of a run leaves its signals to a run of the same workflow.
func (f runRecord) passesOn(o *msg.Outcome) bool {
	return o.Err == nil && o.Tail != nil && o.Tail.Target.Kind == f.i.ref.Kind && !f.ignoresCancellation()
}

// buriesSignal reports whether an unreceived signal becomes a dead letter. The kind may be nil.
func (k *kind) buriesSignal(name string) bool {
	return k != nil && (k.BuriesSignals || k.startsRun(name))
}

// unreadSignals collects the signals that end with a run or pass.
type unreadSignals struct {
	f       runRecord
	held    heldSignals
	letters msg.SignalLetters
	others  msg.SignalCounts
}

// unread begins the collection for the last turn of a run or pass.
func (g *group) unread(f runRecord) *unreadSignals {
	return &unreadSignals{f: f, held: heldSignals{i: g.i, next: g.deliveries, taken: g.carried}}
}

// noteDelivered adds the last signals with a name. A late one counts as sent to an ended run.
func (u *unreadSignals) noteDelivered(name string, count int, isLate bool) {
	if isLate || u.f.i.kind.buriesSignal(name) {
		u.letters.Delivered.Add(name, count)
	} else {
		u.others.Add(name, count)
	}
}

// noteCarried adds a signal that no turn has got. The caller adds all of its name.
func (u *unreadSignals) noteCarried(_ string, signal *msg.Delivery) bool {
	switch {
	case !signal.IsSignal():
	case u.f.i.kind.buriesSignal(signal.Name):
		u.letters.Carried.Add(signal.Name, 1)
	default:
		u.others.Add(signal.Name, 1)
	}
	return true
}

// end writes the dead letters and reports the other signals. It returns the notes for the header.
func (u *unreadSignals) end() (notes msg.RunSignals) {
	f := u.f
	u.letters.First = f.firstLetterID()
	f.buryAll(u.held, &u.letters)
	notes.Unreceived = u.others
	if slices.ContainsFunc(u.letters.Delivered.Plus(u.letters.Carried), func(c msg.SignalCount) bool { return f.i.kind.startsRun(c.Name) }) {
		notes.Letters = new(u.letters)
	}

	for _, c := range u.others {
		f.p.reportAbout(f.i.ref, c.Name, msg.Unheard{Kind: msg.UnheardUnread, Count: int(c.Count)})
	}
	return notes
}

// endRun is end for a function that no pass follows.
func (u *unreadSignals) endRun() {
	notes, ended := u.f.w.SignalsOrZero(), u.end()
	notes.Unreceived = notes.Unreceived.Plus(ended.Unreceived)
	notes.Letters = ended.Letters
	u.f.w.SetSignals(notes)
}

// dropUnread takes the signals that no run will receive out of the outcome of a last turn, and ends them.
// It also reports the errors that the run has not read.
func (g *group) dropUnread(f runRecord, o *msg.Outcome) {
	for n := range o.Unheard {
		g.p.reportAbout(g.i.ref, msg.HandlerRun, o.Unheard[n])
	}
	if o.DeadLetter != "" {
		g.p.buryUnread(f.Record, g.i.ref, strconv.FormatUint(uint64(f.w.Run), 10), o.DeadLetter)
	}
	if (len(o.Begin) == 0 && !g.i.carries()) || f.passesOn(o) {
		return
	}

	unread := g.unread(f)
	for n := range o.Begin {
		unread.noteDelivered(o.Begin[n].Name, 1, n >= len(o.Begin)-o.LateSignals)
	}
	g.eachUndelivered(unread.noteCarried)
	unread.endRun()
	o.Begin = nil
}

// dropLateFailure consumes the error of an update whose run or pass has ended. Without the code, only an effect shows that it matters.
func (p *Partition) dropLateFailure(in *input) {
	m := in.message
	reason := msg.UnreadFailure(m.ReplyTo.Step, m.Err)
	if m.Err.Impact != msg.ImpactPossible || !m.Err.LacksLetter() || in.target.kind.isForeign() {
		p.reportUnheard(&msg.Message{Target: m.Target, Handler: msg.HandlerRun}, reason)
		p.dropInput(in)
		return
	}

	r := p.record(msg.RecordStep)
	r.Instance = m.Target
	p.consumeInput(r, in, &msg.Outcome{})
	p.buryUnread(r, m.Target, fmt.Sprint(m.ReplyTo.Run, m.ReplyTo.Step), reason)
	p.commit(r)
}

// buryUnread writes the dead letter for errors that a run has not read. The name is unique among those of the run's id.
func (p *Partition) buryUnread(r *msg.Record, run msg.Ref, name, reason string) {
	id := p.derivedInvocation(msg.FingerprintOf("unread error", run.String(), name))
	p.addDeadLetter(r, msg.DeadLetter{ID: id, Reason: reason, Message: msg.Message{Kind: msg.MessageReply, Target: run, Handler: msg.HandlerRun}})
}

// endSignals ends the signals of a run that is stopped from outside. A restart leaves the carried ones to the next run.
func (f runRecord) endSignals(withCarried bool) {
	if !f.i.runsFunction() || f.i.kind.isForeign() {
		return
	}

	waiting, doubtful := f.i.waitingSignals()
	for _, c := range doubtful {
		if f.i.kind.buriesSignal(c.Name) {
			f.p.reportAbout(f.i.ref, c.Name, msg.Unheard{Kind: msg.UnheardDoubtful, Count: int(c.Count)})
		}
	}
	f.w.SetSignals(msg.RunSignals{Waiting: waiting, Unreceived: f.w.SignalsOrZero().Unreceived})

	unread := unreadSignals{f: f, held: heldSignals{i: f.i, next: f.w.Begin}, letters: msg.SignalLetters{WithBegin: true}}
	for _, c := range waiting {
		unread.noteDelivered(c.Name, int(c.Count), false)
	}
	if withCarried {
		unread.held.eachCarried(unread.noteCarried)
	}
	unread.endRun()
}

// waitingSignals counts the signals in the journal and the header that the code has not received. If the last turn
// has recorded no count, there may be others about which only the code could tell.
func (i *instance) waitingSignals() (waiting, doubtful msg.SignalCounts) {
	w, journal := i.workflow(), i.journal()
	if len(journal) == 0 {
		for n := range w.Begin {
			if w.Begin[n].IsSignal() {
				waiting.Add(w.Begin[n].Name, 1)
			}
		}
		return waiting, nil
	}

	var last msg.Entry
	_ = last.DecodeShared(journal[len(journal)-1]) // an entry of a newer version has a count
	if waiting = w.SignalsOrZero().Waiting; len(waiting) > 0 || last.Rules.Defaults() {
		return waiting, nil
	}
	return rewind.UncountedSignals(journal)
}

// notesAfter returns the notes of a run after a turn, and whether they differ from the present ones.
func (g *group) notesAfter(w *msg.Workflow, o *msg.Outcome) (notes msg.RunSignals, changed bool) {
	notes = w.SignalsOrZero()
	changed = !slices.Equal(notes.Waiting, o.Waiting) || len(g.sifted) > 0
	notes.Waiting = o.Waiting
	notes.Unreceived = notes.Unreceived.Plus(g.sifted)
	return notes, changed
}

// signalsAfterRestart ends the signals that the next run does not get, and returns the notes of that run. It precedes
// the retirement of the present run.
func (f runRecord) signalsAfterRestart(cut *rewind.Cut, options msg.RestartOptions, buried reclaim) (next msg.RunSignals) {
	if options.Has(msg.RestartDropSignals) {
		return next
	}

	if len(cut.Journal) == 0 {
		f.endSignals(false)
	} else {
		// The signals that the present run has received stay received until the first turn has counted anew.
		waiting, _ := f.i.waitingSignals()
		next.Waiting = slices.Clone(waiting)
		for _, c := range buried.delivered {
			next.Waiting.Add(c.Name, -int(c.Count))
		}
	}
	if f.i.runsFunction() { // an ended run shows its own
		next.Unreceived = f.w.SignalsOrZero().Unreceived
	}
	return next
}
