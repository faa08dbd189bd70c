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

// The simulator ends a client by a panic, while its request may be on the way.
func TestMemoryOfARequestIsNotUsedAgainAfterAPanic(t *testing.T) {
	stopping := &partitions{answer: func(msg.Partition, msg.Command) (msg.Reply, bool) { panic("stopped") }}
	func() {
		defer func() { _ = recover() }()
		_, _ = translate.NewConn(openIngress(stopping)).Invoke(t.Context(), depositing)
	}()
	_, _ = translate.NewConn(openIngress(now(msg.Reply{}))).Invoke(t.Context(), depositing)
	if held := stopping.told[0].Request; held.Target != alice {
		t.Errorf("got %+v, want the request unchanged", held)
	}
}
