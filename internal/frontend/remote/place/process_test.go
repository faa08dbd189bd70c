package place_test

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// process is a simulated sidecar with its application. It follows packages session and worker.
type process struct {
	w      *world
	hello  remote.Hello
	upAt   time.Duration // when the application answers
	thawAt time.Duration // until when the process hangs
	dead   bool
	links  []*link           // by node; nil: no connection
	routes [groupsMax]*link  // to the owners that have the report of the process
	met    *place.Table      // of the last connection to a single server
	actors map[string]*actor // by ID
	runs   map[uint64]*run   // by token; also the completed ones that are not durable
	trials []remote.Attempt  // the first is on trial
}

// actor is an instance in a process.
type actor struct {
	target  remote.Target
	token   uint64
	running int
	fenced  bool // the server may have given it to another process
}

type run struct {
	remote.Attempt
	ended bool
}

// link is a connection. Its frames keep their order, and are lost when it is cut.
type link struct {
	p       *process
	node    *node
	session *place.Process
	cut     bool
	closed  bool // the node has noticed the cut
}

func (l *link) toNode(input func(*place.Table, *place.Process)) {
	if l != nil {
		l.p.w.after(l.p.w.latency, func() {
			if !l.cut {
				l.node.step(func(t *place.Table) { input(t, l.session) })
			}
		})
	}
}

func (l *link) toProcess(handle func()) {
	l.p.after(l.p.w.latency, func() {
		if !l.cut {
			handle()
		}
	})
}

// after runs a function later, when the process does not hang, unless it is dead by then.
func (p *process) after(d time.Duration, f func()) {
	p.w.after(d, func() {
		if !p.dead && p.w.clock < p.thawAt {
			p.after(p.thawAt-p.w.clock, f)
		} else if !p.dead {
			f()
		}
	})
}

func (p *process) isHealthy() bool {
	return !p.dead && p.w.clock >= max(p.upAt, p.thawAt) && !slices.Contains(p.links, nil)
}

func (p *process) isBusy() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.runs)), func(r *run) bool { return !r.ended })
}

func (p *process) route(token uint64) *link { return p.routes[remote.GroupOf(token, p.w.groups)] }

// connect makes the missing connections.
func (p *process) connect() {
	for n, node := range p.w.nodes {
		if p.links[n] != nil || p.dead {
			continue
		}
		l, expired := &link{p: p, node: node}, false
		node.step(func(t *place.Table) {
			expired = len(p.w.nodes) == 1 && p.met == t && t.Find(p.hello.Session) == nil
			l.session, p.met = t.Connect(&p.hello), t
			l.session.Owner, p.links[n] = l, l
		})
		if expired && (p.isBusy() || len(p.actors) > 0) {
			p.exit()
			return
		} else if expired {
			clear(p.runs)
		}
		p.after(max(p.upAt-p.w.clock, 0), func() { l.toNode((*place.Table).Balance) })
	}
	for group := range p.w.groups {
		p.follow(group)
	}
}

// follow reports to the owner of a log group, and obeys only that one from then on.
func (p *process) follow(group int) {
	owner := p.w.owners[group]
	p.routes[group] = p.links[owner.node.number]
	r := &remote.Report{Claim: owner.claim}
	for _, id := range slices.Sorted(maps.Keys(p.actors)) {
		if a := p.actors[id]; int(remote.GroupOf(a.token, p.w.groups)) == group {
			r.Actors = append(r.Actors, a.target)
		}
	}
	for _, token := range slices.Sorted(maps.Keys(p.runs)) {
		if int(remote.GroupOf(token, p.w.groups)) == group {
			r.Live = append(r.Live, p.runs[token].Attempt)
		}
	}
	p.routes[group].toNode(func(t *place.Table, s *place.Process) { t.Report(s, r) })
}

// cut breaks all connections. The nodes notice that after a time.
func (p *process) cut(noticed time.Duration) {
	for n, l := range p.links {
		if l == nil {
			continue
		}
		l.cut, p.links[n] = true, nil
		table := l.node.table
		p.w.after(noticed, func() {
			if l.closed = true; l.session.Owner == l && l.node.table == table {
				l.node.step(func(t *place.Table) { t.Disconnect(l.session) })
			}
		})
	}
	clear(p.routes[:])
}

// exit ends the process with a Goodbye.
func (p *process) exit() {
	for _, l := range p.links {
		l.toNode((*place.Table).Goodbye)
	}
	p.die(0)
}

// die ends the process, and its supervisor starts another one.
func (p *process) die(noticed time.Duration) {
	w := p.w
	p.dead = true
	w.deaths++
	w.trace("%s dies", p.hello.Session)
	w.after(w.latency, func() { p.cut(noticed) })
	w.processes = slices.DeleteFunc(w.processes, func(other *process) bool { return other == p })
	w.after(w.restart+w.upTo(w.restart), w.startProcess)
}

// handle handles a frame of the owner of a log group.
func (p *process) handle(from *link, kind place.EffectKind, a *remote.Assignment, message any) {
	switch m := message.(type) {
	case nil:
		if p.route(a.Token) == from {
			p.assigned(a)
		}
	case *remote.Claim:
		if p.route(uint64(m.Group)) == from {
			p.exit()
		}
	case *remote.Eviction:
		if p.route(m.Token) == from {
			p.deactivate(m.Actor, m.Token, true)
		}
	case *remote.Attempt:
		switch r := p.runs[m.Token]; {
		case p.route(m.Token) != from:
		case kind == place.EffectTrial:
			p.askedForTrial(*m)
		case r != nil && r.Attempt.Attempt <= m.Attempt && r.ended:
			delete(p.runs, m.Token)
		case r != nil && r.Attempt.Attempt <= m.Attempt:
			p.exit()
		}
	}
}

func (p *process) assigned(a *remote.Assignment) {
	switch r := p.runs[a.Token]; {
	case r == nil || r.ended && r.Attempt.Attempt != a.Attempt:
		p.start(a)
	case r.ended:
		p.sendCompletion(r)
	case r.Attempt.Attempt != a.Attempt:
		p.exit()
	}
}

func (p *process) start(a *remote.Assignment) {
	w, j := p.w, p.w.jobs[a.Token]
	r := &run{Attempt: remote.Attempt{Token: a.Token, Attempt: a.Attempt, Request: j.name}}
	p.runs[a.Token] = r
	w.trace("%s starts attempt %d of %s", p.hello.Session, a.Attempt, j.name)
	instance := new(actor)
	if !j.target.IsService() {
		if p.actors[j.target.ID] == nil {
			w.checkActivation(p, j.target)
			p.actors[j.target.ID] = &actor{target: j.target, token: a.Token}
		}
		instance = p.actors[j.target.ID]
	}
	instance.running++
	p.after(max(p.upAt-w.clock, 0)+j.takes, func() {
		if j.kills {
			w.endByInput(p)
			return
		}
		r.ended = true
		instance.running--
		p.endTrial(r.Attempt)
		p.sendCompletion(r)
		if !j.target.IsService() && w.random.IntN(8) == 0 {
			p.deactivate(j.target, a.Token, false)
		}
	})
}

func (p *process) sendCompletion(r *run) {
	p.route(r.Token).toNode(func(t *place.Table, s *place.Process) {
		t.Complete(s, &remote.Completion{Token: r.Token, Attempt: r.Attempt.Attempt, Result: remote.Result{Status: 200}})
	})
}

// deactivate gives an actor back after a while, unless an attempt is in progress by then.
func (p *process) deactivate(target remote.Target, token uint64, evicted bool) {
	p.after(p.w.upTo(time.Second), func() {
		busy := p.actors[target.ID] != nil && p.actors[target.ID].running > 0
		if !busy {
			delete(p.actors, target.ID)
		}
		if evicted || !busy {
			p.route(token).toNode(func(t *place.Table, s *place.Process) {
				t.Inactive(s, &remote.Inactive{Actor: target, Token: token, Busy: busy})
			})
		}
	})
}

func (p *process) askedForTrial(a remote.Attempt) {
	if !slices.Contains(p.trials, a) {
		p.trials = append(p.trials, a)
	}
	if p.trials[0] == a {
		p.route(a.Token).toNode(func(t *place.Table, s *place.Process) { t.Trial(s, &a) })
		p.after(turnMax, func() { p.endTrial(a) })
	}
}

func (p *process) endTrial(a remote.Attempt) {
	if len(p.trials) > 0 && p.trials[0] == a {
		if p.trials = p.trials[1:]; len(p.trials) > 0 {
			p.askedForTrial(p.trials[0])
		}
	}
}
