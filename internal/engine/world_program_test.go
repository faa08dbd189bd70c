package engine

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// plan is the input of the handler "do": the changes of its entity, and the plans that the
// handler sends on. So plans are trees.
type plan struct {
	Token     string    // unique; the entity remembers it
	Amount    int       // added to the balance; the amounts of a tree add up to zero
	Sender    string    // see Sequence
	Sequence  int       // number of the plan among those of its sender; 0: the order does not matter
	Unordered bool      // its sends have no sequence, because operators skip inputs
	NotBefore msg.Time  // earliest time of the turn
	Fail      bool      // the handler returns an error
	Keep      bool      // with Fail: its changes are kept
	Panics    uint32    // number of attempts that panic
	Set       string    // entry of the map "map"
	Remove    string    // entry of the map "map"
	Clear     string    // map or list
	Append    string    // to the list "list"
	Filler    string    // of the root
	Delete    bool      // the entity
	Sends     []branch  // messages
	Tail      *branch   // answers instead of this plan
	Alarms    []alarm   // reminders to set
	Cancel    string    // reminder to clear
	Defers    int       // 1 to 4: it is deferred while this is 1 plus the entity's count modulo 4
	Bounces   bool      // the handler rejects it as a dead letter
	Raise     *transfer // an event
	Locks     []string  // accounts that a workflow locks
	Shared    bool      // the locks are shared, and the workflow only reads
	Place     string    // another key that a workflow locks
	Flow      string    // the locked workflow that sends this plan
	Enters    bool      // the first plan of the workflow at this entity
	Leaves    bool      // the last one
}

// fails reports whether the caller gets an error.
func (p *plan) fails() bool { return p.Fail || p.Bounces }

// undone reports whether no change of the plan is kept.
func (p *plan) undone() bool { return p.Bounces || p.Fail && !p.Keep }

// class returns a name for the plans that keep their order among themselves: a deferred plan
// is overtaken by others.
func (p *plan) class() string {
	if p.Defers == 0 {
		return ""
	}
	return "/" + strconv.Itoa(p.Defers)
}

type branch struct {
	Kind, Key string
	Delay     time.Duration
	Plan      plan
}

type alarm struct {
	Name  string
	Delay time.Duration
	Every time.Duration
	Plan  plan
}

// ledger is the root of every entity of the world.
type ledger struct {
	Count   int // turns that have changed the entity
	Balance int
	Filler  string
	Flow    string `json:",omitempty"` // the locked workflow that has entered
}

var kinds = []msg.Kind{
	{Name: "account", StateVersion: 1, Handlers: []msg.Handler{
		{Name: "do", Aliases: []string{"did"}, Mode: msg.ModeUpdate}, {Name: "look", Mode: msg.ModeRead},
		{Name: "ring", Mode: msg.ModeUpdate}}},
	{Name: "brief", StateVersion: 1, IdleTTL: 2 * time.Second, Handlers: []msg.Handler{
		{Name: "do", Mode: msg.ModeUpdate}, {Name: "look", Mode: msg.ModeRead}}},
	{Name: "clock", StateVersion: 1, Affinity: "place", Handlers: []msg.Handler{
		{Name: "do", Mode: msg.ModeUpdate}, {Name: "look", Mode: msg.ModeRead}, {Name: "ring", Mode: msg.ModeUpdate}}},
	flow,
	gauge,
}

// strict reports whether tokens, order and balance are checked at entities of a kind, which
// are never deleted.
func strict(kind string) bool { return kind == "account" }

// execute is the program of the world: a pure function of the turn. It reports a wrong turn
// to violate.
func execute(t *msg.Turn, violate func(string, ...any)) *msg.Outcome {
	switch m := t.Message; m.Handler {
	case "look":
		return &msg.Outcome{Run: t.Run, Output: msg.Payload{Body: t.State.Root.Body}}
	case "ring":
		return executeRing(t, violate)
	case "do":
		return executeDo(t, violate)
	case msg.HandlerRun:
		return interpret(t)
	case "moved":
		return executeTransfer(t, violate)
	default:
		violate("%s has no handler %q", m.Target, m.Handler)
		return nil
	}
}

func executeDo(t *msg.Turn, violate func(string, ...any)) *msg.Outcome {
	var p plan
	if err := json.Unmarshal(t.Message.Payload.Body, &p); err != nil {
		violate("plan %q: %v", t.Message.Payload.Body, err)
	}
	o := &msg.Outcome{Run: t.Run}
	switch {
	case t.Now < p.NotBefore:
		violate("%s began at %d, before its time %d", t.Message.Target, t.Now, p.NotBefore)
	case t.Attempt <= p.Panics:
		o.Panicked, o.Err = true, msg.Errorf(msg.CodePanic, "attempt %d panics", t.Attempt)
		return o
	case p.Defers > 0 && rootOf(t, violate).Count%4+1 == p.Defers:
		o.Defer = true
		return o
	case p.Bounces:
		o.DeadLetter = "rejected: " + p.Token
		return o
	case p.Fail && !p.Keep:
		o.Err = &msg.Error{Code: "refused", Class: msg.ClassConflict, Message: "the plan says so"}
		return o
	case p.Fail:
		o.Err, o.Keep = &msg.Error{Code: "kept", Class: msg.ClassConflict, Message: "the plan says so"}, true
	}
	doPlan(t, &p, o, violate)
	return o
}

// doPlan adds the effects of a plan to an outcome.
func doPlan(t *msg.Turn, p *plan, o *msg.Outcome, violate func(string, ...any)) {
	root := rootOf(t, violate)
	isolate(t, p, &root, violate)
	root.Count++
	o.Offer = true
	root.Balance += p.Amount
	if p.Filler != "" {
		root.Filler = p.Filler
	}
	if strict(t.Message.Target.Kind) {
		checkOrder(t, p, o, violate)
	}
	doFields(p, o)
	o.Delete = p.Delete
	if p.Cancel != "" {
		o.Forget = append(o.Forget, p.Cancel)
	}
	for _, a := range p.Alarms {
		a.Plan.NotBefore = t.Now + msg.Time(a.Delay)
		reminder := msg.Reminder{Name: a.Name, Handler: "do", Payload: encode(&a.Plan), Due: a.Plan.NotBefore}
		if a.Every > 0 {
			reminder.Handler, reminder.Schedule = "ring", msg.Schedule{Every: a.Every}
		}
		o.Remind = append(o.Remind, reminder)
	}
	doSends(t, p, o)
	body, _ := json.Marshal(&root)
	o.Root, o.Version = &msg.Payload{Body: body}, 1
	o.Output = msg.Payload{Body: fmt.Appendf(nil, `{"Count":%d,"Version":%d}`, root.Count, t.State.Version)}
}

func rootOf(t *msg.Turn, violate func(string, ...any)) (root ledger) {
	if !t.State.Exists {
		return root
	}
	if err := json.Unmarshal(t.State.Root.Body, &root); err != nil {
		violate("root of %s is %q: %v", t.Message.Target, t.State.Root.Body, err)
	}
	return root
}

// checkOrder checks that a plan is new and in the order of its sender.
func checkOrder(t *msg.Turn, p *plan, o *msg.Outcome, violate func(string, ...any)) {
	if _, found := entry(t, "tokens", p.Token); found {
		violate("%s did %s twice", t.Message.Target, p.Token)
	}
	o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangePut, Field: "tokens", Key: p.Token, Value: []byte("1")})
	if p.Sequence == 0 {
		return
	}
	if last := number(t, "from", p.Sender); p.Sequence != last+1 {
		violate("%s does plan %d of %s after %d", t.Message.Target, p.Sequence, p.Sender, last)
	}
	o.Changes = append(o.Changes, count("from", p.Sender, p.Sequence))
}

func doFields(p *plan, o *msg.Outcome) {
	if p.Clear != "" {
		o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangeClear, Field: p.Clear})
	}
	if p.Set != "" {
		o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangePut, Field: "map", Key: p.Set, Value: []byte(p.Token)})
	}
	if p.Remove != "" {
		o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangeRemove, Field: "map", Key: p.Remove})
	}
	if p.Append != "" {
		o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangeAppend, Field: "list", Value: []byte(p.Append)})
	}
}

// doSends adds the messages of a plan. It numbers those whose order matters.
func doSends(t *msg.Turn, p *plan, o *msg.Outcome) {
	next := map[string]int{}
	outgoing := func(b *branch) msg.Outgoing {
		sent := b.Plan
		out := msg.Outgoing{Target: msg.Ref{Kind: b.Kind, Key: b.Key}, Handler: handlerOf(b.Kind)}
		switch {
		case b.Delay > 0:
			out.NotBefore = t.Now + msg.Time(b.Delay)
			sent.NotBefore = out.NotBefore
		case !p.Unordered && strict(b.Kind) && strict(t.Message.Target.Kind) && !sent.undone() && sent.Sequence == 0:
			to := b.Key + sent.class()
			if next[to] == 0 {
				next[to] = number(t, "to", to)
			}
			next[to]++
			sent.Sender, sent.Sequence = t.Message.Target.Key+sent.class(), next[to]
			o.Changes = append(o.Changes, count("to", to, next[to]))
		}
		out.Payload = payloadOf(b.Kind, &sent)
		return out
	}
	for n := range p.Sends {
		o.Sends = append(o.Sends, outgoing(&p.Sends[n]))
	}
	if p.Raise != nil {
		o.Sends = append(o.Sends, p.Raise.raised())
	}
	if p.Tail != nil && o.Err == nil {
		out := outgoing(p.Tail)
		o.Tail = &out
	}
}

func handlerOf(kind string) string {
	if kind == "flow" {
		return msg.HandlerRun
	}
	return "do"
}

// payloadOf returns a plan as the input of its target. A workflow gets a script: it calls all
// plans at once, and then runs an activity and a timer.
func payloadOf(kind string, p *plan) msg.Payload {
	if kind != "flow" {
		return encode(p)
	}
	if len(p.Locks) > 0 {
		return lockedScript(p)
	}
	if p.Fail {
		return script(action{Do: "fail", Name: "the plan says so"})
	}
	var actions []action
	for n := range p.Sends {
		actions = append(actions, action{Do: "plan", To: &p.Sends[n], Start: true})
	}
	if p.Raise != nil {
		raise := action{Do: "raise", Name: "moved", Start: true}
		raise.Task.Input = p.Raise.payload()
		for _, ref := range p.Raise.refs() {
			raise.Keys = append(raise.Keys, msg.LockKey{Ref: ref})
		}
		actions = append(actions, raise)
	}
	actions = append(actions, action{Do: "activity", Name: "look around", Start: true}, action{Do: "gather"}, action{Do: "sleep", For: time.Millisecond})
	if p.Tail != nil {
		actions = append(actions, action{Do: "pass on", To: p.Tail})
	}
	return script(actions...)
}

// executeRing is the handler of periodic reminders. It checks that they fire in order, and not
// early.
func executeRing(t *msg.Turn, violate func(string, ...any)) *msg.Outcome {
	name, due := t.Message.Reminder, t.Message.NotBefore
	if t.Message.Kind != msg.MessageTimer {
		return &msg.Outcome{Run: t.Run} // a dead letter that was redelivered
	}
	if last := number(t, "rung", name); int(due) <= last {
		violate("reminder %s of %s fired for time %d after %d", name, t.Message.Target, due, last)
	}
	if t.Now < due {
		violate("reminder %s of %s fired at %d, before its time %d", name, t.Message.Target, t.Now, due)
	}
	return &msg.Outcome{Run: t.Run, Changes: []msg.Change{count("rung", name, int(due))}}
}

func entry(t *msg.Turn, field, key string) (string, bool) {
	if t.State.Fields == nil {
		return "", false
	}
	value, found := t.State.Fields.Entry(field, key)
	return string(value), found
}

func number(t *msg.Turn, field, key string) int {
	value, _ := entry(t, field, key)
	n, _ := strconv.Atoi(value)
	return n
}

func count(field, key string, n int) msg.Change {
	return msg.Change{Kind: msg.ChangePut, Field: field, Key: key, Value: strconv.AppendInt(nil, int64(n), 10)}
}

func encode(p *plan) msg.Payload {
	body, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	return msg.Payload{Body: body}
}

// tokens returns the tokens that entities remember once a whole tree of plans is done. A plan
// that fails leaves no token, and sends nothing.
func (p *plan) tokens(kind string) (list []string) {
	switch {
	case kind == "":
		return p.Raise.tokens()
	case len(p.Locks) > 0:
		return p.lockedTokens()
	case p.undone():
		return nil
	}
	if p.Raise != nil {
		list = append(list, p.Raise.tokens()...)
	}
	if strict(kind) {
		list = append(list, p.Token)
	}
	for n := range p.Sends {
		list = append(list, p.Sends[n].Plan.tokens(p.Sends[n].Kind)...)
	}
	if p.Tail != nil && !p.Fail {
		list = append(list, p.Tail.Plan.tokens(p.Tail.Kind)...)
	}
	for _, a := range p.Alarms {
		if a.Every == 0 {
			list = append(list, a.Plan.tokens(kind)...)
		}
	}
	return list
}

// failsAtEnd reports whether the turn that answers returns an error.
func (p *plan) failsAtEnd() bool {
	for !p.fails() && p.Tail != nil {
		p = &p.Tail.Plan
	}
	return p.fails()
}

// bounced returns the tokens of a tree's plans that become dead letters. The first plan
// becomes none if it is a request from outside, or if it fails and a caller gets the error.
func (p *plan) bounced(kind string, external, awaited bool) (list []string) {
	if p.Bounces && !external || p.undone() && !awaited && kind != "flow" {
		return []string{p.Token}
	}
	if p.undone() {
		return nil
	}
	for n := range p.Sends {
		list = append(list, p.Sends[n].Plan.bounced(p.Sends[n].Kind, false, kind == "flow")...)
	}
	if p.Tail != nil && !p.Fail {
		list = append(list, p.Tail.Plan.bounced(p.Tail.Kind, false, awaited || kind == "flow")...)
	}
	return list
}

// planner makes plans.
type planner struct {
	w         *world
	token     int
	transfers []*transfer // all
}

func (g *planner) next() string {
	g.token++
	return "token" + strconv.Itoa(g.token)
}

// make returns a random plan for an entity. If a caller waits for its outcome, obliged is
// true, and the plan does not panic, because a panic would be the outcome.
func (g *planner) make(kind string, depth int, obliged bool) plan {
	w := g.w
	p := plan{Token: g.next(), Unordered: w.options.operator}
	if w.chance(8) {
		p.Fail, p.Keep = true, w.chance(50)
	}
	if w.chance(10) && !obliged {
		p.Panics = uint32(1 + w.random.IntN(2))
	}
	if w.chance(w.options.defers) {
		p.Defers = 1 + w.random.IntN(4)
		if w.options.defers >= 50 { // several wait for the same count
			p.Defers = 1
		}
	}
	p.Bounces = !p.Fail && !w.options.operator && w.chance(5) // an operator would redeliver it again and again
	g.fields(&p)
	if kind == "flow" {
		p.Keep, p.Defers, p.Bounces = false, 0, false
	}
	if kind == "brief" && w.chance(15) {
		p.Delete = true
	}
	if depth == 0 {
		return p
	}
	sends := w.random.IntN(1 + w.options.fan)
	if depth == 2 && w.options.wide > 0 && w.chance(10) {
		sends = w.options.wide
	}
	for range sends {
		b := g.branch(depth-1, kind == "flow")
		moved := w.random.IntN(100)
		if strict(kind) && strict(b.Kind) && !b.Plan.undone() {
			p.Amount -= moved
			b.Plan.Amount += moved
		}
		p.Sends = append(p.Sends, b)
	}
	if w.chance(25) && !p.Fail {
		b := g.branch(depth-1, obliged)
		b.Delay = 0
		p.Tail = &b
	}
	if w.chance(15) && !p.undone() && !(kind == "flow" && w.options.operator) { // an operator may skip it
		p.Raise = g.placed(g.transfer(g.accounts()))
	}
	if kind == "flow" && w.chance(35) {
		g.locked(&p)
	}
	if w.chance(15) && !p.Delete && kind != "flow" {
		p.Alarms = append(p.Alarms, g.alarm(kind))
	}
	return p
}

func (g *planner) fields(p *plan) {
	w := g.w
	if w.chance(30) {
		p.Set = strconv.Itoa(w.random.IntN(10))
	}
	if w.chance(15) {
		p.Remove = strconv.Itoa(w.random.IntN(10))
	}
	if w.chance(30) {
		p.Append = p.Token
	}
	if w.chance(5) {
		p.Clear = []string{"map", "list"}[w.random.IntN(2)]
	}
	if w.chance(10) {
		p.Filler = strings.Repeat(p.Token, w.random.IntN(20))
	}
}

func (g *planner) branch(depth int, obliged bool) branch {
	kind, key := g.target()
	b := branch{Kind: kind, Key: key, Plan: g.make(kind, depth, obliged)}
	if kind == "flow" {
		b.Key = b.Plan.Token
	}
	if g.w.chance(10) {
		b.Delay = g.w.duration(500 * time.Millisecond)
	}
	return b
}

// alarm returns a reminder: one that fires once, or a periodic one for clocks.
func (g *planner) alarm(kind string) alarm {
	a := alarm{Delay: g.w.duration(2 * time.Second), Plan: plan{Token: g.next()}}
	a.Name = a.Plan.Token
	if kind == "clock" {
		a.Name, a.Every = "rhythm", 10*time.Millisecond+g.w.duration(time.Second)
	}
	return a
}

func (g *planner) target() (kind, key string) {
	n := g.w.random.IntN(100)
	switch {
	case n < 70:
		return "account", "a" + strconv.Itoa(g.w.random.IntN(g.w.options.keys))
	case n < 82:
		return "brief", "b" + strconv.Itoa(g.w.random.IntN(4))
	case n < 87:
		return "clock", "c" + strconv.Itoa(g.w.random.IntN(4))
	case n < 90:
		return "gauge", "c" + strconv.Itoa(g.w.random.IntN(4))
	default:
		return "flow", "" // its key is the token of its plan
	}
}

// sameReply reports whether a repetition got the same answer.
func sameReply(a, b *msg.Reply) bool {
	return a.Invocation == b.Invocation && slices.Equal(a.Payload.Body, b.Payload.Body) &&
		(a.Err == nil) == (b.Err == nil) && (a.Err == nil || a.Err.Code == b.Err.Code && a.Err.Message == b.Err.Message)
}
