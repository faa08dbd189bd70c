//go:build integration

package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose signals start their run. The run reports to an entity, which gets each report once.

// letter is the value of a signal.
type letter struct {
	Key     string
	Fails   bool
	Ballast string `json:",omitempty"`
}

// mailing is a line's signals, which a workflow or an entity sends.
type mailing struct{ Line int }

// report is something that a pass has seen.
type report struct {
	Event event
	Key   string
	Began time.Time // the pass
}

const (
	passBegan event = "pass"
	idled     event = "idle"     // the first look of a pass was in vain
	approved  event = "approved" // a pass has found a plain signal at its beginning
	buried    event = "buried"

	heavyBytes = 400_000 // eight such signals do not fit into the header of a pass
)

var (
	mailbox  = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("mailbox")
	mail     = holdfast.NewSignal[letter](mailbox, "mail", holdfast.StartsRun())
	unsought = holdfast.NewSignal[letter](mailbox, "unsought", holdfast.StartsRun())
	approve  = holdfast.NewSignal[letter](mailbox, "approve")

	mailer     = holdfast.NewWorkflow[mailing, holdfast.Void]("mailer")
	offices    = holdfast.NewEntity[[]report]("office")
	mailOut    = holdfast.NewUpdate[mailing, holdfast.Void](offices, "mail")
	fileReport = holdfast.NewUpdate[report, holdfast.Void](offices, "file")
	allReports = holdfast.NewRead[holdfast.Void, []report](offices, "reports")
	pause      = holdfast.NewActivity[time.Duration, holdfast.Void]("pause")
)

// postman does the actions of a case, and has its program.
type postman struct {
	*site
	signals []*script.Node

	senders *site         // the site of the mailbox, unless the case is far
	port    livetest.Port // at which far senders reach the mailbox
}

func (p *postman) app(context.Context) *holdfast.App {
	return holdfast.NewApp("mail", mailbox.Handle(p.pass), p.officeParts())
}

func (p *postman) farApp(context.Context) *holdfast.App {
	c := holdfast.Dial("localhost", client.WithHTTPClient(p.port.Client()))
	return holdfast.NewApp("senders", holdfast.Remote("mail", c, mailbox), p.officeParts())
}

// open starts the server of the mailbox.
func (p *postman) open() {
	p.start(p.app)
	p.port.Open(p.server.Handler())
}

// officeParts returns all but the mailbox.
func (p *postman) officeParts() holdfast.Parts {
	type office = *holdfast.UpdateContext[[]report]
	return holdfast.Parts{
		mailer.Handle(func(ctx flow, m mailing) (holdfast.Void, error) { return holdfast.None, p.sendFrom(ctx, m) }),
		mailOut.Handle(holdfast.NoResult(func(ctx office, m mailing) error { return p.sendFrom(ctx, m) })),
		fileReport.Handle(holdfast.NoResult(func(ctx office, r report) error {
			ctx.State = append(ctx.State, r)
			return nil
		})),
		allReports.Handle(func(ctx *holdfast.ReadContext[[]report], _ holdfast.Void) ([]report, error) { return ctx.State, nil }),
		pause.Handle(func(ctx context.Context, d time.Duration) (holdfast.Void, error) {
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
			return holdfast.None, ctx.Err()
		}),
	}
}

func (p *postman) pass(ctx flow, none holdfast.Void) (holdfast.Void, error) {
	began := ctx.Now()
	tell := func(e event, key string) { fileReport.Send(ctx, "reports", report{e, key, began}) }
	tell(passBegan, "")
	if p.root.Has("cleanup") {
		ctx.Cleanup(func(ctx flow) error { return ctx.Sleep(p.root.Time("cleanup")) })
	}
	if approval := approve.Receive(ctx); approval.Ready(ctx) {
		if l, err := approval.Await(ctx); err == nil {
			tell(approved, l.Key)
		}
	}
	if p.root.Has("deaf") {
		return none, nil
	}

	for count := 0; count == 0 || p.root.Word("takes") != "one"; count++ {
		l, found, err := p.next(ctx)
		switch {
		case err != nil:
			return none, err
		case !found && count == 0 && !p.root.Has("again"):
			tell(idled, "")
			return none, nil
		case !found && count > 0 && p.root.Has("again"): // a Tail of the code passes on all signals
			return mailbox.Tail(ctx, ctx.ID(), none)
		case !found:
			return none, nil
		}
		tell(received, l.Key)
		if err := p.work(ctx, l); err != nil {
			return none, err
		}
	}
	return none, nil
}

// next takes a signal if one is there, or comes within a second if the run waits for quiet.
func (p *postman) next(ctx flow) (l letter, found bool, err error) {
	next := mail.Receive(ctx)
	if p.root.Word("takes") == "quiet" {
		_, err = holdfast.Select(ctx, next, ctx.Timer(time.Second))
	}
	if !next.Ready(ctx) {
		return l, false, err
	}
	l, err = next.Await(ctx)
	return l, true, err
}

func (p *postman) work(ctx flow, l letter) error {
	switch {
	case l.Fails:
		return errRefused
	case p.root.Has("work"):
		return errorOf(pause.Call(ctx, p.root.Time("work")))
	}
	return nil
}

// lettersOf returns the values of a line's signals.
func lettersOf(n *script.Node) (letters []letter) {
	for number := range max(1, n.Int("flood"), n.Int("heavy"), n.Int("burst")) {
		l := letter{Key: fmt.Sprintf("%03d.%03d", n.Line, number), Fails: n.Has("fails")}
		if n.Has("heavy") {
			l.Ballast = strings.Repeat("x", heavyBytes)
		}
		letters = append(letters, l)
	}
	return letters
}

func signalOf(n *script.Node) holdfast.Signal[letter] {
	if n.Has("unsought") {
		return unsought
	}
	return mail
}

func (p *postman) sendFrom(sender holdfast.Sender, m mailing) error {
	n := p.lines[m.Line]
	for _, l := range lettersOf(n) {
		signalOf(n).Send(sender, firstID, l, holdfast.IdempotencyKey(l.Key), holdfast.After(n.Time("delayed")))
	}
	return nil
}

// deliver notes each signal as sent, and then all that the passes have reported or have left as dead letters.
func deliver(s *site) history {
	p := &postman{site: s, senders: s}
	p.open()
	defer p.crash()
	if s.root.Has(script.Far) {
		p.senders = newSite(s.t, s.root)
		p.senders.start(p.farApp)
		defer p.senders.crash()
	}

	for _, n := range s.root.Body {
		pass(n.Time("for"))
		p.act(n)
	}

	h := history{status: p.settle()}
	reports, err := allReports.Call(p.client, "reports", holdfast.None)
	p.must(err)
	h.records = p.partner.recorded()
	for _, r := range reports {
		h.records = append(h.records, record{request: request{Key: r.Key}, event: r.Event, at: r.Began.Sub(p.partner.began)})
	}
	letters := p.deadLetters()
	if p.senders != s {
		letters = append(letters, p.senders.deadLetters()...)
	}
	for _, l := range letters {
		h.records = append(h.records, record{request: request{Key: l.Key}, event: buried})
	}
	return h
}

func (p *postman) act(n *script.Node) {
	switch n.Op {
	case "signal":
		p.signals = append(p.signals, n)
		p.send(n)
		for _, l := range lettersOf(n) {
			p.partner.note(record{request: request{Key: l.Key}, event: sent, fields: map[string]string{"sender": senderOf(n)}})
		}
	case "retry":
		if len(p.signals) > 0 {
			p.send(p.signals[n.Int("n")%len(p.signals)])
		}
	case "approve":
		key := fmt.Sprint("approval ", n.Line)
		if err := approve.Submit(p.client, firstID, letter{Key: key}); !errors.Is(err, holdfast.ErrConflict) {
			p.must(err)
			p.partner.note(record{request: request{Key: key}, event: operated})
		}
	case "cancel", "terminate":
		end := mailbox.Cancel
		if n.Op == "terminate" {
			end = mailbox.Terminate
		}
		if err := end(p.client, firstID); !errors.Is(err, holdfast.ErrConflict) && !errors.Is(err, holdfast.ErrNotFound) {
			p.must(err)
		}
	case "crash":
		p.port.Close()
		p.crash()
		p.open()
		if p.senders != p.site {
			p.senders.crash()
			p.senders.start(p.farApp)
		}
	case "stop":
		p.shutDown()
		p.port.Close()
		p.open()
	}
}

// senderOf names the signals that keep their order. A delay, or a workflow of its own, parts a line from the others.
func senderOf(n *script.Node) string {
	if n.Has("delayed") || n.Word("by") == "workflow" {
		return fmt.Sprint("line ", n.Line)
	}
	return cmp.Or(n.Word("by"), "client")
}

func (p *postman) send(n *script.Node) {
	switch n.Word("by") {
	case "workflow":
		p.must(errorOf(mailer.Call(p.senders.client, "", mailing{n.Line})))
	case "entity":
		p.must(errorOf(mailOut.Call(p.senders.client, "outgoing", mailing{n.Line})))
	default:
		for _, l := range lettersOf(n) {
			p.must(signalOf(n).Submit(p.client, firstID, l, holdfast.IdempotencyKey(l.Key), holdfast.After(n.Time("delayed"))))
		}
	}
}

// settle waits until all delays have passed and the run has ended, and returns its status.
func (p *postman) settle() (status string) {
	for began := time.Now(); time.Since(began) < 12*time.Hour; {
		pass(max(2*glance, time.Since(began)/2))

		// Far signals cross one at a time, so on a slow disk a run may end between any two of them.
		if p.senders != p.site && p.senders.countWaiting() > 0 {
			continue
		}

		s, err := mailbox.Status(p.client, firstID)
		if status = p.outcomeOf(s.Status, err); status != "running" || s.Parked != "" {
			break
		}
	}
	pass(time.Second) // the last reports are on their way
	return status
}

func (s *site) countWaiting() int {
	response := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(response, httptest.NewRequestWithContext(s.client, http.MethodGet, "http://localhost/v1/waiting", nil))
	var page struct{ Total int }
	s.must(json.Unmarshal(response.Body.Bytes(), &page))
	return page.Total
}

func (s *site) deadLetters() (letters []letter) {
	for after := ""; ; {
		response := httptest.NewRecorder()
		livetest.Direct(s.server.Handler()).ServeHTTP(response, httptest.NewRequestWithContext(s.client, http.MethodGet, "http://localhost/v1/dead-letters?limit=1000"+after, nil))
		var page struct {
			Letters []struct{ Input letter } `json:"dead_letters"`
			Next    string
		}
		s.must(json.Unmarshal(response.Body.Bytes(), &page))
		for _, l := range page.Letters {
			letters = append(letters, l.Input)
		}
		if page.Next == "" {
			return letters
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
}
