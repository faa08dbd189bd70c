package deadlock

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Places remembers where the outcomes and events are that the parties of one partition wait
// for: at an input that waits, or at a run. Each of those reports its place again and again,
// and old reports expire. An entry may be missing or stale, because a search reads the wait of
// the party itself.
type Places struct {
	now, before map[Thing]report // newer and older generation
	turned      msg.Time         // start of the newer generation
}

// Thing is something that a party waits for: the outcome of a step of a run, or an event.
type Thing struct {
	Run   msg.Holder
	Step  msg.StepNumber
	Event msg.InvocationID
}

// Outcome returns the outcome of the step that a reply completes.
func Outcome(of *msg.ReplyTo) Thing {
	return Thing{Run: msg.Holder{Workflow: of.Target, Run: of.Run}, Step: of.Step}
}

type report struct {
	at   msg.Party
	time msg.Time
}

const (
	// placesKept is longer than the longest pause between two reports of a place.
	placesKept = msg.Time(2 * time.Minute)
	// newsAfter is the time in which a repeated report is no news. It stops reports that
	// run in a circle.
	newsAfter = msg.Time(500 * time.Millisecond)
)

// Put stores the place of a thing. It reports whether that is news.
func (p *Places) Put(t Thing, at msg.Party, now msg.Time) (news bool) {
	if now-p.turned > placesKept || p.now == nil {
		p.before, p.now, p.turned = p.now, map[Thing]report{}, now
	}
	last, known := p.find(t)
	if known && last.at == at && now-last.time < newsAfter {
		return false
	}
	p.now[t] = report{at, now}
	return true
}

// At returns the place of a thing, if it is known.
func (p *Places) At(t Thing) (at msg.Party, known bool) {
	last, known := p.find(t)
	return last.at, known
}

// IsRecent reports whether the place of a thing was reported within a time.
func (p *Places) IsRecent(t Thing, now, within msg.Time) bool {
	last, known := p.find(t)
	return known && now-last.time < within
}

func (p *Places) find(t Thing) (last report, known bool) {
	if last, known = p.now[t]; !known {
		last, known = p.before[t]
	}
	return last, known
}
