//go:build integration

package books

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// Goal: only the code of an application makes requests with its login at another one. Method: each way into a server
// names the kinds of Remote, and the other application counts its requests. The same way works for a kind of the program.

// wellFormed is a request that a remote outbox would deliver.
const wellFormed = `{"sender":"clerk/a","kind":"purse","key":"a","handler":"debit","input":5,"idempotency_key":"k"}`

const closed = "^403 .*only from the code of this application"

// wantNothingSent fails unless the partner has got no request, and none is stored.
func (s *site) wantNothingSent(p *partner) {
	s.Helper()
	time.Sleep(time.Minute)
	s.want("GET /v1/entities/remote.partner", `"entities":\[\]`)
	s.want("GET /v1/workflows?name=remote.partner.parcel", `"total":0`)
	if got := p.received.Load(); got != 0 {
		s.Errorf("the partner has got %d requests", got)
	}
}

func TestClientsCannotReachTheKindsOfRemote(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		for _, request := range []string{
			"POST /v1/entities/remote.partner/a/request " + wellFormed,
			"POST /v1/entities/remote.partner/a/request/send " + wellFormed,
			"POST /v1/entities/remote.partner/a/answered/send 1",
			"POST /v1/entities/remote.partner/a/watch {}",
			"POST /v1/entities/remote.partner/a/misspelt 1",
			"DELETE /v1/entities/remote.partner/a",
			"POST /v1/workflows/remote.partner.parcel 0",
			"POST /v1/workflows/remote.partner.parcel/a?wait=0 0",
			"POST /v1/workflows/remote.partner.parcel/a/signals/request " + wellFormed,
			"POST /v1/workflows/remote.partner.parcel/a/requests/request " + wellFormed,
			"POST /v1/workflows/remote.partner.parcel/a/queries/request",
			`PUT /v1/schedules/remote.partner.parcel/a {"after":"1s","input":0}`,
		} {
			s.want(request, closed)
		}

		// The application does not pose as the other one, and offers none of these kinds.
		s.want("POST /v1/entities/purse/a/debit 5", `^404 .*kinds: clerk, service-object"`)
		s.want("POST /v1/workflows/parcel/a 0", `^404 .*workflows: invocation, purchase"`)
		if strings.Contains(s.want("GET /openapi.json", "/clerk/.*"), "remote.partner") {
			t.Error("OpenAPI has a kind of Remote")
		}
		for _, k := range get[answer.Kinds](s, "/v1/kinds").Kinds {
			if k.Name == "remote.partner" || (k.Name == "remote.partner.parcel" && (len(k.Handlers) > 0 || k.Application != "partner")) {
				t.Errorf("got the kind %+v", k)
			}
		}

		// The connection within the process is also that of activities.
		for _, operation := range []client.Operation{client.Call, client.Submit, client.Delete} {
			r := client.Request{Operation: operation, Kind: "remote.partner", Key: "a"}
			if operation != client.Delete {
				r.Handler, r.Body = "request", []byte(wellFormed)
			}
			if _, err := s.server.Client().Conn().Invoke(s.Context(), r); err == nil || !strings.Contains(err.Error(), "only from the code") {
				t.Errorf("%q: got %v", operation, err)
			}
		}
		s.wantNothingSent(p)
	})
}

func TestStoredRequestsKeepTheirInputs(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		const isCopy = "^403.*restart its parent with --restart-children"
		s.purchase("child", "refused")
		s.want("POST /v1/workflows/remote.partner.parcel/child/restart 9", isCopy)
		s.want("POST /v1/workflows/remote.partner.parcel/child/restart", isCopy)
		s.want("POST /v1/bulk/workflows/restart?name=remote.partner.parcel&until=0s", `"done":0`)
		s.want("POST /v1/workflows/remote.partner.parcel/child/restart?dry_run=true", isCopy)
		s.want("POST /v1/workflows/remote.partner.parcel/child/restart?dry_run=true 9", closed)
		s.want("GET /v1/workflows/remote.partner.parcel/child/steps", `"input":0,`)

		// A redelivery takes no input, so the letter is refused again.
		redeliver := "POST /v1/dead-letters/" + s.want("GET /v1/dead-letters", `"id":"(\w+)"`) + "/redeliver"
		s.want(redeliver+" "+wellFormed, "^(20|400)")
		time.Sleep(time.Minute)
		s.want("GET /v1/dead-letters?kind=remote.partner", `"input":-5,.*"total":1`)
		if _, _, err := purses.Inspect(p.client(s), "a"); err == nil {
			t.Error("the partner has got the new input")
		}
	})
}

func TestTriggersCannotReachTheKindsOfRemote(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		for _, from := range []string{"main/items", "hook/shop"} {
			const source = `PUT /v1/sources/%s {"from":%q,"to":%q,"key":"data.Key"}`
			for _, to := range []string{"entity/remote.partner/request", "workflow/remote.partner.parcel", "signal/remote.partner.parcel/request", "entity/purse/debit"} {
				s.want(fmt.Sprintf(source, "closed", from, to), "^400 .*the code has no")
			}
			s.want(fmt.Sprintf(source, from[:4], from, "entity/clerk/bill"), "^20")
		}

		const subscription = `PUT /v1/topics/items/subscriptions/all {"kind":%q,"handler":%q}`
		s.want(fmt.Sprintf(subscription, "remote.partner", "request"), "^40[04]")
		s.want(fmt.Sprintf(subscription, "purse", "debit"), "^40[04]")
		s.want("POST /v1/topics/items "+wellFormed, "^20", "Content-Type: application/json", "ce-specversion: 1.0", "ce-source: /", "ce-type: item", "ce-id: 1", "ce-subject: a")
		s.wantNothingSent(p)
		s.want(fmt.Sprintf(subscription, "clerk", "bill"), "^20")
	})
}

func TestNamesInAnInputCannotReachTheKindsOfRemote(t *testing.T) {
	type names = holdfast.Address[int]
	tell := holdfast.NewUpdate[names, int](holdfast.NewEntity[int]("teller"), "tell")
	telling, locking := holdfast.NewWorkflow[names, int]("telling"), holdfast.NewWorkflow[names, int]("locking")
	refs := func(to names) []holdfast.Ref { return []holdfast.Ref{{Kind: to.Kind, Key: to.Key}} }
	touched := holdfast.NewEvent("touched", refs)
	raising := holdfast.NewWorkflow[names, int]("raising")
	parts := holdfast.Parts{
		tell.Handle(func(ctx *holdfast.UpdateContext[int], to names) (int, error) {
			to.Send(ctx, 5)
			return 0, nil
		}),
		telling.Handle(func(ctx *holdfast.WorkflowContext, to names) (int, error) {
			to.Send(ctx, 5)
			return 0, nil
		}),
		locking.Handle(func(*holdfast.WorkflowContext, names) (int, error) { return 0, nil }).Locks(refs),
		raising.Handle(func(ctx *holdfast.WorkflowContext, to names) (int, error) { return 0, touched.Raise(ctx, to) }),
		holdfast.On(clerks, touched, func(*holdfast.EventContext[int], names) error { return nil }),
	}

	withPartner(t, func(s *site, p *partner) {
		for n, to := range [][2]string{{"remote.partner", "request"}, {"remote.partner.parcel", "run"}, {"purse", "debit"}, {"parcel", "run"}} {
			input := fmt.Sprintf(`{"Kind":%q,"Key":"a","Handler":%q}`, to[0], to[1])
			s.want("POST /v1/entities/teller/a/tell "+input, "^[45].*remote.md")
			s.want("POST /v1/events/touched "+input, "^40[34]")
			for _, workflow := range []string{"telling", "locking", "raising"} {
				run := fmt.Sprintf("/v1/workflows/%s/%d", workflow, n)
				s.want("POST "+run+"?wait=0 "+input, "^20")
				time.Sleep(time.Minute)
				s.want("GET "+run, `"parked":.*remote.md`)
			}
		}
		s.wantNothingSent(p)
		s.want("POST /v1/events/touched "+`{"Kind":"clerk","Key":"a"}`, "^20")
	}, parts)
}

// sendingService is a deployment whose handlers send a message to the key a of a kind.
type sendingService struct{ target atomic.Pointer[[3]string] }

func (d *sendingService) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Method == http.MethodGet {
		fmt.Fprintf(w, manifest, fmt.Sprintf(handlerOptions, "take"))
		return w.Result(), nil
	}

	var m frames.Message
	to := d.target.Load()
	send := frames.Frame{Type: frames.TypeSend, Body: m.Text(1, to[0]).Text(2, to[1]).Text(3, to[2]).Text(6, "a").Number(10, 1)}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	_, _ = w.Write(frames.Append(nil, send, frames.Frame{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, "null"))}, frames.Frame{Type: frames.TypeEnd}))
	return w.Result(), nil
}

func TestServicesCannotReachTheKindsOfRemote(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		service := new(sendingService)
		s.config.Services.Transport = service
		s.deploy(s.config.App)
		invoke := func(to [3]string) {
			service.target.Store(&to)
			s.want("PUT /v1/schedules/service%2FPlain%2Ftake/"+to[0]+` {"after":"1s","input":0}`, "^20")
			time.Sleep(time.Minute)
		}

		for _, to := range [][3]string{{"remote.partner", "request", wellFormed}, {"remote.partner.parcel", "run", "0"}, {"purse", "debit", "5"}} {
			invoke(to)
			s.want("GET /v1/workflows?name=invocation&limit=1", `"message":"[^}]*`+to[0])
		}
		s.wantNothingSent(p)

		invoke([3]string{"clerk", "bill", "5"})
		if cents, _, err := purses.Inspect(p.client(s), "a"); cents != 5 {
			t.Errorf("got %d and %v, want the message of the clerk", cents, err)
		}
	})
}
