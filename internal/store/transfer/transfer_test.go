//go:build integration

package transfer

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an interrupted transfer never leaves two live sites or a live one with a part of the data,
// and can be repeated. Method: end it at each operation of a simulated disk, and at each step on a
// real database; then try to start on both sites.

func run(t *testing.T, c Config) error {
	_, err := Run(t.Context(), c)
	return err
}

// withDirectory calls work with the directory of a disk.
func withDirectory(disk *simdisk.Disk, work func(host.Site) error) error {
	s, err := embedded.OpenSite(onDisk(disk, "/data", 0))
	if err != nil {
		return err
	}
	defer s.Close()
	return work(s)
}

// hasLiveData reports whether a server would start on a copy of the disk and find any data.
func hasLiveData(t *testing.T, disk *simdisk.Disk, partitions int) bool {
	h, err := embedded.Open(onDisk(disk.Clone(), "/data", partitions))
	if errors.Is(err, host.ErrIncompatible) {
		return false
	}
	must(t, err)
	defer h.Close()
	m, err := h.Files().Manifest()
	list := m.Checkpoints
	if must(t, err); m.IsZero() {
		list, err = h.Snapshots().Current()
	}
	if must(t, err); !h.Recovered().New && len(list) != partitions {
		t.Fatalf("a server starts with %d of %d partitions", len(list), partitions)
	}
	return len(list) > 0
}

// ends are the ways in which a process can end.
var ends = map[string]func(*simdisk.Disk){"kill": (*simdisk.Disk).Crash, "power cut": func(d *simdisk.Disk) { d.PowerCut(nil) }}

func TestTransferSurvivesAnEndAtEachOperationOfTheDisk(t *testing.T) {
	for name, end := range ends {
		for _, export := range []bool{false, true} {
			for _, entities := range []int{oldEntities, rowEntities} {
				for n, done := 0, false; !done && !t.Failed(); n += fulltest.Count(1+n/2, 1) {
					t.Run(fmt.Sprintf("%s, export %v, %d entities, after %d", name, export, entities, n), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { done = endOnDisk(t, export, entities, n, end) })
					})
				}
			}
		}
	}
}

// endOnDisk ends a transfer after some operations, and reports whether it had finished.
func endOnDisk(t *testing.T, export bool, entities, operations int, end func(*simdisk.Disk)) (finished bool) {
	disk, cluster := simdisk.NewDisk(uint64(operations)), &memorySite{name: "cluster"}
	with := func(work func(Config) error) error {
		return withDirectory(disk, func(directory host.Site) error {
			if export {
				return work(Config{Source: cluster, Target: directory, Groups: 1})
			}
			return work(Config{Source: directory, Target: cluster, Partitions: 5, Groups: 2, heldBytes: 10_000})
		})
	}
	transfer := func(c Config) error { return run(t, c) }
	must(t, with(func(c Config) error { fill(t, c.Source, 2, entities); return nil }))
	disk.StopAfter(int64(operations))
	finished = with(transfer) == nil
	if end(disk); hasLiveData(t, disk, 2) && cluster.entry.Stage == host.StageLive {
		t.Fatal("both sites are live")
	}
	must(t, with(transfer))
	if disk.PowerCut(nil); hasLiveData(t, disk, 2) != export || (cluster.entry.Stage == host.StageLive) == export {
		t.Fatal("the source is live after the repeat, or the target is not")
	}
	must(t, with(func(c Config) error { wantFilled(t, c.Target, entities); return nil }))
	return finished
}

func TestRepartitionSurvivesAnEndAtEachOperationOfEitherDisk(t *testing.T) {
	for name, end := range ends {
		for stopped, side := range []string{"source", "target"} {
			for n, done := 0, false; !done && !t.Failed(); n += fulltest.Count(1+n, 1) {
				t.Run(fmt.Sprintf("%s after %d at the %s", name, n, side), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { done = endBetweenDisks(t, stopped, n, end) })
				})
			}
		}
	}
}

// endBetweenDisks is endOnDisk for two directories. The operations are those of one disk.
func endBetweenDisks(t *testing.T, stopped, operations int, end func(*simdisk.Disk)) (finished bool) {
	const before, after = 2, 5 // partitions
	from, to := simdisk.NewDisk(uint64(operations)), simdisk.NewDisk(uint64(operations))
	repartition := func() error {
		return withDirectory(from, func(source host.Site) error {
			return withDirectory(to, func(target host.Site) error {
				return run(t, Config{Source: source, Target: target, Partitions: after, Groups: 1, heldBytes: 10_000})
			})
		})
	}
	must(t, withDirectory(from, func(s host.Site) error { fill(t, s, before, rowEntities); return nil }))
	[]*simdisk.Disk{from, to}[stopped].StopAfter(int64(operations))
	finished = repartition() == nil
	end(from)
	end(to)
	if hasLiveData(t, to, after) && hasLiveData(t, from, before) {
		t.Fatal("both directories are live")
	}
	must(t, repartition())
	from.PowerCut(nil)
	to.PowerCut(nil)
	if hasLiveData(t, from, before) || !hasLiveData(t, to, after) {
		t.Fatal("the source is live after the repeat, or the target is not")
	}
	must(t, withDirectory(to, func(s host.Site) error { wantFilled(t, s, rowEntities); return nil }))
	return finished
}

// watchedSite calls a function before and after the change that decides a transfer.
type watchedSite struct {
	host.Site
	step func()
}

func (s watchedSite) Retire(ctx context.Context, t host.Transfer) error {
	if s.step(); ctx.Err() != nil {
		return ctx.Err()
	}
	err := s.Site.Retire(ctx, t)
	s.step()
	return errors.Join(err, ctx.Err())
}

// interrupt runs a transfer that ends at a step, and reports whether it had finished.
func interrupt(t *testing.T, c Config, steps int) bool {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	step := func() {
		if steps--; steps < 0 {
			cancel()
		}
	}
	c.Source, c.Progress = watchedSite{c.Source, step}, func(string, int, int) { step() }
	_, err := Run(ctx, c)
	if ctx.Err() == nil {
		must(t, err)
	}
	return err == nil
}

// join lets a node join and leave.
func join(t *testing.T, url string) error {
	node, err := postgres.Open(t.Context(), postgres.Config{URL: url})
	if err != nil {
		return err
	}
	return node.Close()
}

func TestNodesJoinOnlyBetweenImportAndExport(t *testing.T) {
	url, first, last := newURL(t), &memorySite{name: "first"}, &memorySite{name: "last"}
	cluster, entities := openDatabase(t, url), oldEntities
	fill(t, first, 2, entities)
	interrupt(t, Config{Source: first, Target: cluster, Partitions: 7}, 8) // leaves rows of other partitions
	for n := 0; !interrupt(t, Config{Source: first, Target: cluster, Partitions: 3, Groups: 2}, n); n++ {
		wantError(t, join(t, url), "from first has not finished")
	}
	wantFilled(t, cluster, entities)
	for n := 0; !interrupt(t, Config{Source: cluster, Target: last}, n); n++ {
		if last.entry.Stage == host.StageLive {
			t.Fatalf("the target is live after %d steps", n)
		}
		if entry, _ := cluster.Transfer(t.Context()); entry.Stage == host.StageLive {
			must(t, join(t, url))
		}
	}
	wantError(t, join(t, url), "was moved to last")
	wantFilled(t, last, entities)
}

func TestExportRefusesNodesAndFencesSilentOnes(t *testing.T) {
	url := newURL(t)
	c := Config{Source: openDatabase(t, url), Target: &memorySite{name: "target"}}
	fill(t, c.Source, 2, oldEntities)
	start := func() *postgres.Cluster {
		node, err := postgres.Open(t.Context(), postgres.Config{URL: url, Address: "there"})
		must(t, err)
		return node
	}
	running := start()
	_, err := running.Beat(t.Context())
	must(t, err)
	wantError(t, run(t, c), "at there runs")
	must(t, running.Close())

	c.Progress = func(phase string, _, _ int) {
		if phase == "placing" {
			node := start()
			h, err := node.Host(t.Context(), 0, 0)
			must(t, err)
			_, _, err = h.Log().Acquire(t.Context())
			must(t, errors.Join(err, h.Close(), node.Close()))
		}
	}
	wantError(t, run(t, c), "started during the export")

	silent := start()
	defer silent.Close()
	c.Progress = nil
	must(t, run(t, c))
	if _, err := silent.Beat(t.Context()); !errors.Is(err, host.ErrDead) {
		t.Errorf("got %v for a node that was silent, want %v", err, host.ErrDead)
	}
}

func TestTransferIsRefusedBetweenWrongSites(t *testing.T) {
	a, b, c, d := &memorySite{name: "a"}, &memorySite{name: "b"}, &memorySite{name: "c"}, &memorySite{name: "d"}
	fill(t, a, 2, oldEntities)
	fill(t, b, 2, oldEntities)
	wantError(t, run(t, Config{Source: c, Target: d}), "c has no data")
	wantError(t, run(t, Config{Source: a, Target: b}), "b is not empty")
	wantError(t, run(t, Config{Source: a, Target: c, Groups: 3}), "each group needs a partition")
	interrupt(t, Config{Source: a, Target: c}, 3)
	wantError(t, run(t, Config{Source: b, Target: c}), "unfinished transfer from a")
	wantError(t, run(t, Config{Source: c, Target: d}), "has not finished")
	must(t, run(t, Config{Source: a, Target: d}))
	wantError(t, run(t, Config{Source: a, Target: c}), "was moved to d")
	wantError(t, run(t, Config{Source: a, Target: d, Partitions: 9}), "already copied to 2 partitions")
}

func TestSourceStaysLiveIfTheTargetLosesData(t *testing.T) {
	source, target := &memorySite{name: "source"}, &memorySite{name: "target"}
	fill(t, source, 2, rowEntities)
	forgetful := reopenedSite{target, new(int), func() { must(t, target.Begin(t.Context(), target.entry)) }}
	wantError(t, run(t, Config{Source: source, Target: forgetful}), "0 of 2 log groups have a manifest")
	wantFilled(t, source, rowEntities)
}
