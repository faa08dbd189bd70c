//go:build integration

package runs

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Removals.

const retentionDefault = 7 * 24 * time.Hour

var invoices = holdfast.NewWorkflow[int, int]("invoice")

// invoicesApp returns the program with the retention and the tombstones of a node. For nil, it lacks the workflow.
func invoicesApp(n *script.Node) func(context.Context) *holdfast.App {
	parts := holdfast.Parts{jobOf[int](0).Handle(func(flow, int) (int, error) { return 0, nil })}
	if n != nil {
		part := invoices.Handle(func(_ flow, in int) (int, error) { return in, nil })
		if hours := n.Int("hours"); hours > 0 {
			part = part.Retain(time.Duration(hours) * time.Hour)
		}
		if n.Has("tombstones") {
			part = part.Tombstones()
		}
		parts = append(parts, part)
	}
	return func(context.Context) *holdfast.App { return holdfast.NewApp("invoices", parts) }
}

// removeWorkflow executes a case. Each action takes a minute, so no retention of whole hours ends near a deployment.
func removeWorkflow(s *site) history {
	last, hasCode := s.root, true
	s.start(invoicesApp(last))
	defer s.crash()

	var all []*invoice
	for _, n := range s.root.Body {
		switch n.Op {
		case "pay":
			if hasCode {
				s.must(errorOf(invoices.Call(s.client, itemOf(n), n.Line)))
				all = append(all, &invoice{node: n, ended: time.Now(), state: invoiceKept})
			}
		case "remove":
			hasCode = false
			s.replaceProgram(n, nil)
		case "deploy":
			last, hasCode = n, true
			s.replaceProgram(n, n)
		case "wait":
			pass(time.Duration(n.Int("hours")) * time.Hour)
		}

		pass(time.Minute)
		for _, i := range all {
			i.expire(last)
		}
	}

	// The last program keeps each run for a year, so it shows what the others have left.
	s.replaceProgram(s.root, script.New("deploy", "hours=8760"))
	for _, i := range all {
		s.compare(i.node.Line, "the ID", s.stateOfInvoice(i.node), i.state)
	}
	return history{records: s.partner.recorded()}
}

func (s *site) replaceProgram(action, options *script.Node) {
	if action.Has("crashes") {
		s.crash()
	} else {
		s.shutDown()
	}
	s.start(invoicesApp(options))
}

// stateOfInvoice starts the run again. A free ID takes another input.
func (s *site) stateOfInvoice(n *script.Node) string {
	if result, err := invoices.Result(s.client, itemOf(n)); err == nil && result == n.Line {
		return invoiceKept
	}
	_, err := invoices.Call(s.client, itemOf(n), -n.Line)
	if errors.Is(err, holdfast.ErrConflict) {
		return invoiceUsed
	}
	s.must(err)
	return invoiceFree
}
