package raft

import (
	"cmp"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// keyWatch applies Config.KeyCheck to the data of a replica. It is safe for concurrent use.
type keyWatch struct {
	check   host.KeyCheck // nil: all data passes
	logger  *slog.Logger
	epoch   atomic.Uint64         // of the last frame that was checked
	failure atomic.Pointer[error] // the first one of data from a leader
}

// frame checks a frame, unless the last one had the same epoch.
func (w *keyWatch) frame(f *host.Frame) error {
	if w.check == nil || f.Count == 0 || w.epoch.Swap(uint64(f.Epoch)) == uint64(f.Epoch) {
		return nil
	}
	return w.check.Frame(f)
}

func (w *keyWatch) slice(slice []byte) error {
	if w.check == nil {
		return nil
	}
	return w.check.Slice(slice)
}

// stored checks the manifest or the checkpoints of a copy, and the frames that a recovery would read.
func (w *keyWatch) stored(data host.Host) error {
	if w.check == nil {
		return nil
	}
	files := host.FilesOf(data)
	if m, err := files.Manifest(); err != nil {
		return err
	} else if !m.IsZero() {
		return cmp.Or(w.manifest(files, m), w.frames(data, firstFrame(m)))
	}
	checkpoints, err := data.Snapshots().Current()
	if err != nil {
		return err
	}
	for _, c := range checkpoints {
		for slice, err := range data.Snapshots().Slices(c) {
			if err := cmp.Or(err, w.slice(slice)); err != nil {
				return err
			}
			break
		}
	}
	var from msg.FrameNumber
	if len(checkpoints) == data.Identity().Partitions {
		from = slices.MinFunc(checkpoints, func(a, b host.Checkpoint) int { return cmp.Compare(a.Frame, b.Frame) }).Frame
	}
	return w.frames(data, from)
}

// manifest checks a manifest, and one slice of each epoch that has written one of its files.
func (w *keyWatch) manifest(files host.Files, m host.Manifest) error {
	checked := map[msg.Epoch]bool{}
	for _, file := range m.Files {
		if checked[file.ID.Epoch] || file.Slices == 0 {
			continue
		}
		checked[file.ID.Epoch] = true
		read, err := files.Read(file.ID, 0, 1)
		if err == nil {
			err = w.slice(read[0])
		}
		if err != nil {
			return err
		}
	}
	return w.slice(m.Bytes)
}

func (w *keyWatch) frames(data host.Host, from msg.FrameNumber) error {
	for f, err := range data.Log().Frames(max(from, data.Log().Oldest())) {
		if err := cmp.Or(err, w.frame(&f)); err != nil {
			return err
		}
	}
	return nil
}

// note keeps and logs the first failure. The replica continues: else one leader with a key that
// the others lack would end the majority.
func (w *keyWatch) note(err error) {
	if err != nil && w.failure.CompareAndSwap(nil, new(err)) {
		w.logger.Error("this replica cannot decrypt the leader's data: it is not ready, and cannot lead", "error", err)
	}
}

// KeyErr returns the error of Config.KeyCheck for data that has come from a leader; nil if there
// was none. The replica still stores the data, and votes.
func (r *Replica) KeyErr() error { return loadError(&r.copy.keys.failure) }
