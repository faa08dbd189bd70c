package kafka

// The tests of this file change a topic of kfake, or end a context, between two steps of the driver.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestBoundsPassNoRecordThatArrivesMeanwhile(t *testing.T) {
	x, cluster := faked(t)
	since, producer, asked := time.Now().Add(-time.Hour), x.plain(), 0
	x.bounds()
	waiting, produced := make(chan struct{}), make(chan struct{})
	cluster.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		if asked++; asked == 2 {
			close(waiting)
			cluster.SleepControl(func() { <-produced })
		}
		return nil, nil, false
	})
	go func() {
		defer close(produced)
		<-waiting
		x.produce(producer, "a")
	}()
	x.equal("First", must(x.conn.Bounds(x.ctx, x.topic, since)).First, []uint64{0})
}

func TestReaderPassesTheGapsOfACompactedTopic(t *testing.T) {
	x, cluster := faked(t)
	x.topic += "compacted"
	x.ok(cluster.CreateTopic(x.topic, 1, map[string]string{"cleanup.policy": "compact"}))
	for _, keys := range []string{"ab", "cdc", "a", "ad", "e"} {
		var batch []broker.Record
		for _, key := range []byte(keys) {
			batch = append(batch, broker.Record{Key: []byte{key}, Value: []byte{key}})
		}
		x.append(batch...)
	}
	cluster.Compact()
	for from, want := range map[uint64]string{0: "b c a d e", 2: "c a d e", 5: "a d e"} {
		x.equal(fmt.Sprint("values from ", from), x.readTo(x.open(from), 9), want)
	}
}

// The broker gets the commit after the caller has given up: before the next writer has fenced, or after.
func TestCancelledCommitLeavesRecordsAndMarkOrNeither(t *testing.T) {
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprint("late=", late), func(t *testing.T) {
			x, cluster := faked(t)
			w, _ := x.writer(true)
			ctx, cancel := context.WithCancel(x.ctx)
			held, release := context.WithCancel(x.ctx)
			defer release()
			cluster.ControlKey(kmsg.EndTxn.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
				cluster.DropControl()
				cancel()
				cluster.SleepControl(func() { <-held.Done() })
				return nil, nil, false
			})
			x.fails(w.Write(ctx, records("a"), broker.Mark{Next: 1}), context.Canceled, "")
			if !late {
				release()
			}
			w.Close()
			w, mark := x.writer(true)
			release()
			x.ok(w.Write(x.ctx, records("a b")[mark.Next:], broker.Mark{Next: 2}))
			x.equal("values", x.readTo(x.open(), x.bounds().End[0]), "a b")
		})
	}
}
