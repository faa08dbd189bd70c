package postgres

import (
	"net"
	"net/url"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// proxy stands between a node and the database, and cuts connections.
type proxy struct {
	listener net.Listener
	target   string

	mu      sync.Mutex
	links   map[net.Conn]struct{}
	losing  bool // the next answer
	passed  int  // bytes of requests that still pass, if limited
	limited bool
}

func newProxy(tb testing.TB, database string) (p *proxy, address string) {
	tb.Helper()
	u, err := url.Parse(database)
	if err != nil {
		tb.Fatal(err)
	}
	p = &proxy{target: u.Host, links: map[net.Conn]struct{}{}}
	if p.listener, err = net.Listen("tcp", livetest.FreeAddress(tb)); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.close)
	go p.accept()
	u.Host = p.listener.Addr().String()
	return p, u.String()
}

func (p *proxy) close() {
	p.listener.Close()
	p.cut()
}

func (p *proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		target := p.target
		p.mu.Unlock()
		server, err := net.Dial("tcp", target)
		if err != nil {
			client.Close()
			continue
		}
		p.mu.Lock()
		p.links[client], p.links[server] = struct{}{}, struct{}{}
		p.mu.Unlock()
		go p.forward(server, client, false)
		go p.forward(client, server, true)
	}
}

// forward copies bytes until a side closes. After loseAnswer it drops an
// answer and its connection.
func (p *proxy) forward(to, from net.Conn, answers bool) {
	defer to.Close()
	defer from.Close()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		p.mu.Lock()
		drop := answers && p.losing
		p.losing = p.losing && !drop
		if p.limited && !answers {
			n = min(n, p.passed)
			p.passed -= n
		}
		p.mu.Unlock()
		if drop {
			return // the request arrived, and its answer is lost
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// loseAnswer makes the next answer get lost.
func (p *proxy) loseAnswer() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.losing = true
}

// stallAfter lets some more bytes reach the database, as from a node that is paused then.
func (p *proxy) stallAfter(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.passed, p.limited = bytes, true
}

func (p *proxy) stalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.passed == 0
}

// cut closes all connections.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for link := range p.links {
		link.Close()
	}
	clear(p.links)
}
