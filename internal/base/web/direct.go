package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
)

// dockerHost is the name by which the containers of Docker Desktop reach the loopback address of their machine.
const dockerHost = "host.docker.internal"

// ProxyHeader returns the name of a header which shows that a request has passed a proxy, or "".
// Of several, it returns the first in the alphabet.
func ProxyHeader(header http.Header) (found string) {
	for name := range header {
		isOfProxy := name == "Via" || name == "Forwarded" || name == "X-Real-Ip" || strings.HasPrefix(name, "X-Forwarded-")
		if isOfProxy && (found == "" || name < found) {
			found = name
		}
	}
	return found
}

// CheckDirect returns an error with the evidence if a request has not come directly from a client on this machine.
// A proxy need not leave any evidence, so nil proves nothing.
func CheckDirect(r *http.Request) error {
	if name := ProxyHeader(r.Header); name != "" {
		return fmt.Errorf("this one has the header %.100s of a proxy", name)
	}

	// By default, nginx adds no header and replaces the host. The text of the version counts, because
	// the adaptor of fasthttp sets ProtoMinor to 1 in all requests.
	if r.Proto == "HTTP/1.0" {
		return errors.New("this one uses HTTP/1.0, as nginx does")
	}

	if !isOfThisMachine(hostname(r.Host)) {
		return fmt.Errorf("this one is for the host %.200q", r.Host)
	}
	return nil
}

// isOfThisMachine reports whether a canonical name leads only the programs of a machine to that machine.
func isOfThisMachine(name string) bool {
	if name == "localhost" || strings.HasSuffix(name, ".localhost") || name == dockerHost {
		return true
	}
	address, err := netip.ParseAddr(name)
	return err == nil && address.Unmap().IsLoopback()
}
