// Package nodetest helps tests that start a node without a server.
//
// Invariants:
//
//  1. The nodes of tests have the same store as those of a server.
package nodetest

import (
	"log/slog"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// Rows returns stores with enough memory for the state of a test. Call it before you register the node's cleanup,
// so that they are closed after the node.
func Rows(t testing.TB) node.Rows {
	t.Helper()
	stores := lsm.New(lsm.Config{Bytes: 16 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() {
		if err := stores.Close(); err != nil {
			t.Errorf("close the stores: %v", err)
		}
	})
	return node.Rows{Open: stores.Open, Budget: node.NewBudget(1<<30, false), Fault: stores.Fault}
}
