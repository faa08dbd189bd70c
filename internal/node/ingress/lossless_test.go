package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

func TestOwnerRefusesAFieldThatOnlyTheForwardingNodeHas(t *testing.T) {
	refusal := msg.Invalid("no field Currency").AsRefusal()
	d := description()
	d.Refuse = func(*msg.Request) *msg.Error { return refusal }
	owner := ingress.New(ingress.Config{Description: d, Partitions: partitionCount, Command: never().command})

	for _, c := range []struct {
		lossless, onlyRepeat bool
		want                 *msg.Error
	}{{true, false, refusal}, {false, false, nil}, {true, true, nil}} {
		r := deposit()
		r.Lossless = c.lossless
		r.OnlyRepeat = c.onlyRepeat
		if got := owner.AdmitForwarded(r); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
