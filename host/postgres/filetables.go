package postgres

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// filesSQL creates the tables of files. It locks no other table, so running nodes do not notice it.
//
//go:embed files.sql
var filesSQL string

const fileTables = "store_file, store_slice, store_manifest"

// fileRightsSQL returns null if a table is missing.
const fileRightsSQL = `SELECT CASE WHEN count(*) = count(to_regclass(name)) THEN bool_and(has_table_privilege(to_regclass(name), action)) END
FROM unnest('{` + fileTables + `}'::text[]) name, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) action`

// addFileTables creates the tables of files unless they exist, and refuses a role that cannot use them.
// The tables are locked.
func (c *Cluster) addFileTables(ctx context.Context, tx pgx.Tx) error {
	var usable *bool
	switch err := tx.QueryRow(ctx, fileRightsSQL).Scan(&usable); {
	case err != nil:
		return fmt.Errorf("look for the tables of files: %w", err)
	case usable != nil && *usable:
		return nil
	case usable != nil:
		return fmt.Errorf("%w for tables %s", errDenied, fileTables)
	case c.format.Reader() >= msg.FormatRows:
		// Empty tables in place of lost ones would look like empty state.
		return fmt.Errorf("format %d needs files: the tables %s do not exist", c.format.Reader(), fileTables)
	}

	if _, err := tx.Conn().PgConn().Exec(ctx, filesSQL).ReadAll(); err != nil {
		return fmt.Errorf("create the tables %s: %w; run host/postgres/files.sql in schema %s", fileTables, err, c.target.schema)
	}
	return nil
}

// unconvertedSQL lists the log groups whose state is in checkpoints and frames alone. The format does not show that,
// because a node raises it when it joins. A log group without any data has nothing to convert.
const unconvertedSQL = `SELECT id FROM log_group g WHERE NOT EXISTS (SELECT FROM store_manifest WHERE grp = g.id)
	AND (EXISTS (SELECT FROM frame WHERE grp = g.id) OR EXISTS (SELECT FROM checkpoint WHERE grp = g.id)) ORDER BY id`

// unconvertedGroups returns the log groups that have data, but no manifest. None is added later: an owner that
// has files publishes a manifest before its first frame.
func unconvertedGroups(ctx context.Context, tx pgx.Tx) ([]int, error) {
	rows, _ := tx.Query(ctx, unconvertedSQL) // CollectRows returns the error
	groups, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		return nil, fmt.Errorf("look for unconverted log groups: %w", err)
	}
	return groups, nil
}
