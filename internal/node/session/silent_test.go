package session_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// pipe is a listener for one connection in memory.
type pipe chan net.Conn

func (p pipe) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipe) Close() error   { return nil }
func (p pipe) Addr() net.Addr { return &net.TCPAddr{} }

// TestPingsDoNotReplaceTheHello checks that a connection with pings but without a Hello
// ends after ten seconds.
func TestPingsDoNotReplaceTheHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mine, its := net.Pipe()
		listener := make(pipe, 1)
		listener <- its
		var acceptor session.Acceptor
		web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, _, err := acceptor.Accept(w, r, session.LeaseDefault); err == nil {
				t.Error("got a session, want an error")
			}
		})}
		go func() { _ = web.Serve(listener) }()
		go func() { _, _ = io.Copy(io.Discard, mine) }()
		fmt.Fprintf(mine, "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", session.Protocol)
		began := time.Now()
		for err := error(nil); err == nil; _, err = mine.Write(frame(session.FramePing, nil)) {
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took > 12*time.Second {
			t.Errorf("the connection ended after %v, want ten seconds", took)
		}
		close(listener)
		_ = web.Close()
	})
}

// TestForbiddenSessionIsNotRetried checks that Run returns the reason of a 403. A server on
// a loopback address sends it for unknown host names, with the flag that allows them.
func TestForbiddenSessionIsNotRetried(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "start it with --host", http.StatusForbidden)
	}))
	defer web.Close()
	c := session.NewClient(session.ClientConfig{Server: strings.TrimPrefix(web.URL, "http://"), Handler: &handler{},
		Logger: slog.New(slog.DiscardHandler)})
	if err := c.Run(t.Context()); !errors.Is(err, session.ErrRefused) || !strings.Contains(err.Error(), "start it with --host") {
		t.Errorf("got %v, want ErrRefused with the reason", err)
	}
}

func TestClientNamesAProxyThatDropsTheUpgrade(t *testing.T) {
	h := newHost(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Upgrade")
		h.web.Config.Handler.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	c := session.NewClient(session.ClientConfig{Server: proxy.URL, Handler: &handler{}, Logger: slog.New(slog.DiscardHandler)})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = c.Run(t.Context()) })
	livetest.Eventually(t, "the client has advice about the proxy", func() bool {
		return strings.Contains(c.Ready().Error(), "let it pass the headers Upgrade and Connection")
	})
}
