package script

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Generate returns the case of a family for a seed. The case has none of the excluded features, which
// are names of operations and optional arguments.
//
// Each case also lacks a random share of the other features, sometimes nearly all. A rare combination
// is much more frequent in a narrow case than in a wide one.
func Generate(family string, seed uint64, excluded []string) *Node {
	g := &generator{random: rand.New(rand.NewPCG(seed, 0)), switches: map[string]bool{}}
	g.share = oneOf(g, 25, 40, 40, 60, 60, 85)
	g.keys = []string{"a", "b", "c"}[:oneOf(g, 1, 2, 2, 3)]
	for _, feature := range excluded {
		g.switches[feature] = false
	}
	if generate, ok := runFamilies[family]; ok {
		root := New(family)
		generate(&runGenerator{generator: g}, root)
		dropInnerLocks(root)
		return root
	}
	if family == Streams {
		return (&streamGenerator{generator: g}).root()
	}
	if family == Retries {
		return g.retries()
	}
	if family == Attempts {
		return g.attempts()
	}
	if family == Rushes {
		return (&entityGenerator{generator: g}).rushes()
	}
	if family == SplitEntities {
		return (&entityGenerator{generator: g}).split()
	}
	if family == SplitWorkflows {
		return (&workflowGenerator{generator: g}).split()
	}
	if family == Entities {
		return (&entityGenerator{generator: g}).root()
	}
	return (&workflowGenerator{generator: g}).root()
}

type generator struct {
	random   *rand.Rand
	share    int             // of the features that are on, in percent
	switches map[string]bool // by feature; decided at its first use
	keys     []string
}

// choice is an operation with its weight among others.
type choice struct {
	op     string
	weight int
}

func oneOf[T any](g *generator, values ...T) T { return values[g.random.IntN(len(values))] }

func (g *generator) chance(percent int) bool { return g.random.IntN(100) < percent }

func (g *generator) between(low, high int) int { return low + g.random.IntN(high-low+1) }

// on reports whether the case has a feature.
func (g *generator) on(feature string) bool {
	if _, decided := g.switches[feature]; !decided {
		g.switches[feature] = g.chance(g.share)
	}
	return g.switches[feature]
}

// need switches features on, unless they are excluded or decided.
func (g *generator) need(features ...string) {
	for _, feature := range features {
		if _, decided := g.switches[feature]; !decided {
			g.switches[feature] = true
		}
	}
}

// forbid switches features off.
func (g *generator) forbid(features ...string) {
	for _, feature := range features {
		g.switches[feature] = false
	}
}

// pick returns a node with one of the operations that are on, or nil if none is.
func (g *generator) pick(lists ...[]choice) (picked *Node) {
	total := 0
	for _, c := range slices.Concat(lists...) {
		if !g.on(c.op) {
			continue
		}
		total += c.weight
		if g.random.IntN(total) < c.weight {
			picked = New(c.op)
		}
	}
	return picked
}

// several returns the nodes of low to high calls, without those that are nil.
func (g *generator) several(low, high int, next func() *Node) (nodes []*Node) {
	for range g.between(low, high) {
		if node := next(); node != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// maybe gives a node an optional argument by chance, if that feature is on. It reports whether it has.
func (g *generator) maybe(n *Node, percent int, name string, value ...any) bool {
	if !g.on(name) || !g.chance(percent) {
		return false
	}
	n.set(name, value...)
	return true
}

func (n *Node) set(name string, value ...any) {
	if len(value) > 0 {
		name += "=" + fmt.Sprint(value...)
	}
	n.Args = append(n.Args, name)
}

func (g *generator) key() string { return oneOf(g, g.keys...) }

// delay returns milliseconds from a short list, so that times collide.
func (g *generator) delay() int { return oneOf(g, 100, 1000, 1000, 2000, 3000, 5000) }

// someOf returns the results of one to three calls, with commas between them.
func (g *generator) someOf(next func() string) string {
	words := make([]string, g.between(1, 3))
	for i := range words {
		words[i] = next()
	}
	return strings.Join(words, ",")
}
