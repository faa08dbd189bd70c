package table

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// Open returns the database of a URL of libpq, which may also have the parameter password-file. It does not connect.
func Open(address string, passwordIn func(file string) func() (string, error)) (viewsink.Database, error) {
	d, err := pgclient.NewBroker(address, "holdfast sink", passwordIn)
	if err != nil {
		return nil, err
	}
	return func(name string, c viewsink.Claim) viewsink.Table { return newTable(d, name, c) }, nil
}

func connect(ctx context.Context, database *pgclient.Broker) (*pgx.Conn, error) {
	c, err := database.Config()
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, c)
}
