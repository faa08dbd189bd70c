package database

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// TableBytes returns the size of each table on disk, with its indexes and its dead rows.
func (s *Server) TableBytes(ctx context.Context) (map[string]int64, error) {
	conn, err := pgx.Connect(ctx, s.URL())
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, err := conn.Query(ctx, `SELECT relname, pg_total_relation_size(relid) FROM pg_stat_user_tables`)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int64{}
	var table string
	var bytes int64
	_, err = pgx.ForEachRow(rows, []any{&table, &bytes}, func() error {
		sizes[table] += bytes
		return nil
	})
	return sizes, err
}
