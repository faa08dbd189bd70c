package script

import (
	"slices"
	"strings"
)

// This file puts some kinds of a case into a second application. The argument far marks them, so a case without it is a monolith.

// The families whose cases have two applications. Their roots are those of Entities and Workflows, and so are their judges.
const (
	SplitEntities  = "split-entities"
	SplitWorkflows = "split-workflows"
)

// Far is the argument of a run in the second application. At a root it moves the ledgers there, or the kinds tag and bot.
const Far = "far"

// IsFar reports whether a target, such as tag/a, is in the second application of a case about entities.
func IsFar(root *Node, target string) bool { return root.Has(Far) && !strings.HasPrefix(target, "box") }

// split leaves out what cannot cross: locks, events, requests through ClientFrom, and Finish after a sent start.
func (g *workflowGenerator) split() *Node {
	g.forbid("locks", "shares", "requires", "raise", "announce", "count", oneOf(g.generator, "finish", "spawn"))
	g.need("child")
	root := g.root()

	for _, n := range root.All() {
		switch {
		case n.Op == "handover": // a tail call cannot cross, so it stays in the application of its run
		case n.Has("run") && g.chance(50):
			n.set(Far)
		case (n.Op == "crash" || n.Op == "restart") && !n.Has("down"):
			g.maybe(n, 70, "only", oneOf(g.generator, "near", Far))
		}
	}
	if g.chance(70) {
		root.set(Far)
	}
	return root
}

// split leaves out events, locks and affinities, and the tail calls, deadlines and addresses that would cross.
func (g *entityGenerator) split() *Node {
	g.forbid("raise", "announce", "hold", "affinity")
	g.need("send")
	g.kinds = oneOf(g.generator, []string{"box", "tag"}, []string{"box", "bot"}, []string{"box", "tag", "bot"})
	root := g.rootOfKinds()
	root.set(Far)

	for _, action := range root.Body {
		self := action.Word("to")
		if action.Op == "state" {
			self = "bot"
		}
		keepWithinApplications(root, action, self)
	}

	// A change of the input's type matters most while messages are between the applications.
	if g.on("deploy") && g.on("rename") && g.chance(50) {
		actions := slices.IndexFunc(root.Body, func(n *Node) bool { return n.Op != "state" })
		root.Body = slices.Insert(root.Body, g.between(actions+1, len(root.Body)), New("deploy", "rename=input"))
	}
	return root
}

// keepWithinApplications edits the statements that a handler of self runs.
func keepWithinApplications(root, handler *Node, self string) {
	crosses := func(s *Node) bool { return s.Has("to") && IsFar(root, s.Word("to")) != IsFar(root, self) }
	handler.Body = slices.DeleteFunc(handler.Body, func(s *Node) bool { return s.Op == "tail" && crosses(s) })

	for _, s := range handler.Body {
		if crosses(s) {
			s.Args = slices.DeleteFunc(s.Args, func(arg string) bool { return arg == "absolute" || strings.HasPrefix(arg, "deadline=") })
		}
		if s.Has("to") {
			keepWithinApplications(root, s, s.Word("to"))
		} else {
			keepWithinApplications(root, s, self)
		}
	}
}
