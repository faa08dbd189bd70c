//go:build integration

package books

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// deskFor returns a workflow that sleeps for an hour, and has a request with some input.
func deskFor[In any]() *holdfast.App {
	desk := holdfast.NewWorkflow[void, void]("desk")
	holdfast.NewRequest[In, void](desk, "book")
	return holdfast.NewApp("shop", desk.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Hour) }))
}

func TestRepeatedRequestWithAnEarlierTypeWaitsOnlyIfItAsksTo(t *testing.T) {
	inSite(t, deskFor[int](), func(s *site) {
		const book = "POST /v1/workflows/desk/1/requests/book?wait=0 7"
		s.want("POST /v1/workflows/desk/1?wait=0", "^20")
		s.want(book, "^202", "Idempotency-Key: first")

		s.deploy(deskFor[string]())
		s.want(book, "^202", "Idempotency-Key: first")
		s.want(book, "^400", "Idempotency-Key: second")
	})
}
