package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

// These queries return one frame and one slice of each epoch whose data is still needed.
const (
	frameSamplesSQL = `
SELECT payload FROM frame JOIN (
	SELECT grp, min(number) AS number FROM frame f JOIN log_group g ON g.id = grp
	WHERE number >= oldest AND count > 0 GROUP BY grp, f.epoch
) sample USING (grp, number)`
	sliceSamplesSQL = `
SELECT body FROM slice JOIN (
	SELECT DISTINCT ON (grp, epoch) grp, epoch, id FROM checkpoint WHERE slices > 0 ORDER BY grp, epoch, bytes
) sample USING (grp, epoch, id) WHERE n = 0`
	// A file outlives its epoch, and a copy has the epoch of the original in its id.
	fileSamplesSQL = `
SELECT body FROM store_manifest UNION ALL SELECT body FROM store_slice JOIN (
	SELECT min(key) AS key FROM store_file WHERE named AND slices > 0 GROUP BY grp, epoch, substr(id, 1, 8)
) sample USING (key) WHERE n = 0`
)

// checkKeys refuses a new process that cannot decrypt the data. A running one is not checked again,
// because reading the log would prolong each failover of the database.
func (c *Cluster) checkKeys(ctx context.Context, tx pgx.Tx) error {
	check := c.config.KeyCheck
	if check == nil || c.config.Lineage != (Lineage{}) {
		return nil
	}
	var stored []byte
	rows, _ := tx.Query(ctx, frameSamplesSQL) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&stored}, func() error { return check.Frame(&host.Frame{Payload: stored}) })
	checkSlices := func(sql string) {
		if err == nil {
			rows, _ = tx.Query(ctx, sql)
			_, err = pgx.ForEachRow(rows, []any{&stored}, func() error { return check.Slice(stored) })
		}
	}
	checkSlices(sliceSamplesSQL)
	checkSlices(fileSamplesSQL)
	if err != nil {
		return fmt.Errorf("check the encryption keys: %w", err)
	}
	return nil
}
