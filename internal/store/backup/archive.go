package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// The format of archives, as specified by docs/guide/reference/backup-format.md. The names of the fields are stored.
const (
	catalogName   = "CATALOG"
	catalogFormat = 1              // of a new archive
	objectFormat  = "%08d-%08d.%s" // writer, number, kind
)

// catalog is the only object of an archive that changes.
type catalog struct {
	Format int // the reader of its newest data; see host.Format
	label
	Writer  int    // number of the last process that has written
	Nonce   string // makes the catalogs of two processes differ that begin at once
	Spans   []span
	Earlier []feed.Earlier `json:",omitempty"` // oldest first
	// Unfinished is a storedManifest with only the files that the next base may share. No restore reads it.
	Unfinished object `json:",omitzero"`
}

// readerAt returns the reader of the data up to a frame.
func (c *catalog) readerAt(last msg.FrameNumber) int {
	for _, e := range c.Earlier {
		if last <= e.Last {
			return e.Format
		}
	}
	return c.Format
}

// span is a log without gaps. It can be restored from its first base on.
type span struct {
	First, Last msg.FrameNumber
	Hash        host.FrameHash // of Last
	Until       msg.Time       // it has all that was acknowledged before
	Bases       []base
	Log         []extent
}

// base is a set of checkpoints, or a manifest. Its object is a list of storedCheckpoint, or a storedManifest.
type base struct {
	object
	Needed msg.FrameNumber
	Ready  feed.Moment
	Rows   bool `json:",omitempty"` // it is a manifest
}

type storedCheckpoint struct {
	host.Checkpoint
	Parts []object
}

// extent is an object with consecutive frames.
type extent struct {
	object
	First, Last msg.FrameNumber
	Time        msg.Time // of its latest record
}

type object struct {
	Name   string
	Bytes  int64
	SHA256 string
}

func sum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// archive reads an archive.
type archive struct {
	catalog
	store   Store
	version string                        // of catalog
	lists   map[string][]storedCheckpoint // of the bases with checkpoints that were read
	indexed map[string]bool               // the bases with rows that were read
	shared  map[string]sharedPart         // of their files
}

// openArchive reads the catalog. If there is none, it returns an empty archive and fs.ErrNotExist.
func openArchive(ctx context.Context, l Location) (*archive, error) {
	a := &archive{store: l.Store, lists: map[string][]storedCheckpoint{}, indexed: map[string]bool{}, shared: map[string]sharedPart{}}
	if a.store == nil {
		a.store = files(l.Name)
	}
	content, version, err := a.store.Get(ctx, catalogName)
	if errors.Is(err, fs.ErrNotExist) {
		return a, fmt.Errorf("%s has no archive: %w", l.Name, err)
	}
	if err != nil {
		return nil, err
	}
	text, checksum, _ := bytes.Cut(content, []byte("\n"))
	if string(checksum) != sum(text)+"\n" {
		return nil, fmt.Errorf("%w: the checksum of %s does not match", host.ErrCorrupt, catalogName)
	}
	if err := json.Unmarshal(text, &a.catalog); err != nil || a.Format < catalogFormat || a.Format > msg.FormatNewest {
		return nil, fmt.Errorf("%w: the archive has format %d: use the version of holdfast that wrote it", host.ErrIncompatible, a.Format)
	}
	a.version = version
	return a, nil
}

// get returns the checked content of an object.
func (a *archive) get(ctx context.Context, o object) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	content, _, err := a.store.Get(ctx, o.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: the archive lacks %s: %w", host.ErrCorrupt, o.Name, err)
	}
	if err == nil && sum(content) != o.SHA256 {
		return nil, fmt.Errorf("%w: the checksum of %s does not match", host.ErrCorrupt, o.Name)
	}
	return content, err
}

// items calls take with each item of an object.
func (a *archive) items(ctx context.Context, o object, take func([]byte) error) error {
	content, err := a.get(ctx, o)
	for r := bytes.NewReader(content); err == nil && r.Len() > 0; {
		var item []byte
		if item, err = feed.ReadItem(r); err == nil {
			err = take(item)
		}
	}
	return err
}

// parts calls take with each item of several objects.
func (a *archive) parts(ctx context.Context, parts []object, take func([]byte) error) (err error) {
	for i := 0; i < len(parts) && err == nil; i++ {
		err = a.items(ctx, parts[i], take)
	}
	return err
}

func (a *archive) checkpoints(ctx context.Context, b base) (list []storedCheckpoint, err error) {
	if list, ok := a.lists[b.Name]; ok {
		return list, nil
	}
	content, err := a.get(ctx, b.object)
	if err == nil {
		err = json.Unmarshal(content, &list)
	}
	if err == nil {
		a.lists[b.Name] = list
	}
	return list, err
}

// frames calls take with the frames of a range. They stay valid.
func (a *archive) frames(ctx context.Context, next, last msg.FrameNumber, take func(*host.Frame) error) error {
	for next <= last {
		e, before := a.extentOf(next), next
		if e.Name == "" {
			return fmt.Errorf("%w: the archive lacks frame %d", host.ErrCorrupt, next)
		}
		err := a.items(ctx, e.object, func(item []byte) error {
			f, err := feed.DecodeFrame(item)
			if err != nil || f.Number != next || next > last {
				return err
			}
			next++
			return take(&f)
		})
		if errors.Is(err, fs.ErrNotExist) && next == before { // a running backup may have merged it
			if newer, failed := openArchive(ctx, Location{Store: a.store}); failed == nil && newer.extentOf(next) != e {
				a.catalog = newer.catalog
				continue
			}
		}
		if err == nil && next == before {
			err = fmt.Errorf("%w: %s lacks frame %d", host.ErrCorrupt, e.Name, next)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// extentOf returns the extent with a frame, or the zero value.
func (c *catalog) extentOf(n msg.FrameNumber) extent {
	for _, s := range c.Spans {
		if i := slices.IndexFunc(s.Log, func(e extent) bool { return e.First <= n && n <= e.Last }); i >= 0 {
			return s.Log[i]
		}
	}
	return extent{}
}

// objects returns all objects that the spans name, directly or not.
func (a *archive) objects(ctx context.Context) (map[string]object, error) {
	all := map[string]object{}
	for _, s := range a.Spans {
		for _, e := range s.Log {
			all[e.Name] = e.object
		}
		for _, b := range s.Bases {
			if all[b.Name] = b.object; b.Rows {
				if err := a.index(ctx, b); err != nil {
					return nil, err
				}
				continue
			}
			list, err := a.checkpoints(ctx, b)
			if err != nil {
				return nil, err
			}
			for _, c := range list {
				for _, part := range c.Parts {
					all[part.Name] = part
				}
			}
		}
	}
	a.addShared(all)
	return all, nil
}

// complete returns the spans that can be restored.
func (c *catalog) complete() []span {
	return slices.DeleteFunc(slices.Clone(c.Spans), func(s span) bool { return len(s.Bases) == 0 })
}

// end returns the latest time in the archive.
func (c *catalog) end() (latest msg.Time) {
	for _, s := range c.Spans {
		latest = max(latest, s.end())
	}
	return latest
}

// end returns the latest time in a span. After a clock was set back, a record may be later than Until.
func (s *span) end() msg.Time {
	latest := s.Until
	for _, e := range s.Log {
		latest = max(latest, e.Time)
	}
	return latest
}

// head has the first fields of a record.
type head struct {
	partition msg.Partition
	index     msg.Index
	time      msg.Time
}

// readHeads calls take for each record that ends in a frame.
func readHeads(r *partition.Reader, f *host.Frame, take func(head)) error {
	return r.Read(f, func(_ msg.Position, record []byte) error {
		if p, encrypted := keyring.PartitionOf(record); encrypted {
			index, at, err := keyring.StampOf(record)
			take(head{msg.Partition(p), msg.Index(index), msg.Time(at)})
			return err
		}
		var h head
		d := msg.NewDecoder("Record", record)
		for d.Next() && d.Field() <= 4 {
			switch d.Field() {
			case 2:
				h.partition = msg.Partition(d.Uint16())
			case 3:
				h.index = msg.Index(d.Uvarint())
			case 4:
				h.time = d.Time()
			}
		}
		take(h)
		return d.Err()
	})
}

// Contents describes an archive.
type Contents struct {
	Target  string   `json:"target"`
	Periods []Period `json:"periods"` // oldest first, with gaps between them
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	Files   int      `json:"files,omitzero"` // of rows; one counts once, however many bases share it
}

// Period is a time of which each moment can be restored.
type Period struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// String returns both times in RFC 3339.
func (p Period) String() string {
	return p.From.Format(time.RFC3339Nano) + " to " + p.Until.Format(time.RFC3339Nano)
}

func (s *span) period() Period {
	from := s.Bases[0].Ready.Time
	return Period{from.Std(), max(from, s.Until).Std()}
}

// Verification is the progress of a check of all objects.
type Verification struct{ Bytes, Total atomic.Int64 }

// List describes an archive. Unless verify is nil, it reads all objects, and returns host.ErrCorrupt if one
// is damaged or missing. It marks those that the next backup can replace.
func List(ctx context.Context, l Location, verify *Verification) (Contents, error) {
	if follows, err := l.isFollower(); err != nil {
		return Contents{}, err
	} else if follows {
		return Contents{}, fmt.Errorf("%s is a follower, not an archive: use holdfast log verify --data %[1]s", l.Name)
	}
	a, err := openArchive(ctx, l)
	if err != nil {
		return Contents{}, err
	}
	all, err := a.objects(ctx)
	c := Contents{Target: a.ID, Periods: []Period{}, Objects: len(all)}
	for _, o := range all {
		c.Bytes += o.Bytes
	}
	for _, s := range a.complete() {
		c.Periods = append(c.Periods, s.period())
	}
	files := map[host.FileID]bool{}
	for _, part := range a.shared {
		files[part.file] = true
	}
	if c.Files = len(files); err == nil && verify != nil {
		verify.Total.Store(c.Bytes)
		a.store = countedStore{a.store, &verify.Bytes}
		err = a.verify(ctx, all)
	}
	return c, err
}

func (a *archive) verify(ctx context.Context, all map[string]object) error {
	for _, s := range a.Spans {
		for _, e := range s.Log {
			delete(all, e.Name)
		}
	}
	return errors.Join(a.verifyLog(ctx), a.verifyParts(ctx, all))
}

func (a *archive) verifyLog(ctx context.Context) error {
	for _, s := range a.Spans {
		chain := batch{write: func([]host.Frame) error { return nil }}
		err := a.frames(ctx, s.First, s.Last, func(f *host.Frame) error {
			if f.Number == s.First {
				chain.hash = f.Previous
			}
			return chain.add(f)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// countedStore counts the bytes that are read.
type countedStore struct {
	Store
	bytes *atomic.Int64
}

// Get implements Store.
func (s countedStore) Get(ctx context.Context, name string) ([]byte, string, error) {
	content, version, err := s.Store.Get(ctx, name)
	s.bytes.Add(int64(len(content)))
	return content, version, err
}
