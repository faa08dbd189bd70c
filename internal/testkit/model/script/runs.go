package script

import "slices"

// This file generates the cases of package runs, which describes their nodes. Each family meets the
// conditions of one law, so that the judge needs no exceptions.

// The families of package runs, in the order of their laws.
const (
	Wrappings   = "wrappings"
	Outages     = "outages"
	Sagas       = "sagas"
	Races       = "races"
	Clocks      = "clocks"
	Deployments = "deployments"
	Contracts   = "contracts"
	Carriers    = "carriers"
	Drains      = "drains"
	Renewals    = "renewals"
	Wires       = "wires"
	Passes      = "passes"
	Repairs     = "repairs"
	Reuses      = "reuses"
	Mailboxes   = "mailboxes"
	Statuses    = "statuses"
	Doubts      = "doubts"

	Cancellations = "cancellations"
)

var runFamilies = map[string]func(*runGenerator, *Node){
	Wrappings:   (*runGenerator).wrapping,
	Outages:     (*runGenerator).outage,
	Sagas:       (*runGenerator).saga,
	Races:       (*runGenerator).race,
	Clocks:      (*runGenerator).clock,
	Deployments: (*runGenerator).deployment,
	Contracts:   (*runGenerator).contract,
	Carriers:    (*runGenerator).carrier,
	Drains:      (*runGenerator).drain,
	Renewals:    (*runGenerator).renewal,
	Wires:       (*runGenerator).wire,
	Passes:      (*runGenerator).pass,
	Repairs:     (*runGenerator).repair,
	Reuses:      (*runGenerator).reuse,
	Mailboxes:   (*runGenerator).mailbox,
	Statuses:    (*runGenerator).status,
	Doubts:      (*runGenerator).doubt,

	Cancellations: (*runGenerator).cancellation,
	Mistakes:      (*runGenerator).mistake,
	Renames:       (*runGenerator).rename,
	Removals:      (*runGenerator).removal,
	Revivals:      (*runGenerator).revival,
	Overlaps:      (*runGenerator).overlap,
	Creations:     (*runGenerator).creation,
	Crowds:        (*runGenerator).crowd,
	Questions:     (*runGenerator).question,
}

var (
	awaitedWork = []choice{{"activity", 6}, {"sleep", 3}}
	localWork   = []choice{{"step", 5}, {"series", 1}}
	endings     = []choice{{"undo", 3}, {"cleanup", 2}, {"fail", 1}}
	childRuns   = []choice{{"child", 3}}
	overlapping = []choice{{"all", 3}, {"any", 2}, {"select", 3}, {"start", 2}, {"scope", 3}, {"promise", 1}}
	lostRaces   = []choice{{"outwait", 4}, {"outrun", 4}, {"expire", 3}, {"abort", 3}, {"outfail", 4}}
)

const (
	// runDepthMax bounds the nesting of statements.
	runDepthMax = 3

	// durationsMax bounds the statements that take time. Their fractions add up to less than a second.
	durationsMax = 9
)

type runGenerator struct {
	*generator
	statements []choice
	durations  int // drawn so far
}

// wrapping generates a program whose effects depend on no order of goroutines, and one or two wrappers.
func (g *runGenerator) wrapping(root *Node) {
	wrappers := []string{"tidy", "guarded", "limited", "nested", "pass", "tail"}
	g.forbid("heeds", "local", "within", "twice")
	switch g.between(1, 6) {
	case 1:
		g.statements = slices.Concat(awaitedWork, endings, []choice{{"series", 2}})
		g.forbid("down", "steps")
		g.need("series")
		wrappers = []string{"locks", "inline", "inline"}
	case 2:
		g.statements = slices.Concat(awaitedWork, endings, childRuns, localWork)
	default:
		// A local step would let other work begin in the very instant in which it is stopped.
		g.statements = slices.Concat(awaitedWork, endings, childRuns, overlapping)
		g.need("all", "select", "undo", "refused")
	}
	g.need(wrappers...)
	for range g.between(1, 2) {
		if wrapper := oneOf(g.generator, wrappers...); !root.Has(wrapper) {
			g.maybe(root, 100, wrapper)
		}
	}
	g.program(root)
}

// outage generates a program without Local whose result depends on no time. A crash can then give only one result.
func (g *runGenerator) outage(root *Node) {
	g.forbid("local", "within", "down")
	g.need("step", "heeds")
	g.statements = slices.Concat(awaitedWork, localWork, endings, childRuns)
	if g.chance(30) {
		g.forbid("fail", "refused")
		g.statements = append(g.statements, choice{"all", 4})
	}
	g.maybe(root, 50, "disk", 20)
	g.runOptions(root)
	g.program(root)
	g.need("crash", "stop")
	root.Body = append(root.Body, g.several(1, 2, g.interruption)...)
}

// wire generates any program without Local, whose activities run at most once, and ends its server in all three ways.
func (g *runGenerator) wire(root *Node) {
	g.forbid("local", "scope") // the timeout of a scope has the error of Within
	g.need("all", "tolerate", "crash", "stop")
	g.statements = slices.Concat(awaitedWork, awaitedWork, localWork, endings, childRuns, overlapping)
	g.maybe(root, 60, "disk", 20)
	g.maybe(root, 50, "narrow")
	g.need("single", "resets")
	isSingle := g.maybe(root, 40, "single")
	g.runOptions(root)
	g.program(root)
	for _, n := range root.All() {
		// The own errors of an activity with one attempt count as known, so they must be true.
		if n.Op == "activity" && !isSingle {
			g.maybe(n, 20, "resets")
		}
	}
	for _, n := range g.several(1, 3, g.interruption) {
		if g.chance(35) {
			n.Op = "drain"
		}
		root.Body = append(root.Body, n)
	}
}

// race generates a sequence with lost races, so that a loser can change nothing but the time of the end.
func (g *runGenerator) race(root *Node) {
	g.forbid("within", "down")
	g.need("locks", oneOf(g.generator, lostRaces...).op)
	g.statements = slices.Concat(lostRaces, endings, childRuns, []choice{{"activity", 1}, {"step", 1}})
	g.runOptions(root)
	g.program(root)
}

// clock generates any program, because the law of times has no conditions.
func (g *runGenerator) clock(root *Node) {
	g.need("sleep", "scope", "step")
	g.statements = slices.Concat(awaitedWork, localWork, endings, childRuns, overlapping, []choice{{"scope", 4}})
	g.runOptions(root)
	g.program(root)
	root.Body = append(root.Body, g.several(0, 2, g.interruption)...)
}

func (g *runGenerator) program(root *Node) {
	g.need("activity")
	root.Body = g.several(2, 4, func() *Node { return g.fill(g.pick(g.statements), 1) })
}

func (g *runGenerator) runOptions(n *Node) {
	g.maybe(n, 40, "locks")
	if g.maybe(n, 30, "pass") || g.maybe(n, 20, "again") {
		g.maybe(n, 50, "twice")
	} else {
		g.maybe(n, 30, "tail")
	}
}

// dropInnerLocks leaves only the outermost locks, because a child is refused a key that its locking parent lacks.
func dropInnerLocks(root *Node) {
	for _, outer := range root.All() {
		if !outer.Has("locks") {
			continue
		}
		for _, inner := range outer.All()[1:] {
			inner.Args = slices.DeleteFunc(inner.Args, func(arg string) bool { return arg == "locks" })
		}
	}
}

func (g *runGenerator) interruption() *Node {
	n := g.pick([]choice{{"crash", 1}, {"stop", 1}})
	if n != nil {
		n.set("n", g.between(1, 3))
		g.maybe(n, 70, "late", oneOf(g.generator, 5, 600, 2600))
		g.maybe(n, 50, "lasts", g.delay())
	}
	return n
}

// takeTime gives a node whole seconds and a fraction that is a new power of two. No two sums of such times
// are equal, so no race is a tie.
func (g *runGenerator) takeTime(n *Node) {
	n.set("for", 1000*oneOf(g.generator, 0, 1, 1, 2, 4)+1<<(durationsMax-1-g.durations))
	g.durations++
}

// block returns statements, without some operations at any depth.
func (g *runGenerator) block(depth int, without ...string) []*Node {
	outer := g.statements
	defer func() { g.statements = outer }()
	g.statements = slices.DeleteFunc(slices.Clone(outer), func(c choice) bool { return slices.Contains(without, c.op) })
	return g.several(1, 3, func() *Node {
		if depth >= runDepthMax {
			return g.fill(g.pick(awaitedWork), depth+1)
		}
		return g.fill(g.pick(g.statements), depth+1)
	})
}

// fill gives a statement its arguments and its body. It returns nil if the program is long enough.
func (g *runGenerator) fill(n *Node, depth int) *Node {
	if n == nil || g.durations == durationsMax {
		return nil
	}
	switch n.Op {
	case "fail":
	case "undo", "cleanup":
		// A failed All has no losers, and nothing stops its activities in a compensation under locks.
		n.Body = g.block(depth, "undo", "cleanup", "outfail")
	case "go":
		n.Body = g.block(depth)
	case "start":
		n.Body = g.several(1, 1, func() *Node { return g.member(depth) })
	case "all", "any", "select":
		n.Body = g.several(2, 3, func() *Node { return g.member(depth) })
	default:
		g.takeTime(n)
		g.fillTimed(n, depth)
	}
	return n
}

func (g *runGenerator) member(depth int) *Node {
	g.need("go")
	return g.fill(g.pick(awaitedWork, childRuns, []choice{{"go", 6}}), depth)
}

func (g *runGenerator) fillTimed(n *Node, depth int) {
	switch n.Op {
	case "activity", "step":
		g.maybe(n, 60, "heeds")
		_ = g.maybe(n, 20, "refused") || g.maybe(n, 20, "flaky") || g.maybe(n, 15, "down")
		_ = n.Op == "step" || g.maybe(n, 25, "local") || g.maybe(n, 30, "within", g.delay())
	case "series":
		n.set("n", oneOf(g.generator, 3, 5, 20))
		g.maybe(n, 70, "steps")
	case "scope":
		g.maybe(n, 60, "tolerate")
		n.Body = g.block(depth)
	case "child":
		_ = g.maybe(n, 25, "wait") || g.maybe(n, 25, "abandon")
		g.policy(n, 30)
		g.runOptions(n)
		n.Body = g.block(depth)
	case "outwait", "outrun", "expire", "abort", "outfail":
		g.maybe(n, 30, "strand")
		if !g.maybe(n, 40, "hangs") && n.Op == "outfail" {
			g.maybe(n, 40, "counted")
		}
	}
}
