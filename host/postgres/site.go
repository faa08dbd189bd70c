package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// otherNumbers is the advice for a node that wants other partitions or log groups.
const otherNumbers = "leave the number out, or change it with cluster export and import (docs/guide/how-to/moving.md)"

// Site is the database of a cluster as the source or the target of a transfer. It is not a node.
type Site struct {
	// OpenBucket returns the bucket at the address that the cluster has stored. Hosts needs it if that has files.
	OpenBucket func(address string) (host.Bucket, error)

	cluster *Cluster
	groups  []host.Ownership // at the last call of Hosts
}

var _ host.Site = (*Site)(nil)

// OpenSite returns the site at an address like Config.URL. It creates nothing.
func OpenSite(ctx context.Context, address string) (*Site, error) {
	c, err := newCluster(ctx, Config{URL: address})
	if err != nil {
		return nil, err
	}
	return &Site{cluster: c}, nil
}

// Close closes the connections.
func (s *Site) Close() {
	s.cluster.bucket.close()
	s.cluster.writers.closeIdle()
	s.cluster.pool.Close()
}

// Name implements host.Site. It has the first server, the database and the schema.
func (s *Site) Name() string {
	t := s.cluster.target
	u := url.URL{Scheme: "postgres", Host: t.servers[0].String(), Path: t.database}
	if t.schema != schemaDefault {
		u.RawQuery = "schema=" + t.schema
	}
	return u.String()
}

// change calls work with the entry of the site, in a transaction during which no node joins.
func (s *Site) change(ctx context.Context, work func(pgx.Tx, host.Transfer) error) error {
	session, err := s.cluster.connect(ctx)
	if err != nil {
		return fmt.Errorf("connect to the database: %w", err)
	}
	defer session.hangUp()
	err = pgx.BeginFunc(ctx, session, func(tx pgx.Tx) error {
		if err := scanReadBack(session.Conn, tx.QueryRow(ctx, readBackSQL, pgx.QueryExecModeExec, session.names, session.values)); err != nil {
			return err
		}
		if err := s.cluster.engine.lockTables(ctx, tx); err != nil {
			return err
		}
		t, err := s.read(ctx, tx)
		if err != nil {
			return err
		}
		return work(tx, t)
	})
	return s.cluster.advise(errors.Join(err, session.confirmed()))
}

// read reads the identity and the entry of the site.
func (s *Site) read(ctx context.Context, tx pgx.Tx) (t host.Transfer, err error) {
	var exists bool
	if err := tx.QueryRow(ctx, `SELECT to_regclass('cluster') IS NOT NULL`).Scan(&exists); err != nil || !exists {
		return t, err
	}
	if err := s.cluster.identify(ctx, tx); err != nil {
		return t, err
	}
	return readTransfer(ctx, tx)
}

func readTransfer(ctx context.Context, tx pgx.Tx) (t host.Transfer, err error) {
	err = tx.QueryRow(ctx, `SELECT stage, id, peer, partitions, groups FROM transfer`).Scan(&t.Stage, &t.ID, &t.Peer, &t.Partitions, &t.Groups)
	if errors.Is(err, pgx.ErrNoRows) {
		return host.Transfer{Stage: host.StageLive}, nil
	}
	return t, err
}

// identitySQL finds a table transfer that lacks a replica identity, as that of an earlier release
// does. No row can be deleted from it while a publication has it.
const identitySQL = `SELECT FROM pg_class WHERE oid = to_regclass('transfer') AND relreplident = 'd' AND pg_has_role(relowner, 'USAGE')`

func writeTransfer(ctx context.Context, tx pgx.Tx, stage host.Stage, t host.Transfer) error {
	found, err := tx.Exec(ctx, identitySQL)
	if err == nil && found.RowsAffected() > 0 {
		_, err = tx.Exec(ctx, `ALTER TABLE transfer REPLICA IDENTITY FULL`)
	}
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `WITH old AS (DELETE FROM transfer) INSERT INTO transfer VALUES ($1, $2, $3, $4, $5)`,
		string(stage), t.ID, t.Peer, t.Partitions, t.Groups)
	return err
}

// refuseTransferred returns an error if no node may join.
func refuseTransferred(ctx context.Context, tx pgx.Tx) error {
	t, err := readTransfer(ctx, tx)
	if err != nil {
		return fmt.Errorf("read the last transfer: %w", err)
	}
	return t.Refuse()
}

// Transfer implements host.Site. It writes the entry again, because a standby may not have the
// last commit of a killed process.
func (s *Site) Transfer(ctx context.Context) (t host.Transfer, err error) {
	err = s.change(ctx, func(tx pgx.Tx, found host.Transfer) error {
		if t = found; t.ID == "" {
			return nil
		}
		return writeTransfer(ctx, tx, t.Stage, t)
	})
	return t, err
}

// readMembers reads the nodes and the log groups.
func (s *Site) readMembers(ctx context.Context, tx pgx.Tx) (d host.Directory, err error) {
	rows, _ := tx.Query(ctx, s.cluster.engine.nodesSQL()) // CollectRows returns the error
	if d.Nodes, err = pgx.CollectRows(rows, scanNode); err != nil {
		return d, err
	}
	rows, _ = tx.Query(ctx, groupsSQL)
	d.Groups, err = pgx.CollectRows(rows, scanOwnership)
	return d, err
}

// Hosts implements host.Site. It commits a write, so that a synchronous standby has all
// checkpoints that were published before.
func (s *Site) Hosts(ctx context.Context) (list []host.Host, err error) {
	var d host.Directory
	err = s.change(ctx, func(tx pgx.Tx, _ host.Transfer) (err error) {
		if err := s.cluster.addFileTables(ctx, tx); err != nil {
			return err
		}
		if d, err = s.readMembers(ctx, tx); err == nil && len(d.Nodes) == 0 {
			_, err = tx.Exec(ctx, `UPDATE log_group SET writes = writes + 1`)
		}
		return err
	})
	if err == nil {
		err = s.cluster.buryKilled(ctx, d.Nodes)
	}
	if err == nil {
		err = s.useBucket(ctx)
	}
	if err != nil {
		return nil, err
	}
	s.groups = d.Groups
	for number, g := range d.Groups {
		h, err := s.cluster.Host(ctx, uint16(number), g.Epoch)
		if err != nil {
			return nil, err // Close ends the connection of the other hosts
		}
		context.AfterFunc(ctx, func() { _ = h.Close() }) // a host waits for a database that is away
		list = append(list, h)
	}
	return list, nil
}

// useBucket lets the hosts read the files in the bucket. They write new ones to the database.
func (s *Site) useBucket(ctx context.Context) error {
	c := s.cluster
	if !c.inBucket || c.bucket != nil {
		return nil
	}
	var address string
	err := c.pool.QueryRow(ctx, `SELECT address FROM bucket WHERE EXISTS (SELECT FROM store_file JOIN store_object USING (key))`).Scan(&address)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("read the address of the bucket: %w", err)
	case s.OpenBucket == nil:
		return fmt.Errorf("%w: the files are in %s: pass s3.Files() to server.Main, or use the command holdfast", host.ErrIncompatible, address)
	}
	opened, err := s.OpenBucket(address)
	if err == nil {
		err = c.useBucket(ctx, BucketConfig{Bucket: opened, Address: address, Keep: math.MaxInt64, ofSite: true})
	}
	return err
}

// silenceMin is the time after which a node without a session and without a beat is dead. Its
// lease has ended by then.
const silenceMin = 1250 * time.Millisecond

// buryKilled removes nodes that have ended without leaving. It fails if one of them runs.
func (c *Cluster) buryKilled(ctx context.Context, nodes []host.Node) error {
	if n := slices.IndexFunc(nodes, func(n host.Node) bool { return n.Connected }); n >= 0 {
		return runningError(nodes[n])
	}
	if len(nodes) > 0 && !retry.Sleep(ctx, silenceMin) {
		return ctx.Err()
	}
	for _, n := range nodes {
		if err := c.noteBuried(ctx); err != nil {
			return fmt.Errorf("note the removal of node %v: %w", n.ID, err)
		}
		buried, err := c.Bury(ctx, n.ID, n.Beat)
		if err != nil {
			return err
		}
		if !buried {
			return runningError(n)
		}
	}
	return nil
}

func runningError(n host.Node) error {
	return fmt.Errorf("%w: node %v at %s runs: stop all nodes", host.ErrInUse, n.ID, n.Address)
}

// Begin implements host.Site.
func (s *Site) Begin(ctx context.Context, t host.Transfer) error {
	return s.change(ctx, func(tx pgx.Tx, found host.Transfer) error {
		if !found.Accepts(t.Peer) {
			return fmt.Errorf("%w: the cluster is not empty", host.ErrIncompatible)
		}
		if found.Stage == host.StageEmpty {
			if err := s.cluster.create(ctx, tx); err != nil {
				return err
			}
		}
		if err := s.cluster.addFileTables(ctx, tx); err != nil {
			return err
		}
		batch := &pgx.Batch{}
		batch.Queue(`TRUNCATE ` + fileTables)
		batch.Queue(`TRUNCATE log_group, checkpoint, slice`)
		batch.Queue(`UPDATE cluster SET partitions = $1, groups = $2`, t.Partitions, t.Groups)
		batch.Queue(`INSERT INTO log_group (id) SELECT generate_series(0, $1 - 1)`, t.Groups)
		if err := tx.SendBatch(ctx, batch).Close(); err != nil {
			return err
		}
		return writeTransfer(ctx, tx, host.StageIncoming, t)
	})
}

// Finish implements host.Site.
func (s *Site) Finish(ctx context.Context, t host.Transfer) error {
	return s.change(ctx, func(tx pgx.Tx, found host.Transfer) error {
		if err := found.Awaits(t.ID); err != nil {
			return err
		}
		return writeTransfer(ctx, tx, host.StageLive, found)
	})
}

// Retire implements host.Site. A node that has written anything since Hosts has raised an epoch.
func (s *Site) Retire(ctx context.Context, t host.Transfer) error {
	return s.change(ctx, func(tx pgx.Tx, found host.Transfer) error {
		d, err := s.readMembers(ctx, tx)
		if err := errors.Join(err, found.Refuse()); err != nil {
			return err
		}
		if len(d.Nodes) > 0 || !slices.EqualFunc(d.Groups, s.groups, func(a, b host.Ownership) bool { return a.Epoch == b.Epoch }) {
			return fmt.Errorf("%w: a node was started during the export: stop all nodes", host.ErrInUse)
		}
		return writeTransfer(ctx, tx, host.StageMoved, t)
	})
}
