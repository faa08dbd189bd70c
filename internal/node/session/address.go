package session

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
)

// parseServers returns the host:port of each address in Server. The client uses TLS with all nodes if
// one address has https://.
func (c *ClientConfig) parseServers() (seeds []string) {
	c.prefixes = map[string]string{}
	for text := range strings.SplitSeq(c.Login.Addresses(strings.ReplaceAll(c.Server, " ", "")), ",") {
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		u, err := url.Parse(text)
		if err != nil {
			seeds = append(seeds, text) // the dialer reports it
			continue
		}
		port := "80"
		if u.Scheme == "https" {
			c.serverName, port = cmp.Or(c.serverName, u.Hostname(), "localhost"), "443"
		}
		address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
		seeds, c.prefixes[address] = append(seeds, address), strings.TrimRight(u.EscapedPath(), "/")
	}
	return seeds
}

// dialMax bounds the wait for a machine that does not answer. The system would try for minutes.
const dialMax = 4 * time.Second

// dialNetwork connects to another process.
func (c *ClientConfig) dialNetwork(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.dialTCP(ctx, address)
	if err != nil || c.serverName == "" {
		return conn, err
	}
	return tls.Client(conn, c.tlsFor(c.nodeName)), nil
}

// tlsFor returns the settings of TLS for a peer whose certificate must have a name.
func (c *ClientConfig) tlsFor(name string) *tls.Config {
	config := cmp.Or(c.Login.TLS, new(tls.Config)).Clone()
	config.ServerName = name
	return config
}

// configuredName returns the name that the settings of TLS ask for, or "".
func (c *ClientConfig) configuredName() string {
	if c.Login.TLS == nil {
		return ""
	}
	return c.Login.TLS.ServerName
}

// namesOf returns the names of which the certificate at an address needs one. They are the same on every way, but
// their order is not: a TLS front may end the handshake for a name that it does not know, so each way begins with
// the name that it has always sent.
func (c *ClientConfig) namesOf(address string, polled bool) []string {
	host, _, _ := net.SplitHostPort(address)
	own, shared := cmp.Or(host, c.serverName), login.SharedName(host, c.serverName)
	if polled && c.proxy != nil {
		return []string{c.configuredName(), own, shared}
	}
	return []string{shared, own, c.configuredName()}
}

// tryNames calls connect with each name until it does not fail for the name in a certificate, because a
// handshake verifies only one. It skips empty and repeated names.
func tryNames(names []string, connect func(name string) error) (all error) {
	for n, name := range names {
		if name == "" || slices.Contains(names[:n], name) {
			continue
		}
		switch err := connect(name); {
		case !login.IsWrongName(err):
			return err
		case all == nil:
			all = err
		case all.Error() != err.Error(): // a proxy's certificate fails alike for each name of the node
			all = fmt.Errorf("%w; %w", all, err)
		}
	}
	return all
}

// handshakeByAnyName opens an upgraded or a polled connection to a server whose certificate has one of its names.
func (c *ClientConfig) handshakeByAnyName(ctx context.Context, server string, polled bool) (u *upgraded, status int, _ error) {
	connect := func(name string) (err error) {
		named := *c
		named.nodeName = name
		open := named.openUpgrade
		if polled {
			open = named.openPolled
		}
		u, status, err = handshake(ctx, server, open)
		return err
	}

	var err error
	if c.serverName == "" {
		err = connect("")
	} else {
		err = tryNames(c.namesOf(server, polled), connect)
	}
	return u, status, err
}

// pathAt returns the path of sessions at an address.
func (c *ClientConfig) pathAt(address string) string {
	return c.prefixes[address] + cmp.Or(c.Path, Path)
}

// openUpgrade connects to a server, and writes the HTTP request that begins a connection.
func (c *ClientConfig) openUpgrade(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.open(ctx, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Now().Add(handshakeTime))
	header := http.Header{"Host": {address}, "Connection": {"Upgrade"}, "Upgrade": {Protocol}}
	if err := c.Login.AddTo(ctx, header); err != nil {
		return nil, closeWith(conn, err)
	}
	request := bytes.NewBufferString("GET " + c.pathAt(address) + " HTTP/1.1\r\n")
	_ = header.Write(request) // writes to memory
	request.WriteString("\r\n")
	if _, err := request.WriteTo(conn); err != nil {
		return nil, closeWith(conn, err)
	}
	return conn, nil
}

// IsServer reports whether a text can be ClientConfig.Server.
func IsServer(text string) bool {
	for one := range strings.SplitSeq(strings.ReplaceAll(text, " ", ""), ",") {
		if !strings.Contains(one, "://") {
			one = "http://" + one
		}
		u, err := url.Parse(one)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return false
		}
		if _, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16); err != nil {
			return false
		}
	}
	return true
}
