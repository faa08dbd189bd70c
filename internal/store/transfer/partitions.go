package transfer

import (
	"context"
	"fmt"
	"math"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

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
