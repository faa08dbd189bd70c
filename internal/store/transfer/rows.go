package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/repartition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

const (
	// storeBytes is the memory for the stores of one site.
	storeBytes = 64 << 20
	// verifyBytes is that for the verification. It reads each row once, and the source still has its own memory then.
	verifyBytes = storeBytes / 4
)

// targetEpoch is the epoch of the files of a target. Its logs are not acquired yet.
const targetEpoch = 1

// site has the open log groups of a site, and their stores.
type site struct {
	hosts  []host.Host
	open   rows.Open
	stores []rows.Store
	duty   recovery.Duty // of all log groups; load finds it
	stop   func() error  // closes the stores of open, and returns the reason if they were closed before
}

// openSite opens the log groups of a site. A store that fails, and the end of ctx, end all calls to its stores.
func openSite(ctx context.Context, c *Config, of host.Site, memoryBytes int) (*site, error) {
	hosts, err := of.Hosts(ctx)
	s := &site{hosts: hosts, open: c.open, stop: func() error { return nil }}
	if err == nil && s.open == nil {
		shared := lsm.New(lsm.Config{Bytes: memoryBytes, Stores: len(hosts) + 1, Keys: c.Keys})
		stop := recovery.Watch(ctx, shared.Fault, shared.Close)
		s.open = shared.Open
		s.stop = func() error { return errors.Join(stop(), shared.Close()) }
	}
	return s, err
}

// close closes the site after work that has ended with an error, which may be nil. The result includes that.
func (s *site) close(err error) error {
	if reason := s.stop(); reason != nil && errors.Is(err, fs.ErrClosed) {
		err = fmt.Errorf("%w: %w", reason, err)
	}
	for _, store := range s.stores {
		err = errors.Join(err, store.Close())
	}
	for _, h := range s.hosts {
		err = errors.Join(err, h.Close())
	}
	return err
}

// writeRows writes partitions to the target as rows, and verifies them.
func writeRows(ctx context.Context, c *Config, t host.Transfer, old []*engine.Partition, reader int, duty recovery.Duty, r *Report) error {
	var target *site // nil: a refusal has left the target as it was
	next, err := repartition.Run(old, repartition.Config{Partitions: t.Partitions, Groups: t.Groups, Kinds: c.Kinds, Progress: c.Progress,
		Rows: func() (_ *repartition.Target, err error) {
			if err = c.Target.Begin(ctx, t); err == nil {
				target, err = openSite(ctx, c, c.Target, storeBytes)
			}
			if err != nil {
				return nil, fmt.Errorf("open %s: %w", r.To, err)
			}
			return target.create(c)
		}})
	if target == nil {
		return fmt.Errorf("place the entities: %w", err)
	}

	r.PlacedAnew = next.Anew
	r.Changed = next.Changed
	if err == nil {
		err = publish(ctx, target, next.Partitions, reader, duty)
	}
	err = target.close(err)
	if err == nil {
		r.Bytes, err = verifyRows(ctx, c, r)
	}
	return r.explainWrite(err)
}

// create opens an empty store for each log group, and one for notes, which is never published.
func (s *site) create(c *Config) (t *repartition.Target, err error) {
	t = &repartition.Target{RowBytes: c.rowBytes, HeldBytes: c.heldBytes}
	for _, h := range append(slices.Clip(s.hosts), s.hosts[0]) {
		files := host.FilesOf(h)
		if files == nil {
			return nil, fmt.Errorf("%w: it cannot store files: let the role of the database create tables", host.ErrIncompatible)
		}
		store, err := s.open(files, host.Manifest{}, targetEpoch)
		if err != nil {
			return nil, err
		}
		s.stores = append(s.stores, store)
		t.Groups = append(t.Groups, store)
	}
	t.Groups, t.Scratch = t.Groups[:len(s.hosts)], t.Groups[len(s.hosts)]
	return t, nil
}

// publish publishes the stores of create, whose state precedes the first frame. Each gets the duty, because
// erased rows may have been copied before their deletions. Reader is the format of the source. An older one than
// msg.FormatServedMin is raised, because this release writes no rows for the releases before that format.
func publish(ctx context.Context, s *site, all []*engine.Partition, reader int, duty recovery.Duty) error {
	if err := s.stores[len(s.hosts)].Close(); err != nil { // the notes
		return err
	}

	for n, h := range s.hosts {
		var list []host.Checkpoint
		for _, p := range h.Identity().Owned() {
			list = append(list, host.Checkpoint{Partition: p, Start: all[p].Index(), End: all[p].Index(), Frame: 1})
		}
		if err := host.Raise(ctx, h, max(reader, msg.FormatServedMin)); err != nil {
			return err
		}
		if err := duty.Write(s.stores[n], list[0].Partition); err != nil {
			return err
		}
		if err := s.stores[n].Publish(list); err != nil {
			return err
		}
	}
	return nil
}

// verifyRows recovers the target, reads all its rows, and counts its entities and runs. It returns the size of the files.
func verifyRows(ctx context.Context, c *Config, want *Report) (bytes int64, err error) {
	s, err := openSite(ctx, c, c.Target, verifyBytes)
	defer func() { err = s.close(err) }()
	defer rows.Catch(&err)
	if err != nil {
		return 0, err
	}

	all, _, err := load(ctx, c, s, func(int, int) {})
	if err != nil {
		return 0, err
	}
	if len(s.stores) != len(s.hosts) {
		return 0, fmt.Errorf("%w: %d of %d log groups have a manifest", host.ErrCorrupt, len(s.stores), len(s.hosts))
	}

	var entities, runs int
	for n, p := range all {
		c.Progress("verifying", n, len(all))
		one, other := p.CountRows()
		entities += one
		runs += other
	}
	if entities != want.Entities || runs != want.Workflows {
		return 0, fmt.Errorf("%w: it has %d entities and %d running workflows, want %d and %d", host.ErrCorrupt, entities, runs, want.Entities, want.Workflows)
	}

	for _, h := range s.hosts {
		m, err := host.FilesOf(h).Manifest()
		if err != nil {
			return 0, err
		}
		for _, f := range m.Files {
			bytes += f.Bytes
		}
	}
	return bytes, nil
}
