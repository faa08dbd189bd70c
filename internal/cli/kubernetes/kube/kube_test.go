package kube

// The tests play an API server from a script, in a bubble of synctest and without a network.

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func answer(code int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: code, Status: http.StatusText(code), Body: io.NopCloser(strings.NewReader(body))}, nil
}

func newClient(t *testing.T, tokenFile string, f transportFunc) *Client {
	t.Helper()
	c, err := New(Config{Server: "https://127.0.0.1:1", TokenFile: tokenFile, Transport: f, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func object(name, version string) string {
	return fmt.Sprintf(`{"metadata":{"namespace":"n","name":%q,"resourceVersion":%q}}`, name, version)
}

func page(version, next string, objects ...string) string {
	return fmt.Sprintf(`{"metadata":{"resourceVersion":%q,"continue":%q},"items":[%s]}`, version, next, strings.Join(objects, ","))
}

func line(kind, object string) string { return fmt.Sprintf(`{"type":%q,"object":%s}`, kind, object) }

func TestWatchResumesAndFindsTheDeletionsOfAGap(t *testing.T) {
	const gone = `{"code":410,"message":"too old"}`
	script := []struct {
		request string
		code    int
		body    string
		events  string
	}{
		{"list ", 200, page("5", "more", object("a", "1")), "changed a"},
		{"list more", 200, page("5", "", object("b", "2")), "changed b, synced"},
		{"watch 5", 200, line("ADDED", object("c", "6")) + line("BOOKMARK", object("", "9")), "changed c"},
		{"watch 9", 200, line("DELETED", object("a", "10")) + `{"type":"MODIF`, "deleted a, failed"},
		{"watch 10", 502, "<html>", "failed"},
		{"watch 10", 200, line("ERROR", gone), "synced"},
		{"list ", 200, page("20", "more", object("d", "15")), "changed d"},
		{"list more", 410, gone, ""}, // half a list deletes nothing
		{"list ", 200, "{}", "failed"},
		{"list ", 200, page("30", "", object("b", "2"), object("c", "6")), "changed b, changed c, deleted d, synced"},
		{"watch 30", 200, line("ERROR", `{"code":504,"message":"Too large resource version"}`), "synced, failed"},
		{"list ", 200, page("3", "", object("b", "2")), "changed b, deleted c, synced"},
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var events [][]string // of each step
		c := newClient(t, "", func(r *http.Request) (*http.Response, error) {
			if len(events) == len(script) {
				cancel()
				return nil, ctx.Err()
			}
			step, query := script[len(events)], r.URL.Query()
			got := "list " + query.Get("continue")
			if query.Has("watch") {
				got = "watch " + query.Get("resourceVersion")
			}
			if got != step.request || query.Get("labelSelector") != "x" {
				t.Errorf("request %d is %s, want %q", len(events), r.URL, step.request)
			}
			events = append(events, nil)
			return answer(step.code, step.body)
		})
		c.Watch(ctx, "/things?labelSelector=x", func(e Event) {
			text := []string{"changed", "deleted", "synced", "failed"}[e.Type] + " " + e.Metadata.Name
			events[len(events)-1] = append(events[len(events)-1], strings.TrimSpace(text))
		})
		for i, step := range script {
			if got := strings.Join(events[i], ", "); got != step.events {
				t.Errorf("step %d reports %q, want %q", i, got, step.events)
			}
		}
	})
}

func TestWatchBacksOffAndOutlastsASilentServer(t *testing.T) {
	for name, serve := range map[string]transportFunc{
		"refusing": func(*http.Request) (*http.Response, error) { return answer(403, `{"message":"forbidden"}`) },
		"closing":  func(*http.Request) (*http.Response, error) { return answer(200, page("1", "")) },
		"silent": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			requests := 0
			newClient(t, "", func(r *http.Request) (*http.Response, error) {
				requests++
				return serve(r)
			}).Watch(ctx, "/things", func(Event) {})
			if requests < 15 || requests > 90 {
				t.Errorf("a %s server got %d requests in ten minutes, want 15 to 90", name, requests)
			}
		})
	}
}

func TestEachRequestHasTheCurrentToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	os.WriteFile(file, []byte("first\n"), 0o600)
	var got []string
	c := newClient(t, file, func(r *http.Request) (*http.Response, error) {
		got = append(got, r.Header.Get("Authorization"))
		return answer(404, `{"reason":"NotFound","message":"no such thing"}`)
	})
	c.Get(t.Context(), "/things/a", nil)
	os.WriteFile(file, []byte("second"), 0o600)
	if err := c.Get(t.Context(), "/things/a", nil); Code(err) != 404 || err.Error() != "no such thing" {
		t.Errorf("got %v with code %d, want the server's refusal", err, Code(err))
	}
	if want := []string{"Bearer first", "Bearer second"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNewRefusesBadSettings(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	os.WriteFile(empty, nil, 0o600)
	const server = "https://127.0.0.1:1"
	for want, c := range map[string]Config{
		`"127.0.0.1:1", want https://`:  {Server: "127.0.0.1:1"},
		`"http://api.invalid", want ht`: {Server: "http://api.invalid"},
		empty + " is empty":             {Server: server, TokenFile: empty},
		empty + " has no certificate":   {Server: server, CAFile: empty},
		empty + "-absent":               {Server: server, CAFile: empty + "-absent"},
	} {
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New(%+v) = %v, want %q", c, err, want)
		}
	}
}
