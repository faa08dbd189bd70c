package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

const (
	// silenceMax is the time after which a server that sends nothing counts as gone.
	silenceMax = 30 * time.Second
	// releaseMax is the time that a backup waits for the end of a hold, and so delays its own end.
	releaseMax = 2 * time.Second
	// statusBytesMax is eight times a status with 1,024 checkpoints.
	statusBytesMax = 1 << 20
	// readBytes is the size in which answers are read.
	readBytes = 64 << 10
)

// Server sends an HTTP request without a body, and returns the body of a successful answer. It must
// be safe for concurrent use. A refusal is a *client.Error.
type Server func(ctx context.Context, method, path string) (io.ReadCloser, error)

// sourceError is a failure of the server or the network. The target is still usable after it.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

func fromSource(err error) error {
	if err == nil {
		return nil
	}
	return sourceError{err}
}

func isFromSource(err error) bool { return errors.As(err, new(sourceError)) }

// source is the client of a feed.
type source struct {
	server           Server
	target, timeline string
	reader           int // see feed.Status.Reader; the target has recorded it
}

// request sends a request, and calls read with the answer.
func (s source) request(ctx context.Context, method, part, query string, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(silenceMax, func() { cancel(fmt.Errorf("the server has sent nothing for %v", silenceMax)) })
	defer watchdog.Stop()
	if s.timeline != "" {
		query += "&timeline=" + url.QueryEscape(s.timeline)
	}
	body, err := s.server(ctx, method, feed.Path+"/"+s.target+part+"?"+query)
	if err != nil {
		return fromSource(err)
	}
	defer body.Close()
	return read(bufio.NewReaderSize(watchedReader{body, watchdog}, readBytes))
}

// watchedReader runs a timer while it waits.
type watchedReader struct {
	from     io.Reader
	watchdog *time.Timer
}

// Read implements io.Reader.
func (r watchedReader) Read(b []byte) (int, error) {
	r.watchdog.Reset(silenceMax)
	defer r.watchdog.Stop()
	return r.from.Read(b)
}

// report sends the progress of the target: see feed.Feed.Register and feed.Feed.Poll.
func (s source) report(ctx context.Context, register bool, last msg.FrameNumber, until msg.Time) (status feed.Status, err error) {
	method, part := http.MethodGet, "/status"
	if register {
		method, part = http.MethodPut, ""
	}
	err = s.request(ctx, method, part, fmt.Sprintf("last=%d&until=%d", last, until), func(r io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(r, statusBytesMax))
		if err == nil && (json.Unmarshal(text, &status) != nil || status.Timeline == "") {
			err = fmt.Errorf("the server's answer is not a status: %.100q", text)
		}
		return fromSource(err)
	})
	return status, err
}

// forget removes the target from the server. Its route takes no timeline.
func (s source) forget(ctx context.Context) error {
	s.timeline = ""
	return s.request(ctx, http.MethodDelete, "", "", func(io.Reader) error { return nil })
}

// items calls take with each item of an answer.
func (s source) items(ctx context.Context, method, part, query string, take func([]byte) error) error {
	query += fmt.Sprint("&reader=", s.reader)
	return s.request(ctx, method, part, query, func(r io.Reader) error {
		for {
			item, err := feed.ReadItem(r)
			if err != nil {
				return fromSource(err)
			}
			if item == nil {
				_, _ = r.Read(make([]byte, 1)) // the connection is reused only after the end of the body
				return nil
			}
			if err := take(item); err != nil {
				return err
			}
		}
	})
}

// frames calls take with each frame from a number on, at least once. The frames stay valid.
func (s source) frames(ctx context.Context, from msg.FrameNumber, take func(*host.Frame) error) error {
	next := from
	err := s.items(ctx, http.MethodGet, "/log", fmt.Sprint("from=", uint64(from)), func(item []byte) error {
		f, err := feed.DecodeFrame(item)
		if err == nil && f.Number != next {
			err = fmt.Errorf("read frame %d: %w", next, host.ErrTrimmed)
		}
		if next++; err != nil {
			return fromSource(err)
		}
		return take(&f)
	})
	if err == nil && next == from {
		return fromSource(fmt.Errorf("the server has not sent frame %d", from))
	}
	return err
}

// checkpoint calls take with each slice of the current checkpoint of a partition.
func (s source) checkpoint(ctx context.Context, p msg.Partition, take func([]byte) error) (head feed.Head, err error) {
	begun := false
	err = s.items(ctx, http.MethodGet, "/checkpoint", fmt.Sprint("partition=", int(p)), func(item []byte) error {
		if begun {
			return take(item)
		}
		begun = true
		return fromSource(json.Unmarshal(item, &head))
	})
	return head, err
}

// hold returns the current manifest. The server keeps its files until release.
func (s source) hold(ctx context.Context) (held feed.Held, err error) {
	err = s.items(ctx, http.MethodPut, "/hold", "", func(item []byte) error { return fromSource(json.Unmarshal(item, &held)) })
	if err == nil && held.Manifest.IsZero() {
		err = fromSource(errors.New("the server has not sent its manifest"))
	}
	return held, err
}

// release ends the hold, also after the end of ctx. If it fails, the server ends the hold later.
func (s source) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseMax)
	defer cancel()
	_ = s.request(ctx, http.MethodDelete, "/hold", "", func(io.Reader) error { return nil })
}

// file calls take with each slice of a file, which has a number in the manifest that is held.
func (s source) file(ctx context.Context, number int, wanted host.File, take func([]byte) error) error {
	count := -1
	err := s.items(ctx, http.MethodGet, "/file", fmt.Sprint("number=", number), func(item []byte) error {
		if count++; count > 0 {
			return take(item)
		}
		var sent host.File
		if json.Unmarshal(item, &sent) != nil || sent != wanted {
			return fromSource(fmt.Errorf("the server has sent another file: %.200s", item))
		}
		return nil
	})
	if err == nil && count != wanted.Slices {
		return fromSource(fmt.Errorf("the server has sent %d slices, want %d", max(count, 0), wanted.Slices))
	}
	return err
}
