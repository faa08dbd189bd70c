package pool

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/remote"
	"github.com/holdfast-io/holdfast/internal/remote/session"
)

// This file follows the log groups of a node (docs/adr/0026). A single server has one log group,
// which never moves. Pool.mu guards all of it.

// group is a log group while this node owns it.
type group struct {
	remote.Claim
	recovered map[msg.Partition]msg.Index // the last records of earlier owners
	reported  map[*Session]struct{}       // processes that have sent their report
	placed    map[string]*placement       // by key of the actor
	complete  bool                        // the pool waits for no more reports
	stopped   bool
}

func newGroup(k remote.Claim) *group {
	return &group{Claim: k, reported: map[*Session]struct{}{}, placed: map[string]*placement{}}
}

// groupOf returns the log group of a token, or nil if this node does not own it.
func (p *Pool) groupOf(token uint64) *group { return p.groups[remote.GroupOf(token, p.groupCount())] }

func (p *Pool) groupCount() int { return max(p.identity.Groups, 1) }

func (p *Pool) inCluster() bool { return p.view != nil }

// hasReport reports whether a process has accepted this node as the owner of a log group, which
// may be nil.
func (g *group) hasReport(s *Session) bool {
	if g == nil {
		return false
	}
	_, ok := g.reported[s]
	return ok
}

// Joined implements node.Observer. It makes the pool that of a new node. Processes may have
// forgotten a node that was declared dead, so they get another lease to find it.
func (p *Pool) Joined(c host.Cluster) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.groups {
		p.stopGroup(g)
	}
	p.beat, p.listed = time.Now(), 0
	name := sha256.Sum256(c.Authority().Certificate)
	p.self, p.identity = c.Self(), c.Identity()
	p.view = &remote.View{Cluster: fmt.Sprintf("%x", name[:16]), Groups: uint32(p.groupCount())}
}

// Beat implements node.Observer. It tells the processes when the nodes have changed.
func (p *Pool) Beat(d *host.Directory) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteListed()
	var addresses []string
	for _, node := range d.Nodes {
		_, address, serves := strings.Cut(node.URL, "://")
		if !serves {
			continue
		}
		if addresses = append(addresses, address); node.ID == p.self {
			p.view.Self = address
		}
	}
	if !slices.Equal(addresses, p.view.Nodes) {
		p.view.Nodes = addresses
		p.sendView()
	}
}

// beatGapMax is the most time that counts between two beats, which come every 300 ms.
const beatGapMax = 500 * time.Millisecond

// noteListed counts the time in which processes could find this node, up to a lease. They cannot
// while the node is paused or the database is away.
func (p *Pool) noteListed() {
	if p.listed < p.config.Lease {
		p.listed, p.beat = p.listed+min(time.Since(p.beat), beatGapMax), time.Now()
		p.wake()
	}
}

// GroupOpened implements node.Observer. It asks the processes for their reports.
func (p *Pool) GroupOpened(number uint16, epoch msg.Epoch, recovered map[msg.Partition]msg.Index) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := newGroup(remote.Claim{Group: number, Epoch: uint64(epoch)})
	g.recovered, g.complete = recovered, epoch == 1 // no earlier owner has placed an actor
	p.groups[number] = g
	p.sendView()
}

// GroupStopped implements node.Observer. The attempts of the log group continue in their
// processes, and its next owner adopts them.
func (p *Pool) GroupStopped(number uint16, epoch msg.Epoch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if g := p.groups[number]; g != nil && g.Epoch == uint64(epoch) {
		p.stopGroup(g)
		p.sendView()
	}
}

var errOvertaken = errors.New("a log group has stopped while assignments waited for credit")

// stopGroup forgets a log group. Its calls of Perform return when their contexts end.
func (p *Pool) stopGroup(g *group) {
	inGroup := func(token uint64) bool { return token != 0 && p.groupOf(token) == g }
	maps.DeleteFunc(p.attempts, func(token uint64, _ *attempt) bool { return inGroup(token) })
	for key := range g.placed {
		g.unplace(key)
	}
	for _, s := range p.sessions {
		maps.DeleteFunc(s.live, func(token uint64, _ *unadopted) bool { return inGroup(token) })
		s.abandonRequests(inGroup)
		if s.delayed.Load() > 0 && s.conn != nil {
			s.conn.Fail(errOvertaken) // they could arrive after the report for a later epoch
		}
	}
	g.stopped = true
	delete(p.groups, g.Group)
}

// sendView sends the nodes and the log groups of this one to all processes.
func (p *Pool) sendView() {
	p.view.Claims = nil
	for _, number := range slices.Sorted(maps.Keys(p.groups)) {
		p.view.Claims = append(p.view.Claims, p.groups[number].Claim)
	}
	for _, s := range p.sessions {
		s.send(session.FrameView, p.view)
	}
}

// isKnown reports whether all processes have had a lease to find this server.
func (p *Pool) isKnown() bool {
	if p.inCluster() {
		return p.listed >= p.config.Lease
	}
	return time.Since(p.opened) >= p.config.Lease
}

// isComplete reports whether the pool knows all actors and attempts of a log group: the server is
// known, and each process with a session has reported.
func (p *Pool) isComplete(g *group) bool {
	if g.complete || !p.isKnown() {
		return g.complete
	}
	for _, s := range p.sessions {
		if offersAnything(s.hello) && !g.hasReport(s) {
			return false
		}
	}
	g.complete = true
	return true
}

// unadopted is an attempt that a process has reported, and for which Perform was not called yet.
type unadopted struct {
	attempt  uint32
	requests []func() // forward the requests of the attempt; at most one for each lane and route
}

// handleReport accepts the report of a process on a log group.
func (s *Session) handleReport(r *remote.Report) {
	p := s.pool
	g := p.groups[r.Claim.Group]
	if g == nil || g.Claim != r.Claim || s.dead {
		return // the process gets a newer view
	}
	defer p.wake()
	if p.inCluster() && !g.hasReport(s) && s.expireIfStale(g, r.Actors) {
		return
	}
	if !g.hasReport(s) {
		g.reported[s] = struct{}{}
		for _, t := range r.Actors {
			if g.placed[t.Key()] == nil {
				g.place(t, s)
			}
		}
	}
	s.resume(g, r.Live)
}

// expireIfStale ends a process whose instances of actors may be stale, and reports whether it
// did. They are stale if the report comes after the pool has stopped waiting. If two processes
// have the same actor, one has missed an owner; the pool cannot tell which, and ends both.
func (s *Session) expireIfStale(g *group, actors []remote.Target) bool {
	stale := map[*Session]remote.Target{}
	for _, t := range actors {
		if g.complete {
			stale[s] = t
		} else if other := g.placed[t.Key()]; other != nil {
			stale[s], stale[other.at] = t, t
		}
	}
	for process, t := range stale {
		s.pool.logger.Warn("a process must end: its actor may have run in another process", "app", s.app, "session", process.name, "target", t.String(), "group", g.Group)
		process.expired = true
		process.send(session.FrameExpired, &g.Claim)
	}
	return len(stale) > 0
}

// resume repeats the frames of a log group that a broken connection may have lost: the process
// recognises the assignments that it has started. Attempts in its report that another process
// makes are stale.
func (s *Session) resume(g *group, live []remote.Attempt) {
	p := s.pool
	if s.expired {
		s.send(session.FrameExpired, &g.Claim)
		return
	}
	for _, a := range p.attempts {
		if a.at == s && a.group == g {
			s.sendAssignment(a)
		}
	}
	for _, m := range g.placed {
		if m.at == s {
			m.moveTo(nil)
		}
	}
	maps.DeleteFunc(s.trials, func(token uint64, _ bool) bool { return p.groupOf(token) == g })
	var unknown []uint64
	for _, l := range live {
		switch a := p.attempts[l.Token]; {
		case a == nil:
			s.live[l.Token] = &unadopted{attempt: l.Attempt}
			unknown = append(unknown, l.Token)
		case a.at != s || a.Attempt != l.Attempt:
			s.send(session.FrameStale, &l)
		}
	}
	s.addTakenLater(g, unknown)
}

// stopWaiting ends the wait for the adoption of an attempt, and forwards or refuses its requests.
func (s *Session) stopWaiting(token uint64) {
	if u := s.live[token]; u != nil {
		delete(s.live, token)
		for _, forward := range u.requests {
			forward()
		}
	}
}
