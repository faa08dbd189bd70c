//go:build integration

package endings

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: an error that no handler has given fails no order. Method: a proxy passes on each request, and replaces
// the answer to the first attempt by an error page.

var (
	depot       = holdfast.NewEntity[int]("depot")
	sendParcel  = holdfast.NewUpdate[void, int](depot, "dispatch")
	shipByProxy = holdfast.NewActivity[void, int]("ship-by-proxy")
	parcelOrder = holdfast.NewWorkflow[void, int]("parcel-order")
)

type lossyProxy struct {
	behind client.Conn
	loses  bool
}

func (p lossyProxy) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	reply, err := p.behind.Invoke(ctx, r)
	if err != nil || !p.loses {
		return reply, err
	}
	return client.Reply{}, &client.Error{Code: holdfast.ErrFailed.Code, Message: "500 Internal Server Error", InTransit: true, Unknown: true}
}

// shippingByProxy returns an order whose result is the number of parcels that have left.
func shippingByProxy(connOf func() client.Conn) holdfast.Part {
	return holdfast.Parts{
		sendParcel.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}),
		shipByProxy.Handle(func(ctx context.Context, _ void) (int, error) {
			proxy := lossyProxy{connOf(), holdfast.AttemptFrom(ctx).Number == 1}
			return sendParcel.Call(holdfast.NewClient(proxy).With(ctx), "1", void{})
		}, holdfast.Retry{First: time.Minute}),
		parcelOrder.Handle(func(ctx flow, _ void) (int, error) { return shipByProxy.Call(ctx, void{}) }),
	}
}

func TestErrorPageOfAProxyIsRetriedThroughACrash(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(shippingByProxy(func() client.Conn { return s.server.Client().Conn() }))
		s.must(errorOf(parcelOrder.Submit(s.c, "1", void{})))
		time.Sleep(time.Second)

		s.crash()

		if got, err := parcelOrder.Result(s.c, "1"); got != 1 {
			s.Errorf("got %d parcels and %v, want one", got, err)
		}
	})
}

// farDepot stands for a server outside of the simulator, which has sent one parcel.
type farDepot struct{}

func (farDepot) Invoke(context.Context, client.Request) (client.Reply, error) {
	return client.Reply{ContentType: "application/json", Body: []byte("1")}, nil
}

func TestSimulatorRetriesTheErrorPageOfAProxy(t *testing.T) {
	app := holdfast.NewApp("shop", shippingByProxy(func() client.Conn { return farDepot{} }))

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := parcelOrder.Call(c, "1", void{}); got != 1 {
			w.Fatalf("got %d parcels and %v, want one", got, err)
		}
	})
}
