package transfer

import (
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

// blobsMax bounds the blobs of a Stored, which searches them in a list.
const blobsMax = 1024

// Stored is a Storage in memory and in a replica.Store. Its owner removes the blobs that it
// no longer needs, and keeps at most 1,024.
type Stored struct {
	store *replica.Store[chunk]
	blobs []chunk // each with all its bytes
}

var _ Storage = (*Stored)(nil)

// NewStored returns the storage with the bytes that have survived.
func NewStored(c *replica.Context) *Stored {
	s := &Stored{}
	s.store = replica.NewStore(c, s.add)
	c.Bound("blobs", blobsMax, func() int { return len(s.blobs) })
	return s
}

// Put stores data and returns its name. The caller must not change data afterwards.
func (s *Stored) Put(data []byte) Blob {
	b := Of(data)
	if s.Size(b) != b.Bytes {
		s.Remove(b)
		s.Append(b, data)
	}
	return b
}

// Bytes returns the bytes of a blob that are present. The caller must not change them.
func (s *Stored) Bytes(b Blob) []byte {
	if i := s.find(b); i >= 0 {
		return s.blobs[i].Data
	}
	return nil
}

// Size implements Storage.
func (s *Stored) Size(b Blob) int64 { return int64(len(s.Bytes(b))) }

// Read implements Storage.
func (s *Stored) Read(b Blob, offset int64, n int) []byte { return s.Bytes(b)[offset:][:n:n] }

// Append implements Storage.
func (s *Stored) Append(b Blob, data []byte) {
	c := chunk{b, s.Size(b), data}
	s.store.Append(c)
	s.add(c)
}

// Remove implements Storage. It writes the other blobs again.
func (s *Stored) Remove(b Blob) {
	if i := s.find(b); i >= 0 {
		s.blobs = slices.Delete(s.blobs, i, i+1)
		s.store.Replace(s.blobs...)
	}
}

func (s *Stored) add(c chunk) {
	if i := s.find(c.Blob); i >= 0 {
		s.blobs[i].Data = append(s.blobs[i].Data, c.Data...)
	} else {
		s.blobs = append(s.blobs, chunk{Blob: c.Blob, Data: slices.Clip(c.Data)})
	}
}

func (s *Stored) find(b Blob) int {
	return slices.IndexFunc(s.blobs, func(c chunk) bool { return c.Blob == b })
}
