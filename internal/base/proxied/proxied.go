// Package proxied reads the answers that a proxy gives in place of a server. Package client, the command
// line and workers share it.
//
// Invariants:
//
//  1. A client follows a redirect only to the same request at another address.
//  2. A page of HTML is no success, unless a server has marked it as the output of a handler.
package proxied

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// HeaderAnswer marks the answers of a server that would look like those of a proxy.
const HeaderAnswer = "Holdfast-Answer"

// The values of HeaderAnswer.
const (
	Absent = "absent" // status 404 to HEAD: the entity does not exist
	Output = "output" // the HTML is the output of a handler
)

const (
	// redirectsMax ends a loop of redirects, as in net/http.
	redirectsMax = 10
	// pauseMax bounds Retry-After, so that a wrong date does not stop a client for days.
	pauseMax = 5 * time.Minute
)

// Redirects returns a CheckRedirect for an http.Client that is stricter than own, which may be nil. By
// default, net/http follows 301, 302 and 303 with GET, so a change would become a read and succeed.
func Redirects(own func(*http.Request, []*http.Request) error) func(*http.Request, []*http.Request) error {
	return func(next *http.Request, via []*http.Request) error {
		_, resource, _ := strings.Cut(via[0].URL.EscapedPath(), "/v1/")
		same := next.Method == via[0].Method && strings.HasSuffix(next.URL.EscapedPath(), resource) &&
			next.URL.Query().Encode() == via[0].URL.Query().Encode()
		if !same || len(via) >= redirectsMax {
			return http.ErrUseLastResponse
		}
		if own != nil {
			return own(next, via)
		}
		return nil
	}
}

// AskPlain forbids a proxy to compress the answer to a request. Without the header, HTTP allows any encoding.
func AskPlain(request http.Header) { request["Accept-Encoding"] = []string{"identity"} }

// Encoding returns the encoding in which a proxy has put the body of an answer, or "".
func Encoding(r *http.Response) string {
	if encoding := r.Header.Get("Content-Encoding"); !strings.EqualFold(encoding, "identity") {
		return encoding
	}
	return ""
}

// IsHTML reports whether a content type is that of HTML.
func IsHTML(contentType string) bool { return strings.HasPrefix(contentType, "text/html") }

// IsPage reports whether an answer is a page for people, such as that of a login.
func IsPage(r *http.Response) bool {
	return IsHTML(r.Header.Get("Content-Type")) && r.Header.Get(HeaderAnswer) != Output && r.StatusCode != http.StatusNoContent
}

// IsSuccess reports whether an answer can be that of a server to a request that has succeeded.
func IsSuccess(r *http.Response) bool { return r.StatusCode/100 == 2 && !IsPage(r) }

// IsAway reports whether a status means that the server is out of reach for now.
func IsAway(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// Describe returns the message for an answer that is not a server's.
func Describe(r *http.Response, body []byte) string {
	if to, err := r.Location(); err == nil && r.StatusCode/100 == 3 {
		to.User, to.RawQuery = nil, "" // a login puts secrets there
		return fmt.Sprintf("HTTP %s: a proxy redirects the request to %.300s; use the address of the server itself", r.Status, to)
	}
	text := strings.Join(strings.Fields(fmt.Sprintf("%.200s", body)), " ")
	if r.StatusCode/100 == 2 {
		text = "a page of HTML is not the answer of a Holdfast server; check the address and the proxy: " + text
	}
	return strings.TrimSuffix("HTTP "+r.Status+": "+text, ": ")
}

// LostLogin returns advice to append to the message of an answer, if a redirect has led to status 401.
func LostLogin(r *http.Response) string {
	if r.StatusCode != http.StatusUnauthorized || r.Request == nil || r.Request.Response == nil {
		return ""
	}
	return fmt.Sprintf("; a proxy redirects the request to %s://%s, and a token does not follow: use that address", r.Request.URL.Scheme, r.Request.URL.Host)
}

// RetryAfter returns the pause that an answer asks for, or 0. A date counts from the answer's own.
func RetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, pauseMax)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), pauseMax)
}
