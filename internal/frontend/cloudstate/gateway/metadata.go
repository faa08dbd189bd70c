package gateway

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
)

// Headers that a reply cannot set. Some support libraries copy those of the request into it.
var (
	reservedPrefixes = []string{":", "grpc-", "access-control-", "proxy-"}
	reservedNames    = []string{"content-type", "content-length", "content-encoding", "connection", "keep-alive", "te", "trailer",
		"transfer-encoding", "upgrade", "host", "authorization", "cookie"}
)

// addMetadata makes headers of the metadata of a reply.
func addMetadata(h http.Header, entries []cloudstate.Metadatum) {
	for _, e := range entries {
		name := strings.ToLower(e.Key)
		switch {
		case slices.Contains(reservedNames, name):
		case slices.ContainsFunc(reservedPrefixes, func(p string) bool { return strings.HasPrefix(name, p) }):
		case e.Binary || strings.HasSuffix(name, "-bin"):
			h.Add(name, base64.RawStdEncoding.EncodeToString(e.Value))
		default:
			h.Add(name, string(e.Value))
		}
	}
}

// headerBytes returns the size of headers as HTTP/2 counts it.
func headerBytes(h http.Header) (size int) {
	const overhead = 32 // of each field: RFC 9113, section 6.5.2
	for name, values := range h {
		for _, value := range values {
			size += len(name) + len(value) + overhead
		}
	}
	return size
}

// decodeBinary decodes the headers of a request whose names end in -bin.
func decodeBinary(h http.Header) error {
	for name, values := range h {
		for i := 0; i < len(values) && strings.HasSuffix(name, "-Bin"); i++ {
			value, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(values[i], "="))
			if err != nil {
				return status.Errorf(codes.InvalidArgument, "header %s: %v", name, err)
			}
			values[i] = string(value)
		}
	}
	return nil
}
