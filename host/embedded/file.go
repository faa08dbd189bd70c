package embedded

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// A file of host.Files consists of slices with their checksums, an index with the offset after
// each of them, and a footer, as specified by docs/guide/reference/log-format.md.
const (
	footerMagic     = "\x8aHFrows\n"
	footerBytes     = 52
	sumBytes        = 4
	indexEntryBytes = 8
)

// storedFile is a line of the manifest that describes a file.
type storedFile struct {
	host.File
	size int64 // on the disk
}

// fileName returns the path of a file. It is named like a checkpoint, so that a version without
// files also removes the leftovers of a conversion.
func fileName(directory string, id host.FileID) string {
	return filepath.Join(directory, checkpointDirectory, "rows-"+id.String()+checkpointSuffix)
}

func appendFileID(b []byte, id host.FileID) []byte {
	return append(binary.BigEndian.AppendUint64(b, uint64(id.Epoch)), id.Random[:]...)
}

// fileSliceSum returns the checksum of a slice. It does not match at another place or in another file.
func fileSliceSum(id host.FileID, number int, slice []byte) uint32 {
	place := binary.BigEndian.AppendUint64(appendFileID(make([]byte, 0, 32), id), uint64(number))
	return crc32.Update(crc32.Checksum(place, castagnoli), castagnoli, slice)
}

// appendFooter appends the footer of a file to its index.
func appendFooter(index []byte, id host.FileID) []byte {
	b := append(index, footerMagic...)
	b = binary.BigEndian.AppendUint16(b, msg.FormatRows)
	b = binary.BigEndian.AppendUint16(b, msg.FormatRows)
	b = binary.BigEndian.AppendUint16(b, logGroup)
	b = binary.BigEndian.AppendUint16(b, 0)
	b = appendFileID(b, id)
	b = binary.BigEndian.AppendUint64(b, uint64(len(index)/indexEntryBytes))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// fileReader reads the slices of a file. It is safe for concurrent use.
type fileReader struct {
	file  File
	name  string
	id    host.FileID
	index []byte
	users atomic.Int32 // the last one closes the file
}

// openFile opens a file and reads its index. The reader has one user.
func openFile(config *Config, stored storedFile) (*fileReader, error) {
	r := &fileReader{name: fileName(config.Dir, stored.ID), id: stored.ID}
	var err error
	r.file, err = config.FS.OpenFile(r.name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingFile(r.name, "it has rows of the state")
	} else if err != nil {
		return nil, err
	}

	r.users.Store(1)
	if err := r.readIndex(stored); err != nil {
		r.release()
		return nil, err
	}
	return r, nil
}

// readIndex reads the index, and checks it with the footer.
func (r *fileReader) readIndex(stored storedFile) error {
	size, err := r.file.Size()
	if err != nil {
		return err
	}
	indexBytes := int64(stored.Slices) * indexEntryBytes
	at := size - footerBytes - indexBytes
	if size != stored.size || at < 0 {
		return corrupt(r.name, min(size, stored.size), "the file has %d bytes, want %d", size, stored.size)
	}
	b, err := r.bytes(nil, at, size)
	if err != nil {
		return err
	}
	r.index = b[:indexBytes]
	if found := string(b[indexBytes:]); found != string(appendFooter(r.index, r.id)[indexBytes:]) {
		return corrupt(r.name, at, "the index does not belong to file %v with %d slices", r.id, stored.Slices)
	}
	return nil
}

// bytes reads the bytes between two offsets into a buffer, or into new memory if that is too small.
func (r *fileReader) bytes(into []byte, from, to int64) ([]byte, error) {
	b := slices.Grow(into[:0], int(to-from))[:to-from]
	n, err := r.file.ReadAt(b, from)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if n < len(b) {
		return nil, corrupt(r.name, from+int64(n), "the file is truncated, %d bytes are missing", len(b)-n)
	}
	return b, nil
}

// offset returns the offset of a slice, or of the index for the number after the last slice.
func (r *fileReader) offset(number int) int64 {
	if number == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(r.index[(number-1)*indexEntryBytes:]))
}

// read returns slices with one read of the disk.
func (r *fileReader) read(into []byte, first, count int) ([][]byte, error) {
	if total := len(r.index) / indexEntryBytes; first < 0 || count < 0 || count > total-first {
		return nil, corrupt(r.name, r.offset(total), "the file has %d slices", total)
	}
	start := r.offset(first)
	b, err := r.bytes(into, start, r.offset(first+count))
	if err != nil {
		return nil, err
	}
	list := make([][]byte, count)
	for i := range list {
		number := first + i
		from, to := r.offset(number)-start, r.offset(number+1)-start-sumBytes
		list[i] = b[from:to:to]
		if fileSliceSum(r.id, number, list[i]) != binary.BigEndian.Uint32(b[to:]) && !invariant.Mutated(invariant.SkipChecksum) {
			return nil, corrupt(r.name, start+from, "the checksum of slice %d does not match", number)
		}
	}
	return list, nil
}

// release ends one use of the reader.
func (r *fileReader) release() {
	if r.users.Add(-1) == 0 {
		_ = r.file.Close()
	}
}

// fileWriter writes a file under a temporary name.
type fileWriter struct {
	owner  *files
	file   File // nil: synced or aborted
	name   string
	stored storedFile // its size is that of the written part
	buffer []byte     // not written yet
	index  []byte
	err    error // of the first failure
}

var _ host.SnapshotWriter = (*fileWriter)(nil)

// errWriterEnded is the error of a writer after Sync or Abort.
var errWriterEnded = errors.New("it is synced or aborted")

// Write implements host.SnapshotWriter.
func (w *fileWriter) Write(slice []byte) error {
	if len(slice) == 0 || len(slice) > sliceBytesMax {
		return fmt.Errorf("write file %v: a slice has %d bytes, want 1 to %d", w.stored.ID, len(slice), sliceBytesMax)
	}
	if w.err == nil {
		w.buffer = binary.BigEndian.AppendUint32(append(w.buffer, slice...), fileSliceSum(w.stored.ID, w.stored.Slices, slice))
		w.index = binary.BigEndian.AppendUint64(w.index, uint64(w.stored.size)+uint64(len(w.buffer)))
		w.stored.Slices++
		w.flush(len(w.buffer) / writeBytes * writeBytes)
	}
	if w.err != nil {
		return fmt.Errorf("write file %v: %w", w.stored.ID, w.err)
	}
	return nil
}

// flush writes and syncs the first bytes of the buffer.
func (w *fileWriter) flush(bytes int) {
	if bytes == 0 {
		return
	}

	config := w.owner.config
	w.err = checkLeaves(config, bytes, w.owner.startBytes())
	if w.err == nil {
		w.err = writeInSteps(w.file, w.buffer[:bytes], w.stored.size)
	}
	if isNoSpace(w.err) {
		w.owner.makeRoom()
		w.err = fmt.Errorf("%w: %w", host.ErrFull, w.err)
	}

	w.stored.size += int64(bytes)
	w.owner.total.Add(int64(bytes))
	w.buffer = w.buffer[:copy(w.buffer, w.buffer[bytes:])]
}

// Sync implements host.SnapshotWriter. Publish makes the name of the file durable.
func (w *fileWriter) Sync() error {
	if w.err == nil {
		w.buffer = append(w.buffer, appendFooter(w.index, w.stored.ID)...)
		w.flush(len(w.buffer))
	}
	if w.err == nil {
		w.err = w.owner.add(w.stored, w.name)
	}
	if err := w.err; err != nil {
		w.Abort()
		return fmt.Errorf("sync file %v: %w", w.stored.ID, withRemedy(err))
	}
	w.end()
	return nil
}

// Abort implements host.SnapshotWriter.
func (w *fileWriter) Abort() {
	if w.file == nil {
		return
	}
	w.end()
	if w.owner.checkOpen() == nil {
		_ = w.owner.config.FS.Remove(w.name) // if this fails, the next start removes the file
	}
}

// end closes the file, which is synced or not needed.
func (w *fileWriter) end() {
	_ = w.file.Close()
	w.owner.total.Add(-w.stored.size)
	w.file = nil
	w.buffer = nil
	w.index = nil
	w.err = errWriterEnded
}
