//go:build integration

package runs

import (
	"cmp"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the twin of the family script.Removals.

// The states of the ID of an invoice.
const (
	invoiceKept = "kept"
	invoiceUsed = "a tombstone"
	invoiceFree = "free"
)

// invoice is a run with its predicted state.
type invoice struct {
	node  *script.Node
	ended time.Time
	state string
}

// expire applies the options of the last program that had the workflow.
func (i *invoice) expire(last *script.Node) {
	retention := cmp.Or(time.Duration(last.Int("hours"))*time.Hour, retentionDefault)
	switch {
	case i.state != invoiceKept || time.Since(i.ended) < retention:
	case last.Has("tombstones"):
		i.state = invoiceUsed
	default:
		i.state = invoiceFree
	}
}
