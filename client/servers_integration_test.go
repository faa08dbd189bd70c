//go:build integration

package client

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestConnectionLeavesANodeThatIsSilent(t *testing.T) {
	fulltest.Drill(t)
	var first, second atomic.Int32
	hung := make(chan struct{})
	silent := node(t, &first, func(http.ResponseWriter, *http.Request) { <-hung })
	defer close(hung)
	conn := HTTP(silent + "," + node(t, &second, answers))
	began := time.Now()
	if _, err := conn.Invoke(t.Context(), Request{Kind: "a", Key: "k", Handler: "h"}); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < silentAfter || second.Load() != 1 {
		t.Errorf("got the answer after %v, with %d requests at the other node", took, second.Load())
	}
}
