package exact

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// worldsMax bounds the search. A right trace needs about one world for each entry.
const worldsMax = 5_000

// Undecided stands in place of a law if the search has reached its bound. The trace may be right or wrong.
const Undecided = "undecided"

// Answers that are neither a value nor the code of an error.
const (
	Done       = "done"
	Unknown    = "unavailable" // the request may or may not take effect
	Unreadable = "unreadable"  // Inspect has refused a state of another version
	Overloaded = "overloaded"  // the server has shed the call
)

// Kind is the sort of an entry in a trace.
type Kind string

// The kinds of entries.
const (
	Request   Kind = "request"   // a client sends Node
	Answer    Kind = "answer"    // the request Node has the answer Text
	Held      Kind = "held"      // the call Node waits outside of its queue, at most Until
	Repeat    Kind = "repeat"    // the repeat of the call Node has the answer Text
	Turn      Kind = "turn"      // a handler of Target has seen Text; Node is set for an event
	Deploy    Kind = "deploy"    // the code of Node replaces the former one
	Unfit     Kind = "unfit"     // from now on the code may be unable to read the data, and entities may be parked
	Mended    Kind = "mended"    // from now on the code reads all data again
	Start     Kind = "start"     // a server has started, after a stop at Since
	Quiet     Kind = "quiet"     // nothing keeps the server from work that is due
	Aged      Kind = "aged"      // several TTLs have passed since the last request
	Letters   Kind = "letters"   // the dead letters are those of Lines
	Redeliver Kind = "redeliver" // an operator redelivers the dead letter of Node at Target
)

// Entry is one observation of a real server.
type Entry struct {
	Kind   Kind
	At     time.Duration
	Node   *script.Node
	Target string
	Text   string
	Since  time.Duration
	Until  time.Duration
	Waited time.Duration // of a turn: for an executor, from At until its handler ran
	Lines  []int
	Unsure bool // a crash may have undone the turn
}

// SeenAt returns the time of the observation, by which a trace is sorted.
func (e Entry) SeenAt() time.Duration { return e.At + e.Waited }

// String returns the entry as one line.
func (e Entry) String() string {
	text := fmt.Sprintf("%v %s", e.At, e.Kind)
	if e.Node != nil {
		text += fmt.Sprintf(" of line %d (%s)", e.Node.Line, e.Node.Head())
	}
	if e.Kind == Letters {
		text += fmt.Sprint(" ", e.Lines)
	}
	if e.Unsure {
		text += " before a crash"
	}
	return strings.Join(strings.Fields(text+" "+e.Target+" "+e.Text), " ")
}

// Judge returns nil if the model explains the trace of a numbered case.
func Judge(root *script.Node, trace []Entry) *script.Failure {
	j := &judge{root: root, trace: trace, answers: map[int]string{}, visited: map[int]map[string]bool{}}
	for position, e := range trace {
		switch e.Kind {
		case Answer:
			j.answers[e.Node.Line] = e.Text
		case Redeliver:
			j.letters = append(j.letters, e.Node.Line)
		case Letters:
			j.letters = append(j.letters, e.Lines...)
			j.listed = position + 1
		}
	}
	if j.explains(0, &world{entities: map[string]entity{}, ttl: j.root.Time("ttl")}) {
		return nil
	}
	if j.worlds > worldsMax {
		return &script.Failure{Law: Undecided, Detail: fmt.Sprintf("the search has stopped after %d worlds", worldsMax)}
	}
	stuck := trace[j.furthest]
	law := string(stuck.Kind)
	if stuck.Kind == Answer {
		law += " of " + stuck.Node.Op
	}
	return &script.Failure{Law: law, Detail: fmt.Sprintf("no allowed order explains: %v\nthe model expects one of %q, and has:\n%v",
		stuck, slices.Sorted(maps.Keys(j.expected)), j.closest)}
}

type judge struct {
	root    *script.Node
	trace   []Entry
	answers map[int]string          // by the line of the request
	visited map[int]map[string]bool // by position, the worlds whose unseen steps are or were searched
	worlds  int                     // in visited

	letters []int // the lines of the dead letters anywhere in the trace
	listed  int   // letters is complete for the entries before this position; later ones may make more

	position, furthest int
	closest            *world          // the first world at the furthest position
	expected           map[string]bool // there
}

// expect notes an alternative for the message of a failure.
func (j *judge) expect(text string) {
	if j.position == j.furthest {
		j.expected[text] = true
	}
}

// explains reports whether the trace from a position on can follow from a world. A turn may have no effect if a
// crash has followed it, or if it belongs to an event. The search tries the likely case first.
func (j *judge) explains(position int, w *world) bool {
	if position == len(j.trace) {
		return true
	}
	if j.isVisited(position, w) {
		return false
	}
	e := &j.trace[position]
	if j.isLikelyVoid(position) {
		return j.explains(position+1, w) || j.takes(position, w)
	}
	return j.takes(position, w) || (e.Unsure || e.Kind == Turn && e.Node != nil) && j.explains(position+1, w)
}

// isLikelyVoid reports whether a turn, or another turn of its event, has preceded a crash and is repeated later.
func (j *judge) isLikelyVoid(position int) bool {
	e := &j.trace[position]
	for i, turn := range j.trace[:position+1] {
		if !turn.Unsure || i != position && (e.Kind != Turn || e.Node == nil || turn.Node != e.Node) {
			continue
		}
		isRepeat := func(later Entry) bool {
			return later.Kind == Turn && later.Target == turn.Target && later.Text == turn.Text
		}
		if !slices.ContainsFunc(j.trace[i+1:position+1], isRepeat) && slices.ContainsFunc(j.trace[position+1:], isRepeat) {
			return true
		}
	}
	return false
}

func (j *judge) isVisited(position int, w *world) bool {
	return j.worlds > worldsMax || j.visited[position] != nil && j.visited[position][w.String()]
}

// takes is like explains, but the entry at the position must have its effect. It makes unseen steps as late as
// it can, which loses no order: time only allows more of them.
func (j *judge) takes(position int, w *world) bool {
	if position > j.furthest || j.closest == nil {
		j.furthest = position
		j.closest = w
		j.expected = map[string]bool{}
	}
	j.position = position
	for _, next := range j.after(position, w) {
		if j.explains(position+1, next) {
			return true
		}
	}
	if j.visited[position] == nil {
		j.visited[position] = map[string]bool{}
	}
	j.visited[position][w.String()] = true
	j.worlds++
	for _, target := range concerned(&j.trace[position], w) {
		j.position = position
		for _, next := range j.unseenSteps(w, target, j.trace[position].SeenAt()) {
			if !j.isVisited(position, next) && j.takes(position, next) {
				return true
			}
		}
	}
	return false
}

// concerned returns the targets whose unseen steps may matter to an entry. An unseen step sends nothing,
// so it changes only its own target.
func concerned(e *Entry, w *world) (targets []string) {
	if e.Kind == Aged {
		return slices.Sorted(maps.Keys(w.entities))
	}
	for _, in := range w.pending {
		switch {
		case e.Kind == Quiet && in.isOverdue(e.At):
			return in.to
		case e.Kind == Turn && slices.Contains(in.to, e.Target) && (in.node == e.Node || !in.isEvent()),
			e.Kind == Answer && in.caller == e.Node.Line,
			e.Kind == Redeliver && in.node == e.Node,
			e.Kind == Deploy && !in.deferred && in.ready <= e.At:
			targets = append(targets, in.to...)
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

// after returns the worlds that agree with the entry at a position.
func (j *judge) after(position int, w *world) []*world {
	e := &j.trace[position]
	holds := true
	switch e.Kind {
	case Request:
		w = j.admit(w, e)
	case Held:
		w = w.holding(e)
	case Repeat:
		holds = e.Text == Unknown || e.Text == j.answers[e.Node.Line]
	case Turn:
		return j.afterTurn(position, w)
	case Deploy, Unfit:
		w = j.deploy(w, e)
	case Mended:
		w = w.mended(e.At)
	case Start:
		w = w.started(e, w.unfit || j.root.Contains("hold"))
	case Redeliver:
		return w.redelivered(e)
	case Answer:
		holds = e.Text == Unknown || !slices.ContainsFunc(w.pending, func(in input) bool { return in.caller == e.Node.Line })
	case Quiet:
		holds = !slices.ContainsFunc(w.pending, func(in input) bool { return in.isOverdue(e.At) })
	case Aged:
		holds = w.hasOnlyBusyEntities()
	case Letters:
		holds = w.hasLetters(e.Lines)
	}
	if !holds {
		return nil
	}
	return []*world{w}
}

func (j *judge) admit(w *world, e *Entry) *world {
	in := newInput(j.root, e.Node, outside, e.At)
	answer := j.answers[e.Node.Line]
	if answer == Overloaded && e.Node.Op == "call" && e.Node.Has("deadline") { // only such a call may be shed, and it changes nothing
		return w
	}
	in.unsure = answer == Unknown
	if e.Node.Op != "submit" && e.Node.Op != "announce" || answer != Done && !in.unsure {
		in.caller = e.Node.Line
	}
	if w.unfit && e.Node.Op == "call" {
		_, in.retried = w.entities[in.to[0]] // only a stored state can be unreadable
	}
	next := w.clone()
	next.pending = append(next.pending, in)
	return next
}

// holding returns the world in which a call joins its queue later. It keeps its place among the requests of clients.
func (w *world) holding(e *Entry) *world {
	next := w.clone()
	for i := range next.pending {
		if in := &next.pending[i]; in.node == e.Node {
			in.queued = e.Until
		}
	}
	return next
}

func (j *judge) afterTurn(position int, w *world) (worlds []*world) {
	e := &j.trace[position]
	for index := range w.pending {
		switch in := &w.pending[index]; {
		case isLook(in.node) || !w.mayRun(index, e.Target, e.At):
		case e.Node == nil && !in.isEvent():
			worlds = append(worlds, j.handle(w, index, e.Text, e.At)...)
		case e.Node == in.node:
			worlds = append(worlds, j.apply(w, index, position)...)
		}
	}
	return worlds
}

// latestTurn returns the last turn of an event at a target up to a position, or nil, and the migrations since then.
func (j *judge) latestTurn(position int, target string, event *script.Node, onlySure bool) (turn *Entry, migrations []*script.Node) {
	for i := position; i >= 0; i-- {
		switch e := &j.trace[i]; {
		case e.Kind == Turn && e.Node == event && e.Target == target && (i == position || !onlySure || !e.Unsure):
			return e, migrations
		case e.Kind == Deploy && Migrates(e.Node):
			migrations = slices.Insert(migrations, 0, e.Node)
		}
	}
	return nil, nil
}

func (j *judge) deploy(w *world, e *Entry) *world {
	next := w.clone()
	if e.Kind == Unfit {
		next.unfit = true
		return next
	}
	next.deaf = e.Node.Has("deaf") && !j.root.Has("affinity")

	if e.Node.Has("ttl") {
		next.replaceTTL(e.Node.Time("ttl"), e.At)
	}

	next.renamed = e.Node.Word("rename") == "input"
	if !Migrates(e.Node) {
		return next
	}
	next.migrated = true
	for target, stored := range next.entities {
		stored.older = append(slices.Clip(stored.older), stored.data)
		stored.data = stored.data.Migrated(e.Node)
		next.entities[target] = stored
	}
	return next
}

// mended returns the world in which no input is refused or parked for its type, so each pending one has to run.
func (w *world) mended(now time.Duration) *world {
	next := w.clone()
	next.unfit, next.renamed = false, false
	for i := range next.pending {
		if in := &next.pending[i]; in.across != "" {
			in.queued = max(in.queued, now+RemotePause)
		}
	}
	return next
}

// started returns the world in which the inputs that were due during an outage are queued at its end. So are
// the messages of entities if they may be blocked: such a message is stored at its target only after a second, so that
// a short wait costs no record, and inputs of that second may pass it.
func (w *world) started(e *Entry, mayBlock bool) *world {
	next := w.clone()
	for i := range next.pending {
		if in := &next.pending[i]; in.queued+Slack >= e.Since || mayBlock && in.sender != "" && in.sender != outside {
			in.queued = max(in.queued, e.At)
		}
	}
	return next
}

// possibleLetters returns the dead letters, and then the requests with an unknown fate.
func (w *world) possibleLetters() []input {
	return slices.Concat(w.letters, slices.DeleteFunc(slices.Clone(w.pending), func(in input) bool { return !in.unsure }))
}

func (w *world) redelivered(e *Entry) (worlds []*world) {
	for i, letter := range w.possibleLetters() {
		if letter.node == e.Node && (letter.isEvent() || letter.to[0] == e.Target) {
			next := w.clone()
			if i < len(w.letters) {
				next.letters = slices.Concat(w.letters[:i], w.letters[i+1:])
			}
			next.pending = append(next.pending, input{node: letter.node, to: letter.to, ready: e.At, queued: e.At})
			worlds = append(worlds, next)
		}
	}
	return worlds
}

// hasOnlyBusyEntities reports whether each entity has a repeating reminder or a deferred message.
func (w *world) hasOnlyBusyEntities() bool {
	for target := range w.entities {
		if !slices.ContainsFunc(w.pending, func(in input) bool { return in.to[0] == target }) {
			return false
		}
	}
	return true
}

func (w *world) hasLetters(lines []int) bool {
	rest := slices.Clone(lines)
	for _, letter := range w.possibleLetters() {
		i := slices.Index(rest, letter.node.Line)
		if i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		} else if !letter.unsure {
			return false
		}
	}
	return len(rest) == 0
}
