//go:build integration

package books

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

const hookSecret = "the secret of the shop's webhook"

// site is a server in virtual time. It has the brokers main and db with the topic items, the webhook shop, and a service.
type site struct {
	*testing.T
	config  server.Config
	store   *memory.Store
	broker  brokertest.Memory
	service service

	server *server.Server
	stop   func()
}

// outbox stands for a table, because a bubble has no sockets.
type outbox struct{ *brokertest.Memory }

func (outbox) Traits() broker.Traits {
	return broker.Traits{ReadOnly: true, Keys: true, Distinct: true, Owned: true, HeaderPrefix: "ce_"}
}

func inSite(t *testing.T, app *holdfast.App, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})}
		secret := filepath.Join(t.TempDir(), "secret")
		s.must(os.WriteFile(secret, []byte(hookSecret), 0o600))
		_, err := s.broker.CreateTopic(t.Context(), "items", 1, 1)
		s.must(err)
		s.config = server.Config{
			Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, VerboseErrors: new(true), Logger: slog.New(slog.DiscardHandler),
			Services: server.Services{Listen: server.ListenOff, Transport: &s.service}, AllowedURLs: []string{"http://shop", "http://next"},
			Hooks: []string{"shop=github:" + secret}, Brokers: []string{"main=memory://127.0.0.1:1", "db=table://127.0.0.1:1"},
			Drivers: map[string]broker.Driver{
				"memory": func(broker.Config) (broker.Conn, error) { return &s.broker, nil },
				"table":  func(broker.Config) (broker.Conn, error) { return outbox{&s.broker}, nil },
			},
		}
		s.start(app)
		defer func() {
			s.stop()
			time.Sleep(time.Hour) // for the timers of closed connections
		}()
		s.register("shop")
		test(s)
	})
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) start(app *holdfast.App) {
	s.config.App = app
	if s.config.DataDir == "" {
		opened, err := s.store.Open()
		s.must(err)
		s.config.Host = opened
	}
	made, err := server.New(s.config)
	s.must(err)
	s.server = made
	stop := livetest.Serve(s, made)
	s.stop = func() { _ = stop() } // after a crash it is an error
}

func (s *site) deploy(app *holdfast.App) {
	s.stop()
	s.start(app)
}

func (s *site) crash() {
	s.store.Crash()
	s.deploy(s.config.App)
}

func (s *site) register(name string) {
	s.want(`POST /deployments {"uri":"http://`+name+`","use_http_11":true,"force":true}`, "^20")
}

// want sends "METHOD PATH [BODY]", matches "STATUS BODY", and returns the last group of the match.
func (s *site) want(request, pattern string, headers ...string) string {
	s.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	r := httptest.NewRequestWithContext(s.Context(), method, "http://localhost"+path, strings.NewReader(body))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, r)
	got := fmt.Sprint(w.Code, " ", w.Body)
	match := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(got)
	if match == nil {
		s.Fatalf("%.200s:\n got %.2000s\nwant %s", request, got, pattern)
	}
	return match[len(match)-1]
}

func get[T any](s *site, path string) T {
	s.Helper()
	return decode[T](s, s.want("GET "+path, "^200 (.*)"))
}

func decode[T any](s *site, text string) (value T) {
	s.Helper()
	s.must(json.Unmarshal([]byte(text), &value))
	return value
}

func (s *site) total(list string) int {
	s.Helper()
	return get[struct{ Total int }](s, list).Total
}
