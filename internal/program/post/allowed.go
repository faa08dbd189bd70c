package post

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Prefixes are the beginnings of the URLs that may receive events. Without this limit, any client
// could use the server to reach addresses behind a firewall. It is the value of a flag.
type Prefixes []string

// PrefixesHelp describes the flag --allow-url.
const PrefixesHelp = "`prefix` of URLs that may subscribe to topics or be deployments of services, such as https://hooks.example/shop/; may be repeated"

// String implements flag.Value.
func (p *Prefixes) String() string { return strings.Join(*p, " ") }

// Type implements pflag.Value.
func (*Prefixes) Type() string { return "prefix" }

// Set implements flag.Value. It adds a prefix.
func (p *Prefixes) Set(prefix string) error {
	u, err := url.Parse(prefix)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || strings.ContainsAny(prefix, "?#*") {
		return errors.New("want http:// or https://, a host, and maybe a port and a path")
	}
	*p = append(*p, prefix)
	return nil
}

// IsLoopback reports whether the host of a URL or an address is this machine.
func IsLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.Unmap().IsLoopback()
}

// errURL replaces the errors of url.Parse, which may quote a password.
var errURL = errors.New("invalid url: want http:// or https://, a host, and maybe a port, a path and a query")

// CheckURL returns an error if a URL may receive nothing. It does no I/O, so only Post checks the addresses of a name.
func (s *Sender) CheckURL(address string) error {
	_, err := s.transportFor(address)
	return err
}

func (s *Sender) transportFor(address string) (http.RoundTripper, error) {
	u, err := url.Parse(address)
	switch c := &s.config; {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, errURL
	case strings.Contains(u.RawQuery, " "):
		return nil, errors.New("the query of the url has a space: remove it, or write %20")
	case c.Loopback && !c.Public && IsLoopback(u.Hostname()), slices.ContainsFunc(c.Prefixes, func(prefix string) bool { return isBelow(u, prefix) }):
		return c.Transport, nil
	case !c.Public:
		return nil, fmt.Errorf("the server may not post to this url at %s://%s: start it with a prefix of the url in --allow-url", u.Scheme, u.Host)
	}
	if literal, err := netip.ParseAddr(u.Hostname()); err == nil && isSpecial(literal) || IsLoopback(u.Hostname()) {
		return nil, notPublic(u.Hostname())
	}
	return s.public, nil
}

// Redacted returns the scheme and the host of a receiver's URL, or "" if it has none. No answer may have more, because the
// login, the path and the query may be secrets.
func Redacted(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// isBelow compares whole hosts and whole segments. Receivers differ in how they decode and clean a
// path, so its rest must have nothing that could lead upwards.
func isBelow(u *url.URL, prefix string) bool {
	p, err := url.Parse(prefix)
	if err != nil || u.Scheme != p.Scheme || !strings.EqualFold(u.Host, p.Host) {
		return false
	}
	directory := strings.TrimSuffix(p.EscapedPath(), "/") + "/"
	return directory == "/" || strings.HasPrefix(u.EscapedPath()+"/", directory) && !strings.Contains(u.Path, "..") && !strings.Contains(u.Path, "%")
}
