//go:build integration

package server

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: nothing has a value after the erasure of its entities and runs. Method: a random marker is written through
// every feature, and searched in all answers and files before and after the erasure.

type patron struct {
	Mail    string
	Aliases holdfast.Map[string, string]
	Notes   holdfast.List[string]
}

var (
	patrons      = holdfast.NewEntity[patron]("patron")
	enrolPatron  = holdfast.NewUpdate[string, string](patrons, "enrol")
	rejectPatron = holdfast.NewUpdate[string, string](patrons, "reject")
	patronMoved  = holdfast.NewEvent("moved", func(string) []holdfast.Ref { return []holdfast.Ref{patrons.Ref("p")} })
	patronMails  = holdfast.NewView[string, string]("mails")
	patronNews   = holdfast.NewTopic[string]("news")
	patronInbox  = holdfast.NewFeed[string]("inbox")
	mailPatron   = holdfast.NewActivity[string, string]("mail")
	dunning      = holdfast.NewWorkflow[string, string]("dunning") // its id decides what it does
	dunningStage = holdfast.NewWorkflow[string, string]("stage")
	dunningQueue = holdfast.NewQueue("dunnings")
	dunningNote  = holdfast.NewSignal[string](dunning, "note")
	dunningOwner = holdfast.NewAttribute[string](dunning, "customer")
	dunningShown = holdfast.NewProgress[string](dunning)
)

const markerDelay = 1000 * time.Hour // never ends in a test

func patronApp() *holdfast.App {
	return holdfast.NewApp("patrons", patronInbox.Options(holdfast.FeedOptions{}),
		enrolPatron.Handle(func(ctx *holdfast.UpdateContext[patron], mail string) (string, error) {
			ctx.State.Mail = mail
			ctx.State.Aliases.Put(mail, mail)
			ctx.State.Notes.Append(strings.Repeat(mail, 200)) // the list gets rows of its own
			enrolPatron.Remind(ctx, "again", holdfast.Every(markerDelay), mail)
			mailPatron.Send(ctx, mail, holdfast.After(markerDelay))
			patronNews.Publish(ctx, ctx.Key(), mail)
			patronInbox.Append(ctx, ctx.Key(), mail)
			return mail, nil
		}),
		rejectPatron.Handle(func(_ *holdfast.UpdateContext[patron], mail string) (string, error) { return "", errors.New(mail) }),
		holdfast.On(patrons, patronMoved, func(ctx *holdfast.EventContext[patron], mail string) error { ctx.State.Notes.Append(mail); return nil }),
		holdfast.Index(patrons, patronMails, 1, func(_ string, p patron, r *holdfast.Rows[string, string]) { r.Add("all", p.Mail, p.Mail) }),
		holdfast.IndexRuns(dunning, patronMails, 1, func(_ holdfast.RunInfo, mail string, r *holdfast.Rows[string, string]) { r.Add("all", mail, mail) }),
		mailPatron.Handle(func(_ context.Context, mail string) (string, error) { return mail, nil }),
		dunningQueue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		dunning.InQueue(dunningQueue, func(string) holdfast.Ticket { return holdfast.Ticket{} }),
		dunningStage.Handle(func(ctx *holdfast.WorkflowContext, mail string) (string, error) { return mailPatron.Call(ctx, mail) }),
		dunning.Handle(runDunning).Locks(func(string) []holdfast.Ref { return []holdfast.Ref{patrons.Ref("till")} }))
}

func runDunning(ctx *holdfast.WorkflowContext, mail string) (string, error) {
	dunningOwner.Set(ctx, mail)
	dunningShown.Set(ctx, mail)
	dunningStage.Send(ctx, ctx.ID()+"-sent", mail)
	switch _, err := dunningStage.Call(ctx, ctx.ID(), mail); {
	case err != nil:
		return "", err
	case ctx.ID() == "failed":
		return "", errors.New(mail)
	case ctx.ID() == "open":
		dunningStage.Send(ctx, "delayed", mail, holdfast.After(markerDelay))
		return "", ctx.Sleep(markerDelay)
	}
	return mail, nil
}

// marking writes a marker, and erases it.
type marking struct {
	marker     string
	c          *holdfast.ClientContext
	fatalf     func(format string, args ...any)
	invocation holdfast.Invocation[string]
}

func errorOnly[T any](_ T, err error) error { return err }

// want fails the test unless all errors match one, which may be nil.
func (m *marking) want(wanted error, got ...error) {
	for n, err := range got {
		if !errors.Is(err, wanted) {
			m.fatalf("request %d of %d: got %v, want %v", n+1, len(got), err, wanted)
		}
	}
}

// repeatable sends requests that do not run a second time.
func (m *marking) repeatable() []error {
	return []error{
		errorOnly(enrolPatron.Call(m.c, "p", m.marker, holdfast.IdempotencyKey("call"))),
		errorOnly(enrolPatron.Submit(m.c, "p", m.marker, holdfast.IdempotencyKey(m.marker), holdfast.After(markerDelay), holdfast.Header("mail", m.marker))),
		errorOnly(rejectPatron.Submit(m.c, "p", m.marker, holdfast.IdempotencyKey("dead"))),
		errorOnly(patronInbox.Submit(m.c, "p", m.marker, holdfast.IdempotencyKey(m.marker))),
		errorOnly(m.invocation.Await(m.c)),
		errorOnly(dunning.Call(m.c, "done", m.marker)),
		errorOnly(dunning.Result(m.c, "done")),
		errorOnly(dunningStage.Call(m.c, "done-sent", m.marker)),
		dunningNote.Submit(m.c, "early", m.marker, holdfast.IdempotencyKey("early")),
		errorOnly(dunning.Submit(m.c, "later", m.marker, holdfast.After(markerDelay))),
		errorOnly(dunning.Submit(m.c, "open", m.marker)),
		dunningNote.Submit(m.c, "open", m.marker),
		errorOnly(dunning.Submit(m.c, "queued", m.marker)),
	}
}

func (m *marking) write() {
	var err error
	m.invocation, err = enrolPatron.Submit(m.c, "p", m.marker)
	m.want(nil, err, patronMoved.Raise(m.c, m.marker))
	m.want(holdfast.ErrFailed, errorOnly(dunning.Call(m.c, "failed", m.marker)))
	m.want(nil, dunning.RestartWith(m.c.WithReason(m.marker), "failed", holdfast.RestartOptions{Force: true}))
	m.want(holdfast.ErrFailed, errorOnly(dunning.Result(m.c, "failed")))
	m.want(nil, m.repeatable()...)
	m.want(nil, errorOnly(enrolPatron.Call(m.c, "p", m.marker)))
}

// erase erases the entity and some ids. Then no request runs again, and the lock and the permit are free.
func (m *marking) erase(ids ...string) {
	for _, id := range ids {
		m.want(nil, dunning.Erase(m.c, id, holdfast.WithChildren()))
	}
	m.want(nil, patrons.Erase(m.c, "p"), errorOnly(patronNews.Erase(m.c, "p")), patronInbox.Erase(m.c, "p"))
	m.want(holdfast.ErrErased, m.repeatable()...)
	m.want(nil, errorOnly(dunning.Call(m.c, "other", "another customer")))
}

// checkAnswers fails the test unless each answer about the marked entity and runs has the marker as wanted.
func (m *marking) checkAnswers(t *testing.T, s *runningServer, wanted bool) {
	t.Helper()
	for path := range strings.FieldsSeq(`entities/patron/p entities/patron/p/_details entities/patron?details=true dead-letters waiting overview
		feeds/inbox/p topics/news/events views/mails/all workflows workflows/dunning/done workflows/dunning/done/progress workflows/dunning/failed/runs workflows/dunning/open/history
		workflows/dunning/open/steps workflows/stage/open workflows/stage/done-sent invocations/` + m.invocation.ID) {
		has := func() bool { _, text := s.ask("GET", "/v1/"+path, ""); return strings.Contains(text, m.marker) }
		if wanted {
			livetest.Eventually(t, "the marker in "+path, has)
		} else if has() {
			t.Errorf("%s has the marker", path)
		}
	}
}

// writeEndpoints puts the marker into URLs and secrets. One endpoint has a dead letter, and one a pending attempt.
func (m *marking) writeEndpoints(t *testing.T, s *runningServer, url string) {
	secret := "whsec_" + m.marker + "AAAAAA"
	for _, name := range []string{"hanging", "refusing"} {
		m.want(nil, patronInbox.SetEndpoint(m.c, "p", holdfast.Endpoint{Name: name, URL: url + "/" + name + "/" + m.marker, Secret: secret, OldSecret: secret, After: "0"}))
	}
	livetest.Eventually(t, "a skipped entry", func() bool {
		status, _ := s.ask("POST", "/v1/feeds/inbox/p/endpoints/refusing/skip", "")
		return status == http.StatusOK
	})
	s.answerWith("dead-letters", "has skipped entry")
}

func checkErasure(t *testing.T, schema *database.Schema, configs []Config) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _ = io.Copy(io.Discard, r.Body); strings.HasPrefix(r.URL.Path, "/hanging") {
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusBadRequest)
	}))
	t.Cleanup(receiver.Close)
	var servers []*runningServer
	for _, c := range configs {
		c.App, c.AllowedEndpoints = patronApp(), []string{receiver.URL}
		servers = append(servers, startServer(t, c))
	}
	for _, s := range servers {
		s.waitReady()
	}
	first, last := servers[0], servers[len(servers)-1]
	m := marking{marker: rand.Text(), c: first.Client().With(t.Context()), fatalf: t.Fatalf}
	check := func(wanted bool) {
		for _, s := range servers {
			m.checkAnswers(t, s, wanted)
		}
		if _, text := last.ask("GET", "/v1/dead-letters", ""); strings.Contains(text, "has skipped entry") != wanted {
			t.Errorf("got the dead letters %s, want that of the endpoint: %v", text, wanted)
		}
		first.compactAll("")
		if places := placesWith(t, m.marker, schema, configs...); (len(places) > 0) != wanted {
			t.Errorf("the marker is in %q, want it in a file: %v", places, wanted)
		}
	}
	m.write()
	m.want(nil, dunningStage.PutSchedule(m.c, "p", holdfast.Plan{When: holdfast.Every(markerDelay)}, m.marker))
	for range 2 { // unlike that of a session, the answer of a key is not replaced by the next request
		r := httptest.NewRequestWithContext(t.Context(), "PUT", "/v1/schedules/stage/p", strings.NewReader(`{"every":"1000h","input":"`+m.marker+`"}`))
		r.Host = last.Addr()
		r.Header.Set("Idempotency-Key", "put")
		w := httptest.NewRecorder()
		if livetest.Direct(last.Handler()).ServeHTTP(w, r); !strings.Contains(w.Body.String(), `"input":"`+m.marker) {
			t.Errorf("got %d %s, want the schedule with its input", w.Code, w.Body)
		}
	}
	m.writeEndpoints(t, last, receiver.URL)
	check(true)
	if _, text := last.ask("POST", "/v1/bulk/workflows/erase?until=0s&attribute=custmer=a", ""); !strings.Contains(text, "did you mean customer") {
		t.Errorf("got %s, want the nearest attribute", text)
	}
	m.want(nil, dunning.Erase(m.c, "queued"), dunningStage.DeleteSchedule(m.c, "p"))
	livetest.Eventually(t, "the end of the bulk action", func() bool {
		_, text := last.ask("POST", "/v1/bulk/workflows/erase?until=0s&children=true&attribute=customer="+m.marker, "")
		return strings.Contains(text, `"failed":0`)
	})
	remote := holdfast.Dial("http://" + last.Addr())
	defer remote.Conn().(interface{ Close() error }).Close()
	m.c = remote.With(t.Context())
	m.erase("early", "later")
	check(false)
	endAll(t, servers...)
}

func TestErasedMarkerIsNowhere(t *testing.T) { onEachStorage(t, checkErasure) }

func TestErasureEndsDespiteSimulatedFaults(t *testing.T) {
	for _, nodes := range [][]holdfasttest.Option{nil, {holdfasttest.Nodes(3)}} {
		holdfasttest.Run(t, patronApp(), func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				m := marking{marker: "marker", c: w.UntilAnswered(c), fatalf: w.Fatalf}
				m.write()
				m.erase("open", "queued", "done", "failed", "early", "later")
				if count, err := patronMails.Count(m.c, "all", holdfast.Span[string]{}); count != 1 {
					w.Fatalf("got %d rows and %v, want that of the other customer", count, err)
				}
			})
		}, append(nodes, holdfasttest.AllFaults(), holdfasttest.Without(holdfasttest.ClockJump), holdfasttest.Seeds(fulltest.Count(5, 25)))...)
	}
}

func TestOnlyOperatorsEraseAndTheAuditLogHasNoValue(t *testing.T) {
	site := accesstest.NewSite(t)
	h := serveGuests(t, site, memoryConfig(t)).Handler()
	caller, limited, operator := site.Token("caller", access.Call), site.Token("limited", access.Operate, "visit"), site.Token("ada", access.Operate)
	const bulk = "POST /v1/bulk/workflows/erase?name=visit&until=0s&children=true&attribute=customer=hidden"
	for _, c := range []struct{ token, request, want string }{
		{caller, "POST /v1/workflows/visit/a", "running"},
		{caller, "POST /v1/erase/visit/a", "denied"},
		{limited, "POST /v1/erase/book/a", "denied"},
		{limited, "POST /v1/erase/visit/a?children=true", "denied"},
		{limited, bulk, "denied"},
		{limited, "POST /v1/erase/visit/a", `"found":true`},
		{operator, "POST /v1/erase/visit/a", `"found":false`},
		{operator, "POST /v1/erase/vist/a", "unknown kind or workflow"},
		{operator, "DELETE /v1/entities/visit/a", "holdfast erase"},
		{operator, bulk, "unknown attribute"},
		{operator, "GET /metrics", "holdfast_erasures_total"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, w := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader("false")), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+c.token)
		if h.ServeHTTP(w, r); !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: got %d %.300s, want %s", c.request, w.Code, w.Body, c.want)
		}
	}
	if log := site.Audit(); !strings.Contains(log, "/v1/erase/visit/a") || !strings.Contains(log, "sha256-") || strings.Contains(log, "hidden") {
		t.Errorf("got the audit log %s", log)
	}
}
