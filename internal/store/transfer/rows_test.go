//go:build integration

package transfer

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/flat"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// Goal: rows arrive whole, or the source stays live. Method: transfers with tiny memory, other keys, damage and
// a full disk. Package repartition compares the states.

func TestRowsGetTheLastKeyAndAmendments(t *testing.T) {
	ring := func(ids ...string) *keyring.Ring {
		var text []byte
		for _, id := range ids {
			text = fmt.Appendln(text, id, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32s", id)))
		}
		keys, err := keyring.Parse(text)
		must(t, err)
		return keys
	}
	a, b, c := &memorySite{name: "a"}, &memorySite{name: "b"}, &memorySite{name: "c"}
	fill(t, a, 2, rowEntities)
	must(t, run(t, Config{Source: a, Target: b, Partitions: 3, Keys: ring("old"), rowBytes: 8, heldBytes: 1,
		Amend: func(of msg.Ref, _ *msg.Snapshot) ([]msg.Change, error) {
			return []msg.Change{{Kind: msg.ChangePut, Field: "amended", Key: of.Key, Value: []byte("yes")}}, nil
		}}))
	if err := run(t, Config{Source: b, Target: c, Keys: ring("new")}); !errors.Is(err, host.ErrIncompatible) {
		t.Errorf("without the old key: got %v, want %v", err, host.ErrIncompatible)
	}
	seen := 0
	must(t, run(t, Config{Source: b, Target: c, Keys: ring("old", "new")}))
	must(t, run(t, Config{Source: c, Target: &memorySite{name: "d"}, Keys: ring("new"), Amend: func(of msg.Ref, s *msg.Snapshot) ([]msg.Change, error) {
		if value, _ := s.Fields.Entry("amended", of.Key); string(value) == "yes" {
			seen++
		}
		return nil, nil
	}}))
	if seen != rowEntities {
		t.Errorf("got %d amended entities, want %d", seen, rowEntities)
	}
}

func TestPartlyConvertedClusterGivesRows(t *testing.T) {
	for _, partitions := range []int{2, 3} {
		source, target := &memorySite{name: "source"}, &memorySite{name: "target"}
		must(t, source.Begin(t.Context(), host.Transfer{Stage: host.StageLive, Partitions: 2, Groups: 2}))
		publishStoredCheckpoints(t, source)
		hosts, err := source.Hosts(t.Context())
		must(t, err)
		must(t, recovery.Convert(t.Context(), recovery.Conversion{Config: recovery.Config{Host: hosts[1],
			Rows: recovery.Rows{Open: flat.Open, Epoch: 1}}}))
		r, err := Run(t.Context(), Config{Source: source, Target: target, Partitions: partitions, open: flat.Open})
		if must(t, err); r.Entities != oldEntities || r.Bytes == 0 {
			t.Errorf("got %+v, want %d entities in files", r, oldEntities)
		}
	}
}

// damageRows changes a byte of a file with rows, and returns the id of the file.
func damageRows(t *testing.T, disk *simdisk.Disk) (file string) {
	files := disk.Files()
	file = files[slices.IndexFunc(files, func(f simdisk.FileSize) bool { return strings.Contains(f.Name, "rows-") })].Name
	must(t, disk.Damage(file, 100, 1))
	_, file, _ = strings.Cut(strings.TrimSuffix(file, ".checkpoint"), "rows-")
	return file
}

func TestDamagedRowsAreNamedAndLeaveTheSourceLive(t *testing.T) {
	for _, export := range []bool{false, true} {
		disk, cluster := simdisk.NewDisk(1), &memorySite{name: "cluster"}
		must(t, withDirectory(disk, func(directory host.Site) error {
			c, file := Config{Source: directory, Target: cluster, Groups: 1}, ""
			if export {
				c.Source, c.Target = cluster, reopenedSite{directory, new(int), func() { file = damageRows(t, disk) }}
			}
			if fill(t, c.Source, 2, rowEntities); !export {
				file = damageRows(t, disk)
			}
			err := run(t, c)
			wantError(t, err, file)
			if entry, _ := c.Source.Transfer(t.Context()); entry.Stage != host.StageLive || !errors.Is(err, host.ErrCorrupt) {
				t.Errorf("export %v: got %v and a source that is %s, want damage and a live one", export, err, entry.Stage)
			}
			return nil
		}))
	}
}

// reopenedSite calls a function before it is opened for the second time.
type reopenedSite struct {
	host.Site
	times  *int
	before func()
}

func (s reopenedSite) Hosts(ctx context.Context) ([]host.Host, error) {
	if *s.times++; *s.times == 2 {
		s.before()
	}
	return s.Site.Hosts(ctx)
}

func TestWritesToAFullTargetEndWithItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, source := simdisk.NewDisk(1), &memorySite{name: "source"}
		fill(t, source, 2, rowEntities)
		large := make([]byte, 1<<20) // all together exceed the memtables
		err := withDirectory(disk, func(directory host.Site) error {
			return run(t, Config{Source: source, Target: directory, Groups: 1, Partitions: 3, heldBytes: 1,
				Amend: func(msg.Ref, *msg.Snapshot) ([]msg.Change, error) {
					return []msg.Change{{Kind: msg.ChangeRoot, Value: large}}, nil
				},
				Progress: func(phase string, _, _ int) {
					if phase == "moving" {
						disk.SetCapacity(disk.Used())
					}
				}})
		})
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("got %v, want a full disk", err)
		}
		wantFilled(t, source, rowEntities)
	})
}

func TestRowsPassThroughADatabase(t *testing.T) {
	first, last, cluster := &memorySite{name: "first"}, &memorySite{name: "last"}, openDatabase(t, newURL(t))
	fill(t, first, 2, rowEntities)
	interrupt(t, Config{Source: first, Target: cluster, Partitions: 7}, 11) // leaves rows of other partitions
	must(t, run(t, Config{Source: first, Target: cluster, Partitions: 3, Groups: 2}))
	must(t, run(t, Config{Source: cluster, Target: last}))
	wantFilled(t, last, rowEntities)
}

func TestEachNewLogGroupGetsAPendingErasure(t *testing.T) {
	source := &memorySite{name: "source"}
	fill(t, source, 2, rowEntities)
	hosts, err := source.Hosts(t.Context())
	must(t, err)
	epoch, last, err := hosts[0].Log().Acquire(t.Context())
	must(t, err)
	source.epoch = epoch
	m, err := host.FilesOf(hosts[0]).Manifest()
	must(t, err)
	log := partition.NewCommitter(epoch, last, 1<<20)
	log.Want(log.Append(0, msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordAck, Index: m.Checkpoints[0].End + 1, Time: 7, Erases: true})), 1)
	must(t, hosts[0].Log().Append(log.Next(0).Frame))
	for _, partitions := range []int{2, 3} { // from the log, and then from the row
		target := &memorySite{name: fmt.Sprint(partitions)}
		must(t, run(t, Config{Source: source, Target: target, Partitions: partitions}))
		s, err := openSite(t.Context(), &Config{}, target, storeBytes)
		must(t, err)
		_, _, err = load(t.Context(), &Config{}, s, func(int, int) {})
		must(t, err)
		for group := range partitions {
			if got, err := recovery.ReadDuty(s.stores[group], msg.Partition(group)); got != (recovery.Duty{Oldest: 7}) {
				t.Errorf("log group %d of %d: got %+v and %v, want the erasure", group, partitions, got, err)
			}
		}
		must(t, s.close(nil))
		source = target
	}
}
