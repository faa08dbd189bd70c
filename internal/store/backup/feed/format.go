package feed

import (
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Earlier is a format that the data has had, up to a frame.
type Earlier struct {
	Format int
	Last   msg.FrameNumber
}

// Capabilities implements host.Host.
func (h watchedHost) Capabilities() host.Capabilities {
	c := h.Host.Capabilities()
	if c.Format != nil {
		c.Format = watchedFormat{c.Format, h.log.feed}
	}
	return c
}

type watchedFormat struct {
	host.Format
	feed *Feed
}

// Raise implements host.Format. It notes where the old format ends, because the next backup may come much later.
func (w watchedFormat) Raise(ctx context.Context, reader int) error {
	last := w.feed.now().Frame // before the reader, which another call may raise
	old := w.Reader()
	err := w.Format.Raise(ctx, reader)
	if err == nil && old < reader {
		w.feed.noteEarlier(Earlier{old, last})
	}
	return err
}

// noteEarlier stores the end of a format, if the server has had a backup.
func (f *Feed) noteEarlier(e Earlier) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.registry
	if f.epoch != 0 && len(r.Timelines) > 0 && !slices.ContainsFunc(r.Earlier, func(own Earlier) bool { return own.Format >= e.Format }) {
		r.Earlier = append(r.Earlier, e)
		f.save()
	}
}
