package httpapi

import (
	"net/url"
	"strings"
)

// segmentsMax is one more than the number of segments that the longest route has
// after its prefix.
const segmentsMax = 6

// segments is an escaped path, split at its slashes. A path with more segments than
// segmentsMax has that count, which no route matches.
type segments struct {
	escaped [segmentsMax]string
	count   int
}

func cutPath(path string) (s segments) {
	for more := true; more && s.count < segmentsMax; s.count++ {
		s.escaped[s.count], path, more = strings.Cut(path, "/")
	}
	return s
}

// text returns a segment, unescaped.
func (s *segments) text(i int) string {
	escaped := s.escaped[i]
	if strings.IndexByte(escaped, '%') < 0 {
		return escaped
	}
	text, err := url.PathUnescape(escaped)
	if err != nil {
		return escaped // impossible: net/url has checked the escapes of the whole path
	}
	return text
}
