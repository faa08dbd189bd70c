package transfer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// sliceBytes is the size of a slice. Each one is a commit of a database, and no request waits
// for it, so it is 16 times that of a running node.
const sliceBytes = 1 << 20

// eachGroup opens a site and calls work for each log group, until the first error. Work calls
// next before each partition, which reports the progress and returns the error of ctx.
func (c *Config) eachGroup(ctx context.Context, s host.Site, phase string, work func(h host.Host, next func() error) error) error {
	hosts, err := s.Hosts(ctx)
	done := 0
	for _, h := range hosts {
		if err == nil {
			err = work(h, func() error {
				c.Progress(phase, done, h.Identity().Partitions)
				done++
				return ctx.Err()
			})
		}
		err = errors.Join(err, h.Close())
	}
	return err
}

// load returns all partitions of a site: their checkpoints or rows with the rest of the log. It also
// returns their reader.
func load(ctx context.Context, c *Config, s *site, progress func(done, all int)) (all []*engine.Partition, reader int, err error) {
	all = make([]*engine.Partition, s.hosts[0].Identity().Partitions)
	done := 0
	for _, h := range s.hosts {
		reader = max(reader, host.ReaderOf(h))
		r, err := recovery.Begin(recovery.Config{Host: h, Description: program.Description{Keys: c.Keys}, Rows: recovery.Rows{Open: s.open, RowBytes: c.rowBytes}})
		if err != nil {
			return nil, 0, err
		}
		if r.Store() != nil {
			s.stores = append(s.stores, r.Store())
			stored, err := recovery.ReadDuty(r.Store(), h.Identity().Owned()[0])
			if err != nil {
				return nil, 0, err
			}
			s.duty.Add(stored.Oldest)
		}
		for _, p := range h.Identity().Owned() {
			progress(done, len(all))
			if done++; ctx.Err() != nil {
				return nil, 0, ctx.Err()
			}
			if err := r.Load(p); err != nil {
				return nil, 0, err
			}
		}
		if err := foldLog(ctx, r); err != nil {
			return nil, 0, err
		}
		list, err := r.Done()
		if err != nil {
			return nil, 0, err
		}
		for _, p := range list {
			all[p.ID] = p.Engine
			s.duty.Add(p.Erased)
		}
	}
	return all, reader, nil
}

// foldLog applies the records after the checkpoints.
func foldLog(ctx context.Context, r *recovery.Recovery) error {
	from, err := r.From(math.MaxUint64 - 1) // only the owner of a log knows its last frame
	if err != nil {
		return err
	}
	return r.Read(from, func(_ msg.Position, record []byte) error { return r.Fold(record) }, func(*host.Frame) error { return ctx.Err() })
}

// amend applies Config.Amend to the entities of a partition. It is no method: see docs/adr/0042.
func amend(c *Config, p *engine.Partition, id msg.Partition) (err error) {
	if c.Amend == nil {
		return nil
	}
	defer rows.Catch(&err)
	var records []*msg.Record
	for ref := range p.Entities {
		changes, err := c.Amend(ref, new(p.State(ref)))
		if err != nil {
			return fmt.Errorf("amend %v: %w", ref, err)
		}
		if len(changes) > 0 {
			records = append(records, &msg.Record{Partition: id, Time: p.Tables().Time, Instance: ref, Changes: changes})
		}
	}
	for _, r := range records {
		r.Index = p.Index() + 1
		if err := p.Apply(r); err != nil {
			return fmt.Errorf("amend %v: %w", r.Instance, err)
		}
	}
	return nil
}

// digest describes the slices of a checkpoint.
type digest struct {
	bytes    int64
	checksum uint32
}

func (d *digest) add(slice []byte) {
	d.bytes, d.checksum = d.bytes+int64(len(slice)), crc32.Update(d.checksum, crc32.IEEETable, slice)
}

// store publishes a checkpoint of each partition at the target, and reads it back. It returns
// the size of all.
func store(ctx context.Context, c *Config, all []*engine.Partition, reader int) (bytes int64, err error) {
	written := make([]digest, len(all))
	err = c.eachGroup(ctx, c.Target, "writing", func(h host.Host, next func() error) error {
		if err := host.Raise(ctx, h, reader); err != nil {
			return err
		}
		for _, p := range h.Identity().Owned() {
			if err := errors.Join(next(), write(c, h.Snapshots(), p, all[p], &written[p])); err != nil {
				return err
			}
			bytes += written[p].bytes
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return bytes, c.eachGroup(ctx, c.Target, "verifying", func(h host.Host, next func() error) error { return verify(h, written, next) })
}

// write publishes the checkpoint of a partition, which precedes the first frame.
func write(c *Config, s host.Snapshots, id msg.Partition, p *engine.Partition, d *digest) error {
	w, err := s.Create(id)
	if err != nil {
		return err
	}
	defer w.Abort()
	index := p.BeginCheckpoint()
	var slice []byte
	for done := false; !done; {
		slice, done = p.Slice(slice[:0], sliceBytes)
		stored := c.Keys.Encrypt(nil, uint16(id), slice)
		d.add(stored)
		if err := w.Write(stored); err != nil {
			return err
		}
	}
	if err := w.Sync(); err != nil {
		return err
	}
	return s.Publish([]host.Published{{Checkpoint: host.Checkpoint{Partition: id, Start: index, End: index, Frame: 1}, Writer: w}})
}

// verify compares the checkpoints of a log group with those that were written.
func verify(h host.Host, written []digest, next func() error) error {
	list, err := h.Snapshots().Current()
	if err != nil {
		return err
	}
	if want := len(h.Identity().Owned()); len(list) != want {
		return fmt.Errorf("%w: log group %d has %d checkpoints, want %d", host.ErrCorrupt, h.Identity().Group, len(list), want)
	}
	for _, c := range list {
		if err := next(); err != nil {
			return err
		}
		var read digest
		for slice, err := range h.Snapshots().Slices(c) {
			if err != nil {
				return err
			}
			read.add(slice)
		}
		if read != written[c.Partition] {
			return fmt.Errorf("%w: the checkpoint of partition %d differs from the written one", host.ErrCorrupt, c.Partition)
		}
	}
	return nil
}
