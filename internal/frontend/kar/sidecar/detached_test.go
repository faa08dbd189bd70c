package sidecar_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestOnlyTheApplicationsConnectionWithHTTP2OutlastsTheTimeLimits(t *testing.T) {
	t.Parallel()
	const limit = 500 * time.Millisecond
	listener, web := livetest.Listen(t), &http.Server{Handler: http.NotFoundHandler(), Protocols: onlyH2C(), IdleTimeout: limit, ReadHeaderTimeout: limit}
	web.Protocols.SetHTTP1(true)
	defer web.Close()
	open := func(first string) net.Conn {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(conn, first)
		return conn
	}
	const settings, ping = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x00\x08\x06\x00\x00\x00\x00\x00holdfas~"
	lasting := open("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings)
	go func() { _ = sidecar.ServeLasting(web, listener) }()
	for range 2 {
		if _, err := io.ReadAll(open("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")); err != nil {
			t.Fatalf("got %v, want the end of an idle connection with HTTP/1.1", err)
		}
	}
	_, _ = io.WriteString(lasting, ping)
	const goAway = "\x00\x00\x08\x07"
	if got, err := bufio.NewReader(lasting).ReadString('~'); err != nil || strings.Contains(got, goAway) {
		t.Errorf("got %q and %v, want the answer to a ping", got, err)
	}
}

func TestRequestOfANewApplicationWaitsForItsStartupProbe(t *testing.T) {
	t.Parallel()
	const entry = "/kar/v1/actor/A/x/state/n"
	p := newRig(t, server.KARConfig{}).join(&app{}, func(c *sidecar.Config) { c.Detached, c.Probes = true, true })
	stored := later(func() response { return p.ask(http.MethodPut, entry, "1") })
	if got, err := p.try(&http.Client{Transport: client.Transport, Timeout: 200 * time.Millisecond}, http.MethodPut, entry+"2", "1"); err == nil {
		t.Errorf("got %v, want no answer before the probe", got)
	}
	want(t, p.ask(http.MethodGet, entry, ""), 404, "text/plain", "Not Found")
	want(t, p.ask(http.MethodGet, sidecar.StartedPath, ""), 200, "text/plain", "OK")
	want(t, <-stored, 201, "", "")
}
