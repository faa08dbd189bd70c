package engine

import (
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Bounds of the dead letters that the unread signals of a run become. They are all in its last record.
const (
	buriedSignalsMax = 100
	buriedBytesMax   = 1 << 20
)

// passesOn reports whether the last turn of a run leaves its signals to a run of the same workflow.
func (f runRecord) passesOn(o *msg.Outcome) bool {
	return o.Err == nil && o.Tail != nil && o.Tail.Target.Kind == f.i.ref.Kind && !f.ignoresCancellation()
}

// dropUnread takes the signals that no run will receive out of the outcome of a last turn, and reports them.
// It also reports the errors that the run has not read.
func (g *group) dropUnread(f runRecord, o *msg.Outcome) {
	for n := range o.Unheard {
		g.p.reportAbout(g.i.ref, msg.HandlerRun, o.Unheard[n])
	}
	if (len(o.Begin) > 0 || g.i.carries()) && !f.passesOn(o) {
		g.reportUnread(f, o.Begin, o.LateSignals)
		o.Begin = nil
	}
}

// reportUnread ends the signals of a last turn, of which some have come late, and the carried ones that no turn has got.
func (g *group) reportUnread(f runRecord, signals []msg.Delivery, late int) {
	unread := unreadSignals{f: f}
	places := g.placesOf(signals)
	var buried []msg.SignalPlace

	for n := range signals {
		if unread.note(&signals[n], n >= len(signals)-late) {
			buried = append(buried, places[n])
		}
	}
	g.eachUndelivered(func(key string, signal *msg.Delivery) bool {
		if !g.i.kind.startsRun(signal.Name) {
			key = ""
		}
		if unread.note(signal, false) {
			buried = append(buried, msg.SignalPlace{Key: key})
		}
		return true
	})

	f.noteBuried(buried)
	unread.report()
}

// unreadSignals collects the signals that end with a run or pass.
type unreadSignals struct {
	f             runRecord
	counts        map[string]int // of those that become no dead letters, by name
	buried, bytes int
}

// note makes a dead letter of a signal that needs one, while there is room. It counts any other, and then reports false.
func (u *unreadSignals) note(signal *msg.Delivery, isLate bool) bool {
	k, size := u.f.i.kind, len(signal.Payload.Body)
	needsLetter := k.BuriesSignals || isLate || k.startsRun(signal.Name)
	if !needsLetter || u.buried == buriedSignalsMax || u.bytes+size > buriedBytesMax {
		if u.counts == nil {
			u.counts = map[string]int{}
		}
		u.counts[signal.Name]++
		return false
	}
	u.f.burySignal(signal, u.buried)
	u.buried++
	u.bytes += size
	return true
}

// report reports the signals that have become no dead letters, once for each name.
func (u *unreadSignals) report() {
	p, i := u.f.p, u.f.i
	for _, name := range slices.Sorted(maps.Keys(u.counts)) {
		kind := msg.UnheardUnread
		if i.kind.startsRun(name) {
			kind = msg.UnheardDropped
			p.stats.SignalsDropped += uint64(u.counts[name])
		}
		p.reportAbout(i.ref, name, msg.Unheard{Kind: kind, Count: u.counts[name]})
	}
}

// burySignal writes the dead letter of an unread signal. The number tells it from the others of the run.
func (f runRecord) burySignal(signal *msg.Delivery, number int) {
	sender, marks := sentBy(signal)
	out := &msg.Outgoing{Target: f.i.ref, Handler: signal.Name, Payload: signal.Payload, Headers: signal.Headers, Marks: marks}
	m := messageTo(sender, out, msg.MessageSignal, msg.ReplyTo{}, "")
	m.Invocation = letterID(f.firstLetterID(), number)
	f.p.addDeadLetter(f.Record, msg.DeadLetter{ID: m.Invocation, Message: *m, Reason: "the run has ended without receiving the signal"})
}
