package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// ErrNotConverted reports a conversion that has left the data as it was, so that the release that wrote it can go on.
var ErrNotConverted = errors.New("the data is unchanged")

// CheckpointGrowth is about how many times its size a checkpoint needs in memory.
const CheckpointGrowth = 5

// Conversion configures Convert.
type Conversion struct {
	Config      // Rows.Epoch is that of the caller, who has acquired the log
	Last        msg.FrameNumber
	RoundBytes  int64                               // of the checkpoints that are in memory together; at least one is
	MemoryBytes int64                               // the limit of the process; 0: it has none
	Begin       func() (end func(error), err error) // is called unless the data is new, and end with the result; may be nil
	Progress    func(partitions, total int)         // may be nil
	Fault       func() error                        // of the store, such as a full disk, which ends the conversion; may be nil
}

// HasRows reports whether the state of a host is in rows.
func HasRows(h host.Host) (bool, error) {
	files := host.FilesOf(h)
	if files == nil {
		return false, nil
	}
	m, err := files.Manifest()
	return !m.IsZero(), err
}

// CheckMemory returns an error if a host has a checkpoint that a process with a limit cannot convert. A conversion
// holds at least one partition in memory, and would only be killed at each start.
func CheckMemory(h host.Host, limitBytes int64) error {
	if hasRows, err := HasRows(h); hasRows || err != nil || limitBytes == 0 {
		return err
	}
	checkpoints, err := h.Snapshots().Current()
	if err != nil {
		return fmt.Errorf("list checkpoints: %w", err)
	}

	var largest int64
	for _, c := range checkpoints {
		largest = max(largest, c.Bytes)
	}
	if needed := largest * CheckpointGrowth; needed > limitBytes {
		return fmt.Errorf("%w: its conversion needs %d MiB of memory, and the limit is %d MiB: start once with that much (--memory-bytes)",
			host.ErrIncompatible, (needed-1)>>20+1, limitBytes>>20)
	}
	return nil
}

// Convert writes the checkpoints and the log of a host with files as rows, and publishes them in one step. Until
// then the data is as it was. After an error other than ErrNotConverted, the host has to be opened again.
func Convert(ctx context.Context, c Conversion) (err error) {
	if err := CheckMemory(c.Host, c.MemoryBytes); err != nil {
		return fmt.Errorf("%w: %w", ErrNotConverted, err)
	}
	checkpoints, err := c.Host.Snapshots().Current()
	if err != nil {
		return fmt.Errorf("%w: list checkpoints: %w", ErrNotConverted, err)
	}
	if isNew := c.Last == 0 && len(checkpoints) == 0; isNew { // it only gets its first manifest
		c.Progress = nil
	} else if c.Begin != nil {
		end, refusal := c.Begin()
		if refusal != nil {
			return fmt.Errorf("%w: %w", ErrNotConverted, refusal)
		}
		defer func() { end(err) }()
	}

	files := &firstManifest{Files: host.FilesOf(c.Host), raise: func() error { return raiseToServed(ctx, c.Host) }}
	err = c.writeRows(ctx, files)
	if err != nil && !files.begun {
		return fmt.Errorf("%w: %w", ErrNotConverted, err)
	}
	return err
}

// writeRows loads the partitions in rounds, writes their rows to files, and publishes those.
func (c *Conversion) writeRows(ctx context.Context, files host.Files) (err error) {
	r, err := Begin(c.Config)
	if err != nil {
		return err
	}
	from, err := r.From(c.Last)
	if err != nil {
		return err
	}

	store, err := c.Rows.Open(files, host.Manifest{}, c.Rows.Epoch)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()

	// Without the watch, a write would wait for ever on a full disk.
	if c.Fault != nil {
		stop := Watch(ctx, c.Fault, store.Close)
		defer func() {
			if reason := stop(); errors.Is(err, fs.ErrClosed) {
				err = cmp.Or(reason, err)
			}
		}()
	}

	write := func(changes []rows.Change) error {
		if err := errors.Join(ctx.Err(), c.Host.Log().Room()); err != nil {
			return err
		}
		return store.Write(changes)
	}

	var checkpoints []host.Checkpoint
	for left := r.list; len(left) > 0; {
		round := left[:roundLength(left, c.RoundBytes)]
		if err := r.rebuild(ctx, round, from); err != nil {
			return err
		}
		if len(checkpoints) == 0 { // a program that does not fit the data must not change it
			if _, err := CheckProgram(round, c.Description, 0); err != nil {
				return err
			}
		}

		for n := range round {
			one := &round[n]
			index := round[n].Engine.Index()
			if index > 0 {
				if err := one.Engine.WriteRows(c.Rows.sizes(), write); err != nil {
					return fmt.Errorf("write partition %d: %w", one.ID, err)
				}
			}
			one.Engine = nil
			checkpoints = append(checkpoints, host.Checkpoint{Partition: one.ID, Start: index, End: index, Frame: c.Last + 1})
			if c.Progress != nil {
				c.Progress(len(checkpoints), len(r.list))
			}
		}
		left = left[len(round):]
	}

	return r.publishConverted(store, checkpoints)
}

// publishConverted also stores the erasures in the log, which no later recovery reads.
func (r *Recovery) publishConverted(store rows.Store, checkpoints []host.Checkpoint) error {
	var duty Duty
	for _, one := range r.list {
		duty.Add(one.Erased)
		duty.Newest = max(duty.Newest, one.LastErased)
	}
	if duty.Oldest != 0 {
		if err := duty.Write(store, r.list[0].ID); err != nil {
			return err
		}
	}
	return store.Publish(checkpoints)
}

// roundLength returns the number of partitions at the front of a list whose checkpoints have at most some bytes, or 1.
func roundLength(list []partition.Recovered, bytes int64) (n int) {
	for ; n < len(list) && (n == 0 || list[n].Checkpoint.Bytes <= bytes); n++ {
		bytes -= list[n].Checkpoint.Bytes
	}
	return n
}

// rebuild recovers some partitions that follow each other. It reads the whole log from a frame on.
func (r *Recovery) rebuild(ctx context.Context, round []partition.Recovered, from msg.FrameNumber) error {
	for _, one := range round {
		if err := errors.Join(ctx.Err(), r.Load(one.ID)); err != nil {
			return err
		}
	}
	r.reader = partition.Reader{}
	err := r.Read(from, func(_ msg.Position, record []byte) error {
		p, err := r.PartitionOf(record)
		if err != nil || p < round[0].ID || p > round[len(round)-1].ID {
			return err
		}
		return r.Fold(record)
	}, func(*host.Frame) error { return ctx.Err() })
	if err != nil {
		return err
	}
	return checkEnds(round)
}

// firstManifest raises the reader of the data when all files are written, and not before.
type firstManifest struct {
	host.Files
	raise func() error
	begun bool // the host may have the manifest
}

// Publish implements host.Files.
func (f *firstManifest) Publish(m host.Manifest) error {
	if err := f.raise(); err != nil {
		return err
	}
	f.begun = true
	return f.Files.Publish(m)
}
