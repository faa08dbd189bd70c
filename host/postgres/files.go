package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/holdfast-io/holdfast/host"
)

// files implements host.Files for a log group.
type files struct {
	group *group

	deleting sync.Mutex // held by sweep, so that a purge waits for the sweeper; it comes before turn

	turn sync.Mutex // held by Publish, Hold and the dropping of files; it comes before mu
	sent int64      // serial of the last manifest that was sent; turn guards it

	mu        sync.Mutex              // comes after that of the group
	confirmed int64                   // serial of the last manifest that this owner has published
	synced    map[host.FileID]bool    // by this owner, and not removed
	objects   map[host.FileID]*object // that reads have found
	garbage   fileGarbage
	sweeping  bool
	sweeper   sync.WaitGroup
}

var _ host.Files = (*files)(nil)

func newFiles(g *group) *files {
	return &files{group: g, synced: map[host.FileID]bool{}, objects: map[host.FileID]*object{}, garbage: newFileGarbage()}
}

// Files returns the files of the log group; see host.FilesOf.
func (g *group) Files() host.Files { return g.files }

// idBytes is the length of a stored host.FileID.
const idBytes = 8 + 16

func encodeID(id host.FileID) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, idBytes), uint64(id.Epoch)), id.Random[:]...)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sliceSum binds a slice to its file and its place.
func sliceSum(id []byte, n int, body []byte) int32 {
	head := binary.BigEndian.AppendUint32(append(make([]byte, 0, idBytes+4), id...), uint32(n))
	return int32(crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, body))
}

// request is group.repeat for one of a limited number of statements, which the slots count.
func (f *files) request(slots chan struct{}, run func(context.Context) error) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-f.group.ctx.Done():
	}
	return f.repeat(run)
}

// repeat is group.repeat with the error of a closed host.
func (f *files) repeat(run func(context.Context) error) error {
	err := f.group.usable()
	if err == nil {
		err = f.group.repeat(run)
	}
	if err != nil {
		return cmp.Or(f.group.usable(), err)
	}
	return nil
}

// readAtOnce bounds the slices that one statement reads: about 1 MiB.
const readAtOnce = 128

// Read implements host.Files. On a host that is not the owner, the error is host.ErrTrimmed for a file that
// the owner has deleted.
func (f *files) Read(id host.FileID, first, count int) (list [][]byte, err error) {
	stored := encodeID(id)
	for err = f.group.usable(); err == nil && len(list) < count; {
		end := min(count, len(list)+readAtOnce)
		var more [][]byte
		if o := f.knownObject(id); o != nil {
			more, err = f.readObject(id, o, first+len(list), end-len(list))
			list = append(list, more...)
			continue
		}

		more, err = f.readSlices(stored, first+len(list), end-len(list))
		list = append(list, more...)

		// The database lacks the next slice. The file may be in the bucket, where the next round reads it.
		if err == nil && len(list) < end {
			err = f.findObject(id, first+len(list))
		}
	}

	if err != nil {
		return nil, fmt.Errorf("read file %v of log group %d: %w", id, f.group.number, err)
	}
	return list, nil
}

// explainMissing returns the reason why a slice is not there.
func (f *files) explainMissing(id host.FileID, n int) error {
	s, err := f.readStanding(id)
	switch {
	case errors.Is(err, host.ErrFenced) && !s.acquired:
		return fmt.Errorf("%w: %w", host.ErrTrimmed, err)
	case err != nil:
		return err
	case s.follows && !s.exists && !s.named:
		return fmt.Errorf("%w: the manifest does not name it any more", host.ErrTrimmed)
	}
	return fmt.Errorf("%w: slice %d is missing", host.ErrCorrupt, n)
}

// claim returns the epoch and the owner that the log group must have if this host changes its files. A
// host that has not acquired it, as in an import, may do so only while there is no owner.
func (f *files) claim() (epoch int64, owner []byte) {
	g := f.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.garbage.began.IsZero() {
		return int64(g.epoch), nil
	}
	return int64(g.epoch), g.owner
}

// ownSQL finds the log group $1 if it has the epoch $2 and the owner $3.
const ownSQL = `FROM log_group WHERE id = $1 AND epoch = $2 AND owner IS NOT DISTINCT FROM $3`

// standing is the state of a log group in the database, and that of one file.
type standing struct {
	acquired      bool // by this host
	follows       bool // another host is the owner, or was when this one was opened
	reader        int
	serial        int64 // of the manifest; 0: there is none
	exists, named bool  // the file
}

const standingSQL = `SELECT g.epoch, g.owner, (SELECT format FROM cluster), coalesce(m.serial, 0),
	EXISTS (SELECT FROM store_file WHERE grp = $1 AND id = $2), coalesce($2 = ANY (m.files), false)
FROM log_group g LEFT JOIN store_manifest m ON m.grp = g.id WHERE g.id = $1`

// readStanding returns host.ErrFenced if this host is deposed, and host.ErrRewound if the database has
// lost its epoch, its manifest, or the file after its sync.
func (f *files) readStanding(id host.FileID) (s standing, err error) {
	known, claimed := f.claim()
	f.mu.Lock()
	confirmed, synced := f.confirmed, f.synced[id] // before the query, which has to see them
	f.mu.Unlock()

	var epoch int64
	var owner []byte
	err = f.repeat(func(ctx context.Context) error {
		return f.group.cluster.pool.QueryRow(ctx, standingSQL, int(f.group.number), encodeID(id)).Scan(
			&epoch, &owner, &s.reader, &s.serial, &s.exists, &s.named)
	})

	_, first := f.group.known()
	s.acquired = claimed != nil
	s.follows = claimed == nil && (owner != nil || first != nil)
	switch {
	case err != nil:
	case epoch > known:
		err = fmt.Errorf("%w: its epoch is %d, the newest is %d", host.ErrFenced, known, epoch)
	case epoch < known || s.serial < confirmed:
		err = fmt.Errorf("%w: the database has epoch %d and manifest %d, it had %d and %d", host.ErrRewound, epoch, s.serial, known, confirmed)
	case s.acquired && !bytes.Equal(owner, claimed):
		err = fmt.Errorf("%w: this node is not the owner any more", host.ErrFenced)
	case synced && !s.exists:
		err = fmt.Errorf("%w: the database has lost file %v", host.ErrRewound, id)
	}
	return s, err
}
