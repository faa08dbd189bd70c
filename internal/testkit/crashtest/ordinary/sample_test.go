//go:build integration

package ordinary

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const mebibyte = 1 << 20

// resource is something that a leak would use up.
type resource struct {
	name   string
	metric string // empty for the disk, which the drill measures itself
	unit   float64
	noise  float64 // in units: a rise that means nothing; on disk, for each copy of the data
	bursty bool    // only its floor is judged
}

var (
	// The state of the shop is so small that the garbage between two compactions exceeds it.
	stateDisk = resource{name: "state-MiB", unit: mebibyte, noise: 1}
	// A log takes its space in whole files of up to 64 MiB.
	logDisk = resource{name: "log-MiB", unit: mebibyte, noise: 65}
	// The Raft log has files of up to 16 MiB. Each start begins a new one, so its peaks depend on the number of starts
	// between two snapshots.
	raftDisk = resource{name: "raft-MiB", unit: mebibyte, noise: 17, bursty: true}
	// The log of a cluster is a table, which keeps the dead rows of a minute more if a vacuum comes late.
	frameDisk = resource{name: "frames-MiB", unit: mebibyte, noise: 4}
)

var resources = []resource{
	// The largest single buffer is a memtable of 16 MiB.
	{name: "resident-MiB", metric: "process_resident_memory_bytes", unit: mebibyte, noise: 16},
	{name: "used-MiB", metric: "holdfast_memory_used_bytes", unit: mebibyte, noise: 16},
	// The customers who have waited for a start leave idle connections, so these peaks only measure that pause.
	{name: "goroutines", metric: "go_goroutines", unit: 1, noise: 100, bursty: true},
	{name: "open-files", metric: "process_open_fds", unit: 1, noise: 50, bursty: true},
	// These counts vary by the work that is under way. A leak of one for each run adds thousands.
	{name: "open-runs", metric: "holdfast_workflows", unit: 1, noise: 50, bursty: true},
	{name: "entities", metric: "holdfast_entities", unit: 1, noise: 100},
	{name: "answers", metric: "holdfast_remembered_answers", unit: 1, noise: 100},
	stateDisk, logDisk, raftDisk, frameDisk,
}

// sample has the use of each resource by all processes of a site together.
type sample map[resource]float64

func (s sample) add(r resource, amount float64) { s[r] += amount / r.unit }

// takeSample must not run during a deployment, when the number of processes differs.
func (s *site) takeSample() (sample, error) {
	use := sample{stateDisk: 0, logDisk: 0, raftDisk: 0, frameDisk: 0}
	var err error
	for _, p := range s.processes {
		if !p.stopped {
			err = errors.Join(err, use.addMetrics(p))
		}
	}
	for _, f := range s.fleets {
		err = errors.Join(err, f.measureDisk(use))
	}
	for _, r := range resources {
		if _, ok := use[r]; !ok && err == nil {
			err = fmt.Errorf("no process reports %s", r.metric)
		}
	}
	return use, err
}

func (s sample) addMetrics(p *process) error {
	page, err := p.get("/metrics")
	if err != nil {
		return fmt.Errorf("read the metrics of %s: %w", p.name, err)
	}
	for line := range strings.Lines(string(page)) {
		metric, text, _ := strings.Cut(line, " ")
		for _, r := range resources {
			if r.metric != metric {
				continue
			}
			amount, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			if err != nil {
				return fmt.Errorf("read %s of %s: %w", metric, p.name, err)
			}
			s.add(r, amount)
		}
	}
	return nil
}

// addDirectory counts the logs apart, because their large files would hide a growth of all others.
func (s sample) addDirectory(dir string) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist): // The server has just deleted it.
		case err != nil:
			return err
		case strings.Contains(path, "/raft/log/"):
			s.add(raftDisk, float64(info.Size()))
		case filepath.Base(filepath.Dir(path)) == "log":
			s.add(logDisk, float64(info.Size()))
		default:
			s.add(stateDisk, float64(info.Size()))
		}
		return nil
	})
}

func (s *single) measureDisk(use sample) error { return use.addDirectory(s.dir) }

func (r *replicas) measureDisk(use sample) error { return use.addDirectory(r.dir) }

// measureDisk adds nothing, because workers have no files.
func (*pair) measureDisk(sample) error { return nil }

// measureDisk leaves out the WAL, whose size is a setting of the database.
func (c cluster) measureDisk(use sample) error {
	tables, err := c.database.TableBytes(c.t.Context())
	for table, bytes := range tables {
		if table == "frame" {
			use.add(frameDisk, float64(bytes))
		} else {
			use.add(stateDisk, float64(bytes))
		}
	}
	return err
}
