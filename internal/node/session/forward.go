package session

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file reaches a server through a forward proxy.

// errNoTunnel reports that a forward proxy does not carry raw bytes. Many allow CONNECT only for port 443.
var errNoTunnel = errors.New("the proxy gives no tunnel")

// reach returns a connection through the proxy that the environment names for a server, or else a direct one.
// The proxy may be meant only for the application's own requests, so its failure is not final.
func (c *ClientConfig) reach(ctx context.Context, server string) (*upgraded, error) {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: c.scheme(), Host: server}}) // nil after an error
	if proxy == nil || c.Local != nil {
		return c.tunnelOrPoll(ctx, server)
	}

	through := *c
	through.proxy = proxy
	u, err := through.tunnelOrPoll(ctx, server)
	if err == nil || errors.Is(err, ErrRefused) {
		return u, err
	}

	u, directErr := c.tunnelOrPoll(ctx, server)
	if directErr != nil {
		return nil, fmt.Errorf("through the proxy %s: %w; without it: %w", proxy.Host, err, directErr)
	}
	return u, nil
}

// tunnelOrPoll is upgradeOrPoll, and also polls through a proxy that gives no tunnel.
func (c *ClientConfig) tunnelOrPoll(ctx context.Context, server string) (*upgraded, error) {
	u, err := c.upgradeOrPoll(ctx, server)
	if errors.Is(err, errNoTunnel) {
		u, _, err = c.handshakeByAnyName(ctx, server, true)
	}
	return u, err
}

// hasCodeOfRefusal reports whether a body is the error of a server that rejects a login. Proxies answer in JSON, too.
func hasCodeOfRefusal(body []byte) bool {
	return bytes.Contains(body, []byte(`"code":"`+msg.CodeDenied+`"`)) || bytes.Contains(body, []byte(`"code":"`+msg.CodeUnauthenticated+`"`))
}

func (c *ClientConfig) scheme() string {
	if c.serverName != "" {
		return "https"
	}
	return "http"
}

// dialTCP returns a connection to an address, which is a tunnel if there is a proxy.
func (c *ClientConfig) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: dialMax}
	if c.proxy == nil {
		return dialer.DialContext(ctx, "tcp", address)
	}
	if c.proxy.Scheme != "http" { // net/http knows the others
		return nil, errNoTunnel
	}

	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(c.proxy.Hostname(), cmp.Or(c.proxy.Port(), "80")))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Now().Add(dialMax)) // the handshake sets the next one
	if err := openTunnel(conn, address, c.proxy.User); err != nil {
		return nil, closeWith(conn, err)
	}
	return conn, nil
}

// openTunnel asks the proxy at the other end of a connection for a tunnel to an address.
func openTunnel(conn net.Conn, address string, user *url.Userinfo) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), request) // no bytes follow, because a server does not speak first
	if err == nil && answer.StatusCode/100 != 2 {
		return errNoTunnel
	}
	return err
}

// pollTransport returns the transport for the polls of an address, and the scheme of their URL.
func (c *ClientConfig) pollTransport(address string) (_ *http.Transport, scheme string) {
	t := &http.Transport{IdleConnTimeout: pollIdle}
	if c.proxy == nil {
		t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dialNetwork(ctx, address) } // has TLS
		return t, "http"
	}
	t.Proxy = http.ProxyURL(c.proxy)
	t.TLSClientConfig = c.tlsFor(c.nodeName)
	t.DialContext = (&net.Dialer{Timeout: dialMax}).DialContext

	// Without a dialer of its own for an https:// proxy, net/http would expect the node's name there too.
	if c.proxy.Scheme == "https" {
		t.DialTLSContext = c.dialProxyTLS
	}
	return t, c.scheme()
}

// dialProxyTLS connects to an https:// proxy, whose certificate has the name in the settings of TLS or its own.
func (c *ClientConfig) dialProxyTLS(ctx context.Context, network, address string) (conn net.Conn, _ error) {
	own := cmp.Or(c.proxy.Hostname(), "localhost")
	err := tryNames([]string{c.configuredName(), own}, func(name string) (err error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialMax}, Config: c.tlsFor(name)}
		conn, err = dialer.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}
