package postgres

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// bucketSQL creates the tables of the bucket. It locks no other table, so running nodes do not notice it.
//
//go:embed bucket.sql
var bucketSQL string

// rowQuerier is a pool or a transaction.
type rowQuerier interface {
	QueryRow(ctx context.Context, sql string, arguments ...any) pgx.Row
}

// readBucket returns the address that the cluster has stored, which is empty before the switch, and the prefix of its objects.
func readBucket(ctx context.Context, q rowQuerier) (address, prefix string, err error) {
	var exists bool
	err = q.QueryRow(ctx, `SELECT to_regclass('bucket_node') IS NOT NULL AND to_regclass('cluster') IS NOT NULL`).Scan(&exists)
	if err == nil && exists {
		err = q.QueryRow(ctx, `SELECT coalesce((SELECT address FROM bucket), ''), id || '-' FROM cluster`).Scan(&address, &prefix)
	}
	if err != nil {
		return "", "", fmt.Errorf("read the address of the bucket: %w", err)
	}
	return address, prefix, nil
}

// refuseUnconverted keeps a conversion away from the bucket. Its answer holds until the switch, because converted
// data stays so.
func refuseUnconverted(ctx context.Context, tx pgx.Tx) error {
	groups, err := unconvertedGroups(ctx, tx)
	if len(groups) > 0 {
		return fmt.Errorf("%w: --files needs converted data, and log groups %v have an older format: start once without --files", host.ErrIncompatible, groups)
	}
	return err
}

var errSwitched = errors.New("the cluster has switched to the bucket since this node has checked that")

// joinChecked is join. It repeats a check of the bucket that the switch has outdated.
func (c *Cluster) joinChecked(ctx context.Context) error {
	err := c.join(ctx)
	if !errors.Is(err, errSwitched) {
		return err
	}
	if err := c.bucket.check(ctx); err != nil {
		return err
	}
	return c.join(ctx)
}

// admitBucket refuses a node that does not name the bucket of the cluster, and notes which one it names. The tables are locked.
func (c *Cluster) admitBucket(ctx context.Context, tx pgx.Tx) (err error) {
	b := c.bucket
	if b == nil && !c.inBucket {
		return nil
	}
	if !c.inBucket {
		if err := c.addBucketTables(ctx, tx); err != nil {
			return err
		}
	}

	stored, prefix, err := readBucket(ctx, tx)
	switch {
	case err != nil:
		return err
	case c.inBucket && stored == "":
		return fmt.Errorf("%w: the address of the bucket is missing in the tables: restore the database", host.ErrCorrupt)
	case c.inBucket && (b == nil || b.Address != stored):
		return fmt.Errorf("%w: the files of the cluster are in a bucket: start with --files %s, or see holdfast cluster files relocate", host.ErrIncompatible, stored)
	case c.inBucket && b.tooEarly:
		return errSwitched
	}

	b.prefix = prefix
	batch := &pgx.Batch{}
	// A shorter time than that of the last nodes waits from now on, however long they have been stopped.
	batch.Queue(`UPDATE bucket SET keep = greatest(keep, $1), wanted = now() WHERE keep <= $1 OR $1 < (SELECT max(keep) FROM bucket_node)`, b.Keep)
	batch.Queue(`DELETE FROM bucket_node WHERE node NOT IN (SELECT id FROM node)`)
	batch.Queue(`INSERT INTO bucket_node VALUES ($1, $2, $3)`, c.self[:], b.Address, b.Keep)
	batch.Queue(`SELECT ` + homeSQL) // finds a missing right now
	return tx.SendBatch(ctx, batch).Close()
}

func (c *Cluster) addBucketTables(ctx context.Context, tx pgx.Tx) error {
	if err := refuseUnconverted(ctx, tx); err != nil {
		return err
	}
	_, prefix, err := readBucket(ctx, tx)
	if err != nil || prefix != "" {
		return err
	}
	if _, err := tx.Conn().PgConn().Exec(ctx, bucketSQL).ReadAll(); err != nil {
		return fmt.Errorf("create the tables of the bucket: %w", err)
	}
	return nil
}

// homeSQL tells a database from a dump of it that was loaded elsewhere.
const homeSQL = `(SELECT concat_ws('/', system_identifier, d.oid, 'bucket'::regclass::oid) FROM pg_control_system(), pg_database d WHERE datname = current_database())`

// longestKeepSQL is the longest time to keep that a node has.
const longestKeepSQL = `(SELECT max(keep) FROM bucket_node WHERE node IN (SELECT id FROM node))`

// trySwitch stores the address and raises the format, if all nodes name the address. Otherwise it returns the obstacle.
// Each node leaves a sign in the bucket, because another endpoint may have a bucket of the same name.
func (b *bucket) trySwitch(ctx context.Context) (obstacle, err error) {
	c := b.cluster
	prefix := b.prefix + "node-"
	var signs []string
	err = b.request(ctx, 0, func(ctx context.Context) (err error) {
		err = b.Bucket.Put(ctx, fmt.Sprintf("%s%x", prefix, c.self[:]), []byte(c.config.Address+"\n"))
		if err == nil {
			signs, err = b.Bucket.Names(ctx, prefix)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	err = b.ask(ctx, func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, c.pool, func(tx pgx.Tx) error {
			if err := c.engine.lockTables(ctx, tx); err != nil {
				return err
			}
			rows, _ := tx.Query(ctx, `SELECT address FROM node WHERE id NOT IN (SELECT node FROM bucket_node WHERE address = $1)
				OR NOT $2 || encode(id, 'hex') = ANY (coalesce($3::text[], '{}')) ORDER BY address`, b.Address, prefix, signs)
			others, err := pgx.CollectRows(rows, pgx.RowTo[string]) // it returns the error of Query
			if len(others) > 0 {
				obstacle = fmt.Errorf("not all nodes use this bucket: start those at %s with --files %s, and the same endpoint", strings.Join(others, ", "), b.Address)
			}
			if err != nil || obstacle != nil {
				return err
			}
			return b.storeAddress(ctx, tx)
		})
	})

	if err == nil && obstacle == nil {
		_ = b.request(ctx, 0, func(ctx context.Context) error { return eachAtOnce(ctx, signs, b.Bucket.Delete) }) // a sign that stays does no harm
	}
	return obstacle, err
}

// storeAddress does nothing at a node that counts as dead, or after the switch. The tables are locked.
func (b *bucket) storeAddress(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `WITH raised AS (UPDATE cluster SET format = greatest(format, $1)
			WHERE NOT EXISTS (SELECT FROM bucket) AND EXISTS (SELECT FROM node WHERE id = $2) RETURNING id)
		INSERT INTO bucket SELECT $3, `+longestKeepSQL+`, now(), `+homeSQL+`, '', $4, now(), 'epoch', 0 FROM raised`,
		msg.FormatBucket, b.cluster.self[:], b.Address, newToken())
	return err
}

// checkTimeout bounds the checks of the bucket at a start.
const checkTimeout = 30 * time.Second

// check refuses a new process that could not work with the bucket.
func (b *bucket) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	stored, prefix, err := readBucket(ctx, b.cluster.pool)
	if err != nil || (stored != "" && stored != b.Address) { // admitBucket refuses that
		return err
	}
	b.prefix = prefix
	b.tooEarly = stored == ""
	if b.tooEarly {
		return b.unusable(b.checkConditions(ctx))
	}

	samples, err := b.listObjects(ctx, samplesSQL)
	if err != nil {
		return err
	} else if len(samples) > 0 {
		return b.checkSamples(ctx, samples)
	}
	return b.checkClaimExists(ctx)
}

// checkClaimExists refuses a bucket that has nothing of this cluster, such as one of the same name at another endpoint.
func (b *bucket) checkClaimExists(ctx context.Context) error {
	found, holds, err := b.holdsClaim(ctx)
	if err == nil && !holds && found.version == "" {
		err = fmt.Errorf("%s lacks the objects of this cluster, such as %s", b.Address, b.claimName())
	}
	return b.unusable(err)
}

// unusable drops the type of an error, which must not be taken for one of the database.
func (b *bucket) unusable(err error) error {
	if err != nil {
		return fmt.Errorf("use the bucket: %s; check --files, and the AWS_ variables for endpoint, region and keys", err.Error())
	}
	return nil
}

// checkConditions tries each kind of request with an object of its own.
func (b *bucket) checkConditions(ctx context.Context) (err error) {
	name := "probe-" + rand.Text()
	if err := b.Bucket.Put(ctx, name, []byte(name)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Bucket.Delete(ctx, name)) }()

	// Both writes must be refused: the object exists, and it has another version.
	for _, wrong := range []string{"", strings.Repeat("0", 32)} {
		_, err := b.Bucket.Replace(ctx, name, []byte(name), wrong)
		if err == nil {
			return errors.New("it ignores the conditions of writes: a cluster needs If-Match and If-None-Match")
		} else if !errors.Is(err, host.ErrInUse) {
			return err
		}
	}

	if _, err := b.Bucket.Names(ctx, name); err != nil {
		return err
	}
	for n := 0; n == 0 || (n < damagedMax && err != nil && ctx.Err() == nil); n++ { // an answer may be lost or damaged
		err = b.checkRightRequests(ctx, name)
	}
	return err
}

// checkRightRequests needs an object whose content is its name.
func (b *bucket) checkRightRequests(ctx context.Context, name string) error {
	_, version, err := b.Bucket.Get(ctx, name)
	if err != nil {
		return err
	}
	if _, err := b.Bucket.Replace(ctx, name, []byte(name), version); err != nil {
		return fmt.Errorf("it refuses a write with the right If-Match: %w", err)
	}
	part, err := b.Bucket.Range(ctx, name, 1, 4)
	if err == nil && string(part) != name[1:5] {
		return errors.New("it ignores the header Range")
	}
	return err
}

// samplesSQL is fileSamplesSQL for objects.
const samplesSQL = `SELECT DISTINCT ON (grp, epoch, substr(id, 1, 8)) ` + objectColumns + ` WHERE named ORDER BY grp, epoch, substr(id, 1, 8), key`

// checkSamples reads the first slice of some objects, and checks its key. Lost objects refuse no start.
func (b *bucket) checkSamples(ctx context.Context, samples []*object) error {
	const more = checkTimeout / 4 // an object that never answers takes two requests
	keys := b.cluster.config.KeyCheck
	var whole atomic.Bool
	err := eachAtOnce(ctx, samples, func(ctx context.Context, o *object) error {
		f, err := b.fetch(ctx, span{o, 0, 1}, more)
		if err != nil {
			if errors.Is(err, host.ErrCorrupt) {
				b.lost.suspect(o.key)
				return nil
			}
			return b.unusable(err)
		}

		whole.Store(true)
		if keys != nil {
			if err := keys.Slice(f.slices[0]); err != nil {
				return fmt.Errorf("check the encryption keys: %w", err)
			}
		}
		return nil
	})

	if errors.Is(err, context.DeadlineExceeded) {
		return b.unusable(fmt.Errorf("it has not answered within %v", checkTimeout))
	} else if err == nil && !whole.Load() {
		// No sample was intact, so only the claim can show that this is the cluster's bucket.
		return b.checkClaimExists(ctx)
	}
	return err
}
