package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
)

// Dial is [HTTP] with one binary connection for all concurrent requests, which is several times
// faster. It upgrades an HTTP connection to the same address. Logins, errors and retries are the same.
//
// In a cluster it also connects to the nodes that own the entities, if it can reach them with equal
// security. It uses HTTP through a proxy, for large requests, and with the
// option [OnlyHTTP] or [WithHTTPClient].
func Dial(address string, options ...HTTPOption) Conn {
	c := newHTTPConn(address, options)
	if c.transport != nil && !c.onlyHTTP {
		for _, base := range c.servers.urls {
			c.homes = append(c.homes, &peer{client: c, base: base})
		}
		for len(c.sessions) < sessionPools {
			c.sessions = append(c.sessions, NewSessions())
		}
	}
	return c
}

// sessionPools is the default number of partitions. A partition remembers an answer for each session
// that it has seen, so a session is used for one partition only.
const sessionPools = 64

// OnlyHTTP makes [Dial] send each request over HTTP.
func OnlyHTTP() HTTPOption { return func(c *httpConn) { c.onlyHTTP = true } }

const (
	// upgradeTime bounds an upgrade: the dial, the handshake of TLS, and the answer.
	upgradeTime = 15 * time.Second
	// upgradeWait is the time for which requests wait for an upgrade. They use HTTP after it.
	upgradeWait = time.Second
	// pauseShort is the time until the next upgrade, after a failure that may pass soon.
	pauseShort = time.Second
	// pauseLong is that time at a proxy.
	pauseLong = time.Minute
)

// peer is an address, with its binary connection. It is safe for concurrent use.
type peer struct {
	client *httpConn
	base   string // URL without a slash at the end
	node   string // id of the owner that must answer there; empty: the user has given the address

	listedBy string // host of the server that has named this owner; empty: the user has given the address

	link atomic.Pointer[link] // nil: there is none

	mu       sync.Mutex
	settled  chan struct{} // of the upgrade in progress, closed when it ends or after upgradeWait; nil: there is none
	refused  bool          // the last upgrade has reached a server, and failed: no request waits for the next one
	earliest time.Time     // of the next upgrade
	pause    time.Duration // after the last upgrade; it doubles while an owner fails
	closes   int           // calls of close
}

// ready returns the connection for a token, or nil. It starts an upgrade if one is due, and returns a
// channel if that is worth a wait.
func (p *peer) ready(token string) (l *link, settled <-chan struct{}) {
	l = p.link.Load()
	if l != nil && l.token == token {
		return l, nil
	}

	// Look again with the lock, because an upgrade may have ended meanwhile.
	p.mu.Lock()
	defer p.mu.Unlock()
	l = p.link.Load()
	if l != nil && l.token == token {
		return l, nil
	}
	if l != nil && !l.isUnused() { // callers have several tokens, and the connection keeps its own
		return nil, nil
	}

	if p.settled == nil && !time.Now().Before(p.earliest) {
		p.settled = make(chan struct{})
		// The connection keeps its token. If a source's string were overwritten with the next caller's token,
		// the two would be equal, and that caller would get this login.
		go p.connect(strings.Clone(token), p.settled, p.closes)
	}
	if p.refused {
		return nil, nil
	}
	return nil, p.settled
}

// await is ready with the wait.
func (p *peer) await(ctx context.Context, token string) *link {
	l, settled := p.ready(token)
	if settled == nil {
		return l
	}

	select {
	case <-settled:
	case <-ctx.Done():
	}
	l = p.link.Load()
	if l != nil && l.token == token {
		return l
	}
	return nil
}

// connect upgrades a connection, and serves it until it ends.
func (p *peer) connect(token string, settled chan struct{}, closes int) {
	// Requests wait for the upgrade only for a while, and then use HTTP.
	late := time.AfterFunc(upgradeWait, func() { close(settled) })
	conn, pause := p.upgrade(token)

	var l, old *link
	p.mu.Lock()
	p.refused = pause > 0
	if conn == nil && p.node != "" {
		pause = min(max(pause, pauseShort, 2*p.pause), pauseLong) // no request fails for it, so none backs off
	}
	p.pause = pause
	p.settled = nil
	p.earliest = time.Now().Add(pause)
	if conn != nil {
		l = newLink(p, conn, token)
		if closes == p.closes {
			old = p.link.Swap(l)
		} else {
			// The peer was closed during the upgrade, so the new connection is retired at once.
			old = l
		}
	}
	p.mu.Unlock()

	if late.Stop() {
		close(settled)
	}
	if old != nil {
		old.retire()
	}
	if l != nil {
		l.run()
	}
}

// upgrade returns an upgraded connection, or the time until the next attempt. It drops errors:
// the request that follows over HTTP gets the same one.
func (p *peer) upgrade(token string) (conn io.ReadWriteCloser, pause time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), upgradeTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.base+clientwire.Path, nil)
	if err != nil || request.URL.User != nil {
		return nil, pauseLong
	}
	if proxy, err := p.client.transport.Proxy(request); proxy != nil || err != nil {
		return nil, pauseLong
	}

	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {clientwire.Protocol}, clientwire.HeaderParts: {"true"}}
	proxied.AskPlain(request.Header)
	if p.client.login.Token != nil {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if p.node != "" {
		request.Header.Set(clientwire.HeaderNode, p.node)
	}

	response, err := p.roundTrip(request)
	if operation, ok := errors.AsType[*net.OpError](err); ok && operation.Op == "dial" {
		return nil, 0
	} else if err != nil {
		return nil, pauseShort
	}
	if conn, ok := response.Body.(io.ReadWriteCloser); ok && strings.EqualFold(response.Header.Get("Upgrade"), clientwire.Protocol) {
		return conn, 0
	}

	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols {
		_, _ = io.CopyN(io.Discard, response.Body, clientwire.HeadBytesMax) // so that HTTP can use the connection
	}
	if response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusServiceUnavailable {
		return nil, pauseShort
	}
	return nil, pauseLong
}

// roundTrip sends an upgrade. The certificate of a node may have the name of the server that has listed it.
func (p *peer) roundTrip(request *http.Request) (*http.Response, error) {
	response, err := p.client.transport.RoundTrip(request)
	name := login.SharedName(request.URL.Hostname(), p.listedBy)
	if name == "" || !login.IsWrongName(err) {
		return response, err
	}

	// A name in the settings is the caller's choice for all nodes.
	secure := cmp.Or(p.client.login.TLS, new(tls.Config)).Clone()
	if secure.ServerName != "" {
		return nil, err
	}
	secure.ServerName = name
	transport := newTransport(secure)
	transport.DisableKeepAlives = true // nothing would close the connection of a refused upgrade
	return transport.RoundTrip(request)
}

// close closes the connection when its requests have ended.
func (p *peer) close() {
	p.mu.Lock()
	p.closes++
	l := p.link.Load()
	p.mu.Unlock()
	if l != nil {
		l.retire()
	}
}

// owners has the nodes to which a server would forward requests.
type owners struct {
	partitions int
	groups     []*peer // by number; nil: the requests go to that server
}

// newOwners returns the owners of a frame from home. It keeps the peers of old, or closes them.
func newOwners(home *peer, frame *clientwire.Owners, old *owners) *owners {
	unused, peers := map[clientwire.Node]*peer{}, map[clientwire.Node]*peer{}
	for _, p := range old.groups {
		if p != nil {
			unused[clientwire.Node{ID: p.node, URL: p.base}] = p
		}
	}
	o := &owners{partitions: frame.Partitions, groups: make([]*peer, len(frame.Groups))}
	for group, n := range frame.Groups {
		switch {
		case unused[n] != nil:
			peers[n] = unused[n]
			delete(unused, n)
		case peers[n] == nil && n.ID != "" && home.mayFollow(n.URL):
			peers[n] = &peer{client: home.client, base: n.URL, node: n.ID, listedBy: home.host()}
		}
		o.groups[group] = peers[n]
	}
	for _, p := range unused {
		p.close()
	}
	return o
}

// host returns the name or the IP address of p.
func (p *peer) host() string {
	u, _ := url.Parse(p.base) // parseServers has checked it
	return u.Hostname()
}

// mayFollow reports whether an address that the server of p has named is as safe as that of p. A
// loopback address may be the end of a tunnel. Without TLS, nothing shows who has an address before
// it gets the token.
func (p *peer) mayFollow(base string) bool {
	from, _ := url.Parse(p.base) // parseServers has checked it
	to, err := url.Parse(base)
	if err != nil || to.Scheme != from.Scheme || login.IsLoopback(to.Host) != login.IsLoopback(from.Host) {
		return false
	}
	return to.Scheme == "https" || p.client.login.Token == nil || p.client.servers.has(base)
}

// of returns the owner of a request's target, or nil.
func (o *owners) of(target msg.Ref, affinity string) *peer {
	if len(o.groups) == 0 || o.partitions == 0 || target.Key == "" {
		return nil
	}
	return o.groups[int(msg.PartitionOf(target, affinity, o.partitions))%len(o.groups)]
}
