//go:build integration

package ordinary

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

// blobMemory is a value of --memory with which a node writes blob files. Below about 800 MiB, it writes none.
const blobMemory = "1GiB"

var (
	blobCount = resource{name: "blob-files", unit: 1}
	// These bytes are also a part of stateDisk.
	blobDisk = resource{name: "blob-MiB", unit: mebibyte}
)

// blobFiles follows the blob files of a cluster. Only the manifests tell them from other files.
type blobFiles struct {
	database *database.Server
	stored   map[string]int64 // the size of each file that a manifest has named and that still exists, by its ID
	deleted  int
}

// measure counts a file until it leaves the database, so one that its store forgets to delete shows as growth.
func (b *blobFiles) measure(ctx context.Context, use sample) error {
	manifests, err := b.database.Column(ctx, `SELECT body FROM holdfast.store_manifest WHERE body <> ''`)
	if err != nil {
		return fmt.Errorf("read the manifests: %w", err)
	}
	for _, manifest := range manifests {
		if err := b.noteManifest(manifest); err != nil {
			return err
		}
	}

	ids, err := b.database.Column(ctx, `SELECT id FROM holdfast.store_file WHERE NOT dropped`)
	if err != nil {
		return fmt.Errorf("list the files: %w", err)
	}
	remaining := map[string]int64{}
	var total int64
	for _, id := range ids {
		if size, ok := b.stored[string(id)]; ok {
			remaining[string(id)] = size
			total += size
		}
	}
	b.deleted += len(b.stored) - len(remaining)
	b.stored = remaining

	use.add(blobCount, float64(len(remaining)))
	use.add(blobDisk, float64(total))
	return nil
}

// The fields of a manifest and of each file in it, from docs/guide/reference/row-format.md.
const (
	manifestFile = 3

	fileName   = 1
	fileEpoch  = 2
	fileRandom = 3
	fileSize   = 4
)

// noteManifest reads a manifest that is not encrypted. Its fields lie between a version and a checksum.
func (b *blobFiles) noteManifest(manifest []byte) error {
	d := msg.NewDecoder("manifest", manifest[1:len(manifest)-crc32.Size])
	for d.Next() {
		if d.Field() == manifestFile {
			file := d.Sub("file")
			b.noteFile(&file)
			d.Fail(file.Err())
		} else {
			d.View()
		}
	}
	return d.Err()
}

func (b *blobFiles) noteFile(d *msg.Decoder) {
	var (
		name   string
		epoch  uint64
		random [16]byte
		size   int64
	)
	for d.Next() {
		switch d.Field() {
		case fileName:
			name = d.Text()
		case fileEpoch:
			epoch = d.Uvarint()
		case fileRandom:
			random = d.Fixed16()
		case fileSize:
			size = d.Varint()
		default:
			d.Unknown()
		}
	}

	if strings.HasSuffix(name, ".blob") {
		id := append(binary.BigEndian.AppendUint64(nil, epoch), random[:]...)
		b.stored[string(id)] = size
	}
}

// judgeBlobFiles fails a soak that has not replaced its blob files several times, since a level series then says little.
func (s *soak) judgeBlobFiles() {
	deleted, left := s.blobs.deleted, len(s.blobs.stored)
	fmt.Fprintf(s.output, "%d blob files were published, and %d of them deleted\n", deleted+left, deleted)

	switch {
	case deleted+left == 0:
		s.t.Error("no blob file was written")
	case deleted < 2*left:
		s.t.Error("less than two thirds of the blob files were deleted: they leak, or -soak or -documents is too small")
	}
}
