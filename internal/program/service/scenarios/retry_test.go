//go:build integration

package scenarios

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// countingApp counts the requests to its update "pay", and the events "paid".
func countingApp[In any]() *holdfast.App {
	till := holdfast.NewEntity[int]("till")
	paid := holdfast.NewEvent("paid", func(In) []holdfast.Ref { return []holdfast.Ref{till.Ref("a")} })
	return holdfast.NewApp("tills",
		holdfast.On(till, paid, func(ctx *holdfast.EventContext[int], _ In) error {
			ctx.State++
			return nil
		}),
		holdfast.NewUpdate[In, int](till, "pay").Handle(func(ctx *holdfast.UpdateContext[int], _ In) (int, error) {
			ctx.State++
			return ctx.State, nil
		}))
}

// postWithKey makes a request with one and the same idempotency key.
func (d *deployment) postWithKey(path, body string) (status int, answer string) {
	r := httptest.NewRequestWithContext(d.t.Context(), http.MethodPost, "http://localhost/v1/"+path, strings.NewReader(body))
	r.Header.Set("Idempotency-Key", "k")
	w := httptest.NewRecorder()
	livetest.Direct(d.server.Handler()).ServeHTTP(w, r)
	d.pass(time.Second)
	return w.Code, w.Body.String()
}

func TestARetryWithTheSameBytesSurvivesAChangeOfTheInputType(t *testing.T) {
	for _, path := range []string{"entities/till/a/pay", "entities/till/a/pay/send", "events/paid"} {
		deployed(t, func(d *deployment) {
			d.deploy(countingApp[withCents]())
			status, first := d.postWithKey(path, `{"Cents":500}`)
			d.crash()
			d.deploy(countingApp[withAmount]())
			if got, again := d.postWithKey(path, `{"Cents":500}`); status >= http.StatusMultipleChoices || got != status || again != first {
				d.t.Errorf("%s: got %d %s, want %d %s again", path, got, again, status, first)
			}
			got, answer := d.postWithKey(path, `{"Amount":500}`)
			if got != http.StatusUnprocessableEntity || !strings.Contains(answer, "do not send it with a new key") {
				d.t.Errorf("%s: got %d %s for other bytes, want 422 and a warning against a new key", path, got, answer)
			}
			d.wantShown("till/a", "1")
		})
	}
}
