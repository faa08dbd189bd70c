package broker_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func readsAsDistinct(p *broker.Past, offset uint64, created msg.Time) bool {
	records := []broker.Record{{Offset: offset, Time: created}}
	p.Note(records, 100)
	return records[0].Distinct
}

func TestSeekAmongTheRecordsOfAnEarlierSourceLeavesThemRepeats(t *testing.T) {
	past := broker.Past{End: 2}
	readsAsDistinct(&past, 0, 10)
	past = past.AfterSeek(1)
	if readsAsDistinct(&past, 0, 10) || readsAsDistinct(&past, 1, 20) {
		t.Errorf("got a new record with %+v, want two repeats", past)
	}
	past = past.AfterSeek(2)
	if !readsAsDistinct(&past, 1, 30) {
		t.Errorf("got a repeat with %+v, want a new record of a restored database", past)
	}
}

func TestRecordFromTheFutureHidesNoNewRecord(t *testing.T) {
	const future = msg.Time(time.Hour)
	for _, first := range []msg.Time{10, future} {
		var past broker.Past
		readsAsDistinct(&past, 0, first)
		readsAsDistinct(&past, 1, future)
		past = past.AfterSeek(2)
		if readsAsDistinct(&past, 0, first) || readsAsDistinct(&past, 1, future) {
			t.Errorf("got a new record with %+v, want two repeats", past)
		}
		past = past.AfterSeek(2)
		if !readsAsDistinct(&past, 1, 30) {
			t.Errorf("got a repeat with %+v, want a new record of a restored database", past)
		}
	}
}
