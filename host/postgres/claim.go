package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The claim is a token that the bucket and one database share. Only that database writes and deletes objects
// (docs/design/cluster-files.md#files-in-a-bucket). Each renewal replaces the token, so that of a copy becomes stale.

const (
	renewEvery = time.Minute
	// probation is the time for which a new node renews nothing. A copy of the database may have the present token, and
	// the nodes of the original replace it meanwhile.
	probation = 2 * renewEvery
)

// tokenBytes is the length of a token. Another answer is not that of the bucket, or of another database.
const tokenBytes = 26

func newToken() []byte { return []byte(rand.Text()[:tokenBytes]) }

var errNoToken = errors.New("is no token")

var errNoClaim = errors.New("the bucket has no claim yet: if this lasts, check the endpoint, and run holdfast cluster files claim")

var errLostClaim = errors.New("the bucket lacks the claim of this cluster: check the endpoint, and if that is right, run holdfast cluster files claim")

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
		if err == nil && len(token) != tokenBytes {
			return fmt.Errorf("%s/%s %w: check proxies before the bucket, or claim again", b.Address, b.claimName(), errNoToken)
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		found, err = claim{token: []byte{}}, nil
	}
	if ctx.Err() == nil {
		b.outage.note(err)
	}
	return found, err
}

// holdsSQL is the condition that the token $1 is this database's.
const holdsSQL = `$1 IN (token, next) AND home = ` + homeSQL

// holdsClaim reports whether this database has the claim. It asks twice, because an answer may be damaged or overtaken.
func (b *bucket) holdsClaim(ctx context.Context) (found claim, holds bool, err error) {
	for n := 0; n < 2 && !holds && err == nil; n++ {
		found, err = b.readClaim(ctx)
		if err == nil {
			err = b.ask(ctx, func(ctx context.Context) error {
				return b.cluster.pool.QueryRow(ctx, `SELECT `+holdsSQL+` FROM bucket`, found.token).Scan(&holds)
			})
		}
	}
	return found, holds, err
}

func (b *bucket) hasSwitched(ctx context.Context) (switched bool, err error) {
	err = b.ask(ctx, func(ctx context.Context) error {
		return b.cluster.pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM bucket)`).Scan(&switched)
	})
	return switched, err
}

// look finds out the state of the bucket, and makes the switch when it is possible.
func (b *bucket) look(ctx context.Context) error {
	// A copy of the whole server has the token of its original, and would delete that one's objects.
	if b.cluster.IsHeld() {
		b.setState(answer.FilesForeign, errHeld)
		return nil
	}

	switched, err := b.hasSwitched(ctx)
	if err == nil && !switched {
		var obstacle error
		obstacle, err = b.trySwitch(ctx)
		if obstacle != nil {
			b.setState(answer.FilesWaiting, obstacle)
			return err
		}
	}
	if err != nil {
		return err
	}

	found, holds, err := b.holdsClaim(ctx)
	if err != nil {
		return err
	}

	b.unclaimed.Store(!holds && found.version == "")
	ownFault := b.witnesses.fault()
	switch {
	case b.unclaimed.Load():
		b.setState(answer.FilesUnreachable, errLostClaim)
		return nil
	case !holds:
		b.setState(answer.FilesForeign, errForeign)
		return nil
	case ownFault != nil:
		b.setState(answer.FilesUnreachable, ownFault)
		return nil
	case found.version == "" && b.cluster.inBucket: // only the nodes of the switch are known to share an endpoint
		b.setState(answer.FilesWaiting, errNoClaim)
		return nil
	case found.version == "":
		_, _, err = b.renew(ctx, found, 0)
		if err == nil { // another node may have been first
			err = b.endFirstToken(ctx)
		}
	case b.state() == answer.FilesUnreachable: // it may refuse only writes
		err = b.probeWrites(ctx)
	}

	if err == nil {
		b.cluster.format.note(msg.FormatRows)
		b.setState(answer.FilesActive, nil)
	}
	return err
}

// probeWrites stores new content under a name of this node, which no earlier write can have left.
func (b *bucket) probeWrites(ctx context.Context) error {
	name := fmt.Sprintf("%s%v-probe", b.prefix, b.cluster.self)
	if err := b.store(ctx, name, newToken()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.cluster.config.bucketTimeout)
	defer cancel()
	_ = b.Bucket.Delete(ctx, name) // a probe that stays does no harm
	return nil
}

// endFirstToken lets a bucket without a claim count as another one from now on, once this one has its claim.
func (b *bucket) endFirstToken(ctx context.Context) error {
	found, err := b.readClaim(ctx)
	if err != nil {
		return err
	}
	return b.cluster.exec(ctx, `UPDATE bucket SET token = next WHERE token = '' AND next = $1`, found.token)
}

// renewSQL notes the next token before the bucket gets it. After a renewal that has not reached the bucket it keeps
// that token, because the write may still arrive.
const renewSQL = `UPDATE bucket SET token = $1, next = CASE WHEN next = $1 THEN $2 ELSE next END,
	renewed = now(), round = round + 1 WHERE ` + holdsSQL + ` AND renewed <= now() - $3::interval RETURNING next, round`

// renew replaces the token, unless a node has done so within some time. It reports whether it has.
func (b *bucket) renew(ctx context.Context, old claim, within time.Duration) (round int64, renewed bool, err error) {
	var next []byte
	err = b.ask(ctx, func(ctx context.Context) error {
		return b.cluster.pool.QueryRow(ctx, renewSQL, old.token, newToken(), within).Scan(&next, &round)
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

// ClaimFiles gives the claim to the bucket to this database, and so takes it from any other. The error is
// host.ErrIncompatible if the cluster has no bucket, and host.ErrCorrupt if an object that a manifest names is missing.
func (c *Cluster) ClaimFiles(ctx context.Context) error {
	if err := c.needBucket(ctx); err != nil {
		return err
	}
	if err := c.refuseHeld(ctx); err != nil {
		return err
	}
	b := c.bucket
	if _, err := b.readClaim(ctx); err != nil && !errors.Is(err, errNoToken) {
		return err
	}
	// The other database may delete during the first check.
	for _, step := range []func(context.Context) error{b.checkNamed, b.takeClaim, b.checkNamed, b.look, b.count} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if b.state() == answer.FilesForeign {
		return errors.New("another claim was made at the same time: try again")
	}
	return nil
}

// takeClaim also replaces a token that this database has, because its original may have it, too.
func (b *bucket) takeClaim(ctx context.Context) error {
	found, holds, err := b.holdsClaim(ctx)
	if err != nil && !errors.Is(err, errNoToken) {
		return err
	}
	next := newToken()
	if !holds {
		found.token = next
	}
	err = b.cluster.exec(ctx, `UPDATE bucket SET token = $1, next = $2, home = `+homeSQL+`, claimed = now(), renewed = now(), keep = `+longestKeepSQL+`, wanted = now()`, found.token, next)
	if err != nil {
		return err
	}
	return b.request(ctx, 0, func(ctx context.Context) error { return b.Bucket.Put(ctx, b.claimName(), next) })
}
