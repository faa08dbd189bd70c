package post

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// This file reads the answer of a URL that has not taken an event.

// askedPauseMax bounds the pause of Retry-After, so that a wrong one does not fill the topic.
const askedPauseMax = time.Hour

// Problem returns the text of an error of Post, short enough to be stored.
func Problem(err error) string {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = fmt.Errorf("the receiver has closed the connection without an answer: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("the receiver has not answered in time: %w", err)
	}
	return strings.ToValidUTF8(fmt.Sprintf("%.300s", err), "?")
}

// StatusError is an answer other than 2xx.
type StatusError struct {
	Status  int
	Refused bool          // the receiver will not take this request as it is
	Gone    bool          // the receiver is retired
	Pause   time.Duration // for which the receiver has asked; the longest if it is Gone
}

// Error implements error.
func (e *StatusError) Error() string {
	return fmt.Sprintf("the receiver has answered with status %d, want 2xx", e.Status)
}

func newStatusError(r *http.Response) *StatusError {
	e := &StatusError{Status: r.StatusCode, Pause: askedPause(r.Header)}
	switch e.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity, http.StatusRequestHeaderFieldsTooLarge:
		e.Refused = true
	case http.StatusGone:
		e.Gone, e.Pause = true, askedPauseMax
	}
	return e
}

// askedPause returns the whole seconds of Retry-After (RFC 9110, 10.2.3). A date counts by the receiver's clock.
func askedPause(header http.Header) time.Duration {
	text := header.Get("Retry-After")
	until, err := http.ParseTime(text)
	if err != nil {
		seconds, _ := strconv.ParseUint(text, 10, 32) // 0 if it is malformed, and the most if it is too large
		return min(time.Duration(seconds)*time.Second, askedPauseMax)
	}
	now, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		now = time.Now().Truncate(time.Second)
	}
	return min(max(until.Sub(now), 0), askedPauseMax)
}
