package web

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

var errCrossOrigin = errors.New("web pages of other origins may not send requests to this server")

// checkOrigin returns an error for a request of a web page of another origin. Browsers
// send Sec-Fetch-Site (Fetch Metadata, section 2.4) or, to addresses that are neither
// loopback nor TLS, only Origin. Other programs send neither.
func checkOrigin(r *http.Request, links bool) error {
	site, origin := r.Header["Sec-Fetch-Site"], r.Header["Origin"]
	switch {
	case len(site) == 1 && (site[0] == "same-origin" || site[0] == "none"):
		return nil
	case len(site) > 0 && links && isLink(r):
		return nil
	case len(site) == 0 && len(origin) == 0:
		return nil
	case len(site) == 0 && len(origin) == 1 && isOrigin(origin[0], r.Host):
		return nil
	}
	return errCrossOrigin
}

// isLink reports whether the browser follows a link. The page with the link cannot read
// the answer.
func isLink(r *http.Request) bool {
	return r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// isOrigin reports whether the origin has the given host. It ignores the scheme,
// because a proxy may terminate TLS. Some pages hide their origin and send "null".
func isOrigin(origin, host string) bool {
	page, err := url.Parse(origin)
	if err != nil || page.Host == "" {
		return false
	}
	return hostPort(page.Host) == hostPort(host)
}

// hostPort returns the canonical host and port, without the ports that browsers omit.
func hostPort(host string) string {
	port := (&url.URL{Host: host}).Port()
	if port == "80" || port == "443" {
		port = ""
	}
	return strings.Join([]string{hostname(host), port}, ":")
}
