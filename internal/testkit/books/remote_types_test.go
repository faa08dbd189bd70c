//go:build integration

package books

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: no code gets a wrong value, or an error after an effect, because two applications have different types. Method:
// a shop and a vendor in virtual time, which deploy apart.

type (
	flow = *holdfast.WorkflowContext

	inCents   struct{ Cents int }
	inAmounts struct{ Amount int }
	inText    struct{ Cents string }
	withUnit  struct {
		Cents    int
		Currency string
	}
)

// team is one of the two applications.
type team struct {
	site
	port livetest.Port
}

func newTeam(t *testing.T) *team {
	m := &team{site: site{T: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})}}
	m.config = server.Config{Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, VerboseErrors: new(true), Logger: slog.New(slog.DiscardHandler)}
	m.stop = func() {}
	return m
}

// release deploys an app, and lets each request that waits be retried.
func (m *team) release(app *holdfast.App) {
	m.port.Close()
	m.deploy(app)
	m.port.Open(m.server.Handler())
	time.Sleep(time.Minute)
}

func (m *team) serving(kinds ...holdfast.RemoteKind) holdfast.Part {
	return holdfast.Remote("vendor", holdfast.Dial("localhost", client.WithHTTPClient(m.port.Client())), kinds...)
}

// order starts a run whose id and input are a word.
func (m *team) order(way string) {
	m.want(fmt.Sprintf("POST /v1/workflows/order/%s?wait=0 %q", way, way), "^20")
	time.Sleep(time.Minute)
}

func withTeams(t *testing.T, test func(shop, vendor *team)) {
	synctest.Test(t, func(t *testing.T) {
		shop, vendor := newTeam(t), newTeam(t)
		defer func() {
			shop.stop()
			vendor.stop()
			time.Sleep(time.Hour) // for the timers of closed connections
		}()
		test(shop, vendor)
	})
}

// quoting returns a vendor whose update, read and workflow have one result.
func quoting[Out any](result Out, opts ...holdfast.HandleOption) *holdfast.App {
	tariffs := holdfast.NewEntity[int]("tariff")
	return holdfast.NewApp("vendor",
		holdfast.NewUpdate[void, Out](tariffs, "book").Handle(func(ctx *holdfast.UpdateContext[int], _ void) (Out, error) {
			ctx.State++
			return result, nil
		}),
		holdfast.NewRead[void, Out](tariffs, "quote").Handle(func(*holdfast.ReadContext[int], void) (Out, error) { return result, nil }),
		holdfast.NewWorkflow[void, Out]("shipment", opts...).Handle(func(flow, void) (Out, error) { return result, nil }))
}

// reader describes the shop that reads such a result.
type reader struct{ order, shipment []holdfast.HandleOption }

var waysToRead = []string{"update", "read", "child", "future"}

// reading returns a shop whose order prints the result, or else its error.
func reading[Out any](vendor *team, r reader) *holdfast.App {
	tariffs := holdfast.NewEntity[int]("tariff")
	book := holdfast.NewUpdate[void, Out](tariffs, "book")
	quote := holdfast.NewRead[void, Out](tariffs, "quote")
	shipment := holdfast.NewWorkflow[void, Out]("shipment", r.shipment...)

	return holdfast.NewApp("shop", vendor.serving(tariffs, shipment),
		holdfast.NewWorkflow[string, string]("order", r.order...).Handle(func(ctx flow, way string) (string, error) {
			var got Out
			var err error
			switch way {
			case "update":
				got, err = book.Call(ctx, way, void{})
			case "read":
				got, err = quote.Call(ctx, way, void{})
			case "child":
				got, err = shipment.Call(ctx, way, void{})
			case "future":
				got, err = shipment.Start(ctx, way, void{}).Await(ctx)
			case "twice":
				booked := book.Start(ctx, way, void{})
				_, _ = booked.Await(ctx)
				_ = ctx.Sleep(time.Hour)
				got, err = booked.Await(ctx)
			case "slow":
				got, err = shipment.Call(ctx, way, void{})
				_ = ctx.Sleep(time.Hour)
			}
			outcome := fmt.Sprint(got)
			if err != nil {
				outcome = "refunded: " + err.Error()
			}
			return outcome, nil
		}))
}

func TestUnreadableResultParksItsRunUntilCodeReadsIt(t *testing.T) {
	t.Run("another type", func(t *testing.T) { checkParkedResult(t, inText{"500"}, "cannot unmarshal string") })
	t.Run("a renamed field", func(t *testing.T) {
		checkParkedResult(t, inAmounts{500}, `lacks the field Cents .*Drops\(\\"Amount\\"\)`)
	})
}

func checkParkedResult[Out any](t *testing.T, result Out, reason string) {
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(result))
		shop.release(reading[inCents](vendor, reader{}))
		for _, way := range waysToRead {
			shop.order(way)
			shop.want("GET /v1/workflows/order/"+way, `"status":"running".*cannot read the result of \S+ from application vendor.*`+reason)
		}

		// The shop has kept the results, so it needs no vendor.
		vendor.port.Close()
		shop.crash()
		shop.release(reading[Out](vendor, reader{}))
		for _, way := range waysToRead {
			shop.want("GET /v1/workflows/order/"+way, `"result":"\{500\}"`)
		}
		vendor.want("GET /v1/entities/tariff/update", `"state":1\b`)
	})
}

// ownReading decodes itself.
type ownReading struct{ Cents int }

func (o *ownReading) UnmarshalJSON(text []byte) error {
	var sent inAmounts
	err := json.Unmarshal(text, &sent)
	o.Cents = sent.Amount
	return err
}

func TestResultWithoutARenamedFieldIsRead(t *testing.T) {
	type omitting struct {
		Cents int `json:",omitempty"`
	}
	dropping := reader{order: []holdfast.HandleOption{holdfast.Drops("Amount")}}

	checkReadResult[inCents](t, withUnit{500, "JPY"}, reader{}, "{500}")
	checkReadResult[withUnit](t, inCents{500}, reader{}, "{500 }")
	checkReadResult[inCents](t, inAmounts{0}, reader{}, "{0}")
	checkReadResult[inCents](t, inAmounts{500}, dropping, "{0}")
	checkReadResult[omitting](t, inAmounts{500}, reader{}, "{0}")
	checkReadResult[struct{ Cents *int }](t, inAmounts{500}, reader{}, "{.{1,6}nil.{1,6}}")
	checkReadResult[ownReading](t, inAmounts{500}, reader{}, "{500}")
	checkReadResult[void](t, inAmounts{500}, reader{}, "{}")
}

func checkReadResult[Out, Sent any](t *testing.T, result Sent, r reader, want string) {
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(result))
		shop.release(reading[Out](vendor, r))
		shop.order("update")
		shop.want("GET /v1/workflows/order/update", `"result":"\`+want+`"`)
	})
}

func TestAddedFieldParksNoRunThatHasReadAPartOfAResult(t *testing.T) {
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(withUnit{500, "JPY"}))
		shop.release(reading[inCents](vendor, reader{}))
		shop.order("slow")
		shop.order("twice")

		shop.release(reading[struct{ Cents, Fee int }](vendor, reader{}))
		time.Sleep(time.Hour)
		shop.want("GET /v1/workflows/order/slow", `"result":"\{500 0\}"`)
		shop.want("GET /v1/workflows/order/twice", `"result":"\{500 0\}"`)
	})
}

func TestRunReplaysTheErrorThatItHasGotUnderEarlierRules(t *testing.T) {
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(inText{"500"}))
		shop.config.DataDir = goldentest.Format7(shop.T, "unreadable-result") // The order "slow" has got that quote.
		time.Sleep(2 * time.Minute)

		shop.release(reading[inCents](vendor, reader{}))
		shop.order("child")
		time.Sleep(time.Hour)
		shop.want("GET /v1/workflows/order/slow", `"result":"refunded: decode the reply of shipment`)
		shop.want("GET /v1/workflows/order/child", `"status":"running".*cannot read the result`)
	})
}

// lenientCodec reads an empty body as zero, as protobuf does.
type lenientCodec struct{}

func (lenientCodec) ContentType() string           { return "application/x-lenient" }
func (lenientCodec) Marshal(v any) ([]byte, error) { return json.Marshal(v) }

func (lenientCodec) Unmarshal(body []byte, v any) error {
	if len(body) == 0 {
		return nil
	}
	return json.Unmarshal(body, v)
}

func TestRemoteChildIsParkedAtAResultInAnotherEncoding(t *testing.T) {
	coded := []holdfast.HandleOption{holdfast.WithCodec(lenientCodec{})}
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(inCents{500}))
		shop.release(reading[inCents](vendor, reader{shipment: coded}))
		shop.order("child")
		shop.want("GET /v1/workflows/order/child", `"status":"running".*remote.vendor.shipment/child.*parked`)

		shop.crash()
		shop.release(reading[inCents](vendor, reader{}))
		shop.want("GET /v1/workflows/order/child", `"result":"\{500\}"`)
	})
	withTeams(t, func(shop, vendor *team) {
		vendor.release(quoting(inCents{500}, coded...))
		shop.release(reading[inCents](vendor, reader{shipment: coded}))
		shop.order("child")
		shop.want("GET /v1/workflows/order/child", `"result":"\{500\}"`)
	})
}

// charging returns a vendor that notes each input in the till of its key.
func charging[In any](opts ...holdfast.HandleOption) *holdfast.App {
	tills := holdfast.NewEntity[string]("till")
	charge := holdfast.NewUpdate[In, void](tills, "charge", opts...)
	invoice := holdfast.NewWorkflow[In, void]("invoice", opts...)
	account := holdfast.NewWorkflow[void, void]("account")
	entry := holdfast.NewSignal[In](account, "entry", append(opts, holdfast.StartsRun())...)

	return holdfast.NewApp("vendor",
		charge.Handle(func(ctx *holdfast.UpdateContext[string], in In) (void, error) {
			ctx.State += fmt.Sprint(in)
			return void{}, nil
		}),
		invoice.Handle(func(ctx flow, in In) (void, error) { return charge.Call(ctx, ctx.ID(), in) }),
		account.Handle(func(ctx flow, _ void) (void, error) {
			in, err := entry.Receive(ctx).Await(ctx)
			if err != nil {
				return void{}, err
			}
			return charge.Call(ctx, ctx.ID(), in)
		}))
}

var waysToPay = []string{"call", "send", "child", "signal"}

// paying returns a shop whose order passes an input to such a vendor.
func paying[In any](vendor *team, in In) *holdfast.App {
	tills := holdfast.NewEntity[string]("till")
	charge := holdfast.NewUpdate[In, void](tills, "charge")
	invoice := holdfast.NewWorkflow[In, void]("invoice")
	account := holdfast.NewWorkflow[void, void]("account")
	entry := holdfast.NewSignal[In](account, "entry", holdfast.StartsRun())

	return holdfast.NewApp("shop", vendor.serving(tills, invoice, account),
		holdfast.NewWorkflow[string, void]("order").Handle(func(ctx flow, way string) (void, error) {
			switch way {
			case "call":
				return charge.Call(ctx, way, in)
			case "child":
				return invoice.Call(ctx, way, in)
			case "send":
				charge.Send(ctx, way, in)
			case "signal":
				entry.Send(ctx, way, in)
			}
			return void{}, nil
		}))
}

func TestRequestWaitsWhileItsReceiverWouldDropAField(t *testing.T) {
	for want, cure := range map[string]*holdfast.App{
		"{5000 JPY}": charging[withUnit](),
		"{5000}":     charging[inCents](holdfast.Drops("Currency")),
	} {
		withTeams(t, func(shop, vendor *team) {
			vendor.release(charging[inCents]())
			shop.release(paying(vendor, withUnit{5000, "JPY"}))
			for _, way := range waysToPay {
				shop.order(way)
				vendor.want("GET /v1/entities/till/"+way, "^404")
			}
			shop.want("GET /v1/workflows/order/call", `"status":"running".*has no field \\"Currency\\".*Drops`)
			shop.want("GET /v1/overview", `Currency`)

			shop.crash()
			vendor.release(cure)
			for _, way := range waysToPay {
				vendor.want("GET /v1/entities/till/"+way, `"state":"\`+want+`"`)
				shop.want("GET /v1/workflows/order/"+way, `"status":"completed"`)
			}
		})
	}
}

func TestUnknownFieldThatIsZeroHoldsNoRequest(t *testing.T) {
	type grown struct {
		withUnit
		Due   time.Time
		Payer struct{ Name string }
		Tags  []string
	}
	withTeams(t, func(shop, vendor *team) {
		vendor.release(charging[inCents]())
		shop.release(paying(vendor, grown{withUnit: withUnit{Cents: 5000}}))
		shop.order("call")
		vendor.want("GET /v1/entities/till/call", `"state":"\{5000\}"`)
	})
}

func TestOnlyARequestThatAsksIsRefusedForAnUnknownField(t *testing.T) {
	const charge = `POST /v1/entities/till/ann/charge%s {"Cents":5000,"Currency":"JPY"}`
	withTeams(t, func(_, vendor *team) {
		vendor.release(charging[inCents]())
		vendor.want(fmt.Sprintf(charge, ""), "^20")
		vendor.want(fmt.Sprintf(charge, "?remote=true"), "^20")
		vendor.want(fmt.Sprintf(charge, "?remote=true"), "^400 .*Currency", "Holdfast-Lossless: true")
	})
}

// answerLoser serves each request, and loses its response.
type answerLoser struct{ http.Handler }

func (l answerLoser) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.URL.Path, "/await/") {
		l.Handler.ServeHTTP(httptest.NewRecorder(), r)
	}
	w.WriteHeader(http.StatusBadGateway)
}

func TestRepeatGetsItsAnswerAfterItsReceiverHasLostTheField(t *testing.T) {
	withTeams(t, func(shop, vendor *team) {
		vendor.release(charging[withUnit]())
		vendor.port.Open(answerLoser{vendor.server.Handler()})
		shop.release(paying(vendor, withUnit{5000, "JPY"}))
		for _, way := range waysToPay {
			shop.order(way)
		}

		vendor.release(charging[inCents]())
		for _, way := range waysToPay {
			vendor.want("GET /v1/entities/till/"+way, `"state":"\{5000 JPY\}"`)
			shop.want("GET /v1/workflows/order/"+way, `"status":"completed"`)
		}
		if troubles := shop.troubles(); len(troubles) > 0 {
			t.Errorf("got the troubles %+v, want none", troubles)
		}
	})
}
