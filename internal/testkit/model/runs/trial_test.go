//go:build integration

package runs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// trial is a case with its history and its verdict.
type trial struct {
	history
	test     *testing.T
	root     *script.Node
	variants []history
	broken   map[string]error // by law
}

// check runs a case, and judges it by the laws of its family.
func check(t *testing.T, root *script.Node) *trial {
	tried := &trial{history: execute(t, root), test: t, root: root, broken: map[string]error{}}
	for _, l := range laws {
		if l.family != root.Op {
			continue
		}
		if err := l.judge(tried); err != nil {
			tried.broken[l.name] = err
		}
	}
	return tried
}

func execute(t *testing.T, root *script.Node) (h history) {
	synctest.Test(t, func(t *testing.T) {
		switch root.Op {
		case script.Sagas:
			h = runShop(newSite(t, root))
		case script.Deployments:
			h = deploy(newSite(t, root))
		case script.Contracts:
			h = deployApart(newSite(t, root))
		case script.Renewals:
			h = converse(newSite(t, root))
		case script.Reuses:
			h = reuse(newSite(t, root))
		case script.Mailboxes:
			h = deliver(newSite(t, root))
		case script.Mistakes:
			h = develop(newSite(t, root))
		case script.Cancellations:
			h = cancelOrder(newSite(t, root))
		case script.Doubts:
			h = trade(newSite(t, root))
		case script.Statuses:
			h = sell(newSite(t, root))
		case script.Passes:
			h = subscribe(newSite(t, root))
		case script.Renames:
			h = renameField(newSite(t, root))
		case script.Removals:
			h = removeWorkflow(newSite(t, root))
		case script.Revivals:
			h = revive(newSite(t, root))
		case script.Overlaps:
			h = restartReports(newSite(t, root))
		case script.Creations:
			h = enrol(newSite(t, root))
		case script.Crowds:
			h = queueUp(newSite(t, root))
		case script.Questions:
			h = answerQuestions(newSite(t, root))
		default:
			h = operate(newSite(t, root))
		}
	})
	return h
}

// variant returns the history of a changed copy of the case.
func (t *trial) variant(change func(root *script.Node)) history {
	text := t.root.String()
	root := parse(t.test, text)
	change(root)
	if root.String() == text {
		return t.history
	}
	h := execute(t.test, root)
	t.variants = append(t.variants, h)
	return h
}

func parse(t *testing.T, text string) *script.Node {
	t.Helper()
	root, err := script.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(families, root.Op) {
		t.Fatalf("got the family %q, want one of %v", root.Op, families)
	}
	return root
}

// shrink returns the smallest form of the case that still breaks a law.
func (t *trial) shrink(law string) *trial {
	root := parse(t.test, t.root.String())
	last := t
	script.Shrink(root, func() bool {
		smaller := check(t.test, root)
		if smaller.broken[law] == nil {
			return false
		}
		last = smaller
		return true
	})
	return last
}

func (t *trial) brokenLaws() []string { return slices.Sorted(maps.Keys(t.broken)) }

// report returns the verdict, and the case with the numbers of its lines.
func (t *trial) report() string {
	var text strings.Builder
	for _, law := range t.brokenLaws() {
		fmt.Fprintf(&text, "law %s\n%v\n", law, t.broken[law])
	}
	for i, line := range slices.Collect(strings.Lines(t.root.String())) {
		fmt.Fprintf(&text, "%3d  %s", i+1, line)
	}
	return text.String()
}

// observations returns the records of the case, and then those of its variants.
func (t *trial) observations() string {
	var text strings.Builder
	for _, h := range append([]history{t.history}, t.variants...) {
		for _, r := range h.records {
			fmt.Fprintln(&text, r)
		}
		fmt.Fprintf(&text, "status %q, error %v\n\n", h.status, h.err)
	}
	return text.String()
}
