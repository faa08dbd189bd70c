package topic

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// This file reads the answer of a URL that has not taken an event.

// askedPauseMax bounds the pause of Retry-After, so that a wrong one does not fill the topic.
const askedPauseMax = time.Hour

// statusError is such an answer.
type statusError struct {
	status int
	header http.Header
}

// Error implements error.
func (e *statusError) Error() string {
	return fmt.Sprintf("the receiver has answered with status %d, want 2xx", e.status)
}

// complete adds the meaning of the answer to the Ack of an event.
func (e *statusError) complete(a *Ack, event *Event) {
	pause := e.pause()
	switch e.status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity, http.StatusRequestHeaderFieldsTooLarge:
		a.Refused = true
		a.Problem += fmt.Sprintf("; it refuses event %d: mend it, or run holdfast sink skip %s --topic %q", event.Number, event.Subscription, event.Topic)
	case http.StatusGone:
		pause = askedPauseMax
		a.Problem += "; it is retired: change or delete the subscription"
	}
	if a.PauseSeconds = uint32(pause / time.Second); a.PauseSeconds > 0 {
		a.Problem += fmt.Sprintf("; the next try waits for %v", pause)
	}
}

// pause returns the whole seconds of Retry-After (RFC 9110, 10.2.3). A date counts by the receiver's clock.
func (e *statusError) pause() time.Duration {
	text := e.header.Get("Retry-After")
	until, err := http.ParseTime(text)
	if err != nil {
		seconds, _ := strconv.ParseUint(text, 10, 32) // 0 if it is malformed, and the most if it is too large
		return min(time.Duration(seconds)*time.Second, askedPauseMax)
	}
	now, err := http.ParseTime(e.header.Get("Date"))
	if err != nil {
		now = time.Now().Truncate(time.Second)
	}
	return min(max(until.Sub(now), 0), askedPauseMax)
}
