package ingress

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// IsNothing reports whether a payload means no input to a handler without one.
func IsNothing(p msg.Payload) bool {
	if !IsJSON(p.ContentType) {
		return false
	}
	body := string(p.Body)
	return body == "null" || body == "{}"
}

// IsJSON reports whether a body with a content type counts as JSON.
func IsJSON(contentType string) bool {
	if contentType == "" || contentType == "application/json" {
		return true
	}
	mediaType, _, _ := strings.Cut(contentType, ";")
	switch strings.ToLower(strings.TrimSpace(mediaType)) {
	case "application/json", "text/json", "text/plain", "application/x-www-form-urlencoded":
		return true
	}
	return false
}
