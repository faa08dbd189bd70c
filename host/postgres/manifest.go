package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// manifestRow is a manifest in the columns of store_manifest.
type manifestRow struct {
	files                      [][]byte
	slices, bytes, checkpoints []int64
	body                       []byte
}

// checkpointNumbers is the number of elements that a checkpoint has in manifestRow.
const checkpointNumbers = 4

func encodeManifest(m host.Manifest) manifestRow {
	r := manifestRow{[][]byte{}, []int64{}, []int64{}, []int64{}, m.Bytes} // nil is NULL
	for _, file := range m.Files {
		r.files = append(r.files, encodeID(file.ID))
		r.slices = append(r.slices, int64(file.Slices))
		r.bytes = append(r.bytes, file.Bytes)
	}
	for _, c := range m.Checkpoints {
		r.checkpoints = append(r.checkpoints, int64(c.Partition), int64(c.Start), int64(c.End), int64(c.Frame))
	}
	return r
}

// decode needs a row with the right checksum.
func (r *manifestRow) decode() host.Manifest {
	m := host.Manifest{Bytes: r.body}
	for n, id := range r.files {
		m.Files = append(m.Files, host.File{
			ID:     host.FileID{Epoch: msg.Epoch(binary.BigEndian.Uint64(id)), Random: [16]byte(id[8:])},
			Slices: int(r.slices[n]), Bytes: r.bytes[n],
		})
	}
	for c := range slices.Chunk(r.checkpoints, checkpointNumbers) {
		m.Checkpoints = append(m.Checkpoints, host.Checkpoint{
			Partition: msg.Partition(c[0]), Start: msg.Index(c[1]), End: msg.Index(c[2]), Frame: msg.FrameNumber(c[3]),
		})
	}
	return m
}

// sum returns the checksum. Numbers have 8 bytes, and each array and id follows its length.
func (r *manifestRow) sum(group uint16) int32 {
	number := binary.BigEndian.AppendUint64
	all := number(number(nil, uint64(group)), uint64(len(r.files)))
	for _, id := range r.files {
		all = append(number(all, uint64(len(id))), id...)
	}
	for _, array := range [][]int64{r.slices, r.bytes, r.checkpoints} {
		all = number(all, uint64(len(array)))
		for _, n := range array {
			all = number(all, uint64(n))
		}
	}
	return int32(crc32.Update(crc32.Checksum(all, castagnoli), castagnoli, r.body))
}

const manifestSQL = `SELECT files, slices, bytes, checkpoints, body, sum FROM store_manifest WHERE grp = $1`

// Manifest implements host.Files.
func (f *files) Manifest() (m host.Manifest, err error) {
	var r manifestRow
	var sum int32
	var orphans bool
	g := f.group
	err = f.repeat(func(ctx context.Context) error {
		// The files come first: a first manifest may be published between the two statements.
		err := g.cluster.pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM store_file WHERE grp = $1 AND named)`, int(g.number)).Scan(&orphans)
		if err != nil {
			return err
		}
		return g.cluster.pool.QueryRow(ctx, manifestSQL, int(g.number)).Scan(&r.files, &r.slices, &r.bytes, &r.checkpoints, &r.body, &sum)
	})

	switch absent := errors.Is(err, pgx.ErrNoRows); {
	case absent && !orphans:
		return m, nil
	case absent:
		// Files are named, so there has been a manifest.
		err = fmt.Errorf("%w: its row in store_manifest is missing", host.ErrCorrupt)
	case err == nil && sum != r.sum(g.number):
		err = fmt.Errorf("%w: its row in store_manifest has a wrong checksum", host.ErrCorrupt)
	case err == nil:
		return r.decode(), nil
	}
	return m, fmt.Errorf("read the manifest of log group %d: %w", g.number, err)
}

var errConverted = fmt.Errorf("%w: a manifest has replaced the checkpoints", host.ErrIncompatible)

// refuseConverted returns errConverted if the log group has a manifest.
func (g *group) refuseConverted(ctx context.Context) error {
	found, err := g.cluster.pool.Exec(ctx, `SELECT FROM store_manifest WHERE grp = $1`, int(g.number))
	if err == nil && found.RowsAffected() > 0 {
		return errConverted
	}
	return err
}

// Publish implements host.Files. While the database is away, it waits and tries again. It returns
// host.ErrRewound if the database has lost a file or a manifest of this owner.
func (f *files) Publish(m host.Manifest) error {
	f.turn.Lock()
	defer f.turn.Unlock()
	if err := f.publish(m); err != nil {
		return fmt.Errorf("publish a manifest of log group %d: %w", f.group.number, err)
	}
	return nil
}

func (f *files) publish(m host.Manifest) error {
	epoch, owner := f.claim()
	s, err := f.readStanding(host.FileID{})
	switch {
	case err != nil:
		return err
	case s.follows:
		return fmt.Errorf("%w: this host is not the owner", host.ErrFenced)
	case m.IsZero() || s.reader < msg.FormatRows:
		return fmt.Errorf("%w: it has %d bytes, and the cluster has format %d", host.ErrIncompatible, len(m.Bytes), s.reader)
	}

	if err := f.preparePublication(m, s.serial == 0); err != nil {
		return err
	}
	f.sent = max(f.sent, s.serial) + 1
	stored, err := f.store(encodeManifest(m), epoch, owner)
	if err != nil {
		return err
	}
	if !stored {
		return f.refusal(m)
	}

	f.notePublished(m, f.sent)
	f.group.discardCheckpoints()
	return nil
}

// preparePublication checks the files that the current manifest does not name, and keeps them from then
// on. Before the first manifest, it lists the checkpoints, whose slices become garbage.
func (f *files) preparePublication(m host.Manifest, first bool) error {
	if err := f.loadNamed(); err != nil {
		return err
	}
	for _, file := range f.unnamed(m.Files) {
		if err := f.checkWhole(file); err != nil {
			return err
		}
	}
	f.noteSent(m)
	if !first {
		return nil
	}
	return f.repeat(func(context.Context) error {
		if _, err := f.group.readCurrent(); !errors.Is(err, errConverted) {
			return err
		}
		return nil // an earlier attempt has arrived
	})
}

const (
	countSQL = `SELECT slices, (SELECT count(*) FROM store_slice s WHERE s.key = f.key) FROM store_file f WHERE grp = $1 AND id = $2`
	// countWithObjectsSQL takes the row of an object for all slices: it was written after the bucket had confirmed them.
	countWithObjectsSQL = `SELECT slices, coalesce((SELECT f.slices FROM store_object o WHERE o.key = f.key AND o.dropped IS NULL),
		(SELECT count(*) FROM store_slice s WHERE s.key = f.key)) FROM store_file f WHERE grp = $1 AND id = $2`
)

// checkWhole counts the slices of a file. It is no part of the publication, which would keep a writer
// from appends for as long as the first manifest of a large log group takes.
func (f *files) checkWhole(file host.File) error {
	c, sql := f.group.cluster, countSQL
	if c.bucket != nil {
		sql = countWithObjectsSQL
	}
	var written, found int
	err := f.request(c.fileWork, func(ctx context.Context) error {
		return c.pool.QueryRow(ctx, sql, int(f.group.number), encodeID(file.ID)).Scan(&written, &found)
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows), err == nil && written != file.Slices:
		if _, err := f.readStanding(file.ID); err != nil {
			return err
		}
		return fmt.Errorf("file %v is not synced with %d slices", file.ID, file.Slices)
	case err == nil && found != written:
		return fmt.Errorf("%w: file %v has %d of its %d slices", host.ErrCorrupt, file.ID, found, written)
	}
	return err
}

// refusal returns the reason why the database has not stored a manifest.
func (f *files) refusal(m host.Manifest) error {
	if _, err := f.readStanding(host.FileID{}); err != nil {
		return err
	}
	for _, file := range m.Files {
		if err := f.checkWhole(file); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: another host has published a manifest", host.ErrFenced)
}

const (
	// storeManifestSQL locks the files, so that none is dropped before it is named. The serial keeps an
	// attempt that arrives late from replacing a newer manifest. A repeat writes the row again: only the
	// confirmation of a write proves that the standby has it.
	storeManifestSQL = `
INSERT INTO store_manifest (grp, serial, files, slices, bytes, checkpoints, body, sum)
SELECT id, $4, $5::bytea[], $6::bigint[], $7, $8, $9, $10 ` + ownSQL + ` AND NOT EXISTS (
	SELECT FROM unnest($5::bytea[], $6::bigint[]) m (id, slices)
	WHERE NOT EXISTS (SELECT FROM store_file f WHERE f.grp = $1 AND f.id = m.id AND f.slices = m.slices FOR UPDATE)
) FOR SHARE
ON CONFLICT (grp) DO UPDATE SET serial = excluded.serial, files = excluded.files, slices = excluded.slices, bytes = excluded.bytes,
	checkpoints = excluded.checkpoints, body = excluded.body, sum = excluded.sum
WHERE store_manifest.serial <= excluded.serial`
	// nameFilesSQL gives the epoch also to the files that leave the manifest: this owner may still read them.
	nameFilesSQL = `UPDATE store_file SET named = NOT named, epoch = $2
WHERE grp = $1 AND id IS NOT NULL AND named <> (id IN (SELECT unnest(files) FROM store_manifest WHERE grp = $1))`
	endCheckpointsSQL = `DELETE FROM checkpoint WHERE grp = $1 AND EXISTS (SELECT FROM store_manifest WHERE grp = $1)`
)

// store reports whether the database has confirmed the manifest. No lock comes before its bytes, because
// this node may stop in the middle of sending them.
func (f *files) store(r manifestRow, epoch int64, owner []byte) (stored bool, err error) {
	number := int(f.group.number)
	err = f.repeat(func(context.Context) error {
		batch := &pgx.Batch{} // one transaction
		batch.Queue(storeManifestSQL, number, epoch, owner, f.sent, r.files, r.slices, r.bytes, r.checkpoints, r.body, r.sum(f.group.number)).Exec(
			func(tag commandTag) error {
				stored = tag.RowsAffected() > 0
				return nil
			})
		batch.Queue(nameFilesSQL, number, epoch)
		batch.Queue(endCheckpointsSQL, number)
		return f.group.cluster.write(f.group.ctx, func(ctx context.Context, s *session) error { return s.send(ctx, batch) })
	})
	return stored, err
}
