package postgres

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/msg"
)

//go:embed schema.sql
var schemaSQL string

// formatFirst is the format of new tables.
const formatFirst = 1

// Cluster is the connection of one node to its database. It is safe for concurrent use.
type Cluster struct {
	config    Config
	self      host.NodeID
	target    *target
	warnings  warnings
	engine    engine
	history   history
	format    format
	pool      *pgxpool.Pool // for all but Acquire and Append
	writers   writers
	identity  host.Identity
	authority authority.Authority
	readers   chan struct{} // has an element for each long result that is being read
	fileReads chan struct{} // has an element for each round trip that reads files
	readQueue readQueue     // of the reads that wait for fileReads
	fileWork  chan struct{} // has an element for each statement that writes, counts or deletes slices of files
	bucket    *bucket       // nil: this node names none
	inBucket  bool          // the cluster had stored a bucket when this node joined
	pooled    bool          // the primary is behind a pooler
	full      atomic.Int32  // appends that wait for space
	restored  int64         // the time of the last mark when this node joined; see Site.MarkRestored

	notes   atomic.Pointer[notes]  // nil at a Site
	report  atomic.Pointer[string] // nil before SetReport
	notices notices

	beatOrigin atomic.Pointer[origin] // of the last session of the beat; at first, of the search for the primary

	mu           sync.Mutex // of Beat
	session      *session   // has the lock of this node; nil: not connected
	locked       bool
	clockWarned  time.Time
	notesRead    time.Time
	reportStored string
}

// Open connects to the database and joins the cluster as a new node. The first node creates
// the tables.
func Open(ctx context.Context, config Config) (*Cluster, error) {
	for {
		c, err := newCluster(ctx, config)
		if err != nil {
			return nil, err
		}
		if err = c.useBucket(ctx, config.Files); err == nil {
			err = c.joinChecked(ctx)
		}
		if err == nil {
			c.bucket.tend()
			return c, nil
		}

		if errors.Is(err, errCopy) && config.Waits != nil {
			c.awaitHome(ctx, err)
			err = ctx.Err()
		}
		c.bucket.close()
		c.pool.Close()
		if err != nil {
			return nil, c.advise(err)
		}
	}
}

// newCluster returns a Cluster that has found its primary, and is not a node yet.
func newCluster(ctx context.Context, config Config) (*Cluster, error) {
	config = config.withDefaults()
	t, err := parse(config.URL)
	if err != nil {
		return nil, err
	}
	for _, warning := range t.warnings {
		config.Logger.Warn(warning)
	}
	c := &Cluster{config: config, target: t, engine: postgreSQL{}, warnings: warnings{logger: config.Logger, logged: map[string]time.Time{}}}
	c.format.cluster = c
	c.readQueue.cluster = c
	_, _ = rand.Read(c.self[:]) // never fails

	c.history.systems.Store(new(config.Lineage.systems))
	primary, err := c.findPrimary(ctx, config.Lineage.timeline)
	if err == nil {
		c.beatOrigin.Store(&primary)
		c.history.timeline = primary.timeline
		c.history.systems.Store(new(config.Lineage.systems.movedTo(primary.system)))
		err = c.openConnections(ctx)
	}
	if err != nil {
		return nil, c.advise(fmt.Errorf("connect to the database: %w", err))
	}
	return c, nil
}

// joinTimeout is longer than a paused node can keep the tables locked.
const joinTimeout = time.Minute

// prepare creates the tables unless they exist, reads what the cluster was made for, and adds this
// node.
func (c *Cluster) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	tx, err := c.pool.Begin(ctx)
	if err != nil {
		return fmt.Errorf("connect to the database: %w", err)
	}
	defer tx.Rollback(ctx)
	if err := c.engine.lockTables(ctx, tx); err != nil {
		return fmt.Errorf("lock the tables: %w", err)
	}
	if err := c.inspect(ctx, tx); err != nil {
		return err
	}
	var exists bool
	if err := tx.QueryRow(ctx, `SELECT to_regclass('cluster') IS NOT NULL`).Scan(&exists); err != nil {
		return fmt.Errorf("look for the tables: %w", err)
	}
	if !exists {
		if err := c.create(ctx, tx); err != nil {
			return err
		}
	}
	if err := c.identify(ctx, tx); err != nil {
		return err
	}
	if err := refuseTransferred(ctx, tx); err != nil {
		return err
	}
	if err := c.admit(ctx, tx); err != nil {
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	c.format.note(c.config.Reader)
	return nil
}

func (c *Cluster) create(ctx context.Context, tx pgx.Tx) error {
	schema, partitions, groups := c.target.schema, c.config.Partitions, c.config.Groups
	if partitions == 0 {
		partitions = partitionsDefault
	}
	if groups == 0 {
		groups = min(groupsDefault, partitions)
	}
	if groups > partitions {
		return fmt.Errorf("%d groups for %d partitions: each group needs a partition", groups, partitions)
	}
	if err := c.refuseStray(ctx, tx); err != nil {
		return err
	}
	// CREATE SCHEMA IF NOT EXISTS wants the right to create schemas also if there is one.
	found, err := tx.Exec(ctx, `SELECT FROM pg_namespace WHERE nspname = $1`, schema)
	if err == nil && found.RowsAffected() == 0 {
		_, err = tx.Exec(ctx, `CREATE SCHEMA `+pgx.Identifier{schema}.Sanitize())
	}
	if err != nil {
		return fmt.Errorf("create schema %s: %w", schema, err)
	}
	const duplicateTable, duplicateType = "42P07", "42710"
	if _, err := tx.Conn().PgConn().Exec(ctx, schemaSQL).ReadAll(); hasCode(err, duplicateTable) || hasCode(err, duplicateType) {
		return c.schemaInUse(err)
	} else if err != nil {
		return fmt.Errorf("create the tables: %w", err)
	}
	signer, err := authority.New()
	if err != nil {
		return fmt.Errorf("create the cluster's certificate: %w", err)
	}
	if _, err := tx.Exec(ctx, `INSERT INTO cluster VALUES (gen_random_uuid(), $1, $2, $3, $4, $5)`,
		formatFirst, partitions, groups, signer.Certificate, signer.Key); err != nil {
		return fmt.Errorf("create the cluster: %w", err)
	}
	if _, err := tx.Exec(ctx, `INSERT INTO log_group (id) SELECT generate_series(0, $1 - 1)`, groups); err != nil {
		return fmt.Errorf("create the log groups: %w", err)
	}
	return nil
}

func (c *Cluster) schemaInUse(sign error) error {
	return fmt.Errorf("%w: another program uses schema %s: add ?schema=NAME with a new name to the address: %w", host.ErrIncompatible, c.target.schema, sign)
}

func (c *Cluster) identify(ctx context.Context, tx pgx.Tx) error {
	const undefinedColumn = "42703"
	var found int
	err := tx.QueryRow(ctx, `SELECT format, partitions, groups, certificate, key FROM cluster`).Scan(
		&found, &c.identity.Partitions, &c.identity.Groups, &c.authority.Certificate, &c.authority.Key)
	switch {
	case hasCode(err, undefinedColumn):
		return c.schemaInUse(fmt.Errorf("table cluster: %w", err))
	case err != nil:
		return fmt.Errorf("read the cluster: %w", err)
	case found > msg.FormatNewest:
		return fmt.Errorf("%w: the tables have format %d, this version reads format %d: use a newer Holdfast", host.ErrIncompatible, found, msg.FormatNewest)
	case c.config.Partitions != 0 && c.config.Partitions != c.identity.Partitions:
		return fmt.Errorf("%w: the cluster has %d partitions, not %d: "+otherNumbers, host.ErrIncompatible, c.identity.Partitions, c.config.Partitions)
	case c.config.Groups != 0 && c.config.Groups != c.identity.Groups:
		return fmt.Errorf("%w: the cluster has %d log groups, not %d: "+otherNumbers, host.ErrIncompatible, c.identity.Groups, c.config.Groups)
	}
	return c.noteFormat(ctx, tx, found)
}

// noteFormat notes the format of the data, and whether its files are in a bucket, for a format of the tables.
func (c *Cluster) noteFormat(ctx context.Context, tx pgx.Tx, found int) error {
	if found == msg.FormatBucket {
		c.inBucket = true
		c.format.note(msg.FormatRows) // a copy of the data needs no bucket
		return nil
	}
	c.format.note(found)
	if found < msg.FormatBucket {
		return nil
	}
	address, _, err := readBucket(ctx, tx)
	c.inBucket = address != ""
	return err
}

// Identity returns what the cluster was made for.
func (c *Cluster) Identity() host.Identity { return c.identity }

// Authority returns the certificate authority of the cluster.
func (c *Cluster) Authority() authority.Authority { return c.authority }

// Host opens a log group for reading. Acquire on its log makes this node the owner, unless
// the group has had another owner since the last epoch that the caller knows.
func (c *Cluster) Host(ctx context.Context, number uint16, last msg.Epoch) (host.Host, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	g := &group{cluster: c, number: number, epoch: last}
	var epoch, oldest int64
	err := c.pool.QueryRow(ctx, `SELECT epoch, owner, oldest, marks FROM log_group WHERE id = $1`, int(number)).Scan(&epoch, &g.owner, &oldest, &g.marks)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil, fmt.Errorf("log group %d does not exist: the cluster has %d", number, c.identity.Groups)
	case err != nil:
		return nil, fmt.Errorf("open log group %d: %w", number, err)
	case msg.Epoch(epoch) != last:
		return nil, fmt.Errorf("open log group %d after epoch %d: %w by epoch %d", number, last, host.ErrFenced, epoch)
	}
	// Acquire would find out that no writer works, too, but by then the old owner has stopped the group.
	c.writers.addGroup()
	ping := func(ctx context.Context, s *session) error { return s.Ping(ctx) }
	if err = c.write(ctx, ping); err != nil && ctx.Err() == nil {
		err = c.write(ctx, ping) // the first one may have met an idle session of a server that has restarted
	}
	if err != nil {
		c.writers.removeGroup()
		return nil, fmt.Errorf("open log group %d: %w", number, err)
	}
	g.oldest, g.files = msg.FrameNumber(oldest), newFiles(g)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g, nil
}
