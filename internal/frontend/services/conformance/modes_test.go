//go:build integration

package conformance

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// mode is a way to run services.
type mode struct {
	name                         string
	serve, environment, register []string
	version                      string // of the protocol; empty for the SDK's highest
}

var suspending = []string{"--services-inactivity", "0"}

var modes = []mode{
	{name: "normal"},
	{name: "suspending", serve: suspending},
	{name: "lazy", environment: []string{"LAZY=1"}},
	{name: "version 5", version: "5", serve: suspending},
	{name: "version 6", version: "6"},
	{name: "request and response", environment: []string{"HTTP1=1"}, register: []string{"--http1"}},
}

// TestTypeScriptPassesEachCase always has the normal mode, which most users run.
func TestTypeScriptPassesEachCase(t *testing.T) {
	runModes(t, typeScript, slices.Concat(modes[:1], fulltest.Sample(t, 1, modes[1:])), 10)
}

func TestPythonPassesEachCase(t *testing.T) { runModes(t, python, fulltest.Sample(t, 1, modes), 10) }
func TestJavaPassesFourGroups(t *testing.T) { runModes(t, java, fulltest.Sample(t, 1, modes[:4]), 4) }
func TestGoPassesEachCase(t *testing.T)     { runModes(t, golang, fulltest.Sample(t, 1, modes[:2]), 10) }

func runModes(t *testing.T, language string, modes []mode, groups int) {
	install(t, language)
	for _, m := range modes {
		t.Run(m.name, func(t *testing.T) {
			s := newStage(t)
			u := s.single(t, m.serve...)
			address := s.addService(t, language, m.environment...).address
			if m.version != "" {
				address = s.serve(t, limitVersion(t, address, m.version))
			}
			u.register(address, m.register...)
			for _, c := range cases {
				if c.group <= groups {
					t.Run(fmt.Sprint(c.group, " ", c.claim), func(t *testing.T) { c.run(s.user(t, 0)) })
				}
			}
			t.Run("the client library works", func(t *testing.T) {
				words := append(install(t, language), "http://"+u.server.clients)
				client := exec.CommandContext(t.Context(), words[0], words[1:]...)
				client.Stdout, client.Stderr = t.Output(), t.Output()
				check(t, client.Run())
			})
		})
	}
}

func onlyHTTP2() *http.Protocols {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &protocols
}

// serve runs a handler in the place of a service, and returns its address.
func (s *stage) serve(t *testing.T, handler http.Handler) string {
	listener, err := net.Listen("tcp", s.takeAddress())
	check(t, err)
	server := &http.Server{Handler: handler, Protocols: onlyHTTP2()}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return listener.Addr().String()
}

// limitVersion returns a proxy that lowers the highest version in a service's manifest.
func limitVersion(t *testing.T, address, version string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = &http.Transport{Protocols: onlyHTTP2()}
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == "POST" {
			if got := r.Request.Header.Get("Content-Type"); !strings.HasSuffix(got, ".v"+version) {
				t.Errorf("an attempt has %s, want version %s", got, version)
			}
			return nil
		}
		defer r.Body.Close()
		manifest, err := io.ReadAll(r.Body)
		manifest = regexp.MustCompile(`("maxProtocolVersion": ?)\d`).ReplaceAll(manifest, []byte("${1}"+version))
		r.Body = io.NopCloser(bytes.NewReader(manifest))
		return err
	}
	return proxy
}
