package queue

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the invariants of the package. Method: seeded histories of instances and operators. A model of
// plain lists judges each message of the queue, and its silence.

type modelTicket struct {
	msg.Note
	id               string
	first            msg.Time // not 0: a newer ticket supersedes it
	held, accepted   bool
	granted, began   msg.Time
	inTotal, inKey   bool
	refusal, pending string // the code that it has got, and the one that it must get
}

type modelStart struct {
	key            string
	at             msg.Time
	inTotal, inKey bool
	doubtful       bool // limits have changed since, so it may have been forgotten
}

type model struct {
	*rig
	random           *rand.Rand
	steady           bool // the limits never change
	code             Options
	set              map[string]Limits // by key, "total" and "default"
	paused           bool
	waiting, permits []*modelTicket
	all              map[string]*modelTicket
	starts           []modelStart
	real             map[string][]msg.Time // the true starts of keys, and of "total"
	quiet            map[string]msg.Time
	passed           map[[2]string]int // grants to the second key while the first could have had them
}

func (m *model) limits(key string) Limits {
	if l, ok := m.set[key]; ok {
		return l
	} else if key == "total" {
		return m.code.Total
	} else if l, ok := m.set["default"]; ok {
		return l
	}
	return m.code.PerKey
}

func of(key string, list []*modelTicket) (n int) {
	for _, t := range list {
		if key == "total" || t.Key == key {
			n++
		}
	}
	return n
}

// hasRoom reports whether the limits of a key or of "total" allow a grant: surely, or possibly.
func (m *model) hasRoom(key string, surely bool) bool {
	l, counted := m.limits(key), 0
	counts := func(of string, inTotal, inKey bool) bool { return key == "total" && inTotal || of == key && inKey }
	for _, t := range m.permits {
		if counts(t.Key, t.inTotal, t.inKey) {
			counted++
		}
	}
	for _, s := range m.starts {
		if counts(s.key, s.inTotal, s.inKey) && s.at.Add(l.Per) > m.now && (surely || !s.doubtful) {
			counted++
		}
	}
	return !m.paused && (l.Concurrency == 0 || of(key, m.permits) < l.Concurrency) && (l.Rate == 0 || counted < l.Rate)
}

func (m *model) endDebounces() {
	for _, t := range m.waiting {
		if t.first == 0 {
			continue
		}
		l := m.limits(t.Key)
		if m.quiet[t.Key].Add(l.Debounce) <= m.now || l.DebounceMax > 0 && t.first.Add(l.DebounceMax) <= m.now {
			t.held = false
		}
		if l.Debounce == 0 {
			t.first = 0
		}
	}
}

// heads returns the first ticket of each key.
func (m *model) heads() map[string]*modelTicket {
	heads := map[string]*modelTicket{}
	for _, t := range m.waiting {
		if h := heads[t.Key]; !t.held && (h == nil || cmp.Or(cmp.Compare(h.Priority, t.Priority), cmp.Compare(t.Since, h.Since)) < 0) {
			heads[t.Key] = t
		}
	}
	return heads
}

func check(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

func (m *model) onMessage(id, handler string, n *msg.Note) {
	t := m.all[id]
	switch handler {
	case msg.PermitAccept:
		t.accepted = true
	case msg.PermitRefuse:
		t.refusal = n.Err.Code
		m.waiting = without(m.waiting, t)
		check(t.refusal == t.pending, "%s was refused with %s, want %q", id, t.refusal, t.pending)
	case msg.PermitGrant:
		m.onGrant(t, n)
	}
}

func without(list []*modelTicket, t *modelTicket) []*modelTicket {
	return slices.DeleteFunc(list, func(other *modelTicket) bool { return other == t })
}

func (m *model) onGrant(t *modelTicket, n *msg.Note) {
	m.endDebounces()
	heads := m.heads()
	check(slices.Contains(m.waiting, t), "%s was granted, but does not wait", t.id)
	check(heads[t.Key] == t, "%s was granted, but is not the first of its key", t.id)
	check(m.hasRoom("total", false) && m.hasRoom(t.Key, false), "%s was granted beyond a limit", t.id)
	passed := map[[2]string]int{}
	for key, h := range heads {
		if key == t.Key || h.Priority < t.Priority || !m.hasRoom(key, true) {
			continue
		}
		check(h.Priority == t.Priority, "%s was granted before %s, which has a higher priority", t.id, h.id)
		pair := [2]string{h.id, t.Key}
		passed[pair] = m.passed[pair] + 1
		check(passed[pair] <= 2*max(m.limits(t.Key).Weight, 1), "key %q has passed %s %d times", t.Key, h.id, passed[pair])
	}
	for pair, count := range m.passed {
		if h := m.all[pair[0]]; pair[1] != t.Key && heads[h.Key] == h && h != t && m.hasRoom(h.Key, true) {
			passed[pair] = count
		}
	}
	total, own := m.limits("total"), m.limits(t.Key)
	t.granted, t.inTotal, t.inKey = m.now, total.Rate > 0, own.Rate > 0
	check((n.TellAfter > 0) == (t.inTotal || t.inKey), "%s is to tell after %v", t.id, n.TellAfter)
	m.passed, m.waiting, m.permits = passed, without(m.waiting, t), append(m.permits, t)
}

func pick[T any](m *model, values ...T) T { return values[m.random.IntN(len(values))] }

const beat = 100 * time.Millisecond

func (m *model) draw(ofKey bool) Limits {
	l := Limits{Concurrency: pick(m, 0, 0, 1, 2, 5), Backlog: pick(m, 0, 0, 0, 2, 10)}
	if l.Rate = pick(m, 0, 0, 1, 3, 100); l.Rate > 0 {
		l.Per = pick(m, beat, 5*beat, 30*beat)
	}
	if ofKey {
		l.Weight, l.Debounce = pick(m, 0, 1, 3), pick(m, 0, 0, 0, 3*beat)
		l.DebounceMax = pick(m, 0, 2*l.Debounce)
	}
	return l
}

var modelKeys = []string{"", "a", "a\x00", "aa", "b"}

func (m *model) askFor(key string) {
	m.pass(0)
	m.endDebounces()
	t := &modelTicket{id: m.nextID(), Note: msg.Note{Key: key, Priority: pick[int64](m, 0, 0, 0, 1, -70), Activity: pick(m, "", "x"),
		Since: m.now - pick[msg.Time](m, 0, 0, 1e9), Again: m.random.IntN(5) == 0, Bounded: m.random.IntN(5) == 0, Confirm: m.random.IntN(2) == 0}}
	l, total, older := m.limits(key), m.limits("total"), (*modelTicket)(nil)
	if t.held = l.Debounce > 0 && !t.Again; t.held {
		t.first = m.now
		if at := slices.IndexFunc(m.waiting, func(o *modelTicket) bool { return o.first != 0 && o.Key == key && o.Activity == t.Activity }); at >= 0 {
			older = m.waiting[at]
			t.first, older.pending = older.first, msg.CodeSuperseded
		}
	}
	crowded := l.Backlog > 0 && of(key, m.waiting) >= l.Backlog || total.Backlog > 0 && len(m.waiting) >= total.Backlog
	refused := func(surely bool) bool {
		return crowded && !t.Again && !t.Bounded && older == nil && (t.held || !m.hasRoom(key, !surely) || !m.hasRoom("total", !surely))
	}
	if refused(false) {
		t.pending = msg.CodeResourceExhausted
	}
	must := refused(true)
	if m.all[t.id], m.waiting = t, append(m.waiting, t); t.held && !must {
		m.quiet[key] = m.now
	}
	m.ask(t.Note)
	check(!must || t.refusal != "", "%s was accepted into a full backlog", t.id)
	check(older == nil || older.refusal != "", "%s has not superseded an older ticket", t.id)
	check(t.accepted == (t.Confirm && slices.Contains(m.waiting, t)), "%s: got accepted %v", t.id, t.accepted)
}

// report sends began or a release for a permit. Its work has begun at some time, or never will.
func (m *model) report(t *modelTicket, handler string) {
	if t.began == 0 && (handler != msg.QueueRelease || m.random.IntN(5) > 0) {
		t.began = pick(m, t.granted, m.now, (t.granted+m.now)/2)
		m.real["total"], m.real[t.Key] = append(m.real["total"], t.began), append(m.real[t.Key], t.began)
	}
	note := msg.Note{Began: t.began != 0}
	if note.Began && handler != HandlerRevoke {
		note.Ago = pick(m, 0, time.Duration(m.now-t.began))
	}
	if note.Began {
		m.starts = append(m.starts, modelStart{key: t.Key, at: m.now.Add(-note.Ago), inTotal: t.inTotal, inKey: t.inKey})
	}
	if t.inTotal, t.inKey = false, false; handler != msg.QueueBegan {
		m.permits = without(m.permits, t)
	}
	if handler == HandlerRevoke {
		m.do(handler, Request{Ticket: t.id})
	} else {
		m.tell(handler, t.id, note)
	}
}

func (m *model) changeLimits() {
	m.pass(0)
	m.endDebounces()
	for i := range m.starts {
		m.starts[i].doubtful = true
	}
	clear(m.passed)
	scope := pick(m, "code", "total", "default", pick(m, modelKeys...))
	request := Request{Default: scope == "default"}
	if slices.Contains(modelKeys, scope) {
		request.Key = &scope
	}
	switch delete(m.set, scope); {
	case scope == "code":
		m.code = Options{m.draw(false), m.draw(true)}
		m.program = New(map[string]Options{"q": m.code})
		m.turn(handlerKeep, msg.Ref{}, msg.Payload{})
		return
	case m.random.IntN(3) > 0:
		m.set[scope] = m.draw(scope != "total")
		request.Limits = new(m.set[scope].Patch())
	}
	m.do(HandlerSet, request)
}

func (m *model) act() {
	switch n := m.random.IntN(200); {
	case n == 0:
		for i := range 2 * workMax {
			m.askFor(fmt.Sprint("many", i))
		}
	case n < 80:
		m.askFor(pick(m, modelKeys...))
	case n < 140 && len(m.permits) > 0:
		m.report(pick(m, m.permits...), pick(m, msg.QueueRelease, msg.QueueRelease, msg.QueueRelease, msg.QueueBegan, HandlerRevoke))
	case n < 145 && len(m.waiting) > 0:
		t := pick(m, m.waiting...)
		m.waiting = without(m.waiting, t)
		m.tell(msg.QueueRelease, t.id, msg.Note{})
	case n < 150: // it has crossed a refusal, or follows a revocation
		if t := m.all[TicketID(sender, msg.TicketName{Run: msg.Index(m.random.IntN(len(m.all) + 1)), Step: 7})]; t != nil &&
			!slices.Contains(m.waiting, t) && !slices.Contains(m.permits, t) {
			m.tell(pick(m, msg.QueueRelease, msg.QueueBegan), t.id, msg.Note{Began: true})
		}
	case n < 154:
		m.paused = !m.paused && n < 152
		m.do(map[bool]string{true: HandlerPause, false: HandlerResume}[m.paused], Request{})
	case n < 162 && !m.steady:
		m.changeLimits()
	default:
		m.pass(pick(m, beat, beat, 2*beat, 10*beat))
	}
}

// checkRest checks a queue that has nothing more to do at once.
func (m *model) checkRest() {
	m.pass(0)
	m.endDebounces()
	for key, h := range m.heads() {
		check(!m.hasRoom(key, true) || !m.hasRoom("total", true), "%s waits although the limits allow it", h.id)
	}
	c, err := Inspect(&m.snapshot)
	check(err == nil, "inspect: %v", err)
	for _, key := range append([]string{"total"}, modelKeys...) {
		got, want := c.Key(key), Share{m.limits(key), of(key, m.permits), of(key, m.waiting)}
		if key == "total" {
			got = c.Total
		}
		check(got == want || !m.snapshot.Exists, "%q: got %+v, want %+v", key, got, want)
	}
}

// drain ends all work, and checks that nothing stays.
func (m *model) drain() {
	m.paused = false
	m.do(HandlerResume, Request{})
	for len(m.waiting)+len(m.permits) > 0 {
		for len(m.permits) > 0 {
			m.report(m.permits[0], msg.QueueRelease)
		}
		m.pass(30 * beat)
		m.starts = slices.DeleteFunc(m.starts, func(s modelStart) bool { return s.at.Add(30*beat) < m.now })
		m.checkRest()
	}
	for key, starts := range m.real {
		slices.Sort(starts)
		for l, i := m.limits(key), 0; m.steady && l.Rate > 0 && i+l.Rate < len(starts); i++ {
			check(starts[i+l.Rate] >= starts[i].Add(l.Per), "%q: more than %d real starts in %v", key, l.Rate, l.Per)
		}
	}
	m.pass(time.Minute)
	m.do(HandlerSet, Request{})
	m.do(HandlerSet, Request{Default: true})
	for _, key := range modelKeys {
		m.do(HandlerSet, Request{Key: &key})
	}
	m.pass(time.Minute)
	check(m.leftovers() == "" && m.wake == 0, "an idle queue has the maps %q and the reminder %d", m.leftovers(), m.wake)
	m.program = New(nil)
	m.turn(handlerWake, msg.Ref{}, msg.Payload{})
	_, err := operate[any](m.rig, HandlerStatus, Request{})
	check(err != nil, "operators see an idle queue that the code has lost")
}

// history returns the first violation in the history of a seed, or nil.
func history(seed uint64) (violation any) {
	defer func() { violation = recover() }()
	m := &model{random: rand.New(rand.NewPCG(seed, 0)), steady: seed%2 == 0, set: map[string]Limits{}, all: map[string]*modelTicket{},
		real: map[string][]msg.Time{}, quiet: map[string]msg.Time{}}
	m.code = Options{m.draw(false), m.draw(true)}
	m.rig = newRig(m.code)
	m.receive = m.onMessage
	for range 200 {
		m.act()
		m.checkRest()
	}
	m.drain()
	return nil
}

func TestQueueAgreesWithItsModel(t *testing.T) {
	for seed := range uint64(fulltest.Count(10, 24)) {
		if violation := history(seed); violation != nil {
			t.Fatalf("seed %d: %v", seed, violation)
		}
	}
}
