package lsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The bytes are described in docs/guide/reference/row-format.md. No version is 0, which keyring takes for ciphertext.
const (
	sliceVersion    = 1
	manifestVersion = 1
	// sliceBytes is the part of a table in one slice. With all headers, it fits a page of 8 KiB.
	sliceBytes       = 8<<10 - 256
	sliceHeaderBytes = 1 + 8 + 16 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendChecksum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func cutChecksum(b []byte) (_ []byte, ok bool) {
	end := len(b) - crc32.Size
	if end < 1 {
		return nil, false
	}
	return b[:end], binary.BigEndian.Uint32(b[end:]) == crc32.Checksum(b[:end], castagnoli)
}

func appendSliceHeader(b []byte, id host.FileID, number int) []byte {
	b = binary.BigEndian.AppendUint64(append(b, sliceVersion), uint64(id.Epoch))
	return binary.BigEndian.AppendUint32(append(b, id.Random[:]...), uint32(number))
}

// openSlice checks a stored slice, and returns its part of the table.
func openSlice(keys *keyring.Ring, e entry, number int, stored []byte) ([]byte, error) {
	plain, err := keys.Decrypt(stored)
	if err != nil {
		return nil, errors.New("it cannot be decrypted") // Open has checked the key
	}
	plain, ok := cutChecksum(plain)
	if !ok {
		return nil, errors.New("its checksum is wrong")
	}
	var header [sliceHeaderBytes]byte
	part, ok := bytes.CutPrefix(plain, appendSliceHeader(header[:0], e.ID, number))
	if !ok || int64(len(part)) != min(sliceBytes, e.size-int64(number)*sliceBytes) {
		return nil, errors.New("it belongs to another place")
	}
	return part, nil
}

// proof is an empty value that is encrypted with a key. It is empty for plain files.
type proof string

func proofOf(keys *keyring.Ring) proof { return proof(keys.Encrypt(nil, 0, nil)) }

// sameKey reports whether two valid proofs have one key. Their fourth byte is the length of its id, which follows.
func (p proof) sameKey(q proof) bool {
	return p == q || (p != "" && q != "" && p[4:4+int(p[3])] == q[4:4+int(q[3])])
}

// entry says in which file of the host a table of Pebble lies.
type entry struct {
	host.File
	name string
	size int64 // of the table, without the headers of slices
	key  proof
}

// smallFile is a file of Pebble that is not a table.
type smallFile struct {
	name  string
	bytes []byte
}

// image is Pebble's directory at one moment.
type image struct {
	small  []smallFile
	tables []entry
}

// encodeManifest returns a manifest without checkpoints.
func encodeManifest(keys *keyring.Ring, im image) (m host.Manifest) {
	b := []byte{manifestVersion}
	var element []byte
	for _, f := range im.small {
		element = msg.AppendBytesField(msg.AppendStringField(element[:0], 1, f.name), 2, f.bytes)
		b = msg.AppendBytesElement(b, 1, element)
	}

	proofs := []proof{""}
	for _, e := range im.tables {
		key := slices.Index(proofs, e.key)
		if key < 0 {
			key = len(proofs)
			proofs = append(proofs, e.key)
			b = msg.AppendStringElement(b, 2, string(e.key))
		}
		element = msg.AppendStringField(element[:0], 1, e.name)
		element = msg.AppendUvarintField(element, 2, uint64(e.ID.Epoch))
		element = msg.AppendFixed16Field(element, 3, e.ID.Random)
		element = msg.AppendUvarintField(element, 4, uint64(e.size))
		element = msg.AppendUvarintField(element, 5, uint64(key))
		b = msg.AppendBytesElement(b, 3, element)
		m.Files = append(m.Files, e.File)
	}

	m.Bytes = keys.Encrypt(nil, 0, appendChecksum(b))
	return m
}

// decodeManifest returns the image of a manifest, and checks the keys of all its files.
func decodeManifest(keys *keyring.Ring, m host.Manifest) (im image, _ error) {
	if m.IsZero() {
		return im, nil
	}

	plain, err := keys.Decrypt(m.Bytes)
	if err != nil {
		return im, fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	plain, ok := cutChecksum(plain)
	if !ok {
		return im, fmt.Errorf("%w: its checksum is wrong", host.ErrCorrupt)
	}
	if plain[0] != manifestVersion {
		return im, fmt.Errorf("%w: its version is %d: use a newer release", host.ErrIncompatible, plain[0])
	}

	proofs := []proof{""}
	d := msg.NewDecoder("manifest", plain[1:])
	for d.Next() {
		switch d.Field() {
		case 1:
			im.small = append(im.small, decodeSmallFile(&d))
		case 2:
			stored := d.View()
			if _, err := keys.Decrypt(stored); err != nil {
				return im, fmt.Errorf("%w: %w", host.ErrIncompatible, err)
			}
			proofs = append(proofs, proof(stored))
		case 3:
			im.tables = append(im.tables, decodeEntry(&d, proofs))
		default:
			d.Unknown()
		}
	}
	if err := d.Err(); err != nil {
		return im, fmt.Errorf("%w: %w", host.ErrCorrupt, err)
	}
	return im, im.locate(m.Files)
}

func decodeSmallFile(outer *msg.Decoder) (f smallFile) {
	d := outer.Sub("small file")
	for d.Next() {
		switch d.Field() {
		case 1:
			f.name = d.Text()
		case 2:
			f.bytes = d.Bytes()
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return f
}

func decodeEntry(outer *msg.Decoder, proofs []proof) (e entry) {
	d := outer.Sub("table")
	for d.Next() {
		switch d.Field() {
		case 1:
			e.name = d.Text()
		case 2:
			e.ID.Epoch = msg.Epoch(d.Uvarint())
		case 3:
			e.ID.Random = d.Fixed16()
		case 4:
			e.size = d.Varint()
		case 5:
			if key := d.Uvarint(); key < uint64(len(proofs)) {
				e.key = proofs[key]
			} else {
				d.Fail(fmt.Errorf("key %d is not listed", key))
			}
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return e
}

// locate completes the tables with the host's list of files.
func (im image) locate(files []host.File) error {
	known := make(map[host.FileID]host.File, len(files))
	for _, f := range files {
		known[f.ID] = f
	}
	for i, e := range im.tables {
		want := int((e.size + sliceBytes - 1) / sliceBytes)
		if got := known[e.ID].Slices; got != want {
			return fmt.Errorf("%w: file %v has %d slices, want %d", host.ErrCorrupt, e.ID, got, want)
		}
		im.tables[i].File = known[e.ID]
	}
	return nil
}
