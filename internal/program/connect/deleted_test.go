package connect_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// takeOneAndDelete leaves a deleted source that has taken the sale 0, and a sale 1 behind it.
func (m *mill) takeOneAndDelete(force bool) {
	ctx := m.client.Context()
	m.sell("a", 0, 1)
	m.set(rule{})
	m.caughtUp()
	m.must(m.operator.PauseSource(ctx, "s"))
	m.must(m.operator.DeleteSource(ctx, "s", force))
	m.sell("a", 1, 2)
}

func (m *mill) notify(n *topic.Notice) {
	m.must(m.Do(m.client.Context(), &msg.Request{Hidden: true, Target: n.Target, Handler: n.Handler, Payload: msg.Payload{Body: n.Body}}).Err)
}

// declare makes the request of a server that starts with a source in its code.
func (m *mill) declare(r rule) {
	q := connect.New(connect.Config{Sources: map[string]rule{"s": r}}).Describe().Startup[0]
	q.Hidden = true
	m.must(m.Do(m.client.Context(), &q).Err)
}

func TestSourceContinuesWhereADeletedOneHasStopped(t *testing.T) {
	same := rule{From: "main/in", To: "entity/ledger/book"}
	oldest := rule{From: same.From, To: same.To, Start: connect.Oldest}
	for name, c := range map[string]struct {
		force bool
		again func(*mill)
		want  []int
	}{
		"a command":                {false, func(m *mill) { m.set(same) }, []int{0, 1}},
		"another option":           {false, func(m *mill) { m.set(rule{Tombstones: "skip"}) }, []int{0, 1}},
		"a declaration with start": {false, func(m *mill) { m.declare(oldest) }, []int{0, 1}},
		"a consumer":               {false, func(m *mill) { m.notify(connect.EnsureSource("s", oldest, nil)) }, []int{0, 1}},
		"a command with start":     {false, func(m *mill) { m.set(oldest) }, []int{0, 0, 1}},
		"force":                    {true, func(m *mill) { m.set(same) }, []int{0, 0, 1}},
		"force afterwards":         {false, func(m *mill) { m.must(m.operator.DeleteSource(m.client.Context(), "s", true)); m.set(same) }, []int{0, 0, 1}},
		"a dropped topic":          {false, func(m *mill) { m.notify(connect.DropSource("s")); m.set(same) }, []int{0, 0, 1}},
		"another target":           {false, func(m *mill) { m.subscribe("book"); m.set(rule{To: "topic/out"}) }, []int{0, 0, 1}},
		"another origin": {false, func(m *mill) {
			m.broker.Append("other", saleOf("a", sale{N: 7}))
			m.set(rule{From: "main/other"})
		}, []int{0, 7}},
		"another origin with the same id": {false, func(m *mill) {
			m.broker.Append("other", saleOf("a", sale{N: 7}))
			m.broker.ShareID("other", "in")
			m.set(rule{From: "main/other"})
		}, []int{0, 7}},
		"a topic that was created again": {false, func(m *mill) {
			_, _ = m.broker.DeleteTopic(m.client.Context(), "in")
			m.sell("a", 5, 7)
			m.declare(same)
		}, []int{0, 5, 6}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, connect.Limits{}, func(m *mill, _ context.Context) {
				m.takeOneAndDelete(c.force)
				c.again(m)
				m.client.Sleep(time.Minute)
				m.check(m.caughtUp().Problem == "", "the source has a problem")
				m.wantSales("a", c.want...)
			})
		})
	}
}

func TestDeletedSourceIsNeitherShownNorRun(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		m.takeOneAndDelete(false)
		m.client.Sleep(time.Minute)

		all, err := m.operator.Sources(ctx)
		m.check(err == nil && len(all) == 0, "got %v and %v, want no source", all, err)
		_, err = m.operator.Source(ctx, "s")
		for _, err := range []*msg.Error{err, m.operator.ResumeSource(ctx, "s"), m.operator.DeleteSource(ctx, "s", false)} {
			m.refused(err, "there is no source")
		}
		m.wantSales("a", 0)
	})
}

func TestRevivedSourceStopsAtLostRecordsAndAtALaterTopic(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		m.takeOneAndDelete(false)
		m.broker.Trim("in", 0, 2)
		m.set(rule{})
		m.awaitProblem("the position is lost")
		m.must(m.operator.SeekSource(ctx, "s", connect.Seek{To: connect.Nearest}))

		m.must(m.operator.DeleteSource(ctx, "s", false))
		m.set(rule{})
		m.client.Sleep(time.Minute)
		_, _ = m.broker.DeleteTopic(ctx, "in")
		m.sell("a", 5, 9)
		m.awaitProblem("the position is lost")
		m.wantSales("a", 0)
	})
}

func TestDeletedSourceOfAWebhookKeepsItsIDsUntilTheyExpire(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		hook := rule{From: "hook/shop", Key: "data.key"}
		deliver := func(n int) *msg.Error {
			r := saleOf("", sale{N: n, Key: "a"})
			r.ID = keyOf(n)
			return m.operator.Receive(ctx, "shop", &r)
		}
		m.set(hook)
		m.must(deliver(0))
		m.caughtUp()
		m.must(m.operator.DeleteSource(ctx, "s", false))
		m.refused(deliver(1), "no source takes webhook shop")

		m.set(hook)
		m.must(cmp.Or(deliver(0), deliver(1)))
		m.caughtUp()
		m.wantSales("a", 0, 1)

		m.must(m.operator.DeleteSource(ctx, "s", false))
		m.client.Sleep(7*24*time.Hour + time.Hour)
		m.refused(m.operator.DeleteSource(ctx, "s", true), "there is no source") // nothing is left
	})
}

func TestCommandWithAnotherKeyDoesNotContinueADeletedSource(t *testing.T) {
	other := rule{From: "main/in", To: "entity/ledger/book", Key: "hex"}
	for name, c := range map[string]struct {
		again func(*mill)
		a, b  []int // the sales of the record's key, and of that key in hex
	}{
		"a start":          {func(m *mill) { m.set(rule{Key: other.Key, Start: connect.Oldest}) }, []int{0}, []int{0, 1}},
		"the earlier rule": {func(m *mill) { m.set(rule{}) }, []int{0, 1}, nil},
		"a declaration":    {func(m *mill) { m.declare(other) }, []int{0}, []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
				m.takeOneAndDelete(false)

				err := m.operator.SetSource(ctx, "s", other)
				m.check(err != nil && err.Code == msg.CodeConflict, "the command with another key has got no conflict")

				c.again(m)
				m.client.Sleep(time.Minute)
				m.caughtUp()
				m.wantSales("a", c.a...)
				m.wantSales("61", c.b...)
			})
		})
	}
}
