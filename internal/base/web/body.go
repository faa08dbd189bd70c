package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"
)

const (
	// bodyTime is the timeout for the next piece of a body. It is also http.Server's
	// ReadTimeout, which starts with the head of the request and covers the reads of
	// net/http itself: after an answer it reads up to 256 KiB that the handler has not
	// read.
	bodyTime = time.Minute
	// extendEvery is the minimum time between two extensions of the deadline, because
	// an extension costs more than a read. The timeout may end that much earlier.
	extendEvery = time.Second
	// bodyBytesPlain is the size of the largest buffer that is allocated before the
	// body has arrived.
	bodyBytesPlain = 64 << 10
)

// TooLargeError is the error of ReadBody for a body above the limit.
type TooLargeError struct{ Limit int64 }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("the body has more than %d bytes", e.Limit)
}

// ErrNoRoom is the error of a body that the server has no memory for. The reader of a body may return it once.
var ErrNoRoom = errors.New("no memory for the body")

// ReadBody returns the whole body of a request. It fails with a *TooLargeError if the
// body has more than limit bytes, and with another error if no data arrives for a
// minute. Above 64 KiB, the buffer grows with the data that has arrived and not with the
// Content-Length. After ErrNoRoom it drops the buffer, and reads the rest for nothing.
func ReadBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	length := r.ContentLength // -1: chunked
	if length == 0 {
		return nil, nil
	}
	if length > limit {
		return nil, &TooLargeError{limit}
	}
	end := length
	if length < 0 {
		end = limit + 1 // the additional byte shows that the body is too large
	}
	body, err := read(w, r.Body, end, length < 0)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("no data for %v", bodyTime)
	case err != nil:
		return nil, err
	case int64(len(body)) > limit:
		return nil, &TooLargeError{limit}
	}
	return body, nil
}

// read returns the first end bytes. A shorter body is an error unless it is chunked.
func read(w http.ResponseWriter, from io.Reader, end int64, chunked bool) ([]byte, error) {
	var extended time.Time
	body := make([]byte, 0, min(end, bodyBytesPlain))
	for int64(len(body)) < end {
		if len(body) == cap(body) {
			body = append(make([]byte, 0, min(end, 2*int64(cap(body)))), body...)
		}
		n, err := from.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF && (chunked || int64(len(body)) == end) {
			break
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if errors.Is(err, ErrNoRoom) {
			discard(from, end-int64(len(body)))
		}
		if err != nil {
			return nil, err
		}
		if n > 0 && int64(len(body)) < end {
			extended = extend(w, extended)
		}
	}
	if cap(body) > len(body)+len(body)/4 { // callers may keep the body for long
		return bytes.Clone(body), nil
	}
	return slices.Clip(body), nil
}

// discard reads the rest of a refused body, until the read deadline. Many clients read no answer before they have sent
// it all, and would see only a broken connection.
func discard(from io.Reader, bytes int64) { _, _ = io.CopyN(io.Discard, from, bytes) }

// extend sets a new deadline for a body that is still arriving, unless the last one was
// set within extendEvery. It must not be called after the end of the body: net/http
// then waits without a deadline for the client to disconnect.
func extend(w http.ResponseWriter, last time.Time) time.Time {
	now := time.Now()
	if now.Sub(last) < extendEvery {
		return last
	}
	_ = http.NewResponseController(w).SetReadDeadline(now.Add(bodyTime)) // fails for response writers without deadlines, as in tests
	return now
}
