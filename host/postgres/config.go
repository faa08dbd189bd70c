package postgres

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config describes the connection of a node to its cluster.
type Config struct {
	// URL is the address of the database in a form of libpq, such as postgres://holdfast@db1,db2/prod.
	// The parameter schema allows several clusters in one database, and connections bounds those of
	// this node. docs/guide/how-to/postgresql.md lists the others.
	URL string

	// Partitions and Groups count when the first node creates the tables; default 64 and 16.
	// Later nodes may leave them out, or must give the same numbers.
	Partitions, Groups int

	Address string // of this node, for other nodes
	NodeURL string // of this node, for clients
	Version string // of its code
	Release string // of its Holdfast

	RenamedFrom string // another App whose cluster this node may join

	App     string     // all nodes must have the same, unless it is empty
	Kinds   []msg.Kind // must keep the form and the affinity with which the cluster knows them
	Lineage Lineage    // of the last node of this process

	KeyCheck host.KeyCheck // must accept the stored data; may be nil

	// Reader is the format that the node needs from its start; see host.Format. Open raises the
	// cluster to it. While older nodes are members, Open waits, and calls Waits with the reason
	// twice a second. If Waits is nil, it returns the reason, which matches host.ErrOlderNode.
	// Open waits in the same way, with another reason, while the database is an unmarked copy.
	Reader int
	Waits  func(reason error)

	Files BucketConfig // the zero value keeps the files in the database

	FrameBytesMax int // largest payload of a frame; default 16 MiB
	Logger        *slog.Logger
	Now           func() time.Time // default time.Now

	// Tests change these times.
	answerTimeout time.Duration // after which an answer of the database counts as lost
	writerWait    time.Duration // for which a log group waits for a writer while beats succeed
	sweepEvery    time.Duration // between two searches for garbage
	lookEvery     time.Duration // between two looks at the bucket; negative: the test does all regular work
	bucketTimeout time.Duration // after which a small request to the bucket has failed
	readWait      time.Duration // for which reads wait for the bucket
	cutOffAfter   time.Duration // of an outage, after which other nodes get the log groups
}

const (
	partitionsDefault    = 64
	groupsDefault        = 16
	frameBytesMaxDefault = 16 << 20
	schemaDefault        = "holdfast"
)

func (c Config) withDefaults() Config {
	if c.FrameBytesMax == 0 {
		c.FrameBytesMax = frameBytesMaxDefault
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.answerTimeout, c.sweepEvery = cmp.Or(c.answerTimeout, 5*time.Second), cmp.Or(c.sweepEvery, garbageAge/4)
	c.writerWait = cmp.Or(c.writerWait, writerWaitDefault)
	c.lookEvery, c.bucketTimeout = cmp.Or(c.lookEvery, lookEvery), cmp.Or(c.bucketTimeout, bucketTimeout)
	c.readWait, c.cutOffAfter = cmp.Or(c.readWait, readWait), cmp.Or(c.cutOffAfter, cutOffAfter)
	return c
}
