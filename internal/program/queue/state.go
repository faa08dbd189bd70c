package queue

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file defines the stored state of a queue. The keys of its maps have these parts:
//
//	id     of a ticket: see TicketID
//	key    the length of the key's name, and the name
//	level  the complement of a priority, so that the highest comes first
//	age    the time of a ticket, and its sequence number
//	tag    the virtual time of a key's next grant: see key.Tag

// state is the state of a queue in one turn. Later turns, also of other queues, use its memory again.
type state struct {
	root     root
	settings settings
	err      error // the first entry that could not be decoded

	coder      codec.Coder
	loaded     settings // before the turn
	loadedFrom []byte   // its encoding

	config    table // settingsKey: settings
	keys      table // key: key
	tickets   table // id: ticket, which waits
	permits   table // id: permit
	order     table // key, level, age: id of a waiting ticket that no debounce holds
	ages      table // age of each waiting ticket
	ready     table // level, tag, age: name of a key whose own limits allow its first ticket
	clocks    table // level that has ready keys: tag of its last grant
	lanes     table // key, level: the key's tag at that level, while it has tickets of a higher priority
	due       table // time, key: name of a key whose rate or debounce ends then
	idle      table // time, key: name of a key of which only starts are left, or whose note of a place expires then
	starts    table // time, sequence number of a start that counts against the total rate
	keyStarts table // key, time, sequence number of a start that counts against the key's rate
	offers    table // key, id of a permit that can be recalled: the affinity of its holder
}

// tableNames has the stored name of each of tables.
const tableNames = "xktpwarcldisuo"

func (s *state) tables() [len(tableNames)]*table {
	return [...]*table{&s.config, &s.keys, &s.tickets, &s.permits, &s.order, &s.ages, &s.ready, &s.clocks, &s.lanes,
		&s.due, &s.idle, &s.starts, &s.keyStarts, &s.offers}
}

const settingsKey = "s"

// load begins a turn. The state is new, or unloaded after a turn without an error.
func (s *state) load(from *msg.Snapshot) {
	tables := s.tables()
	if from.Fields != nil {
		for _, name := range from.Fields.Names() {
			if i := strings.Index(tableNames, name); i >= 0 && len(name) == 1 {
				tables[i].name, tables[i].stored = name, from.Fields
			}
		}
	}
	if stored, _ := s.config.get(settingsKey); !bytes.Equal(stored, s.loadedFrom) {
		s.loaded, s.loadedFrom = settings{}, stored
		s.decode("limits of a queue", stored, &s.loaded)
	}
	s.root, s.settings = root{}, s.loaded
	s.decode("queue", from.Root.Body, &s.root)
}

// unload drops the maps and the writes of a turn.
func (s *state) unload() {
	for _, t := range s.tables() {
		clear(t.writes)
		t.stored, t.writes = nil, t.writes[:0]
	}
}

func (s *state) decode(name string, value []byte, n codec.Noun) {
	if err := s.coder.Decode(name, value, n); s.err == nil {
		s.err = err
	}
}

// read decodes an entry, and reports whether it exists.
func (s *state) read(t *table, key string, n codec.Noun) bool {
	value, found := t.get(key)
	if found {
		s.decode("entry of a queue", value, n)
	}
	return found
}

// usage is the part of its limits that a queue or a key uses.
type usage struct {
	Running int
	Waiting int
	Counted int // against the rate: starts in the window, and permits whose start is not reported yet

	Announced int // invocations that will ask once they have the permit of their handler
	Paired    int // of Running: permits with Second
}

// seenBy returns the usage that counts for a ticket. A callee ignores second permits, which its callers may hold.
func (u *usage) seenBy(callee bool) *usage {
	seen := *u
	if callee {
		seen.Running -= u.Paired
	}
	return &seen
}

// pending returns the number of tickets that a backlog has accepted, and that have no permit.
func (u *usage) pending() int { return u.Waiting + u.Announced }

func (u *usage) visit(v *codec.Visitor) {
	codec.Number(v, 1, 64, &u.Running)
	codec.Number(v, 2, 64, &u.Waiting)
	codec.Number(v, 3, 64, &u.Counted)
}

// root has the values that change in most turns.
type root struct {
	usage
	Sequence int64    // the last sequence number
	Wake     msg.Time // of the reminder; 0 means none
	Sweep    string   // not empty: the keys from this one on are indexed by earlier default limits
}

// Fields implements codec.Noun.
func (r *root) Fields(v *codec.Visitor) {
	r.visit(v)
	codec.Number(v, 4, 64, &r.Sequence)
	v.Time(5, &r.Wake)
	v.Text(6, &r.Sweep)
	codec.Number(v, 7, 64, &r.Announced)
	codec.Number(v, 8, 64, &r.Paired)
}

// settings has the values that seldom change.
type settings struct {
	Options                       // of the last code that declared the queue
	TotalOverride, PerKeyOverride override
	Paused                        bool
	Undeclared                    bool         // no code has told its limits yet, so it grants nothing
	Service                       serviceLimit // 0 in a queue of the code
}

// Fields implements codec.Noun.
func (s *settings) Fields(v *codec.Visitor) {
	v.Sub(1, &s.Total)
	v.Sub(2, &s.PerKey)
	v.Sub(3, &s.TotalOverride)
	v.Sub(4, &s.PerKeyOverride)
	v.Bool(5, &s.Paused)
	v.Bool(6, &s.Undeclared)
	codec.Number(v, 1340, 8, &s.Service)
}

// isHeld reports whether the queue grants nothing, also below its limits.
func (s *settings) isHeld() bool { return s.Paused || s.Undeclared }

func (s *settings) total() Limits  { return s.TotalOverride.over(s.Total) }
func (s *settings) perKey() Limits { return s.PerKeyOverride.over(s.PerKey) }

// key is a key of a queue.
type key struct {
	name, prefix string // not stored
	usage
	Level    string   // of its first entry in order; "" if it has none
	Tag      int64    // of its next grant at Level. Each grant adds round divided by the weight
	Ready    string   // its entry in ready, or ""
	Due      msg.Time // of its entry in due, or 0
	Idle     msg.Time // of its entry in idle, or 0
	Asked    msg.Time // of the last ticket in Latest
	Latest   []latest // under a debounce; the code or latestMax bounds their number, and notesMax that of the notes
	Override override
}

// Fields implements codec.Noun.
func (k *key) Fields(v *codec.Visitor) {
	k.visit(v)
	v.Text(4, &k.Level)
	codec.Number(v, 5, 64, &k.Tag)
	v.Text(6, &k.Ready)
	v.Time(7, &k.Due)
	v.Time(8, &k.Idle)
	v.Time(9, &k.Asked)
	codec.Repeated(v, 10, &k.Latest)
	v.Sub(11, &k.Override)
	codec.Number(v, 12, 64, &k.Announced)
	codec.Number(v, 13, 64, &k.Paired)
}

// isBusy reports whether a concurrency holds the first ticket of the key.
func (k *key) isBusy(l *Limits) bool { return l.isBusy(k.seenBy(k.Level == levelOfCallees)) }

func prefixOf(name string) string { return number(len(name)) + name }

// nameOf is the inverse of prefixOf.
func nameOf(prefix string) string {
	_, name := cutNumber(prefix)
	return name
}

// key returns a key, which is empty if it has no data.
func (s *state) key(name string) *key {
	k := &key{name: name, prefix: prefixOf(name)}
	s.read(&s.keys, k.prefix, k)
	return k
}

func (s *state) limitsOf(k *key) Limits {
	if s.settings.Service == limitLifted {
		return s.settings.perKey()
	}
	return k.Override.over(s.settings.perKey())
}

// latest is the waiting ticket of an activity or a workflow that the next one supersedes, or a note: see notePlace.
type latest struct {
	Work  string
	ID    string
	First msg.Time // when the first of the tickets arrived that it has superseded
	Held  bool     // it waits for a quiet key, and is not in order
	Place string   // see package burst; may be empty
}

// Fields implements codec.Noun.
func (l *latest) Fields(v *codec.Visitor) {
	v.Text(1, &l.Work)
	v.Text(2, &l.ID)
	v.Time(3, &l.First)
	v.Bool(4, &l.Held)
	v.Text(5, &l.Place)
}

// ticket is a ticket that waits, or an announcement.
type ticket struct {
	Key, Activity, Affinity string
	Level, Age              string
	Second                  bool // see msg.Note

	First      string // of an announcement: the id of the invocation's ticket in the queue of its handler
	Refusal    string // of an announcement that no longer counts: the message of its error
	Superseded bool   // that error is of a debounce, and not of a backlog
}

// Fields implements codec.Noun.
func (t *ticket) Fields(v *codec.Visitor) {
	v.Text(1, &t.Key)
	v.Text(2, &t.Activity)
	v.Text(3, &t.Affinity)
	v.Text(4, &t.Level)
	v.Text(5, &t.Age)
	v.Text(6, &t.First)
	v.Text(7, &t.Refusal)
	v.Bool(8, &t.Superseded)
	v.Bool(9, &t.Second)
}

// place returns the key of the ticket in order.
func (t *ticket) place(k *key) string { return k.prefix + t.Level + t.Age }

// permit is a ticket that is granted.
type permit struct {
	Key, Activity  string
	Since          msg.Time
	InTotal, InKey bool // it counts against the rate of the queue, and of its key, until its start is reported
	Second         bool // see msg.Note
}

// Fields implements codec.Noun.
func (p *permit) Fields(v *codec.Visitor) {
	v.Text(1, &p.Key)
	v.Text(2, &p.Activity)
	v.Time(3, &p.Since)
	v.Bool(4, &p.InTotal)
	v.Bool(5, &p.InKey)
	v.Bool(6, &p.Second)
}

// TicketID returns the id of a ticket of an instance, such as "order/17@803.2".
func TicketID(of msg.Ref, name msg.TicketName) string {
	numbers := strconv.AppendUint(make([]byte, 0, 32), uint64(name.Run), 10)
	numbers = strconv.AppendUint(append(numbers, '.'), uint64(name.Step), 10)
	return of.Kind + "/" + of.Key + "@" + string(numbers)
}

// holderOf is the inverse of TicketID.
func (s *state) holderOf(id string) (msg.Ref, msg.TicketName) {
	at := strings.LastIndexByte(id, '@')
	runText, stepText, _ := strings.Cut(id[at+1:], ".")
	run, badRun := strconv.ParseUint(runText, 10, 64)
	step, badStep := strconv.ParseUint(stepText, 10, 64)
	if err := cmp.Or(badRun, badStep); err != nil {
		s.err = cmp.Or(s.err, fmt.Errorf("decode ticket %q: %w", id, err))
	}
	return msg.ParseRef(id[:max(at, 0)]), msg.TicketName{Run: msg.Index(run), Step: msg.StepNumber(step)}
}
