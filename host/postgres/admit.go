package postgres

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/placement"
)

// Lineage identifies the data that a node has worked on. The zero value is that of a new process.
type Lineage struct {
	cluster  [sha256.Size]byte // hash of its certificate
	timeline int64
	systems  systems
	upgraded branch // may be joined despite its lower timeline; zero: none
	restored int64
	loss     *answer.LostCommits // that the node has noticed
	evidence *evidence           // nil: no node of the process has had a beat
}

// Lineage returns Config.Lineage for the next node of this process. Call it when this node has ended: the next
// one reports the commits that it has missed.
func (c *Cluster) Lineage() Lineage {
	h := &c.history
	lineage := Lineage{
		cluster:  sha256.Sum256(c.authority.Certificate),
		timeline: h.timeline,
		systems:  *h.systems.Load(),
		restored: c.restored,
		loss:     h.loss.Load(),
		evidence: c.evidence(),
	}
	if lineage.evidence == nil && c.config.Lineage.evidence != nil {
		lineage.evidence = new(evidence) // the join has checked the earlier one
	}
	if upgraded := h.upgraded.Load(); upgraded != nil {
		lineage.upgraded = *upgraded
	}
	return lineage
}

// admit adds this node to the cluster, unless it does not fit. The tables are locked.
func (c *Cluster) admit(ctx context.Context, tx pgx.Tx) error {
	for _, step := range []func(context.Context, pgx.Tx) error{
		c.checkRights, c.checkLineage, c.checkHome, c.checkGaps, c.checkRestored, c.checkClock, c.addFileTables, c.admitBucket,
		c.forgetUnused, c.checkApp, c.checkKeys, c.addKinds, c.addNode, c.addNotes, c.raiseAtJoin,
	} {
		if err := step(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

// inspect refuses an unfit server and logs warnings about its settings.
func (c *Cluster) inspect(ctx context.Context, tx pgx.Tx) error {
	warnings, err := c.engine.inspect(ctx, tx.Conn())
	for _, warning := range warnings {
		c.config.Logger.Warn(warning)
	}
	return err
}

var errDenied = errors.New("permission denied")

// checkRights finds missing rights now, and not when the first frame is deleted.
func (c *Cluster) checkRights(ctx context.Context, tx pgx.Tx) error {
	var tables *string
	err := tx.QueryRow(ctx, `SELECT string_agg(DISTINCT name, ', ')
		FROM unnest('{cluster,node,mark,log_group,frame,checkpoint,slice,kind,program}'::text[]) name,
			unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) action
		WHERE NOT has_table_privilege(name, action)`).Scan(&tables)
	if err == nil && tables != nil {
		err = fmt.Errorf("%w for tables %s", errDenied, *tables)
	}
	return err
}

// These are codes of errors for missing rights.
const insufficientPrivilege, noUsableSchema = "42501", "3F000"

// advise adds the remedy to an error for missing rights.
func (c *Cluster) advise(err error) error {
	if errors.Is(err, errDenied) || hasCode(err, insufficientPrivilege) || hasCode(err, noUsableSchema) {
		return fmt.Errorf("role %s lacks rights: %w; make it the owner of schema %s and its tables, and grant the rights in docs/guide/how-to/postgresql.md",
			c.target.user, err, c.target.schema)
	}
	return err
}

// checkLineage keeps a running process from joining or creating another cluster.
func (c *Cluster) checkLineage(context.Context, pgx.Tx) error {
	switch before, now := c.config.Lineage, c.Lineage(); {
	case before == Lineage{}:
	case before.cluster != now.cluster:
		return fmt.Errorf("%w: the database has another cluster than before, or none: restore it, or restart this node", host.ErrIncompatible)
	case before.timeline > now.timeline && !before.upgraded.isContinuedBy(branch{now.systems.current, now.timeline}):
		return replacedError(now.timeline, before.timeline)
	}
	return nil
}

// clockSQL returns the time of the database in nanoseconds.
const clockSQL = `SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint * 1000`

// offsetMax is how far the clock of a node may be from that of the database. Partitions use the
// time of the database, but a node computes the deadlines and delays of requests with its own.
const offsetMax = time.Second

// offset returns how far this node's clock is off at least, by an answer that has just come.
func (c *Cluster) offset(asked time.Time, database msg.Time) time.Duration {
	return max(asked.Sub(database.Std()), database.Std().Sub(c.config.Now())).Round(time.Millisecond)
}

// checkClock refuses a new process whose clock is off. A running one only gets the warning of
// watchClock: else a failover to a server with a wrong clock would end the whole cluster.
func (c *Cluster) checkClock(ctx context.Context, tx pgx.Tx) error {
	asked, now := c.config.Now(), msg.Time(0)
	if err := tx.QueryRow(ctx, clockSQL).Scan(&now); err != nil {
		return fmt.Errorf("read the clock of the database: %w", err)
	}
	if offset := c.offset(asked, now); offset > offsetMax && c.config.Lineage == (Lineage{}) {
		return fmt.Errorf("the clocks of this machine and of the database differ by %v: set both with NTP", offset)
	}
	return nil
}

// watchClock warns once a minute while the clock is off. The caller holds c.mu.
func (c *Cluster) watchClock(asked time.Time, database msg.Time) {
	if offset := c.offset(asked, database); offset > offsetMax && time.Since(c.clockWarned) > time.Minute {
		c.clockWarned = time.Now()
		c.config.Logger.Warn("the clocks of this machine and of the database differ: set both with NTP", "offset", offset.String())
	}
}

// forgetUnused forgets the programs that have ended before any frame was written. Otherwise a
// wrong program that is started first, also on imported checkpoints, would lock the right one out.
func (c *Cluster) forgetUnused(ctx context.Context, tx pgx.Tx) error {
	rows, _ := tx.Query(ctx, c.engine.nodesSQL()) // CollectRows returns the error
	nodes, err := pgx.CollectRows(rows, scanNode)
	if err != nil || slices.ContainsFunc(nodes, func(n host.Node) bool { return n.Connected || n.Beat == 0 }) {
		return err
	}
	_, err = tx.Exec(ctx, `DELETE FROM kind WHERE NOT EXISTS (SELECT FROM frame); DELETE FROM program WHERE rank >= 0 AND NOT EXISTS (SELECT FROM frame)`)
	return err
}

// laterNamePrefix begins the version of a row of table program whose rest is a later name of the application.
// Column app keeps the first name.
const laterNamePrefix = `\app `

// checkApp refuses a second application.
func (c *Cluster) checkApp(ctx context.Context, tx pgx.Tx) error {
	var other string
	switch err := tx.QueryRow(ctx, `SELECT app FROM program WHERE app <> $1 AND '' NOT IN (app, $1)
		AND NOT EXISTS (SELECT FROM program WHERE app IN ($1, $2) AND app <> '' OR version IN ($3 || $1, $3 || $2)) LIMIT 1`,
		c.config.App, c.config.RenamedFrom, laterNamePrefix).Scan(&other); {
	case errors.Is(err, pgx.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("read the programs: %w", err)
	}
	return fmt.Errorf("%w: the cluster belongs to application %q, not %q: use another database, or add ?schema=NAME to the address; "+
		"after a rename, start with --renamed-from %[2]s",
		host.ErrIncompatible, other, c.config.App)
}

// addKinds compares the kinds of the program with those of the cluster, and adds the new ones.
// The copies in the log groups are not enough: two programs could place a new kind in two ways.
func (c *Cluster) addKinds(ctx context.Context, tx pgx.Tx) error {
	var rules placement.Rules
	r := msg.KindRule{Partition: uint32(c.identity.Partitions)}
	rows, _ := tx.Query(ctx, `SELECT name, affinity, form, hash FROM kind`) // ForEachRow returns the error
	if _, err := pgx.ForEachRow(rows, []any{&r.Kind, &r.Affinity, &r.Form, &r.HashKind}, func() error {
		rules.Set(r.Kind, r)
		return nil
	}); err != nil {
		return fmt.Errorf("read the kinds: %w", err)
	}
	added, err := placement.Check(&rules, c.identity.Partitions, c.config.Kinds)
	if err != nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	for _, r := range added {
		if _, err := tx.Exec(ctx, `INSERT INTO kind VALUES ($1, $2, $3, $4)`, r.Kind, r.Affinity, int(r.Form), int(r.HashKind)); err != nil {
			return fmt.Errorf("add kind %s: %w", r.Kind, err)
		}
	}
	return nil
}

// raiseAtJoin raises the format to Config.Reader.
func (c *Cluster) raiseAtJoin(ctx context.Context, tx pgx.Tx) error {
	if c.config.Reader <= c.format.Reader() {
		return nil
	}
	return c.raise(ctx, tx, c.config.Reader)
}

// addNode adds this node, and its version if that is new.
func (c *Cluster) addNode(ctx context.Context, tx pgx.Tx) error {
	batch := &pgx.Batch{}
	const addProgram = `INSERT INTO program SELECT $1, coalesce(max(nullif(app, '')), $2), coalesce(max(rank) + 1, 0) FROM program ON CONFLICT DO NOTHING`
	if c.config.RenamedFrom != "" {
		batch.Queue(addProgram, laterNamePrefix+c.config.App, c.config.RenamedFrom)
	}
	batch.Queue(addProgram, c.config.Version, c.config.App)
	batch.Queue(`INSERT INTO node (id, lock, address, url, format, version, rank) SELECT $1, $2, $3, $4, $5, version, rank FROM program WHERE version = $6`,
		c.self[:], lockKey(c.self), c.config.Address, c.config.NodeURL, msg.FormatNewest, c.config.Version)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("add this node: %w", err)
	}
	return nil
}
