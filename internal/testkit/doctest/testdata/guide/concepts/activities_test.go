package payments

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRepeatedAttemptChargesOnce(t *testing.T) {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "charges"))
	check.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(`create table charge (id text primary key, card text, cents integer)`)
	check.NoError(t, err)

	s := &service{db}
	attempt := t.Context()
	for range 2 {
		attempt = holdfasttest.ActivityContext(attempt)
		_, err := s.charge(attempt, Payment{"visa", 500})
		check.NoError(t, err)
	}

	var cents int
	if err := db.QueryRow(`select sum(cents) from charge`).Scan(&cents); cents != 500 {
		t.Errorf("got %d cents, %v; want 500", cents, err)
	}
}

func TestCancelledOrderReportsItsCharge(t *testing.T) {
	charged := map[string]bool{}
	charge := Charge.Handle(func(ctx context.Context, _ Payment) (string, error) {
		charged[holdfast.AttemptFrom(ctx).ID] = true
		return "receipt", nil
	})
	orders := holdfast.NewWorkflow[Payment, string]("order")
	holdfasttest.Once(t, holdfast.NewApp("shop", orders.Handle(order), charge), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, orders, Payment{"visa", 500}); completed != len(charged) {
			t.Errorf("got %d completed runs for %d charges", completed, len(charged))
		}
	})
}
