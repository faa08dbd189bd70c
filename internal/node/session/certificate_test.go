package session

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a node's certificate needs the same name on every way to it. Method: real TLS to a node at an IP
// address, through proxies on loopback. The environment names no proxy for loopback, so the test sets it.

// gateway is a forward proxy that leads to one node.
type gateway struct {
	node    string
	tunnels atomic.Int32
}

// join carries the bytes between a client and the node, which the gateway also knows by the name "node".
func (g *gateway) join(near net.Conn, wanted string) {
	defer near.Close()
	if strings.Replace(wanted, "node", "127.0.0.1", 1) != g.node {
		return
	}
	far, err := net.Dial("tcp", g.node)
	if err != nil {
		return
	}
	g.tunnels.Add(1)
	go func() {
		_, _ = io.Copy(far, near)
		_ = far.Close()
	}()
	_, _ = io.Copy(near, far)
}

// ServeHTTP answers CONNECT.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	near, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
	g.join(near, r.Host)
}

// serveSOCKS knows only IPv4 without a login (RFC 1928).
func (g *gateway) serveSOCKS(l net.Listener) {
	for near, err := l.Accept(); err == nil; near, err = l.Accept() {
		go func() {
			greeting, request := make([]byte, 3), make([]byte, 10)
			_, _ = io.ReadFull(near, greeting)
			_, _ = near.Write([]byte{5, 0})
			_, _ = io.ReadFull(near, request)
			_, _ = near.Write([]byte{5, 0, 0, 1, 0, 0, 0, 0, 0, 0})
			g.join(near, fmt.Sprint(net.IP(request[4:8]), ":", binary.BigEndian.Uint16(request[8:])))
		}()
	}
}

// start returns the URL of the gateway, or nil for a direct way. With https, its certificate has a host.
func (g *gateway) start(t *testing.T, scheme, host string, roots *x509.CertPool) *url.URL {
	var l net.Listener
	switch scheme {
	case "http":
		s := httptest.NewServer(g)
		t.Cleanup(s.Close)
		l = s.Listener
	case "https":
		l = livetest.NewTLSServer(t, g, host, roots).Listener
	case "socks5":
		l = livetest.Listen(t)
		t.Cleanup(func() { _ = l.Close() })
		go g.serveSOCKS(l)
	default:
		return nil
	}
	return &url.URL{Scheme: scheme, Host: l.Addr().String()}
}

// tlsNode is a node whose sessions return their bytes.
type tlsNode struct {
	polls
	dropsUpgrades bool
	requests      atomic.Int32
}

func newTLSNode(t *testing.T, dropsUpgrades bool) *tlsNode {
	return &tlsNode{dropsUpgrades: dropsUpgrades, polls: newPolls(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
		_, _ = io.Copy(c, c)
	})}
}

func (n *tlsNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.requests.Add(1)
	if n.dropsUpgrades && !IsPoll(r) {
		w.WriteHeader(http.StatusUpgradeRequired)
		return
	}
	n.polls.ServeHTTP(w, r)
}

// exchange connects to an address, and waits for the return of a byte.
func exchange(t *testing.T, c *ClientConfig, address string) error {
	c.parseServers()
	u, err := c.tunnelOrPoll(t.Context(), address)
	if err != nil {
		return err
	}
	defer u.Close()
	if _, err := u.Write([]byte{1}); err != nil {
		return err
	}
	_, err = u.in.ReadByte()
	return err
}

func TestCertificateNeedsTheSameNameOnEveryWay(t *testing.T) {
	for _, c := range []struct {
		name, server, certificate string
		untrusted                 bool
		want                      string // in the error; empty: a connection
	}{
		{name: "the name of the server", server: "shop", certificate: "shop"},
		{name: "only the address of the node", server: "shop", certificate: "127.0.0.1"},
		{name: "another name", server: "shop", certificate: "bank", want: "not shop"},
		{name: "the address of another node", server: "127.0.0.2", certificate: "127.0.0.2", want: "not 127.0.0.1"},
		{name: "another authority", server: "shop", certificate: "shop", untrusted: true, want: "unknown authority"},
	} {
		for _, way := range []string{"direct", "direct polls", "http", "http polls", "https", "socks5"} {
			t.Run(c.name+"/"+way, func(t *testing.T) {
				scheme, polls := strings.CutSuffix(way, " polls")
				roots, node := x509.NewCertPool(), newTLSNode(t, polls)
				nodeRoots := roots
				if c.untrusted {
					nodeRoots = x509.NewCertPool()
				}
				g := &gateway{node: livetest.NewTLSServer(t, node, c.certificate, nodeRoots).Listener.Addr().String()}
				config := &ClientConfig{Server: "https://" + c.server, Login: login.Login{TLS: &tls.Config{RootCAs: roots}}}
				config.proxy = g.start(t, scheme, "127.0.0.1", roots)

				err := exchange(t, config, g.node)

				if c.want == "" && err != nil {
					t.Errorf("got %v, want a connection", err)
				}
				if c.want != "" && (!strings.Contains(fmt.Sprint(err), c.want) || node.requests.Load() > 0) {
					t.Errorf("got %v after %d requests, want %q before any", err, node.requests.Load(), c.want)
				}
				if used := g.tunnels.Load() > 0; used != (config.proxy != nil) {
					t.Errorf("the proxy was used: %v", used)
				}
			})
		}
	}
}

func TestProxyCannotUseTheNameOfTheServer(t *testing.T) {
	roots := x509.NewCertPool()
	g := &gateway{node: livetest.NewTLSServer(t, newTLSNode(t, false), "shop", roots).Listener.Addr().String()}
	config := &ClientConfig{Server: "https://shop", Login: login.Login{TLS: &tls.Config{RootCAs: roots}}, proxy: g.start(t, "https", "shop", roots)}

	if err := exchange(t, config, g.node); !login.IsWrongName(err) || g.tunnels.Load() > 0 {
		t.Errorf("got %v and %d tunnels, want an error for the proxy's certificate", err, g.tunnels.Load())
	}
}

func TestCertificateMayHaveTheNameInTheSettings(t *testing.T) {
	for _, way := range []struct{ scheme, proxyName string }{
		{scheme: "direct"}, {scheme: "http"}, {scheme: "socks5"}, {"https", "chosen"}, {"https", "127.0.0.1"},
	} {
		roots := x509.NewCertPool()
		g := &gateway{node: livetest.NewTLSServer(t, newTLSNode(t, false), "chosen", roots).Listener.Addr().String()}
		config := &ClientConfig{Server: "https://shop", Login: login.Login{TLS: &tls.Config{RootCAs: roots, ServerName: "chosen"}}}
		config.proxy = g.start(t, way.scheme, way.proxyName, roots)

		if err := exchange(t, config, g.node); err != nil {
			t.Errorf("%v: got %v, want a connection", way, err)
		}
	}
}

// startFront returns the address of a node behind a TLS front, which ends the handshake for any other name than
// its own. A client sends no name for an IP address.
func startFront(t *testing.T, node http.Handler, name string, roots *x509.CertPool) string {
	certificates := livetest.NewTLSServer(t, node, cmp.Or(name, "127.0.0.1"), roots).TLS.Certificates
	front := livetest.NewUnstartedServer(t, node)
	front.TLS = &tls.Config{Certificates: certificates, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName != name {
			return nil, fmt.Errorf("unknown name %q", hello.ServerName)
		}
		return nil, nil
	}}
	front.StartTLS()
	t.Cleanup(front.Close)
	return front.Listener.Addr().String()
}

// A front's refusal is no reason to try another name, so each way must begin with the name that release 0.8.0 sends.
func TestEachWayBeginsWithTheNameOfEarlierReleases(t *testing.T) {
	for _, c := range []struct{ way, host, configured, want string }{
		{way: "direct", host: "127.0.0.1", configured: "chosen", want: "shop"},
		{way: "direct polls", host: "127.0.0.1", configured: "chosen", want: "shop"},
		{way: "http", host: "127.0.0.1", configured: "chosen", want: "shop"},
		{way: "http", host: "node", configured: "chosen", want: "node"},
		{way: "http polls", host: "127.0.0.1", configured: "shop", want: "shop"},
		{way: "http polls", host: "node", want: "node"},
		{way: "socks5", host: "127.0.0.1", configured: "chosen", want: "chosen"},
		{way: "socks5", host: "127.0.0.1", want: ""},
		{way: "https", host: "127.0.0.1", configured: "chosen", want: "chosen"},
		{way: "https", host: "127.0.0.1", want: ""},
		{way: "https", host: "node", configured: "chosen", want: "chosen"},
		{way: "https", host: "node", want: "node"},
	} {
		scheme, polls := strings.CutSuffix(c.way, " polls")
		roots := x509.NewCertPool()
		g := &gateway{node: startFront(t, newTLSNode(t, polls), c.want, roots)}
		config := &ClientConfig{Server: "https://shop", Login: login.Login{TLS: &tls.Config{RootCAs: roots, ServerName: c.configured}}}
		config.proxy = g.start(t, scheme, cmp.Or(c.configured, "127.0.0.1"), roots)

		if err := exchange(t, config, strings.Replace(g.node, "127.0.0.1", c.host, 1)); err != nil {
			t.Errorf("%+v: got %v, want a connection", c, err)
		}
	}
}
