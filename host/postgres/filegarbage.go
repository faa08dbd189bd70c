package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// fileGarbage decides which files may be dropped. A file stays for garbageAge after its last use,
// because another node may be reading it.
type fileGarbage struct {
	removed map[host.FileID]time.Time // since when it is not used
	aborted []int64                   // keys
	holds   map[host.FileID]int
	current map[host.FileID]bool // files of the last confirmed manifest; nil: not read yet
	pending map[host.FileID]bool // files of the manifests that were sent since
	began   time.Time            // when this host became the owner
	cleaned bool                 // files of earlier owners are dropped
	dropped bool                 // the database may have dropped files
}

func newFileGarbage() fileGarbage {
	return fileGarbage{removed: map[host.FileID]time.Time{}, holds: map[host.FileID]int{}, pending: map[host.FileID]bool{}}
}

// expired returns the files that may be dropped, and reports whether those of earlier owners may.
func (r *fileGarbage) expired(now time.Time) (ids []host.FileID, earlier bool) {
	for id, since := range r.removed {
		if now.Sub(since) >= garbageAge && !r.current[id] && !r.pending[id] && r.holds[id] == 0 {
			ids = append(ids, id)
		}
	}
	return ids, !r.began.IsZero() && now.Sub(r.began) >= garbageAge
}

// Remove implements host.Files.
func (f *files) Remove(id host.FileID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.synced, id)
	f.garbage.removed[id] = f.group.cluster.config.Now()
	f.startSweeper()
}

// discard notes the key of a file that will not be synced.
func (f *files) discard(key int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.garbage.aborted = append(f.garbage.aborted, key)
	f.startSweeper()
}

// revive takes back the removal of a file that is written again.
func (f *files) revive(id host.FileID) {
	f.mu.Lock()
	_, removed := f.garbage.removed[id]
	f.mu.Unlock()
	if removed {
		f.turn.Lock() // the old copy may be being dropped, by its id
		defer f.turn.Unlock()
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.garbage.removed, id)
	}
}

// Hold implements host.Files. Only a hold of the owner keeps the files, and only while it is the owner.
// Another host can read them while the log group has no owner, and for garbageAge after they have left
// the manifest.
func (f *files) Hold() (m host.Manifest, release func(), err error) {
	f.turn.Lock()
	defer f.turn.Unlock()
	if m, err = f.Manifest(); err != nil {
		return m, nil, err
	}

	held := slices.Clone(m.Files)
	count := func(change int) {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, file := range held {
			f.garbage.holds[file.ID] += change
			if f.garbage.holds[file.ID] == 0 {
				delete(f.garbage.holds, file.ID)
			}
		}
	}
	count(1)
	return m, sync.OnceFunc(func() { count(-1) }), nil
}

// noteAcquired forgets the last epoch. Its files are garbage, unless the manifest names them.
func (f *files) noteAcquired() {
	f.mu.Lock()
	defer f.mu.Unlock()
	holds := f.garbage.holds
	f.garbage, f.confirmed = newFileGarbage(), 0
	f.garbage.holds, f.garbage.began = holds, f.group.cluster.config.Now()
	clear(f.synced)
	clear(f.objects)
	f.startSweeper()
}

func idsOf(m host.Manifest) map[host.FileID]bool {
	ids := make(map[host.FileID]bool, len(m.Files))
	for _, file := range m.Files {
		ids[file.ID] = true
	}
	return ids
}

// loadNamed reads which files the manifest names, once in each epoch. The caller holds turn.
func (f *files) loadNamed() error {
	f.mu.Lock()
	loaded := f.garbage.current != nil
	f.mu.Unlock()
	if loaded {
		return nil
	}
	m, err := f.Manifest()
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.garbage.current = idsOf(m)
	}
	return err
}

// unnamed returns the files that the last confirmed manifest does not name.
func (f *files) unnamed(list []host.File) []host.File {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(list), func(file host.File) bool { return f.garbage.current[file.ID] })
}

// noteSent keeps the files of a manifest that may become current.
func (f *files) noteSent(m host.Manifest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(f.garbage.pending, idsOf(m))
}

// notePublished notes that the database has confirmed a manifest.
func (f *files) notePublished(m host.Manifest, serial int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.garbage
	for id := range r.removed {
		if r.current[id] || r.pending[id] {
			r.removed[id] = f.group.cluster.config.Now()
		}
	}
	clear(r.pending)
	r.current, f.confirmed = idsOf(m), serial
}

// discardCheckpoints notes that a manifest has replaced the checkpoints.
func (g *group) discardCheckpoints() {
	g.mu.Lock()
	replaced := g.current
	g.current = nil
	g.mu.Unlock()
	for _, c := range replaced {
		g.discard(c.name)
	}
}

// startSweeper deletes files until Close. It is not the sweep of the log, for which Trim waits. The caller holds mu.
func (f *files) startSweeper() {
	g := f.group
	if f.sweeping || g.usable() != nil {
		return
	}
	f.sweeping = true
	f.sweeper.Go(func() {
		for retry.Sleep(g.ctx, g.cluster.config.sweepEvery) {
			if err := f.sweep(); err != nil && g.usable() == nil {
				g.cluster.config.Logger.Warn("old data was not deleted: trying again later", "error", err)
			}
		}
	})
}

// awaitSweeper waits for the sweeper of a closed host.
func (f *files) awaitSweeper() {
	f.mu.Lock()
	started := f.sweeping
	f.mu.Unlock()
	if started {
		f.sweeper.Wait()
	}
}

// sweep deletes the files that are old enough. It sends nothing if there are none.
func (f *files) sweep() error {
	f.deleting.Lock()
	defer f.deleting.Unlock()

	purge, err := f.drop()
	for c := f.group.cluster; purge && err == nil; {
		err = f.request(c.fileWork, func(ctx context.Context) error {
			tag, err := c.pool.Exec(ctx, purgeSQL, int(f.group.number), purgedAtOnce)
			purge = tag.RowsAffected() > 0
			return err
		})
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.garbage.dropped = err != nil
	if err != nil {
		return fmt.Errorf("delete old files of log group %d: %w", f.group.number, err)
	}
	return nil
}

// dropSQL ends files by id ($4), by key ($5), and of the epochs below $6 unless they are kept ($7). The outer
// conditions are checked again after a wait for a publication. It locks no log group, and so delays no append.
const dropSQL = `UPDATE store_file SET id = NULL, dropped = true WHERE NOT named AND epoch <= $2 AND key IN (
	SELECT key FROM store_file WHERE grp = $1 AND NOT named AND NOT dropped AND epoch <= $2 AND EXISTS (SELECT ` + ownSQL + `)
		AND (id = ANY ($4) OR key = ANY ($5) OR epoch < $6 AND (id IS NULL OR id <> ALL ($7))) LIMIT $8)`

// drop makes garbage unreadable, and reports whether there may be dropped files. With any garbage, it looks
// for files of earlier owners again: a deposed one may have gone on writing.
func (f *files) drop() (dropped bool, err error) {
	f.turn.Lock()
	defer f.turn.Unlock()

	c, r := f.group.cluster, &f.garbage
	epoch, owner := f.claim() // before the garbage, which Acquire resets
	f.mu.Lock()
	ids, earlier := r.expired(c.config.Now())
	idle := len(ids)+len(r.aborted) == 0 && (r.cleaned || !earlier)
	dropped = r.dropped
	f.mu.Unlock()
	if idle {
		return dropped, nil
	}

	if err := f.loadNamed(); err != nil {
		return false, err
	}
	f.mu.Lock()
	ids, earlier = r.expired(c.config.Now())
	began := r.began
	aborted := slices.Clone(r.aborted)
	kept := slices.AppendSeq(slices.Collect(maps.Keys(r.holds)), maps.Keys(r.pending))
	f.mu.Unlock()

	var below int64
	if earlier {
		below = epoch
	}
	for rows := int64(deletedAtOnce); rows == deletedAtOnce && err == nil; {
		err = f.repeat(func(ctx context.Context) error {
			tag, err := c.pool.Exec(ctx, dropSQL, int(f.group.number), epoch, owner, encodeIDs(ids), aborted, below, encodeIDs(kept), deletedAtOnce)
			rows = tag.RowsAffected()
			return err
		})
	}

	// Forget what was dropped, unless an Acquire has reset the garbage meanwhile.
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && r.began.Equal(began) {
		for _, id := range ids {
			delete(r.removed, id)
			delete(f.objects, id)
		}
		r.aborted, r.cleaned = r.aborted[len(aborted):], earlier
	}
	return true, err
}

func encodeIDs(ids []host.FileID) [][]byte {
	list := make([][]byte, len(ids)) // nil is NULL
	for n, id := range ids {
		list[n] = encodeID(id)
	}
	return list
}

// purgedAtOnce bounds the slices that one statement deletes: about 8 MiB.
const purgedAtOnce = 1100

// purgeSQL deletes the last slices of a dropped file, and with the first ones its row. Any node may run it.
const purgeSQL = `
WITH file AS (
	SELECT key, slices - $2 AS rest FROM store_file WHERE grp = $1 AND dropped LIMIT 1 FOR UPDATE
), purged AS (
	DELETE FROM store_slice WHERE key = (SELECT key FROM file) AND n >= (SELECT rest FROM file)
), shortened AS (
	UPDATE store_file SET slices = slices - $2 WHERE key = (SELECT key FROM file WHERE rest > 0)
), ended AS (
	DELETE FROM store_file WHERE key = (SELECT key FROM file WHERE rest <= 0)
)
SELECT FROM file`
