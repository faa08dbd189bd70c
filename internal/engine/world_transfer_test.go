package engine

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets worlds raise events and lock keys, and checks the results.

// transfer is the event of the worlds. It adds amounts to accounts that add up to zero, and
// may touch a place.
type transfer struct {
	Token  string
	Moves  []move
	Refuse string // key of an account whose handler returns an error
	Flow   string // the workflow that raises it under locks
}

type move struct {
	Kind, Key string
	Amount    int
}

var transfers = []msg.Event{{Name: "moved", Subscribers: []msg.Subscriber{{Kind: "account"}, {Kind: "clock"}, {Kind: "gauge"}}}}

// gauge has the affinity of clock, so both have one lock for each key.
var gauge = msg.Kind{Name: "gauge", StateVersion: 1, Affinity: "place", Handlers: []msg.Handler{
	{Name: "do", Mode: msg.ModeUpdate}, {Name: "look", Mode: msg.ModeRead}}}

func (f *transfer) refs() (refs []msg.Ref) {
	for _, m := range f.Moves {
		refs = append(refs, msg.Ref{Kind: m.Kind, Key: m.Key})
	}
	return refs
}

func (f *transfer) payload() msg.Payload {
	body, err := json.Marshal(f)
	if err != nil {
		panic(err)
	}
	return msg.Payload{Body: body}
}

// tokens returns the tokens that accounts remember of a transfer.
func (f *transfer) tokens() (list []string) {
	if f.Refuse != "" {
		return nil
	}
	for _, m := range f.Moves {
		if token := f.Token + "@" + m.Key; strict(m.Kind) && !slices.Contains(list, token) {
			list = append(list, token)
		}
	}
	return list
}

// raised returns the message with which a program raises a transfer.
func (f *transfer) raised() msg.Outgoing {
	return msg.Outgoing{Kind: msg.MessageEventPrepare, Handler: "moved", Refs: f.refs(), Payload: f.payload()}
}

// executeTransfer is the handler of the event.
func executeTransfer(t *msg.Turn, violate func(string, ...any)) *msg.Outcome {
	var f transfer
	if err := json.Unmarshal(t.Message.Payload.Body, &f); err != nil {
		violate("transfer %q: %v", t.Message.Payload.Body, err)
	}
	if t.Mode != msg.ModeEvent {
		violate("the handler of event %s runs in mode %d", f.Token, t.Mode)
	}
	o := &msg.Outcome{Run: t.Run}
	if ref := t.Message.Target; f.Refuse == ref.Key && strict(ref.Kind) {
		o.Err = &msg.Error{Code: "refused", Class: msg.ClassConflict, Message: "the transfer names this account"}
		return o
	}
	p := plan{Token: f.Token + "@" + t.Message.Target.Key, Flow: f.Flow}
	for _, m := range f.Moves {
		if m.Kind == t.Message.Target.Kind && m.Key == t.Message.Target.Key {
			p.Amount += m.Amount
		}
	}
	doPlan(t, &p, o, violate)
	if strict(t.Message.Target.Kind) {
		o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangeAppend, Field: "transfers", Value: []byte(f.Token)})
	}
	return o
}

// isolate marks an entity while a locked workflow uses it, and checks that no other plan is
// done there.
func isolate(t *msg.Turn, p *plan, root *ledger, violate func(string, ...any)) {
	if root.Flow != "" && root.Flow != p.Flow {
		violate("%s does %s while workflow %s holds its lock", t.Message.Target, p.Token, root.Flow)
	}
	switch {
	case p.Enters:
		root.Flow = p.Flow
	case p.Leaves:
		root.Flow = ""
	}
}

// transfer returns a random transfer between accounts.
func (g *planner) transfer(keys []string) *transfer {
	w := g.w
	f := &transfer{Token: g.next()}
	sum := 0
	for range 1 + w.random.IntN(4) {
		m := move{"account", keys[w.random.IntN(len(keys))], w.random.IntN(100)}
		sum += m.Amount
		f.Moves = append(f.Moves, m)
	}
	f.Moves[0].Amount -= sum
	if w.chance(10) {
		f.Refuse = f.Moves[w.random.IntN(len(f.Moves))].Key
	}
	g.transfers = append(g.transfers, f)
	return f
}

func (g *planner) accounts() (keys []string) {
	for n := range g.w.options.keys {
		keys = append(keys, fmt.Sprint("a", n))
	}
	return keys
}

// placed sometimes adds a place to a transfer, where two kinds handle it.
func (g *planner) placed(f *transfer) *transfer {
	if g.w.chance(40) {
		f.Moves = append(f.Moves, move{Kind: "clock", Key: fmt.Sprint("c", g.w.random.IntN(4))})
	}
	return f
}

// locked makes a plan for a workflow that locks accounts, enters them, moves money by calls and
// by an event, and leaves.
func (g *planner) locked(p *plan) {
	w := g.w
	keys := g.accounts()
	w.random.Shuffle(len(keys), func(a, b int) { keys[a], keys[b] = keys[b], keys[a] })
	keys = keys[:1+w.random.IntN(min(3, len(keys)))]
	p.Locks, p.Shared, p.Place = keys, w.chance(25), ""
	if w.chance(30) {
		p.Place = fmt.Sprint("c", w.random.IntN(4))
	}
	p.Fail, p.Sends, p.Tail, p.Raise, p.Flow = false, nil, nil, nil, p.Token
	if w.options.operator {
		p.Flow = "" // a redelivered plan comes after the lock
	}
	if p.Shared {
		return
	}
	for n, key := range keys {
		moved := w.random.IntN(100)
		p.Sends = append(p.Sends, branch{"account", key, 0, plan{Token: g.next(), Amount: moved, Enters: true, Flow: p.Flow, Unordered: true}})
		to := keys[(n+1)%len(keys)]
		p.Sends = append(p.Sends, branch{"account", to, 0, plan{Token: g.next(), Amount: -moved, Flow: p.Flow, Unordered: true}})
	}
	// Every plan of the workflow may be the first at its entity, so their order is free.
	if w.chance(60) && !w.options.operator {
		p.Raise = g.transfer(keys)
		p.Raise.Refuse, p.Raise.Flow = "", p.Flow
	}
}

// lockedScript returns the script of a locked workflow.
func lockedScript(p *plan) msg.Payload {
	lock := action{Do: "lock"}
	for n := range p.Locks { // in another order than the engine's, and with a duplicate
		lock.Keys = append(lock.Keys, msg.LockKey{Ref: msg.Ref{Kind: "account", Key: p.Locks[len(p.Locks)-1-n]}, Shared: p.Shared})
	}
	lock.Keys = append(lock.Keys, lock.Keys[0])
	if p.Place != "" {
		lock.Keys = append(lock.Keys, msg.LockKey{Ref: msg.Ref{Kind: "gauge", Key: p.Place}, Shared: p.Shared})
	}
	actions := []action{lock}
	if p.Shared {
		look := &branch{Kind: "account", Key: p.Locks[0]}
		actions = append(actions, action{Do: "look", To: look, Hold: true}, action{Do: "activity", Name: "look around"}, action{Do: "look", To: look, Hold: true})
		if !p.Unordered { // otherwise an operator may have skipped a read
			actions = append(actions, action{Do: "compare"})
		}
		return script(actions...)
	}
	for n := range p.Sends {
		actions = append(actions, action{Do: "plan", To: &p.Sends[n], Hold: true, Start: n%2 == 1})
	}
	actions = append(actions, action{Do: "gather"}, action{Do: "activity", Name: "look around"})
	if p.Raise != nil {
		raise := action{Do: "raise", Name: "moved", Hold: true}
		raise.Task.Input = p.Raise.payload()
		for _, ref := range p.Raise.refs() {
			raise.Keys = append(raise.Keys, msg.LockKey{Ref: ref})
		}
		actions = append(actions, raise)
	}
	for _, key := range p.Locks {
		actions = append(actions, action{Do: "plan", Hold: true, Start: true, To: &branch{Kind: "account", Key: key,
			Plan: plan{Token: p.Token + " leaves " + key, Leaves: true, Flow: p.Flow, Unordered: true}}})
	}
	return script(append(actions, action{Do: "gather"})...)
}

// lockedTokens returns the tokens that accounts remember of a locked workflow.
func (p *plan) lockedTokens() (list []string) {
	for n := range p.Sends {
		list = append(list, p.Sends[n].Plan.Token)
	}
	if p.Raise != nil {
		list = append(list, p.Raise.tokens()...)
	}
	for _, key := range p.Locks {
		if !p.Shared {
			list = append(list, p.Token+" leaves "+key)
		}
	}
	return list
}

// isCut reports whether a workflow of the tree has lost a lock, so that its later plans were
// refused.
func (p *plan) isCut(w *world) bool {
	for n := range p.Sends {
		if p.Sends[n].Plan.isCut(w) {
			return true
		}
	}
	return w.cut[p.Token] || p.Tail != nil && p.Tail.Plan.isCut(w)
}

// checkTransfers checks that each transfer was applied at all of its accounts or at none, and
// that all accounts applied them in one order.
func (w *world) checkTransfers(done map[string]bool) {
	for _, f := range w.planner.transfers {
		found := 0
		for _, token := range f.tokens() {
			if done[token] {
				found++
			}
		}
		if found != 0 && found != len(f.tokens()) {
			w.violate("transfer %s was applied at %d of its %d accounts", f.Token, found, len(f.tokens()))
		}
	}
	after := map[string][]string{}
	for _, p := range w.partitions {
		p.allInstances(func(i *instance) bool {
			if fields := i.snapshot().Fields; fields != nil && strict(i.ref.Kind) {
				last := ""
				fields.Items("transfers", func(n int, item []byte) bool {
					if n > 0 {
						after[last] = append(after[last], string(item))
					}
					last = string(item)
					return true
				})
			}
			return true
		})
	}
	if round := cycle(after); round != nil {
		w.violate("transfers have no common order: %s", strings.Join(round, " before "))
	}
}

// cycle returns a cycle of a graph, or nil.
func cycle(after map[string][]string) []string {
	state := map[string]int{} // 1: on the path, 2: done
	var way []string
	var visit func(string) []string
	visit = func(at string) []string {
		switch state[at] {
		case 1:
			return append(way[slices.Index(way, at):], at)
		case 2:
			return nil
		}
		state[at] = 1
		way = append(way, at)
		for _, next := range after[at] {
			if round := visit(next); round != nil {
				return round
			}
		}
		state[at], way = 2, way[:len(way)-1]
		return nil
	}
	starts := make([]string, 0, len(after))
	for at := range after {
		starts = append(starts, at)
	}
	slices.Sort(starts)
	for _, at := range starts {
		if round := visit(at); round != nil {
			return round
		}
	}
	return nil
}
