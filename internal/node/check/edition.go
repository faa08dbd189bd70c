package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Edition is an edition that the program binds, with its open runs.
type Edition struct {
	Of       string `json:"of"` // always "edition", which tells it from a Finding
	Workflow string `json:"workflow"`
	Edition  int    `json:"edition"`
	OpenRuns int    `json:"open_runs"`
	Newest   bool   `json:"newest,omitempty"`
	Unused   bool   `json:"unused,omitempty"` // it is an earlier one, and has no open run

	EndedRuns int       `json:"ended_runs,omitempty"` // that need it for their queries
	Expires   time.Time `json:"expires,omitzero"`     // the last of those
}

type editionKey struct {
	workflow string
	edition  msg.Edition
}

// renewIdlePass returns a run as a server of the program would continue it. It counts an idle pass of another edition
// for the newest one.
func (c *Check) renewIdlePass(kind *msg.Kind, w *msg.Workflow, fields msg.Fields) (*msg.Workflow, msg.Fields) {
	if kind.Edition == 0 || w.Edition(fields) == kind.Edition {
		return w, fields
	}
	deliveries := rewind.IdlePass(w, fields)
	if deliveries == nil {
		return w, fields
	}
	c.openRuns[editionKey{kind.Name, kind.Edition}]++
	renewed := *w
	renewed.Begin = deliveries
	renewed.Follows = true
	return &renewed, msg.Journal(nil)
}

// checkEdition counts an open run, and reports whether the program has its code. A run without a journal will take the newest edition.
func (c *Check) checkEdition(of msg.Ref, w *msg.Workflow, journal msg.Fields) (bound bool) {
	edition := w.Edition(journal)
	if edition == 0 {
		return true
	}
	editions := c.values.Editions(of.Kind)
	if !slices.Contains(editions, edition) {
		c.add(of, Finding{Edition: int(edition), Problem: workflow.MissingEdition(edition, editions[0])})
		return false
	}
	c.openRuns[editionKey{of.Kind, edition}]++
	return true
}

// Editions returns the editions of the workflows that are past their first one, by name, and the newest first.
func (c *Check) Editions() (list []Edition) {
	for _, name := range slices.Sorted(maps.Keys(c.kinds)) {
		editions := c.values.Editions(name)
		if editions[0] == msg.FirstEdition {
			continue
		}
		for n, edition := range editions {
			open := c.openRuns[editionKey{name, edition}]
			ended := c.answering[editionKey{name, edition}]
			list = append(list, Edition{Of: "edition", Workflow: name, Edition: int(edition), OpenRuns: open, Newest: n == 0, Unused: n > 0 && open == 0,
				EndedRuns: ended.count, Expires: ended.expiry()})
		}
	}
	return list
}

// editionLines returns a line for each edition. The data does not tell which code the servers have.
func (c *Check) editionLines() string {
	var b strings.Builder
	for _, e := range c.Editions() {
		fmt.Fprintf(&b, "workflow %s, edition %d: ", e.Workflow, e.Edition)
		switch {
		case e.Unused && e.EndedRuns > 0:
			fmt.Fprintf(&b, "no open runs, but the queries of %s need it; %s\n", withNoun(e.EndedRuns, "ended run"), expiryText(e.Expires))
		case e.Unused:
			b.WriteString("no open runs; it can be deleted once all servers have a newer edition\n")
		case e.Newest:
			b.WriteString(withNoun(e.OpenRuns, "open run") + "; new runs take it\n")
		default:
			b.WriteString(withNoun(e.OpenRuns, "open run") + "\n")
		}
	}
	return b.String()
}
