package raft

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
)

// Goal: invariants 4 and 8. Method: the leader publishes files whose content follows from their
// names. Replica 3 has a KeyCheck that sees the start of each file, and disturbs the copy there.

const (
	fileSlices     = readSlicesMax + 3
	fileSliceBytes = 2200 // a file is more than sendBytes, so a cut falls into its middle
)

func sliceOf(id host.FileID, number int) []byte {
	return fmt.Appendf(nil, "%-*s", fileSliceBytes, fmt.Sprint("file ", id.Random[0], " ", number))
}

func (r *rig) manifestOf(c *localCopy) host.Manifest {
	data, _ := c.current()
	m, _ := data.Files().Manifest()
	return m
}

// publish publishes a manifest of the files with some numbers after the last frame. As a node does,
// it writes the new ones, removes the others, and trims the log.
func (r *rig) publish(numbers ...byte) {
	r.Helper()
	files, epoch := r.host.Files(), msg.Epoch(r.host.epoch.Load())
	old, err := files.Manifest()
	r.must(err)
	m := host.Manifest{Bytes: fmt.Append(nil, "manifest ", numbers), Checkpoints: []host.Checkpoint{{Frame: r.last.Number + 1}}}
	for _, n := range numbers {
		if at := slices.IndexFunc(old.Files, func(f host.File) bool { return f.ID.Random[0] == n }); at >= 0 {
			m.Files, old.Files = append(m.Files, old.Files[at]), slices.Delete(old.Files, at, at+1)
			continue
		}
		file := host.File{ID: host.FileID{Epoch: epoch, Random: [16]byte{n}}, Slices: fileSlices, Bytes: fileSlices * fileSliceBytes}
		w, err := files.Create(file.ID)
		r.must(err)
		for i := range file.Slices {
			r.must(w.Write(sliceOf(file.ID, i)))
		}
		r.must(w.Sync())
		m.Files = append(m.Files, file)
	}
	r.await("the raise", func() bool { return host.Raise(r.Context(), r.host, msg.FormatRows) == nil })
	r.must(files.Publish(m))
	for _, file := range old.Files {
		files.Remove(file.ID)
	}
	r.must(r.host.Log().Trim(r.last.Number + 1))
}

// wantUsable checks that a replica could recover from its copy.
func (r *rig) wantUsable(id replica.ID) {
	r.Helper()
	c := r.replicas[id].copy
	data, _ := c.current()
	m := r.manifestOf(c)
	for _, file := range m.Files {
		read, err := data.Files().Read(file.ID, 0, file.Slices)
		r.must(err)
		for i, slice := range read {
			if !bytes.Equal(slice, sliceOf(file.ID, i)) {
				r.Fatalf("replica %v: slice %d of file %v is %.20q", id, i, file.ID, slice)
			}
		}
	}
	checkpoints, _ := data.Snapshots().Current()
	durable, err := data.Last()
	r.must(err)
	for _, c := range append(checkpoints, m.Checkpoints...) {
		if oldest := data.Log().Oldest(); c.Frame < oldest || c.Frame > durable.Number+1 {
			r.Fatalf("replica %v has the frames %d to %d, and its state ends before frame %d", id, oldest, durable.Number, c.Frame)
		}
	}
}

// wantSettled checks that all replicas come to have the leader's manifest, and no other files.
func (r *rig) wantSettled() {
	r.Helper()
	r.settle()
	for id, one := range r.replicas {
		r.wantUsable(id)
		r.await("the removal of other files at "+id.String(), func() bool {
			found, _ := filepath.Glob(filepath.Join(one.config.Dir, CopyName+"*", "*", "rows-*"))
			return len(found) == len(r.manifestOf(one.copy).Files)
		})
	}
}

// spy is a KeyCheck that calls a function for each manifest and file that a replica checks.
type spy struct {
	mu   sync.Mutex
	seen []string
	at   func(what string) error
}

func (s *spy) Frame(*host.Frame) error { return nil }

func (s *spy) Slice(slice []byte) error {
	what := strings.TrimSuffix(strings.TrimSpace(string(slice)), " 0")
	s.mu.Lock()
	s.seen = append(s.seen, what)
	at := s.at
	s.mu.Unlock()
	if at == nil {
		return nil
	}
	return at(what)
}

// watch sets the function, and returns the files that were seen since the last call.
func (s *spy) watch(at func(what string) error) (files []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	files, s.seen, s.at = slices.DeleteFunc(s.seen, func(what string) bool { return !strings.HasPrefix(what, "file") }), nil, at
	return files
}

func (r *rig) startWith(id replica.ID, change func(*Config)) {
	r.Helper()
	c := r.config(id)
	change(&c)
	started, err := Open(r.Context(), c)
	r.must(err)
	r.replicas[id] = started
}

func (r *rig) startSpied(s *spy) { r.startWith(3, func(c *Config) { c.KeyCheck = s }) }

// spied returns when replica 1 or 2 leads, and all have some frames.
func (r *rig) spied() (s *spy, leader replica.ID) {
	r.beginWithoutThird()
	s, leader = &spy{}, r.lead()
	r.startSpied(s)
	r.append(3)
	r.settle()
	return s, leader
}

func TestFollowersFetchOnlyNewFilesAndTrim(t *testing.T) {
	simulate(t, func(r *rig) {
		s, _ := r.spied()
		r.checkpoint()
		r.settle()
		r.publish(1, 2)
		r.wantSettled()
		r.wantStoredReader(3, 1, 2, 3) // without a frame
		r.append(40)
		r.must(r.host.Log().Trim(r.last.Number)) // it stops at the manifest
		r.wantSettled()
		before := r.replicas[3].fetched.Load()
		r.publish(2, 3)
		r.wantSettled()
		data, _ := r.replicas[3].copy.current()
		if got := r.replicas[3].fetched.Load() - before; got != fileSlices*fileSliceBytes || data.Log().Oldest() < 20 {
			r.Errorf("got %d bytes and the oldest frame %d, want one file and a trimmed log", got, data.Log().Oldest())
		}
		r.kill(3)
		s.watch(nil)
		r.startSpied(s)
		if got := s.watch(nil); len(got) != 1 {
			r.Errorf("a start has read %q, want one file of the epoch", got)
		}
	})
}

func TestFollowerPublishesNoManifestBeforeItsFrames(t *testing.T) {
	simulate(t, func(r *rig) {
		r.spied()
		r.publish(1)
		r.wantSettled()
		thaw := make(chan struct{})
		r.must(r.replicas[3].call(r.Context(), func(_ *machine, done func(error)) { done(nil); <-thaw }))
		r.append(2)
		r.publish(2)
		time.Sleep(time.Second)
		got := r.replicas[3].copy.firstNeeded()
		if close(thaw); got != 4 {
			r.Errorf("the follower has 3 frames, and a manifest before frame %d", got)
		}
		r.wantSettled()
	})
}

// Replica 3 is slow to copy, and then leads with checkpoints or with an older manifest.
func TestFollowersKeepTheirManifestUnderALeaderWithAnOlderState(t *testing.T) {
	for name, converted := range map[string]bool{"an older manifest": true, "checkpoints": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				s, leader := r.spied()
				if r.checkpoint(); converted {
					r.publish(1)
				}
				r.settle()
				slow := r.replicas[3]
				s.watch(func(string) error { <-slow.view.Load().context.Done(); return nil })
				r.append(40)
				r.publish(2, 3)
				other := r.replicas[3-leader].copy
				r.await("the trim", func() bool { found, _ := other.contents(); return found.First > 40 })
				r.must(r.host.replica.do(r.Context(), func(m *machine) error { m.log.HandOverTo(3); return nil }))
				r.await("the hand-over", func() bool { return slow.view.Load().leading })
				r.must(r.host.Close())
				r.lead()
				r.append(1)
				time.Sleep(time.Second)
				if got := string(r.manifestOf(other).Bytes); got != "manifest [2 3]" {
					r.Errorf("the follower has %q, want its own manifest", got)
				}
				if !converted {
					r.append(40)
					r.checkpoint()
					r.await("the warning", func() bool {
						return strings.Contains(slow.ask(r.Context(), leader, question{}).Problem, "the leader has not converted")
					})
				}
				r.wantUsable(1)
				r.wantUsable(2)
				r.publish(4, 5)
				r.wantSettled()
			})
		})
	}
}

func TestDeposedLeaderChangesNoFile(t *testing.T) {
	simulate(t, func(r *rig) {
		_, leader := r.spied()
		r.publish(1)
		r.wantSettled()
		old, files := r.host, r.host.Files()
		m, _ := files.Manifest()
		unpublished := host.FileID{Random: [16]byte{9}}
		w, err := files.Create(unpublished)
		r.must(errors.Join(err, w.Write([]byte{1}), w.Sync()))
		files.Remove(m.Files[0].ID) // as after a compaction
		r.isolate(leader)
		r.lead()
		r.await("the end of the term", func() bool { return old.Context().Err() != nil })
		r.must(old.Close())
		r.isolate(0)
		r.publish(1, 2)
		r.wantSettled()
		_, created := files.Create(unpublished)
		_, read := files.Read(unpublished, 0, 1)
		for _, err := range []error{created, read, files.Publish(m)} {
			r.wantError(err, host.ErrFenced, "stopped leading")
		}
		r.wantSettled()
	})
}

func TestOlderReplicaKeepsFilesOutAndIsKeptOutByThem(t *testing.T) {
	simulate(t, func(r *rig) {
		older := func(c *Config) { c.knows = msg.FormatRows - 1 }
		r.beginWithoutThird()
		r.lead()
		r.append(3)
		r.wantError(host.Raise(r.Context(), r.host, msg.FormatRows), host.ErrOlderNode, "replica 3 at 127.0.0.1:3 may not know format 3")
		r.startWith(3, older)
		r.checkpoint()
		r.settle()
		r.wantError(host.Raise(r.Context(), r.host, msg.FormatRows), host.ErrOlderNode, "format 3 is unknown to replica 3")
		r.wantStoredReader(1, 1, 2, 3)

		r.kill(3)
		r.start(3)
		r.await("the raise", func() bool { return host.Raise(r.Context(), r.host, msg.FormatRows) == nil })
		time.Sleep(time.Second)
		r.wantStoredReader(3, 1, 2, 3) // before a manifest or a frame: an older program stops at the entry
		r.append(40)
		r.settle()
		r.kill(3)
		r.publish(1)
		r.startWith(3, older)
		r.await("the refusal", func() bool {
			return strings.Contains(r.replicas[3].ask(r.Context(), 3, question{}).Problem, "upgrade its Holdfast")
		})
		r.wantUsable(3)
		if found, err := (&sender{copy: r.host.replica.copy, knows: msg.FormatRows - 1}).contents(false); err == nil {
			r.Errorf("an older follower gets %+v, and would trim its log", found)
		}
	})
}

func TestNewDataGetsFilesWhileAReplicaIsDown(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		r.lead()
		r.must(host.Raise(r.Context(), r.host, msg.FormatRows))
		r.publish()
		r.start(3)
		r.wantSettled()
	})
}
