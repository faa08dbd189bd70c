package feed

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// This file sends manifests and their files (docs/design/backups.md#bases-share-files).

const (
	// holdIdleMax is the time after which a hold ends if its target reads nothing. It is enough to
	// upload one object and to read it back, each with its retries.
	holdIdleMax = 5 * time.Minute
	// readSlices is the number of slices in one read of a file: about 512 KiB.
	readSlices = 64
)

// Held is the only item in the answer of SendManifest, as JSON.
type Held struct {
	Manifest host.Manifest
	Ready    Moment // the manifest has seen no later frame
}

// hold keeps the files of a manifest for one target.
type hold struct {
	files   []host.File
	release func()
	idle    *time.Timer // ends the hold
}

// SendManifest writes the current manifest. It holds the files for a target, in place of its earlier ones.
func (f *Feed) SendManifest(w io.Writer, target string, reader uint64) {
	send(w, func(w *bufio.Writer) error {
		held, err := f.hold(target)
		if err = cmp.Or(f.checkReader(reader), err); err == nil {
			err = writeJSON(w, held)
		}
		if err != nil {
			f.Release(target)
		}
		return err
	})
}

// hold reads the moment after the manifest, so that a concurrent publication only makes it later.
func (f *Feed) hold(target string) (Held, error) {
	files := host.FilesOf(f.config.Host)
	if files == nil {
		return Held{}, errNoManifest
	}
	m, release, err := files.Hold()
	if err != nil {
		return Held{}, err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.epoch == 0:
		err = ErrNotOpen
	case f.registry.find(target) < 0:
		err = unknownTarget(target)
	case m.IsZero():
		err = errNoManifest
	}
	if err != nil {
		release()
		return Held{}, err
	}

	f.endHold(target)
	h := &hold{files: m.Files, release: release}
	f.holds[target] = h
	h.idle = time.AfterFunc(holdIdleMax, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.holds[target] == h {
			f.endHold(target)
		}
	})
	return Held{m, f.ready}, nil
}

var errNoManifest = errors.New("the data has no manifest")

// Release ends the hold of a target, if it has one.
func (f *Feed) Release(target string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endHold(target)
}

// endHold is Release for a caller that holds the lock.
func (f *Feed) endHold(target string) {
	if h := f.holds[target]; h != nil {
		delete(f.holds, target)
		h.idle.Stop()
		h.release()
	}
}

// renew returns a file that is held for a target, and lets the hold last for holdIdleMax.
func (f *Feed) renew(target string, number uint64) (host.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.holds[target]
	if h == nil || number >= uint64(len(h.files)) {
		return host.File{}, fmt.Errorf("file number %d is not held for the target: ask for the manifest again", number)
	}
	h.idle.Reset(holdIdleMax)
	return h.files[number], nil
}

// SendFile writes a file of the manifest that is held for a target: its description as JSON, and its slices.
func (f *Feed) SendFile(w io.Writer, target string, number, reader uint64) {
	send(w, func(w *bufio.Writer) error {
		file, err := f.renew(target, number)
		if err = cmp.Or(f.checkReader(reader), err); err == nil {
			err = writeJSON(w, file)
		}
		if err != nil {
			return err
		}
		var item []byte
		return ReadFile(host.FilesOf(f.config.Host), file, func(slice []byte) error {
			_, _ = f.renew(target, number) // without a hold, the file is whole or the read fails
			item = AppendSlice(item[:0], slice)
			_, err := w.Write(item)
			return err
		})
	})
}

// ReadFile calls take with each slice of a file.
func ReadFile(files host.Files, file host.File, take func([]byte) error) error {
	for first := 0; first < file.Slices; first += readSlices {
		list, err := files.Read(file.ID, first, min(readSlices, file.Slices-first))
		for i := 0; i < len(list) && err == nil; i++ {
			err = take(list[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func writeJSON(w io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		_, err = w.Write(AppendSlice(nil, text))
	}
	return err
}

// Files returns the files of the feed's host, or nil; see host.FilesOf.
func (h watchedHost) Files() host.Files {
	if files := host.FilesOf(h.Host); files != nil {
		return watchedFiles{files, h.log.feed}
	}
	return nil
}

type watchedFiles struct {
	host.Files
	feed *Feed
}

// UnwrapReads lets a store read into its own buffers.
func (f watchedFiles) UnwrapReads() host.Files { return f.Files }

// Publish implements host.Files.
func (f watchedFiles) Publish(m host.Manifest) error {
	f.feed.notePublication()
	return f.Files.Publish(m)
}
