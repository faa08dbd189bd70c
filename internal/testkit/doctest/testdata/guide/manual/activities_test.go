package receipts

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRestartedRunStoresOneReceipt(t *testing.T) {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "receipts"))
	check.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(`create table receipt (id text primary key, customer text, cents integer)`)
	check.NoError(t, err)

	s := &service{db}
	losesResponses := true
	store := Store.Handle(func(ctx context.Context, r Receipt) (string, error) {
		receipt, err := s.store(ctx, r)
		if losesResponses {
			return "", errors.New("connection reset")
		}
		return receipt, err
	})
	issues := holdfast.NewWorkflow[Receipt, string]("issue")
	holdfasttest.Once(t, holdfast.NewApp("shop", issues.Handle(issue), s.part()), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := issues.Call(c, "7", Receipt{Customer: "ada", Cents: 500}); err == nil {
			t.Fatal("the retries have not run out")
		}

		losesResponses = false
		check.NoError(t, issues.RestartFrom(c, "7", holdfast.FailedStep))
		_, err := issues.Result(c, "7")
		check.NoError(t, err)
		if err := issues.Restart(c, "7"); !errors.Is(err, holdfast.ErrConflict) {
			t.Errorf("got %v, want a refusal to store it again", err)
		}
		_, err = issues.Call(c, "8", Receipt{Customer: "ada", Cents: 1})
		check.NoError(t, err)
	}, holdfasttest.Fakes(store))

	var cents int
	if err := db.QueryRow(`select sum(cents) from receipt`).Scan(&cents); cents != 501 {
		t.Errorf("got %d cents, %v; want 501", cents, err)
	}
}

func TestCancelledRunReportsItsReceipt(t *testing.T) {
	stored := map[string]bool{}
	store := Store.Handle(func(ctx context.Context, _ Receipt) (string, error) {
		stored[holdfast.AttemptFrom(ctx).ID] = true
		return "receipt", nil
	})
	issues := holdfast.NewWorkflow[Receipt, string]("issue")
	holdfasttest.Once(t, holdfast.NewApp("shop", issues.Handle(issue), store), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, issues, Receipt{Customer: "ada", Cents: 500}); completed != len(stored) {
			t.Errorf("got %d completed runs for %d receipts", completed, len(stored))
		}
	})
}
