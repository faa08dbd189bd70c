//go:build integration

package runs

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// mistakesOf returns the mistakes of a case, in the order in which its runs first make them.
func mistakesOf(root *script.Node) (made []string) {
	for _, n := range root.Body {
		for _, mistake := range []string{"keeps", "keyed", "dropped"} {
			if n.Has(mistake) && !slices.Contains(made, mistake) {
				made = append(made, mistake)
			}
		}
	}

	// A retried loop keeps the children of the failed one in all its passes.
	keepsAll := root.Has("retried") && root.Word("rounds") != "runs"
	if !keepsAll && slices.ContainsFunc(root.Body, func(n *script.Node) bool { return n.Has("fixed") && !n.Has("attach") }) {
		made = append(made, "fixed")
	}
	return made
}

// effectsOf returns the sorted effects of a case's program without its mistakes.
func effectsOf(root *script.Node) (effects []string) {
	for number := range roundsOfACase {
		for _, n := range root.Body {
			switch {
			case n.Op == "sum":
				effects = append(effects, effectOf(n, number)+"=7")
			case n.Op != "crash" && !n.Has("stopped"):
				effects = append(effects, effectOf(n, number))
			}
		}
	}
	slices.Sort(effects)
	return slices.Compact(effects)
}
