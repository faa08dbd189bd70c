//go:build integration

package consoletest

import (
	"context"
	"errors"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// patience is the time after which a test gives up waiting.
const patience = time.Minute

// hostile is a key, an input and an error.
const hostile = `<script>alert("x")</script>/?#%.json`

var (
	jammed  = holdfast.NewEntity[int]("jammed")
	push    = holdfast.NewUpdate[string, int](jammed, "push")
	desks   = holdfast.NewEntity[desk]("desk")
	write   = holdfast.NewUpdate[string, int](desks, "write")
	mail    = holdfast.NewActivity[string, int]("mail")
	visits  = holdfast.NewWorkflow[string, string]("visit")
	leave   = holdfast.NewSignal[string](visits, "leave")
	marches = holdfast.NewWorkflow[int, int]("march")
	errMail = holdfast.NewError("no_address", holdfast.Conflict)
)

type desk struct {
	Last    string
	Letters holdfast.List[string]
}

// app is the shop of the tour, with the troubles that the tour lacks.
func app() *holdfast.App {
	return shop.App(
		notices.Options(holdfast.FeedOptions{}),
		jammed.Options(holdfast.EntityOptions[int]{Activate: func(*int) error { return errors.New("it is jammed") }}),
		push.Handle(func(*holdfast.UpdateContext[int], string) (int, error) { return 0, nil }),
		write.Handle(func(ctx *holdfast.UpdateContext[desk], text string) (int, error) {
			ctx.State.Last = text
			ctx.State.Letters.Append(text)
			mail.Send(ctx, text)
			write.Remind(ctx, "daily", holdfast.Every(24*time.Hour), text)
			return 0, nil
		}),
		mail.Handle(func(context.Context, string) (int, error) { return 0, errMail.Withf("<script>alert(1)</script>") }),
		visits.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
			ctx.Timer(24 * time.Hour)
			return leave.Receive(ctx).Await(ctx)
		}).Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{desks.Ref(key)} }),
		marches.Handle(func(ctx *holdfast.WorkflowContext, steps int) (int, error) {
			for range steps {
				if _, err := shop.Count.Call(ctx, "front", holdfast.None); err != nil {
					return 0, err
				}
			}
			return steps, nil
		}))
}

// site is a server with a browser that has no script.
type site struct {
	testing.TB
	server  *server.Server
	client  *holdfast.ClientContext
	browser *http.Client
	url     string
	audit   string // file
}

func serve(t testing.TB, options ...server.Option) *site {
	t.Helper()
	config := server.Config{App: app(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	config.Access.AuditLog = filepath.Join(t.TempDir(), "audit")
	for _, option := range options {
		option(&config)
	}
	running := must(server.New(config))
	stop := livetest.Serve(t, running)
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	browser := &http.Client{Jar: must(cookiejar.New(nil)), Timeout: patience}
	return &site{t, running, running.Client().With(t.Context()), browser, "http://" + running.Addr(), config.Access.AuditLog}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// troubled brings the application into every condition that the console shows.
func (s *site) troubled() *site {
	must(0, shop.Open(s.client))
	must(push.Submit(s.client, "door", "hard"))
	for _, key := range []string{"front", hostile, strings.Repeat("k", 1024)} {
		must(write.Call(s.client, key, hostile))
		must(visits.Submit(s.client, key, key))
		s.until("/v1/workflows/visit/"+url.PathEscape(key), `"kind":"signal"`)
	}
	must(visits.Submit(s.client, "second", "front"))
	must(0, visits.PutSchedule(s.client, hostile, holdfast.Plan{
		When: holdfast.CronIn("Asia/Kolkata", "0 9 29 2 *"), Overlap: holdfast.SkipOverlap, CatchUp: 72 * time.Hour, Jitter: time.Minute,
	}, "front"))
	s.until("/v1/workflows/visit/second", `"state":"locked"`)
	s.until("/v1/workflows/order/o-4", `"kind":"promise"`)
	s.until("/ui/", "1 entity has stopped, 3 messages were given up, 1 workflow cannot get past book-flight, and 1 workflow has failed.")
	return s
}

// view is a page in the browser.
type view struct {
	*site
	status        int
	address, html string
}

func (s *site) read(response *http.Response, err error) *view {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
	defer response.Body.Close()
	return &view{s, response.StatusCode, response.Request.URL.RequestURI(), string(must(io.ReadAll(response.Body)))}
}

func (s *site) open(path string) *view { return s.read(s.browser.Get(s.url + path)) }

func (s *site) post(path string, form url.Values) *view {
	return s.read(s.browser.PostForm(s.url+path, form))
}

// until opens a page until it has a text.
func (s *site) until(path, text string) *view {
	s.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if v := s.open(path); strings.Contains(v.text(), text) || time.Now().After(end) || v.status >= 500 {
			return v.has(text)
		}
	}
}

var (
	tags   = regexp.MustCompile(`<[^>]*>`)
	hidden = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)">`)
)

func (v *view) text() string {
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(v.html, ""))), " ")
}

func (v *view) has(text string) *view {
	v.Helper()
	if !strings.Contains(v.text(), text) {
		v.Fatalf("%s: want %q in the page with status %d: %.3000s", v.address, text, v.status, v.text())
	}
	return v
}

// addressOf returns an attribute of the first link or button whose text begins with a label.
func (v *view) addressOf(attribute, label string) string {
	v.Helper()
	match := regexp.MustCompile(attribute + `="([^"]*)"[^>]*>` + regexp.QuoteMeta(label)).FindStringSubmatch(v.html)
	if match == nil {
		v.Fatalf("%s has no %q: %.3000s", v.address, label, v.text())
	}
	return html.UnescapeString(match[1])
}

func (v *view) follow(label string) *view { v.Helper(); return v.open(v.addressOf("href", label)) }

// press presses a button with the fields of a query string.
func (v *view) press(label, fields string) *view {
	v.Helper()
	form := must(url.ParseQuery(fields))
	form.Set("back", v.address)
	return v.post(v.addressOf("formaction", label), form)
}

// confirm submits a question.
func (v *view) confirm(fields string) *view {
	form := must(url.ParseQuery(fields))
	for _, field := range hidden.FindAllStringSubmatch(v.html, -1) {
		if form.Get("back") == "" || field[1] != "back" {
			form.Add(html.UnescapeString(field[1]), html.UnescapeString(field[2]))
		}
	}
	return v.post("/ui/do", form)
}
