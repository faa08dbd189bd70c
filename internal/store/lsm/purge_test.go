package lsm

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

// Goal: a purge leaves no key or value of a deleted row. Method: noise, which no block compresses, in the last row.

func TestPurgeRemovesAKeyFromTheManifestAlsoUnderASnapshot(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		marker := r.noise(32)
		has := func() (inManifest, inFile bool) {
			m := r.manifest()
			for _, f := range m.Files {
				list, err := r.files.Read(f.ID, 0, f.Slices)
				r.must(err)
				inFile = inFile || bytes.Contains(bytes.Join(list, nil), marker)
			}
			return bytes.Contains(m.Bytes, marker), inFile
		}
		r.fill(500, 20_000)
		r.write(rows.Change{Key: "s" + string(marker), Value: marker})
		r.compact(true)
		if inManifest, inFile := has(); !inManifest || !inFile {
			r.Fatalf("before: the marker is in the manifest: %v, in a file: %v", inManifest, inFile)
		}
		snapshot := r.Snapshot()
		r.write(rows.Change{Key: "s" + string(marker)})
		r.compact(true)
		if inManifest, inFile := has(); inManifest || inFile {
			r.Errorf("after: the marker is in the manifest: %v, in a file: %v", inManifest, inFile)
		}
		if _, _, err := snapshot.Get(key(0)); !errors.Is(err, errSnapshotEnded) {
			r.Errorf("a read of the old snapshot got %v", err)
		}
		r.must(r.open())
		r.check()
	})
}

// slowRemoval delays the removal of one file.
type slowRemoval struct {
	host.Files
	id host.FileID
}

func (f slowRemoval) Remove(id host.FileID) {
	if id == f.id {
		time.Sleep(dropWaitMax / 2)
	}
	f.Files.Remove(id)
}

func TestPurgeWaitsForTheRemovalOfATableThatWasNeverPublished(t *testing.T) {
	inBubble(t, nil, func(r *rig) {
		const name = "999999.sst"
		d := r.Store.(*store).disk
		w, err := d.newWriter(name, false)
		r.must(err)
		_, err = w.Write(r.noise(32))
		r.must(errors.Join(err, w.Sync(), w.Close()))
		r.files.Files = slowRemoval{r.files.Files, w.entry.ID}
		removed := make(chan error)
		go func() { removed <- d.Remove(name) }()
		synctest.Wait()
		r.compact(true)
		if _, err := r.files.Read(w.entry.ID, 0, 1); err == nil {
			r.Error("the file has outlasted the purge")
		}
		r.must(<-removed)
	})
}
