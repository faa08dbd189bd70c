package family

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file walks through the runs that start over, and decides about their children.

// The reasons for decisions.
const (
	reasonJoined     = "its caller has only joined it"
	reasonReplaced   = "it has run again since"
	reasonSuperseded = "an earlier restart has superseded it"
	reasonTombstones = "a compensation has undone it, but its workflow has Tombstones"
	reasonUnknownRun = "it has had several runs, and the one that may have been undone is unknown"
	reasonOldResults = "it was restarted, but with results of children that may have been undone"
	reasonExpired    = "it has expired, so it runs again in any case, but its own children may have been undone"
	reasonHidden     = "its journal may lack earlier passes, whose children may have been undone"
	reasonOverlaps   = "its parent has a generated id, and may yet undo it"
	reasonPolicy     = "its conflict policy starts it again"
)

var coverReasons = [...]string{
	rewind.Uncovered:   "no compensation or cleanup has covered it",
	rewind.CleanedUp:   "a cleanup may have undone it",
	rewind.Compensated: "a compensation has undone it",
	rewind.Uncertain:   "a compensation may have undone it",
	rewind.Unended:     "a run that has not ended may yet undo it",
}

type planner struct {
	*reader
	root      msg.Ref
	options   msg.RestartOptions
	lineage   msg.Lineage // of the old run
	repairs   bool        // see Restart
	plan      Plan
	hidden    hiddenRuns
	walked    map[caller]bool
	renewed   map[msg.Ref]bool   // the children that a policy starts again
	again     map[msg.Ref][]*run // the runs whose functions run again
	childAt   map[msg.Ref]int    // places in plan.Children
	verdictAt map[msg.Holder]int // places in plan.Verdicts
}

// caller is a run whose calls will be made again.
type caller struct {
	run        *run
	named      *run         // the nearest one with a fixed id, among it and its ancestors
	cover      rewind.Cover // of all its calls
	replier    msg.Index    // the run that has replied to its own caller
	supersedes bool         // its awaited children are cancelled, and start over
}

// callee is the target of a call.
type callee struct {
	rewind.Call      // its Cover includes the ancestors
	present     *run // of its id
	direct      bool // the restarted run has made the call
	joined      bool
	superseded  bool // the restart cancels it

	policy   msg.ConflictPolicy // of the call, if that is conditional
	repaired bool               // see isRepaired
}

func (p *planner) walk(by caller) {
	if p.walked[by] {
		return
	}
	p.walked[by] = true
	if id := by.run.id.Workflow; !slices.Contains(p.again[id], by.run) {
		p.again[id] = append(p.again[id], by.run)
	}
	if len(by.run.once) > 0 && by.cover != rewind.Compensated && by.run.id.Workflow != p.root { // its partition checks the root
		p.plan.Repeaters = append(p.plan.Repeaters, Repeater{by.run.id.Workflow, by.run.once})
		by.run.once = nil
	}
	for n, call := range by.run.calls {
		if p.workflows[call.Target.Kind] == nil || call.Target == p.root {
			continue
		}
		c := p.calleeOf(by, call, p.read(call.Target, 0))
		c.policy = by.run.policies[n]
		c.repaired = p.isRepaired(by, c)
		p.visit(by, c)

		if c.repaired {
			p.keepRepaired(c.present)
		} else if p.isRenewedByPolicy(c) {
			p.renewed[call.Target] = true
			p.visitEarlierRun(by, call, c.present)
		}
	}
}

func (p *planner) calleeOf(by caller, call rewind.Call, present *run) callee {
	c := callee{Call: call, present: present, direct: by.run.id.Workflow == p.root}
	c.Cover = max(c.Cover, by.cover)
	if c.Tail {
		c.Run = by.replier
	}
	if c.present == nil {
		return c
	}
	c.joined = c.Refused || !p.isOwn(by, c.present)
	if c.joined && (c.Refused || !c.present.hidesRun) { // the starter of a refused start says nothing about the run that was called
		c.Cover = rewind.Uncovered
	}
	c.superseded = by.supersedes && c.Awaited && !c.joined && (!c.present.status.Ended() || c.present.handedOver)
	return c
}

func (p *planner) visit(by caller, c callee) {
	switch child := c.present; {
	case child == nil:
		if c.mayHaveUndoneWork(by, p.workflows[c.Target.Kind]) {
			p.noteHidden(c, c.Run, reasonExpired)
		}
	case child.tombstone: // each call fails
	case p.fresh.Name(c.Target):
		if c.superseded { // its successor needs its refunds again
			p.addVerdict(child, p.renewalOf(c))
		}
		p.startOver(c, by.named)
	case p.renews(c):
		if by.run != by.named && by.run.runsFunction() && !child.status.Ended() { // no new run waits for the old parent
			p.noteOpen(child, reasonOverlaps)
		}
		p.addVerdict(child, p.renewalOf(c))
		p.startOver(c, child)
	case p.isRenewedByPolicy(c):
		p.visitRenewed(c)
	case child.status == msg.WorkflowCompleted:
		p.visitCompleted(c)
	case !child.status.Ended():
		if c.Cover != rewind.Uncovered && p.usesOldResults(c) {
			p.noteOpen(child, reasonOldResults)
		}
	case by.run.hidesIDs && !c.joined: // another id may take the place of the failed one
		p.startOver(c, by.named)
	}
}

// renews reports whether a child starts over because it has no result. It follows renews of package engine.
func (p *planner) renews(c callee) bool {
	child := c.present
	superseded := c.superseded || child.lineage.Superseded
	if child.status == msg.WorkflowCompleted {
		return superseded && child.handedOver
	}

	isRenewable := child.status.Ended() || child.cancelling || (c.Awaited && !c.joined)
	return superseded || (p.options.Has(msg.RestartChildren) && isRenewable)
}

// renewalOf returns the verdict on a child that starts over because it has no result.
func (p *planner) renewalOf(c callee) msg.Verdict {
	if !c.present.runsFunction() || p.answer() == Keep {
		return msg.Verdict{Unread: msg.AllRead}
	}
	return msg.Verdict{Unread: uint32(c.present.entries) + 1, Covered: c.Cover != rewind.Uncovered}
}

// startOver visits the children of a callee whose function will run again.
func (p *planner) startOver(c callee, named *run) {
	child := c.present
	if c.Cover != rewind.Uncovered && cmp.Or(p.calledBy(c.Call, child), child).hidesCalls {
		p.noteHidden(c, child.id.Run, reasonHidden)
	}

	next := caller{run: child, named: named, cover: c.Cover, supersedes: c.superseded || child.lineage.Superseded}
	if c.Run != child.id.Run {
		next.replier = c.Run
	}

	if c.Cover != rewind.Uncovered {
		switch called := p.calledBy(c.Call, child); called {
		case child:
		case nil:
			next.cover = max(c.Cover, rewind.Uncertain)
		default: // the ancestors have undone only the work of the earlier run
			p.walk(caller{run: called, named: named, cover: c.Cover})
			next.cover = rewind.Uncovered
		}
	}
	if child.runsFunction() {
		next.cover = rewind.Unended
	}

	p.walk(next)
}

func (p *planner) visitCompleted(c callee) {
	child := c.present
	if child.lineage.Verdict.Repeats { // that restart has decided about its descendants, too
		p.note(child.id, Repeat, reasonSuperseded)
		return
	}
	if child.lineage.Redoes != 0 && rewind.IsUndone(&p.lineage, c.Target) {
		p.hidden.settled = append(p.hidden.settled, c.Target)
	}
	decision, reason := p.judge(c)
	if decision == Undecided {
		decision = p.answer()
	}
	p.note(child.id, decision, reason)
	if decision != Keep {
		p.addVerdict(child, msg.Verdict{Unread: msg.AllRead, Repeats: true})
		p.startOver(c, child)
	}
}

// judge decides about a completed child, without the operator's answer.
func (p *planner) judge(c callee) (Decision, string) {
	switch {
	case c.joined:
		return Keep, reasonJoined
	case c.Cover == rewind.Uncovered:
		return Keep, coverReasons[c.Cover]
	}

	switch called := p.calledBy(c.Call, c.present); {
	case called == nil:
		return Undecided, reasonUnknownRun
	case p.usesOldResults(c):
		return Undecided, reasonOldResults
	case called != c.present:
		return Keep, reasonReplaced
	case c.Cover != rewind.Compensated:
		return Undecided, coverReasons[c.Cover]
	case called.starter == msg.StarterUnrecorded: // the caller may have joined it
		return Undecided, coverReasons[rewind.Uncertain]
	case p.workflows[c.Target.Kind].Tombstones:
		return Undecided, reasonTombstones
	case called.hidesCalls:
		return Undecided, reasonHidden
	}
	return Repeat, coverReasons[c.Cover]
}

// usesOldResults reports whether another run has replaced the called one, without repeating its completed descendants.
func (p *planner) usesOldResults(c callee) bool {
	called := p.calledBy(c.Call, c.present)
	return called != nil && called != c.present && p.leavesResults(called, map[*run]bool{})
}

// answer returns the operator's decision.
func (p *planner) answer() Decision {
	switch {
	case p.options.Has(msg.RestartKeepCompleted):
		return Keep
	case p.options.Has(msg.RestartRepeatCompleted):
		return Repeat
	}
	return Undecided
}

// noteOpen notes a child whose result would be in doubt. A call could join it, so it cannot be repeated before its end.
func (p *planner) noteOpen(child *run, reason string) {
	if p.answer() == Keep {
		p.note(child.id, Keep, reason)
		return
	}
	p.note(child.id, Undecided, reason+"; it can be repeated only after its end")
}

func (p *planner) note(child msg.Holder, decision Decision, reason string) {
	at, known := p.childAt[child.Workflow]
	if !known {
		p.childAt[child.Workflow] = len(p.plan.Children)
		p.plan.Children = append(p.plan.Children, Child{child, decision, reason})
	} else if decision > p.plan.Children[at].Decision {
		p.plan.Children[at] = Child{child, decision, reason}
	}
}

func (p *planner) addVerdict(child *run, v msg.Verdict) {
	if !v.Repeats && !child.runsFunction() && len(child.calls) == 0 { // it starts over without one
		return
	}
	if at, known := p.verdictAt[child.id]; known {
		earlier := &p.plan.Verdicts[at].Verdict
		if *earlier == msg.VerdictRepaired { // another call lets the child start over
			*earlier = v
		}
		earlier.Repeats = earlier.Repeats || v.Repeats
		earlier.Covered = earlier.Covered || v.Covered
		return
	}
	p.verdictAt[child.id] = len(p.plan.Verdicts)
	p.plan.Verdicts = append(p.plan.Verdicts, msg.RunVerdict{Run: child.id, Verdict: v})
}
