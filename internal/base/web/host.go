package web

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// hosts is the set of valid values of the header Host.
type hosts struct {
	any      bool            // every name is valid
	loopback bool            // the server is on a loopback address
	names    map[string]bool // configured names, and localhost
	usual    map[string]bool // whole values that most clients send
}

// newHosts returns the valid hosts for the address of a listener and the configured
// names, which ValidHost accepts.
func newHosts(address net.Addr, names []string) *hosts {
	at, _ := netip.ParseAddrPort(address.String())
	h := &hosts{loopback: IsLoopback(address), names: map[string]bool{"localhost": true}, usual: map[string]bool{}}
	h.any = !h.loopback && len(names) == 0
	for _, name := range names {
		h.names[canonical(name)] = true
	}
	for _, name := range []string{"localhost", "127.0.0.1", "[::1]"} {
		h.usual[fmt.Sprintf("%s:%d", name, at.Port())] = true
	}
	return h
}

// IsLoopback reports whether the address of a listener is a loopback address, which
// only this machine can reach.
func IsLoopback(address net.Addr) bool {
	return addrPortOf(address).Addr().Unmap().IsLoopback()
}

// check returns an error for an invalid host. DNS rebinding needs a name: a server that
// is not on a loopback address accepts every IP address. HTTP/1.0 allows requests
// without a host, which browsers do not send.
func (h *hosts) check(host string) error {
	if h.any || h.usual[host] || host == "" {
		return nil
	}
	name := hostname(host)
	if h.names[name] {
		return nil
	}
	if address, err := netip.ParseAddr(name); err == nil && (!h.loopback || address.Unmap().IsLoopback()) {
		return nil
	}
	return fmt.Errorf("unknown host %.200q: if it is a name of this server, start it with --host %.200[1]s", name)
}

// hostname returns the canonical name in a value of the header Host, without port and
// brackets.
func hostname(host string) string {
	return canonical((&url.URL{Host: host}).Hostname())
}

// canonical returns a name in lower case, without the dot that ends an absolute name.
func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// ValidHost returns an error unless the text is a name or an address without a port, as
// Config.Hosts has them.
func ValidHost(name string) error {
	if _, err := netip.ParseAddr(name); err == nil {
		return nil
	}
	if name == "" || strings.ContainsAny(name, ":/@*[] \t") {
		return errors.New("want a name such as holdfast.example.com, without scheme and port")
	}
	return nil
}

// Hosts is a flag for Config.Hosts that may be repeated.
type Hosts []string

// String implements flag.Value.
func (h *Hosts) String() string { return strings.Join(*h, ",") }

// Set implements flag.Value. A value may have several names, separated by commas.
func (h *Hosts) Set(text string) error {
	for name := range strings.SplitSeq(text, ",") {
		if err := ValidHost(name); err != nil {
			return err
		}
		*h = append(*h, name)
	}
	return nil
}
