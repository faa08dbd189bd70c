package postgres

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/filecache"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The claim is a token that the bucket and one database share. Only that database writes and deletes objects
// (docs/adr/0107). Each renewal replaces the token, so that of a copy becomes stale.

const (
	renewEvery = time.Minute
	// probation is the time for which a new node renews nothing. A copy of the database may have the present token, and
	// the nodes of the original replace it meanwhile.
	probation = 2 * renewEvery
)

var errForeign = errors.New("another database has the claim to the bucket: if this one replaces it, run holdfast cluster files claim")

// claim is the object of the claim. Its fields are empty if it does not exist.
type claim struct {
	token   []byte // not nil, which would be NULL
	version string
}

func (b *bucket) claimName() string { return b.prefix + "claim" }

func (b *bucket) readClaim(ctx context.Context) (found claim, err error) {
	err = b.request(ctx, 0, func(ctx context.Context) error {
		token, version, err := b.Bucket.Get(ctx, b.claimName())
		found = claim{append([]byte{}, token...), version}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return claim{token: []byte{}}, nil
	}
	return found, err
}

// holdsSQL is the condition that the token $1 is this database's.
const holdsSQL = `$1 IN (token, next) AND home = ` + homeSQL

// holdsClaim reports whether this database has the claim. It asks twice, because an answer may be damaged or overtaken.
func (b *bucket) holdsClaim(ctx context.Context) (found claim, holds bool, err error) {
	for n := 0; n < 2 && !holds && err == nil; n++ {
		if found, err = b.readClaim(ctx); err == nil {
			err = b.ask(ctx, func(ctx context.Context) error {
				return b.cluster.pool.QueryRow(ctx, `SELECT `+holdsSQL+` FROM bucket`, found.token).Scan(&holds)
			})
		}
	}
	return found, holds, err
}

// count notes where the named files are, and reports whether the cluster has switched.
func (b *bucket) count(ctx context.Context) (switched bool, err error) {
	var inDatabase, inBucket int
	err = b.ask(ctx, func(ctx context.Context) error {
		return b.cluster.pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM bucket), (SELECT count(*) `+inDatabaseSQL+`),
			(SELECT count(*) FROM store_file JOIN store_object USING (key) WHERE named)`).Scan(&switched, &inDatabase, &inBucket)
	})
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.status.InDatabase, b.status.InBucket = inDatabase, inBucket
	}
	return switched, err
}

// look finds out the state of the bucket, and makes the switch when it is possible.
func (b *bucket) look(ctx context.Context) error {
	switched, err := b.count(ctx)
	if err == nil && !switched {
		var obstacle error
		err = b.ask(ctx, func(ctx context.Context) (err error) {
			obstacle, err = b.trySwitch(ctx)
			return err
		})
		if obstacle != nil {
			b.setState(answer.FilesWaiting, obstacle)
			return err
		}
	}
	if err != nil {
		return err
	}
	found, holds, err := b.holdsClaim(ctx)
	switch {
	case err != nil:
		return err
	case !holds:
		b.setState(answer.FilesForeign, errForeign)
		return nil
	case found.version == "":
		_, _, err = b.renew(ctx, found, 0)
	case b.state() == answer.FilesUnreachable: // it may refuse only writes
		err = b.request(ctx, 0, func(ctx context.Context) error { return b.Bucket.Put(ctx, b.prefix+"probe", []byte("probe")) })
	}
	if err == nil {
		b.cluster.format.note(msg.ReaderRows)
		b.setState(answer.FilesActive, nil)
	}
	return err
}

// renewSQL notes the next token before the bucket gets it. After a renewal that has not reached the bucket it keeps
// that token, because the write may still arrive.
const renewSQL = `UPDATE bucket SET token = $1, next = CASE WHEN next = $1 THEN $2 ELSE next END,
	renewed = now(), round = round + 1 WHERE ` + holdsSQL + ` AND renewed <= now() - $3::interval RETURNING next, round`

// renew replaces the token, unless a node has done so within some time. It reports whether it has.
func (b *bucket) renew(ctx context.Context, old claim, within time.Duration) (round int64, renewed bool, err error) {
	var next []byte
	err = b.ask(ctx, func(ctx context.Context) error {
		return b.cluster.pool.QueryRow(ctx, renewSQL, old.token, []byte(rand.Text()), within).Scan(&next, &round)
	})
	if err == nil {
		err = b.request(ctx, 0, func(ctx context.Context) error {
			_, err := b.Bucket.Replace(ctx, b.claimName(), next, old.version)
			return err
		})
	}
	if errors.Is(err, pgx.ErrNoRows) || isAnswer(err) {
		return 0, false, nil
	}
	return round, err == nil, err
}

// collect renews the claim when that is due, and then deletes old objects until the next renewal is.
func (b *bucket) collect(ctx context.Context) error {
	if !b.takesFiles() || b.cluster.config.Now().Sub(b.joined) < probation {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, renewEvery)
	defer cancel()
	var due bool
	err := b.ask(ctx, func(ctx context.Context) error {
		return b.cluster.pool.QueryRow(ctx, `SELECT renewed <= now() - $1::interval FROM bucket`, renewEvery).Scan(&due)
	})
	if err != nil || !due {
		return err
	}
	found, holds, err := b.holdsClaim(ctx)
	if !holds {
		return err
	}
	round, renewed, err := b.renew(ctx, found, renewEvery)
	if !renewed {
		return err
	}
	return errors.Join(b.noteGarbage(ctx, byte(round)), b.deleteGarbage(ctx))
}

// liveSQL is the condition that the file of the object o is not dropped. Once it is false, it stays so.
const liveSQL = `EXISTS (SELECT FROM store_file f WHERE f.key = o.key AND NOT f.dropped)`

// noteGarbage begins the time of objects whose files are dropped. Among the keys with one first byte, it also looks for
// objects without a row: those of failed uploads, and of a later state of a restored database.
func (b *bucket) noteGarbage(ctx context.Context, first byte) error {
	c := b.cluster
	if err := c.exec(ctx, `UPDATE store_object o SET dropped = clock_timestamp() WHERE dropped IS NULL AND NOT `+liveSQL); err != nil {
		return err
	}
	names, err := b.Bucket.Names(ctx, fmt.Sprintf("%s%02x", b.prefix, first))
	if err != nil {
		return err
	}
	var keys []int64
	for _, name := range names {
		if key, ok := filecache.ParseName(strings.TrimPrefix(name, b.prefix)); ok {
			keys = append(keys, key)
		}
	}
	return c.exec(ctx, `INSERT INTO store_object (key, dropped) SELECT key, clock_timestamp() FROM unnest($1::bigint[]) o (key) WHERE NOT `+liveSQL+` ON CONFLICT DO NOTHING`, keys)
}

// expiredSQL finds objects that no moment within the time to keep needs. After the claim of an operator, the database that
// has lost it gets that time, too.
const expiredSQL = `SELECT key FROM store_object o WHERE dropped <= (SELECT now() - keep FROM bucket WHERE claimed <= now() - keep) AND NOT ` + liveSQL + ` LIMIT $1`

func (b *bucket) deleteGarbage(ctx context.Context) error {
	c := b.cluster
	for {
		var keys []int64
		err := b.ask(ctx, func(ctx context.Context) (err error) {
			rows, _ := c.pool.Query(ctx, expiredSQL, deletedAtOnce) // CollectRows returns the error
			keys, err = pgx.CollectRows(rows, pgx.RowTo[int64])
			return err
		})
		if err != nil || len(keys) == 0 {
			return err
		}
		if err := eachAtOnce(ctx, keys, func(ctx context.Context, key int64) error { return b.Bucket.Delete(ctx, b.name(key)) }); err != nil {
			return err
		}
		if err := c.exec(ctx, `DELETE FROM store_object WHERE key = ANY ($1)`, keys); err != nil {
			return err
		}
	}
}

// ClaimFiles gives the claim to the bucket to this database, and so takes it from any other. The error is
// host.ErrIncompatible if the cluster has no bucket, and host.ErrCorrupt if an object that a manifest names is missing.
func (c *Cluster) ClaimFiles(ctx context.Context) error {
	b := c.bucket
	if b == nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, errNoBucket)
	}
	switched, err := b.count(ctx)
	if err != nil {
		return err
	} else if !switched {
		return fmt.Errorf("%w: the cluster has no bucket yet: start all nodes with --files", host.ErrIncompatible)
	}
	if err := b.checkNamed(ctx); err != nil {
		return err
	}
	_, holds, err := b.holdsClaim(ctx)
	if err == nil && !holds {
		err = b.takeClaim(ctx)
	}
	if err = cmp.Or(err, b.look(ctx)); err == nil && b.state() == answer.FilesForeign {
		return errors.New("another claim was made at the same time: try again")
	}
	return err
}

func (b *bucket) takeClaim(ctx context.Context) error {
	token := []byte(rand.Text())
	if err := b.cluster.exec(ctx, `UPDATE bucket SET token = $1, next = $1, home = `+homeSQL+`, claimed = now(), renewed = now()`, token); err != nil {
		return err
	}
	return b.request(ctx, 0, func(ctx context.Context) error { return b.Bucket.Put(ctx, b.claimName(), token) })
}

// checkNamed reads the last byte of each named object.
func (b *bucket) checkNamed(ctx context.Context) error {
	named, err := b.listObjects(ctx, `SELECT `+objectColumns+` WHERE named`)
	if err != nil {
		return err
	}
	return eachAtOnce(ctx, named, func(ctx context.Context, o *object) error {
		last, err := b.readRange(ctx, b.name(o.key), o.bytes()-1, 1)
		if isAnswer(err) || err == nil && len(last) == 0 {
			return fmt.Errorf("%w: object %s/%s is missing or too short: restore a later moment of the database", host.ErrCorrupt, b.Address, b.name(o.key))
		}
		return err
	})
}
