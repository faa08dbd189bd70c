package script

import (
	"fmt"
	"math/rand/v2"
)

// This file generates the cases in which callers ask runs for replies.

// Requests is the family of those cases.
const Requests = "requests"

// passesMax bounds the tail calls of a run.
const passesMax = 2

var (
	requestActions = []choice{
		{"ask", 24}, {"again", 3}, {"sleep", 12}, {"cancel", 2}, {"terminate", 2}, {"pause", 2}, {"resume", 2},
		{"rerun", 2}, {"retry", 3}, {"replace", 2}, {"erase", 1}, {"restart", 2}, {"crash", 2},
	}
	servings      = []choice{{"take", 10}, {"reply", 9}, {"sleep", 4}, {"activity", 3}}
	mainServings  = []choice{{"go", 3}, {"cleanup", 2}}
	servingsEnds  = []choice{{"fail", 3}, {"continue", 5}, {"handover", 2}}
	requestedRuns = []string{"r1", "r1", "r2"}
)

// GenerateRequests returns the case about requests for a seed. Like the others, it lacks a random share of the features.
func GenerateRequests(seed uint64) *Node {
	g := &generator{random: rand.New(rand.NewPCG(seed, 0)), switches: map[string]bool{}}
	g.share = oneOf(g, 40, 60, 60, 85)
	return (&requestGenerator{generator: g}).root()
}

type requestGenerator struct {
	*generator
	asked int // the number of keys
}

func (g *requestGenerator) root() *Node {
	g.need("ask", "take", "reply", "sleep")
	root := New(Requests)
	for _, name := range requestedRuns[1:] {
		start := New("start", "run="+name)
		if !g.maybe(start, 25, "lazy") {
			g.maybe(start, 20, "after", g.delay())
		}
		start.Body = g.function(0)
		root.Body = append(root.Body, start)
	}
	root.Body = append(root.Body, g.several(4, 20, g.action)...)
	return root
}

func (g *requestGenerator) action() *Node {
	n := g.pick(requestActions)
	switch n.Op {
	case "sleep":
		n.set("for", g.delay())
		return n
	case "restart", "crash":
		return n
	case "ask":
		g.askFor(n)
	case "again":
		n.set("key", g.requestKey(g.between(0, g.asked)))
	case "replace":
		n.Body = g.function(passesMax)
	}
	n.set("to", oneOf(g.generator, requestedRuns...))
	return n
}

func (g *requestGenerator) requestKey(number int) string { return fmt.Sprint("k", number) }

// askFor gives a request a new key, or sometimes an earlier one.
func (g *requestGenerator) askFor(n *Node) {
	if g.asked > 0 && g.chance(30) {
		n.set("key", g.requestKey(g.between(1, g.asked)))
		g.maybe(n, 20, "other")
	} else {
		g.asked++
		n.set("key", g.requestKey(g.asked))
	}
	g.maybe(n, 30, "orstart")
	g.maybe(n, 40, "http")
}

// function returns the statements of a run, with its end.
func (g *requestGenerator) function(passes int) []*Node {
	body := g.several(1, 8, func() *Node { return g.serving(servings, mainServings) })
	end := g.pick(servingsEnds)
	switch {
	case end == nil || g.chance(30), end.Op == "continue" && passes == passesMax:
		return body
	case end.Op == "continue":
		end.Body = g.function(passes + 1)
	}
	return append(body, end)
}

func (g *requestGenerator) serving(lists ...[]choice) *Node {
	n := g.pick(lists...)
	switch n.Op {
	case "take", "sleep":
		n.set("for", g.delay())
	case "reply":
		g.maybe(n, 25, "refuse")
		g.maybe(n, 30, "newest")
	case "activity":
		g.maybe(n, 25, "refuse")
	case "go", "cleanup":
		n.Body = g.several(1, 3, func() *Node { return g.serving(servings) })
	}
	return n
}
