package lsm

import (
	"bytes"
	"errors"
	"testing"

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
