// Package export keeps a table of PostgreSQL up to date with the accounts.
//
// Invariant 1: repeated and late writes never replace a newer row.
package export

import (
	"context"
	"database/sql"

	"github.com/holdfast-io/holdfast"
)

// Table creates the table.
const Table = `CREATE TABLE accounts (name text PRIMARY KEY, balance bigint, revision bigint)`

// Account is the state of an entity, and a row.
type Account struct {
	Name              string
	Balance, Revision int64
}

// The handles.
var (
	Accounts = holdfast.NewEntity[Account]("account")
	Deposit  = holdfast.NewUpdate[int64, int64](Accounts, "deposit")
	Export   = holdfast.NewActivity[Account, holdfast.Void]("export")
)

func deposit(ctx *holdfast.UpdateContext[Account], cents int64) (int64, error) {
	ctx.State = Account{ctx.Key(), ctx.State.Balance + cents, ctx.State.Revision + 1}
	Export.Send(ctx, ctx.State) // recorded together with the change
	return ctx.State.Balance, nil
}

// App returns the application.
func App(db *sql.DB) *holdfast.App {
	write := func(ctx context.Context, a Account) error {
		_, err := db.ExecContext(ctx, `INSERT INTO accounts VALUES ($1, $2, $3)
			ON CONFLICT (name) DO UPDATE SET balance = $2, revision = $3 WHERE accounts.revision < $3`,
			a.Name, a.Balance, a.Revision)
		return err
	}
	return holdfast.NewApp("export", Deposit.Handle(deposit), Export.Handle(holdfast.NoResult(write), holdfast.Concurrency(8)))
}
