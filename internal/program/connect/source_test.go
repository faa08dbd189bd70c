package connect_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

type rule = connect.SourceRule

func TestSourceStartsAtTheOldestOrNewestAndAtTheOldestOfANewPartition(t *testing.T) {
	for start, want := range map[string][]int{"": {1, 2, 3}, connect.Newest: {2, 3}} {
		play(t, connect.Limits{}, func(m *mill, _ context.Context) {
			m.sell("a", 0, 2)
			m.broker.Trim("in", 0, 1)
			m.set(rule{Start: start})
			m.sell("a", 2, 3) // before the first read
			m.caughtUp()
			late := saleOf("a", sale{N: 3})
			late.Partition = 1
			m.broker.Append("in", late)
			m.caughtUp()
			m.set(rule{Start: start, Tombstones: "skip"}) // keeps the position
			m.caughtUp()
			m.wantSales("a", want...)
		})
	}
}

func TestIdleSourceWritesNothing(t *testing.T) {
	records := func(idle time.Duration) int {
		m := new(mill)
		m.broker.Append("in", saleOf("a", sale{}))
		return m.run(func() { m.set(rule{}); m.caughtUp(); m.client.Sleep(idle) }).Records
	}
	if brief, long := records(time.Minute), records(10*time.Minute); brief != long || brief == 0 {
		t.Errorf("got %d records after a minute and %d after ten, want the same", brief, long)
	}
}

func TestLostPositionStopsTheSourceUntilASeek(t *testing.T) {
	for name, c := range map[string]struct {
		lose func(m *mill)
		seek string
		want []int
	}{
		"deleted offsets": {func(m *mill) { m.sell("a", 1, 4); m.broker.Trim("in", 0, 3) }, connect.Nearest, []int{0, 3}},
		"a topic that was created again": {func(m *mill) {
			_, _ = m.broker.DeleteTopic(t.Context(), "in")
			m.sell("a", 5, 7)
		}, connect.Oldest, []int{0, 5, 6}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
				m.sell("a", 0, 1)
				m.set(rule{})
				m.caughtUp()
				c.lose(m)
				m.awaitProblem("holdfast source seek s")
				m.set(rule{Tombstones: "skip"})
				m.must(m.operator.ResumeSource(ctx, "s"))
				m.client.Sleep(time.Minute)
				m.awaitProblem("the position is lost")
				m.wantSales("a", 0)
				m.must(m.operator.SeekSource(ctx, "s", connect.Seek{To: c.seek}))
				m.check(m.caughtUp().Problem == "", "the problem stays")
				m.wantSales("a", c.want...)
			})
		})
	}
}

func TestBrokerThatIsAwayForTenMinutesIsAProblemUntilItReturns(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		m.set(rule{})
		m.away = true
		m.sell("a", 0, 1)
		m.client.Sleep(10 * time.Minute)
		m.check(m.awaitProblem("read main/in: refused").Lag == nil, "got a lag without the broker")
		m.refused(m.operator.SetSource(ctx, "other", rule{From: "main/in", To: "topic/out"}), "broker main: refused")
		m.away = false
		m.check(m.caughtUp().Problem == "", "the problem stays")
		m.wantSales("a", 0)
	})
}

func TestBadRecordIsADeadLetterWithItsBytes(t *testing.T) {
	good := saleOf("a", sale{N: 1})
	headers := func(name, value string) []msg.Header { return []msg.Header{{Name: name, Value: value}} }
	var many []msg.Header
	for n := range 3000 {
		many = append(many, headers(fmt.Sprint("ce_", n), "1")...)
	}
	for name, c := range map[string]struct {
		rule   rule
		record broker.Record
		reason string
	}{
		"binary key":           {rule{}, broker.Record{Key: []byte{0xff}, Value: good.Value}, "--key hex"},
		"no key":               {rule{}, broker.Record{Value: good.Value}, "has no key"},
		"no field for the key": {rule{Key: "data.key"}, good, "no field key"},
		"key of another type":  {rule{Key: "data.fails"}, saleOf("a", sale{Fails: true}), "want a string or a number"},
		"bytes":                {rule{}, broker.Record{Key: good.Key, Value: []byte{0, 0xff}, Headers: headers("x", "\xff")}, "invalid_argument"},
		"Avro in a frame":      {rule{}, broker.Record{Key: good.Key, Value: []byte{0, 0, 0, 0, 7, 2}}, "schema registry (schema 7)"},
		"text":                 {rule{}, broker.Record{Key: good.Key, Value: []byte("one")}, "the value is no JSON"},
		"input of a run":       {rule{To: "workflow/ship"}, broker.Record{Value: []byte(`{"n":"one"}`)}, "n"},
		"error of the handler": {rule{}, saleOf("a", sale{Fails: true}), "no such article"},
		"tombstone":            {rule{}, broker.Record{Key: good.Key, Null: true}, "the value is null"},
		"over the limit":       {rule{}, broker.Record{Key: good.Key, Value: bytes.Repeat([]byte("1"), 2<<20)}, "want at most 1048576"},
		"many attributes":      {rule{}, broker.Record{Key: good.Key, Headers: many}, "too many attributes"},
		"broken JSON":          {rule{To: "topic/out"}, broker.Record{Value: []byte("{"), Headers: headers("Content-Type", "application/json")}, "not valid JSON"},
		"broken event":         {rule{To: "topic/out"}, broker.Record{Value: []byte("{}"), Headers: headers("content-type", topic.TypeStructured)}, "has no specversion"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, connect.Limits{}, func(m *mill, _ context.Context) {
				m.broker.Append("in", c.record)
				m.set(c.rule)
				m.check(m.caughtUp().DeadLetters == 1, "got no dead letter")
				l := m.letters()[0]
				m.check(strings.Contains(l.Reason, c.reason), "got the reason %q, want %q", l.Reason, c.reason)
				m.check(bytes.Equal(l.Value, c.record.Value) && bytes.Equal(l.Key, c.record.Key) && l.Null == c.record.Null &&
					len(l.Headers) == len(c.record.Headers), "got %.200v, want the record", l)
			})
		})
	}
}

func TestRecordThatNoLetterHoldsStopsTheSource(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		m.sell("a", 0, 1)
		m.broker.Append("in", broker.Record{Value: make([]byte, 5<<20)})
		m.sell("a", 2, 3)
		m.set(rule{})
		m.awaitProblem("offset 1 of partition 0 has")
		m.must(m.operator.SeekSource(ctx, "s", connect.Seek{To: "2"}))
		m.caughtUp()
		m.wantSales("a", 0, 2)
	})
}

func TestSeekPastOneLargeRecordSkipsNoneOfAnotherPartition(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		_, _ = m.broker.CreateTopic(ctx, "wide", 3, 1) // never fails
		for p := range uint32(3) {
			if p < 2 {
				m.broker.Append("wide", broker.Record{Partition: p, Value: make([]byte, 5<<20)})
			}
			good := saleOf("a", sale{N: int(p)})
			good.Partition = p
			m.broker.Append("wide", good)
		}
		m.set(rule{From: "main/wide"})
		for p := range uint32(2) {
			m.await("one more sale", func(s connect.Source) bool { return s.Taken == uint64(p)+1 })
			m.awaitProblem(fmt.Sprintf("seek s --partition %d --to 1", p))
			m.must(m.operator.SeekSource(ctx, "s", connect.Seek{To: "1", Partition: &p}))
		}
		m.check(m.caughtUp().Problem == "", "got a problem after the seeks")
		m.wantSales("a", 2, 0, 1)
	})
}

func TestSourceWaitsAtItsDeadLettersAndRedeliversThemOnce(t *testing.T) {
	play(t, connect.Limits{Batch: 2, Open: 4, Letters: 3}, func(m *mill, ctx context.Context) {
		for n := range 20 {
			m.broker.Append("in", saleOf("a", sale{N: n, Fails: true}))
		}
		m.set(rule{})
		m.client.Sleep(time.Minute)
		s := m.awaitProblem("redeliver or discard them")
		m.check(s.DeadLetters <= 3+4 && s.DeadLetters == int(s.Partitions[0].Next), "got %+v, want a letter for each of a few records", s)
		m.refused(m.operator.DeleteSource(ctx, "s", false), "delete it with force")
		m.must(m.operator.PauseSource(ctx, "s"))
		_, err := m.operator.Discard(ctx, "s", 1)
		m.must(err)
		_, err = m.operator.Redeliver(ctx, "s", 1)
		m.refused(err, "has no dead letter 1")
		for m.mended = true; len(m.letters()) > 0; m.client.Sleep(time.Second) {
			_, _ = m.operator.Redeliver(ctx, "s", 0) // it may lack room for all
		}
		m.must(m.operator.ResumeSource(ctx, "s"))
		m.caughtUp()
		m.wantSales("a", upTo(20)[1:]...)
		m.must(m.operator.DeleteSource(ctx, "s", false))
		all, err := m.operator.Sources(ctx)
		m.check(err == nil && len(all) == 0, "got %v and %v, want no source", all, err)
	})
}

func TestTombstonesFollowTheirRule(t *testing.T) {
	for tombstones, want := range map[string][]int{"delete": {2}, "skip": {1, 2}, "deliver": {1, 0, 2}} {
		play(t, connect.Limits{}, func(m *mill, _ context.Context) {
			m.broker.Append("in", saleOf("a", sale{N: 1}), broker.Record{Key: []byte("a"), Null: true}, saleOf("a", sale{N: 2}), broker.Record{Key: []byte("b"), Null: true})
			m.set(rule{Tombstones: tombstones})
			s := m.caughtUp()
			m.check(s.DeadLetters == 0 && s.Taken+s.Skipped == 4 && (s.Skipped > 0) == (tombstones == "skip"), "%s: got %+v", tombstones, s)
			m.wantSales("a", want...)
		})
	}
}

func TestKeyAndAttributesComeFromTheRecord(t *testing.T) {
	whole := `{"specversion":"1.0","id":"1","source":"x","type":"sold","subject":"ada","data":{"n":1,"key":"in data"}}`
	binary := []msg.Header{{Name: "ce_type", Value: "sold"}, {Name: "Ce-Subject", Value: "b%C3%B6"}, {Name: "Tenant", Value: "acme"}}
	for _, c := range []struct {
		key, value string
		headers    []msg.Header
		want, seen string
	}{
		{"", `{"n":1}`, nil, "k", "holdfast.record k "},
		{"hex", `{"n":1}`, nil, "6b", "holdfast.record 6b "},
		{"data.n", `{"n":1}`, nil, "1", "holdfast.record 1 "},
		{"subject", `{"n":1}`, binary, "bö", "sold bö acme"},
		{"subject", whole, nil, "ada", "sold ada "},
		{"data.key", whole, []msg.Header{{Name: "content-type", Value: topic.TypeStructured}}, "in data", "sold ada "},
	} {
		play(t, connect.Limits{}, func(m *mill, _ context.Context) {
			m.broker.Append("in", broker.Record{Key: []byte("k"), Value: []byte(c.value), Headers: c.headers})
			m.set(rule{Key: c.key})
			m.caughtUp()
			m.wantSales(c.want, 1)
			m.check(m.ledger(c.want).Headers == c.seen, "%+v: got the headers %q", c, m.ledger(c.want).Headers)
		})
	}
}

func TestFullTargetMakesTheSourceWait(t *testing.T) {
	play(t, connect.Limits{Batch: 2}, func(m *mill, _ context.Context) {
		m.subscribe("missing")
		m.sell("a", 0, 20)
		m.set(rule{To: "topic/out"})
		m.client.Sleep(time.Minute)
		s := m.awaitProblem(`topic "out" is full`)
		m.check(s.DeadLetters == 0 && s.Open == 2 && *s.Lag == 14, "got %+v, want one batch that waits", s)
		m.subscribe("book")
		m.check(m.caughtUp().Problem == "", "the problem stays")
		m.client.Sleep(time.Minute)
		m.wantSales("a", upTo(20)...)
	})
	play(t, connect.Limits{Batch: 4, Open: 8}, func(m *mill, _ context.Context) {
		m.sell("", 0, 20)
		m.set(rule{To: "workflow/ship"})
		s := m.awaitProblem("records wait")
		m.check(s.Open <= 8 && s.Partitions[0].Next < 20, "got %+v, want at most 8 open records", s)
		m.check(m.caughtUp().Taken == 20, "not all runs have begun")
	})
}

func TestRawRecordIsTheBodyOfItsEvent(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, _ context.Context) {
		m.broker.Append("in", broker.Record{Key: []byte{0xff}, Value: []byte{0, 0xff}})
		m.set(rule{To: "topic/out", Raw: true})
		m.caughtUp()
		var page topic.Batch
		err := codec.Decode("Batch", m.callTopic(topic.HandlerRead, &topic.Place{}), &page)
		m.check(err == nil && len(page.Events) == 1 && string(page.Events[0].Body) == "\x00\xff" && page.Events[0].Attributes == nil, "got %+v and %v", page, err)
	})
}

func TestWebhookCountsOnceForAWeekAndWaitsInAPause(t *testing.T) {
	play(t, connect.Limits{Batch: 1, Open: 2}, func(m *mill, ctx context.Context) {
		deliver := func(n int) *msg.Error {
			r := saleOf("", sale{N: n, Key: "a"})
			r.ID = keyOf(n)
			return m.operator.Receive(ctx, "shop", &r)
		}
		m.refused(deliver(0), "no source takes webhook shop")
		m.set(rule{From: "hook/shop", Key: "data.key"})
		m.must(deliver(0))
		m.client.Sleep(7*24*time.Hour - time.Minute)
		m.must(m.operator.PauseSource(ctx, "s"))
		m.must(cmp.Or(deliver(0), deliver(1), deliver(2), deliver(1)))
		m.refused(deliver(3), "has no room")
		m.client.Sleep(time.Hour)
		m.wantSales("a", 0)
		m.must(m.operator.ResumeSource(ctx, "s"))
		m.caughtUp()
		m.must(cmp.Or(deliver(0), deliver(1)))
		m.caughtUp()
		m.wantSales("a", 0, 1, 2, 0)
	})
}

func TestMistakesAreRefusedBeforeTheyAreStored(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		const in, to = "main/in", "entity/ledger/book"
		for _, c := range []struct {
			rule rule
			want string
		}{
			{rule{From: "in", To: to}, "want BROKER/TOPIC"},
			{rule{From: "mian/in", To: to}, "--broker mian=URL, or use main"},
			{rule{From: "main/inn", To: to}, "no such topic"},
			{rule{From: "hook/shoe", To: to}, "or use shop"},
			{rule{From: "hook/shop", To: to}, "a webhook has no key"},
			{rule{From: in, To: "entity/ledger"}, "want topic/NAME"},
			{rule{From: in, To: "entity/ledger/boo"}, "the code has no"},
			{rule{From: in, To: "workflow/ledger"}, "the code has no"},
			{rule{From: in, To: to, Key: "data."}, "key is"},
			{rule{From: in, To: to, Start: "latest"}, "start is"},
			{rule{From: in, To: "topic/out", Tombstones: "delete"}, "can only delete entities"},
			{rule{From: in, To: to, Raw: true}, "only to a topic"},
		} {
			m.refused(m.operator.SetSource(ctx, "s", c.rule), c.want)
		}
		m.refused(m.operator.PauseSource(ctx, "s"), "there is no source")
		m.set(rule{})
		m.broker.Append("other", broker.Record{})
		m.refused(m.operator.SetSource(ctx, "s", rule{From: "main/other", To: to}), "has a position in main/in")
		m.refused(m.operator.SeekSource(ctx, "s", connect.Seek{To: "1"}), "want 0 to 0")
		m.refused(m.operator.SeekSource(ctx, "s", connect.Seek{To: "oldest", Partition: new(uint32(1))}), "no partition 1")
		m.refused(m.operator.SeekSource(ctx, "s", connect.Seek{To: "soon"}), "want oldest")
	})
}

func TestFullQueueCostsEachRecordABoundedNumberOfRetries(t *testing.T) {
	records := func(count int) int {
		m := &mill{config: world.Config{Bound: time.Hour}}
		m.sell("", 0, count)
		return m.run(func() {
			m.set(rule{To: "workflow/ship"})
			m.check(int(m.caughtUp().Taken) == count, "runs are missing")
		}).Records
	}
	if few, many := records(20), records(80); many > 5*few {
		t.Errorf("got %d records of the log for 20 runs and %d for 80, want at most five times as many", few, many)
	}
}

func TestRecordDoesNotPassOneThatWaits(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, _ context.Context) {
		m.set(rule{To: "workflow/ship"})
		m.sell("", 0, 3)
		m.client.Sleep(300 * time.Millisecond)
		m.sell("x", 100, 101)
		m.awaitProblem("records wait")
		m.client.Sleep(750 * time.Millisecond) // the queue has room again
		m.sell("x", 101, 102)
		m.caughtUp()
		letters := m.letters()
		m.check(len(letters) == 1 && letters[0].Offset == 4, "got %+v, want the later start of the id as a dead letter", letters)
	})
}

func TestRecordsThatWaitArriveInAPause(t *testing.T) {
	play(t, connect.Limits{Batch: 2}, func(m *mill, ctx context.Context) {
		m.subscribe("missing")
		m.sell("a", 0, 20)
		m.set(rule{To: "topic/out"})
		m.awaitProblem("is full")
		m.must(m.operator.PauseSource(ctx, "s"))
		m.subscribe("book")
		m.client.Sleep(time.Minute)
		m.must(m.operator.DeleteSource(ctx, "s", false))
		m.wantSales("a", upTo(8)...)
	})
}

func TestSourceDoesNotReadInAShortageOfMemory(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, _ context.Context) {
		m.short = true
		m.sell("a", 0, 1)
		m.set(rule{})
		m.client.Sleep(time.Minute)
		m.check(m.awaitProblem("short of memory").Partitions[0].Next == 0, "it has read")
		m.short = false
		m.caughtUp()
		m.wantSales("a", 0)
	})
}
