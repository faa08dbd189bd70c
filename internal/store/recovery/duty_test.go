package recovery

import (
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/flat"
)

// Goal: a conversion loses no erasure. Method: a log without rows, as a new leader of replicas may have it.

func TestConversionStoresTheErasuresOfTheLog(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 1}}).Open()
	check(err)
	epoch, last, err := h.Log().Acquire(t.Context())
	check(err)
	log := partition.NewCommitter(epoch, last, 1<<20)
	for n := range msg.Index(2) {
		log.Want(log.Append(0, msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordAck, Index: n + 1, Time: 7 + msg.Time(n), Erases: true})), 1)
	}
	check(h.Log().Append(log.Next(0).Frame))
	c := Config{Host: h, Rows: Rows{Open: flat.Open, Epoch: epoch}}
	check(Convert(t.Context(), Conversion{Config: c, Last: 1}))
	r, err := Begin(c)
	check(err)
	if got, err := ReadDuty(r.Store(), 0); got != (Duty{Oldest: 7, Newest: 8}) {
		t.Errorf("got %+v and %v, want both erasures", got, err)
	}
}
