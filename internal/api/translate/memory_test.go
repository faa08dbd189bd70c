package translate_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// After an error a partition may still hold the request.
func TestMemoryOfARequestIsFreeOnlyAfterASuccess(t *testing.T) {
	for _, err := range []*msg.Error{nil, msg.Invalid("refused")} {
		p := now(msg.Reply{Err: err})
		_, _ = translate.NewConn(openIngress(p)).Invoke(t.Context(), depositing)
		if held, kept := p.told[0].Request, err != nil; (held.Target == alice) != kept {
			t.Errorf("error %v: got %+v, want it kept: %v", err, held, kept)
		}
	}
}
