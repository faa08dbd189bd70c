//go:build integration

package cli

import (
	"net/http/httptest"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

func TestDemandIsPrintedAsATableOrJSON(t *testing.T) {
	a := demand.Answer{IdleMS: 61_500, State: "s", Demand: []demand.Entry{
		{Key: demand.Key{Of: demand.OfCloudstate, Name: "cart"}, Unknown: true},
		{Key: demand.Key{Of: demand.OfPool, Name: "mail"}, Count: 2},
	}}
	server := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{}), Demand: func() (demand.Answer, *msg.Error) { return a, nil }}))
	defer server.Close()
	const table = "DEMAND           COUNT  IDLE\ncloudstate/cart  0      unknown\npool/mail        2      no\nall others       0      "
	expect := func(want string, flags ...string) {
		t.Helper()
		if got := runAt(t, server.URL, "", append([]string{"demand"}, flags...)...); got != (outcome{0, want, ""}) {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
	expect(table + "1m1s\n")
	expect(`{"demand":[{"of":"cloudstate","name":"cart","count":0,"idle_ms":0,"unknown":true},{"of":"pool","name":"mail","count":2,"idle_ms":0}],`+
		`"idle_ms":61500,"state":"s"}`+"\n", "--json")
	a.Unknown = "no database"
	expect(table + "unknown\n\nthe counts may be too low: no database\n")
}
