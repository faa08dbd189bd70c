package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a site is open to visitors, and gives them no more than its handler does. Method: a site that
// passes all other requests to the HTTP interface.

func pressSite(c *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", api)
	mux.HandleFunc("GET /panic", func(http.ResponseWriter, *http.Request) { panic("no ink") })
	mux.HandleFunc("POST /ui/", func(w http.ResponseWriter, r *http.Request) {
		n, err := add.Call(c.With(r.Context()), "visits", 1)
		fmt.Fprint(w, n, err)
	})
	return mux
}

// visit returns the status and the body of an answer, or the error. header is empty, or "Name: value".
func visit(t *testing.T, browser *http.Client, method, url, header, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if name, value, _ := strings.Cut(header, ": "); name == "Host" {
		r.Host = value
	} else if name != "" {
		r.Header.Set(name, value)
	}
	response, err := browser.Do(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(text), err)
}

// checkSites uses the client and the HTTP interface of the site of each node.
func (p *press) checkSites(nodes []*runningServer) {
	visits := 0
	for n, s := range nodes {
		for _, path := range []string{"/ui/", "/v1/entities/tally/visits/add"} {
			visits++
			if got := visit(p.t, http.DefaultClient, "POST", "http://"+s.SiteAddr()+path, "", "1"); !strings.HasPrefix(got, fmt.Sprint("200 ", visits)) {
				p.t.Errorf("%s at node %d: got %s, want %d visits", path, n, got, visits)
			}
		}
	}
}

func TestSiteHasTLSAndTheRightsOfCallWithoutALogin(t *testing.T) {
	files, config, log := accesstest.NewSite(t), memoryConfig(t), new(livetest.Buffer)
	config.Access, config.Hosts, config.Logger = Access(files.Config), []string{"shop.example"}, slog.New(slog.NewTextHandler(log, nil))
	Site("127.0.0.1:0", pressSite)(&config)
	s := newPress(t).serve(config)
	browser, site := &http.Client{Transport: &http.Transport{TLSClientConfig: files.ClientTLS()}}, "https://"+s.SiteAddr()
	defer browser.CloseIdleConnections()
	for _, c := range []struct{ method, url, header, body, want string }{
		{"POST", site + "/ui/", "", "", "200 1 <nil>"},
		{"POST", site + "/ui/", "Host: shop.example", "", "200 2 <nil>"},
		{"POST", site + "/ui/", "Host: other.example", "", "403 unknown host"},
		{"POST", site + "/ui/", "Sec-Fetch-Site: cross-site", "", "403 web pages of other origins"},
		{"POST", site + "/v1/entities/tally/visits/add", "", "5", "200 7"},
		{"POST", site + "/v1/entities/tally/visits/add", "", "-1", "error_id"},
		{"POST", site + "/v1/workflows/job/a?on_conflict=replace", "", `"a"`, "a site has the role call"},
		{"DELETE", site + "/v1/queues/binders", "", "", "a site has the role call"},
		{"GET", site + "/panic", "", "", "EOF"},
		{"POST", "https://" + s.Addr() + "/v1/entities/tally/visits/add", "", "1", "401 "},
	} {
		if got := visit(t, browser, c.method, c.url, c.header, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	for _, want := range []string{"url=" + site, `route="GET /panic" panic="no ink"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, log)
		}
	}
}

func TestShutdownEndsTheStreamsOfASiteAndClosesItsPort(t *testing.T) {
	config := memoryConfig(t)
	Site(livetest.FreeAddress(t), pressSite)(&config)
	s := startServer(t, config).waitReady()
	stream, err := http.Get("http://" + s.SiteAddr() + "/v1/entities/tally/a?watch")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	ended := s.end()
	if _, err := io.ReadAll(stream.Body); ended != nil || err != nil || stream.Header.Get("Content-Type") != "text/event-stream" {
		t.Errorf("got %v from Run, and %v from the answer with %v; want a complete stream", ended, err, stream.Header)
	}
	l, err := net.Listen("tcp", s.SiteAddr())
	if err != nil {
		t.Fatalf("the port is still open: %v", err)
	}
	l.Close()
}

func TestFlagOfASiteExistsOnlyWithOneAndRefusesBadInput(t *testing.T) {
	taken := livetest.Listen(t).Addr().String()
	site, nothing := Site(taken, pressSite), Site("127.0.0.1:0", func(*holdfast.Client, http.Handler) http.Handler { return nil })
	defer slog.SetDefault(slog.Default())
	for _, c := range []struct {
		option Option
		flags  string
		code   int
		want   string
	}{
		{site, "--help", 0, "(default " + taken + ")"},
		{site, "--site 8080", 2, `(--site) is "8080": it must be host:port, or off`},
		{site, "", 1, "use another address (--site)"},
		{site, "--site-allow-origin *", 2, `(--site-allow-origin): "*" is no origin`},
		{site, "--site-allow-origin null", 2, "is no origin"},
		{func(c *Config) { c.SiteOrigins = "https://a.example" }, "", 2, "SiteOrigins is set without Config.Site"},
		{nothing, "", 2, "Config.Site has returned nil"},
		{func(*Config) {}, "--site off", 2, "not defined: -site"},
		{func(c *Config) { c.SiteListen = taken }, "", 2, "without Config.Site"},
	} {
		var out bytes.Buffer
		line := append([]string{"shop", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, strings.Fields(c.flags)...)
		if code := run(t.Context(), tallyApp(), line, &out, &out, c.option); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: got %d %s, want %d and %s", c.flags, code, &out, c.code, c.want)
		}
	}
	config := memoryConfig(t)
	site(&config)
	if err := startServer(t, config).wait(); !errors.Is(err, ErrAddressInUse) {
		t.Errorf("got %v, want ErrAddressInUse", err)
	}
	config.Host, config.SiteListen = openMemory(t), ListenOff
	if s := startServer(t, config).waitReady(); s.SiteAddr() != "" || s.end() != nil {
		t.Errorf("got a site at %q or an error, want a server without one", s.SiteAddr())
	}
}
