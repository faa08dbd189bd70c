package payments

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRestartedOrderChargesOnce(t *testing.T) {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "charges"))
	check.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(`create table charge (id text primary key, card text, cents integer)`)
	check.NoError(t, err)

	s := &service{db}
	losesResponses := true
	charge := Charge.Handle(func(ctx context.Context, p Payment) (string, error) {
		receipt, err := s.charge(ctx, p)
		if losesResponses {
			return "", errors.New("connection reset")
		}
		return receipt, err
	})
	orders := holdfast.NewWorkflow[Payment, string]("order")
	holdfasttest.Once(t, holdfast.NewApp("shop", orders.Handle(order), s.part()), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := orders.Call(c, "7", Payment{Card: "visa", Cents: 500}); err == nil {
			t.Fatal("the retries have not run out")
		}

		losesResponses = false
		check.NoError(t, orders.RestartFrom(c, "7", holdfast.FailedStep))
		_, err := orders.Result(c, "7")
		check.NoError(t, err)
		if err := orders.Restart(c, "7"); !errors.Is(err, holdfast.ErrConflict) {
			t.Errorf("got %v, want a refusal to charge again", err)
		}
		_, err = orders.Call(c, "8", Payment{Card: "visa", Cents: 1})
		check.NoError(t, err)
	}, holdfasttest.Fakes(charge))

	var cents int
	if err := db.QueryRow(`select sum(cents) from charge`).Scan(&cents); cents != 501 {
		t.Errorf("got %d cents, %v; want 501", cents, err)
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
		if completed := check.CancelEverywhere(t, w, c, orders, Payment{Card: "visa", Cents: 500}); completed != len(charged) {
			t.Errorf("got %d completed runs for %d charges", completed, len(charged))
		}
	})
}

func TestRestartedBatchEntersEachItemOnce(t *testing.T) {
	refusals := map[string]error{"b": holdfast.RetryAfter(holdfast.NewError("busy", holdfast.Exhausted), time.Millisecond), "c": ErrDeclined}
	enter := Enter.Handle(func(ctx *holdfast.UpdateContext[[]string], item string) (int, error) {
		if err := refusals[item]; err != nil {
			delete(refusals, item)
			return 0, err
		}
		ctx.State = append(ctx.State, item)
		return len(ctx.State), nil
	})
	batch := holdfast.NewWorkflow[[]string, holdfast.Void]("batch")
	holdfasttest.Once(t, holdfast.NewApp("books", enter, batch.Handle(enterAll)), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		items := []string{"a", "b", "c"}
		if _, err := batch.Call(c, "7", items); !errors.Is(err, ErrDeclined) {
			t.Fatalf("got %v, want %v", err, ErrDeclined)
		}

		check.NoError(t, batch.RestartFrom(c, "7", holdfast.FailedStep))
		_, err := batch.Result(c, "7")
		if got, _, _ := Ledgers.Inspect(c, "main"); err != nil || !slices.Equal(got, items) {
			t.Errorf("got %v and %v, want %v", got, err, items)
		}
	})
}
