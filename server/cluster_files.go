package server

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
)

// This file has the bucket with the files of a cluster: its configuration, the requests of operators, its metrics, and
// the change to another bucket.

// Files puts the files of a cluster into a bucket. The database keeps the logs and the lists of files. The zero value
// keeps the files there, too. See docs/guide/how-to/bucket.md.
type Files struct {
	// Address is that of the bucket, such as s3://state/shop. The files move when all nodes have the same. From then
	// on, a node with another one, or none, is refused with ErrIncompatible.
	Address string
	// Keep is the time for which an object outlives its use: at least an hour, without a default. Each moment of the
	// database within that time is a whole backup, and erased data stays in the bucket for as long.
	Keep time.Duration
	// Cache is a directory for copies of the files, which nodes may share; default one among the temporary files.
	Cache string
	// CacheBytes limits the copies of this node; default 10 GiB.
	CacheBytes int64
	// Open returns the bucket at an address. The option s3.Files sets it.
	Open func(address string) (host.Bucket, error)
}

const (
	// filesKeepMin is far longer than a node takes to notice that it has lost the claim.
	filesKeepMin = time.Hour
	// filesCacheMin is the lowest Files.CacheBytes. Smaller numbers are mistakes in the unit.
	filesCacheMin = 1 << 20
)

func (f *Files) register(set *flag.FlagSet) {
	set.StringVar(&f.Address, "files", f.Address, "with --cluster: `address` of an S3 bucket for the state files, such as s3://state/shop; endpoint and credentials come from the AWS_ variables")
	set.DurationVar(&f.Keep, "files-keep", f.Keep, "with --files: `time` to keep unused objects, such as 7d; make it as long as you keep database backups")
	set.StringVar(&f.Cache, "files-cache", f.Cache, "with --files: `directory` for the local file cache (default below TMPDIR)")
	set.Func("files-cache-bytes", "with --files: `size` of this node's file cache, such as 100GiB (default 10GiB)", spelling.SetSize(&f.CacheBytes))
}

func (f *Files) validate(cluster string) error {
	switch {
	case f.Address == "" && (f.Keep != 0 || f.Cache != "" || f.CacheBytes != 0):
		return errors.New("--files-keep, --files-cache or --files-cache-bytes is set without Config.Files.Address (--files)")
	case f.Address == "":
		return nil
	case cluster == "":
		return errors.New("Config.Files (--files) is set without Config.Cluster (--cluster): other servers keep their files in --data")
	case f.Open == nil:
		return errors.New("Config.Files (--files) needs a client: pass s3.Files() to server.Main")
	case f.Keep == 0:
		return errors.New("Config.Files.Keep (--files-keep) is missing: set the time for which you keep backups of the database, such as 7d")
	case f.Keep < filesKeepMin:
		return fmt.Errorf("Config.Files.Keep (--files-keep) is %v: it must be at least %v", f.Keep, filesKeepMin)
	case f.CacheBytes != 0 && f.CacheBytes < filesCacheMin:
		return fmt.Errorf("Config.Files.CacheBytes (--files-cache-bytes) is %d bytes: it must be at least 1MiB", f.CacheBytes)
	}
	return nil
}

// open returns the zero value without an address. It sends no request.
func (f *Files) open() (c postgres.BucketConfig, err error) {
	if f.Address == "" {
		return c, nil
	}
	c = postgres.BucketConfig{Address: trimAddress(f.Address), Keep: f.Keep, Cache: f.Cache, CacheBytes: f.CacheBytes}
	if c.Bucket, err = f.Open(c.Address); err != nil {
		return c, fmt.Errorf("%w: Config.Files.Address (--files): %w", ErrInvalid, err)
	}
	return c, nil
}

// trimAddress returns the form of a bucket's address that the database stores.
func trimAddress(address string) string { return strings.TrimRight(strings.TrimSpace(address), "/") }

// latestBucket is the bucket of a node's last join. It implements node.Bucket.
type latestBucket struct {
	cluster *atomic.Pointer[postgres.Cluster]
}

// Files implements node.Bucket.
func (b latestBucket) Files() *answer.ClusterFiles { return b.cluster.Load().Files() }

// NoteReadable implements node.Bucket.
func (b latestBucket) NoteReadable(names []string) { b.cluster.Load().NoteReadable(names) }

// SuspectObjects implements node.Bucket.
func (b latestBucket) SuspectObjects(names []string) { b.cluster.Load().SuspectObjects(names) }

// ReadsWait implements node.Bucket.
func (b latestBucket) ReadsWait() bool { return b.cluster.Load().ReadsWait() }

// operatedNode is a node of a cluster with its bucket. It implements httpapi.Cluster.
type operatedNode struct {
	*node.ClusterNode
	cluster *postgres.Cluster
}

// Status implements httpapi.Cluster.
func (n operatedNode) Status() answer.Cluster {
	status := n.ClusterNode.Status()
	status.Files = n.cluster.Files()
	status.LostCommits = n.cluster.LostCommits()
	releases := n.cluster.Releases()
	for i, member := range status.Nodes {
		status.Nodes[i].Release = releases[member.ID]
	}
	return status
}

// ClaimFiles implements httpapi.Cluster.
func (n operatedNode) ClaimFiles(ctx context.Context) *msg.Error {
	return bucketError("claim", n.cluster.ClaimFiles(ctx))
}

// CheckFiles implements httpapi.Cluster.
func (n operatedNode) CheckFiles(ctx context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, *msg.Error) {
	result, err := n.cluster.CheckObjects(ctx, options)
	return result, bucketError("check", err)
}

// bucketError returns the answer to an operator's request about the bucket, which is nil for nil.
func bucketError(verb string, err error) *msg.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, host.ErrIncompatible), errors.Is(err, host.ErrCorrupt):
		return msg.Errorf(msg.CodeConflict, "%s the bucket: %v", verb, err)
	default:
		return msg.Errorf(msg.CodeUnavailable, "%s the bucket: %v", verb, err)
	}
}

// filesCollector has the metrics of the bucket. A server without one reports none.
type filesCollector struct {
	backend                     backend
	state, files, cache, misses *prometheus.Desc
	lost, repaired, overdue     *prometheus.Desc
}

func newFilesCollector(b backend) *filesCollector {
	return &filesCollector{
		b,
		prometheus.NewDesc("holdfast_files_state", "1 for the state of the bucket: waiting, active, unreachable or foreign; 0 for the others.", []string{"state"}, nil),
		prometheus.NewDesc("holdfast_files", "Files of the cluster's state, by place: database or bucket.", []string{"place"}, nil),
		prometheus.NewDesc("holdfast_files_cache_bytes", "Bytes of this node's copies of files in the bucket.", nil, nil),
		prometheus.NewDesc("holdfast_files_cache_misses_total", "Reads of files that had to ask the bucket.", nil, nil),
		prometheus.NewDesc("holdfast_files_lost_objects", "Objects of the state that are missing, damaged or unreadable in the bucket.", nil, nil),
		prometheus.NewDesc("holdfast_files_repaired_objects_total", "Lost objects that this node has uploaded again from its cache.", nil, nil),
		prometheus.NewDesc("holdfast_files_overdue_seconds", "Time since the oldest object should have left the bucket; 0 below ten minutes.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *filesCollector) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{c.state, c.files, c.cache, c.misses, c.lost, c.repaired, c.overdue} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *filesCollector) Collect(to chan<- prometheus.Metric) {
	var f *answer.ClusterFiles
	if b, ok := c.backend.(*clusterBackend); ok && b.latest.Load() != nil {
		f = b.latest.Load().Files()
	}
	if f == nil {
		return
	}

	is := map[string]float64{f.State: 1}
	for _, state := range []string{answer.FilesWaiting, answer.FilesActive, answer.FilesUnreachable, answer.FilesForeign} {
		to <- prometheus.MustNewConstMetric(c.state, prometheus.GaugeValue, is[state], state)
	}
	to <- prometheus.MustNewConstMetric(c.files, prometheus.GaugeValue, float64(f.InDatabase), "database")
	to <- prometheus.MustNewConstMetric(c.files, prometheus.GaugeValue, float64(f.InBucket), "bucket")
	to <- prometheus.MustNewConstMetric(c.cache, prometheus.GaugeValue, float64(f.CacheBytes))
	to <- prometheus.MustNewConstMetric(c.misses, prometheus.CounterValue, float64(f.CacheMisses))
	to <- prometheus.MustNewConstMetric(c.lost, prometheus.GaugeValue, float64(f.Lost))
	to <- prometheus.MustNewConstMetric(c.repaired, prometheus.CounterValue, float64(f.Repaired))
	to <- prometheus.MustNewConstMetric(c.overdue, prometheus.GaugeValue, float64(f.OverdueMS)/1000)
}

// Relocation changes a stopped cluster to another bucket that has its objects, such as a replica. It is the command
// "cluster files relocate". See docs/guide/how-to/bucket.md.
type Relocation struct {
	Cluster     string // as in Config
	ClusterFile string // has the value of Cluster
	Address     string // of the other bucket
	Files       *Files // only its Open counts

	Full         bool // read each object whole, and not only its end
	AllowMissing bool // change the address although objects are lost; nodes upload those that they have cached
	DryRun       bool // only check the objects; nodes may run
}

// Run checks the objects, stores the address, and claims the bucket. It can be repeated after any error.
//
// The error is ErrInvalid for an invalid field, and host.ErrInUse if a node has run meanwhile. It is host.ErrCorrupt if
// objects are lost, which the result lists.
func (r *Relocation) Run(ctx context.Context) (result answer.FilesCheck, err error) {
	database, err := clusterAddress(r.Cluster, r.ClusterFile)
	switch {
	case err != nil:
		return result, err
	case database == "":
		return result, fmt.Errorf("%w: name the database with --cluster", ErrInvalid)
	case r.Files == nil || r.Files.Open == nil:
		return result, fmt.Errorf("%w: this program has no client for S3: use the command holdfast", ErrInvalid)
	}

	address := trimAddress(r.Address)
	bucket, err := r.Files.Open(address)
	if err != nil {
		return result, fmt.Errorf("%w: the address of the bucket: %w", ErrInvalid, err)
	}

	site, err := postgres.OpenSite(ctx, database)
	if err != nil {
		return result, err
	}
	defer site.Close()
	site.OpenBucket = func(string) (host.Bucket, error) { return bucket, nil }
	return site.Relocate(ctx, postgres.Relocation{Address: address, Full: r.Full, AllowMissing: r.AllowMissing, DryRun: r.DryRun})
}
