package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The carried signal is no entry, so any attempt to read its delivery panics.
func TestTailCallReadsNoCarriedSignalUnlessARequestMayBeAmongThem(t *testing.T) {
	replied, waiting := msg.InvocationID{1}, msg.InvocationID{2}
	for name, open := range map[string][]msg.InvocationID{"no request": nil, "known requests": {replied, waiting}} {
		i := new(instance)
		i.mapField(msg.CarriedField).Put("key", []byte{0xff})
		s := settlement{Record: new(msg.Record), i: i, answered: map[msg.InvocationID]bool{replied: true}}
		o := &msg.Outcome{Begin: []msg.Delivery{{Kind: msg.DeliverySignal}, {Kind: msg.DeliverySignal, By: &msg.Origin{Request: waiting}}}}
		s.end(o, open, true, nil)
		if len(o.Begin) != 2 || len(s.Answers)+len(s.Changes) > 0 {
			t.Errorf("%s: got %d deliveries and the record %+v, want both deliveries and no change", name, len(o.Begin), s.Record)
		}
	}
}
