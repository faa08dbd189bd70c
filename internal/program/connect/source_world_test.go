package connect_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: under all faults, each record takes effect once and in the order of its key, or is a dead letter.
// Method: a broker that fails and lingers at each step feeds entities, a small topic or a small queue of runs,
// in a node or a cluster, while an operator pauses, resumes, deletes and sets the source again.

const simulatedSales = 30

func simulateSource(seed uint64) world.Result {
	return simulateSourceTo(seed, []string{"entity/ledger/book", "topic/out", "workflow/ship"}[seed%3])
}

func simulateSourceTo(seed uint64, to string) world.Result {
	random := rand.New(rand.NewPCG(seed, 0))
	m := &mill{config: world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute}, limits: connect.Limits{Batch: 3, Open: 7}}
	if seed%4 == 3 {
		m.config.Nodes = 3
	}
	rule := connect.SourceRule{From: "main/in", To: to}
	m.rules = map[string]connect.SourceRule{"s": rule}
	m.broker.Fail = func(ctx context.Context, _ string) error {
		if random.IntN(8) == 0 {
			return errors.New("the broker is away")
		}
		return world.Sleep(ctx, time.Duration(random.IntN(2)*random.IntN(500))*time.Millisecond)
	}
	_, _ = m.broker.CreateTopic(context.Background(), "in", 1, 1)
	return m.run(func() {
		m.subscribe("missing")
		m.await("that it exists", func(s connect.Source) bool { return s.From != "" })
		if to == toTill {
			m.openTills(keyOf(0), keyOf(1), keyOf(2))
		}
		want, poison := m.trade(random, rule)
		if to == toTill {
			m.openTills(keyOf(3), keyOf(4)) // their signals are early
		}
		m.subscribe("book")
		m.must(m.operator.ResumeSource(m.client.Context(), "s"))
		s := m.caughtUp()
		m.check(s.DeadLetters == poison && int(s.Taken) == simulatedSales-poison, "got %+v, want %d dead letters and the others taken", s, poison)
		m.world.Eventually("each ledger has its sales", func(state world.State) error { return haveSales(state, want) })
	})
}

// trade appends the sales, some of which have no valid key. It returns the others by ledger.
func (m *mill) trade(random *rand.Rand, rule connect.SourceRule) (want map[string][]int, poison int) {
	want = map[string][]int{}
	for n := range simulatedSales {
		r, key := saleOf(keyOf(n), sale{N: n}), keyOf(n)
		if r.Partition = uint32(n % 5 % 3); rule.To == "workflow/ship" {
			r.Key, key = nil, "shipped"
		}
		if random.IntN(10) == 0 {
			r.Key, poison = []byte(".."), poison+1
		} else {
			want[key] = append(want[key], n)
		}
		m.broker.Append("in", r)
		switch ctx := m.client.Context(); random.IntN(12) {
		case 0:
			m.must(m.operator.PauseSource(ctx, "s"))
		case 1, 2:
			m.must(m.operator.ResumeSource(ctx, "s"))
		case 3:
			rule.Tombstones = []string{"", "skip"}[n%2]
			_ = m.operator.SetSource(ctx, "s", rule) // the broker may be away
		case 4:
			_ = m.operator.SeekSource(ctx, "s", connect.Seek{To: connect.Nearest}) // likewise; it moves nothing
		case 5, 6, 7:
			m.client.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
		case 8:
			m.deleteAndSet(rule)
		}
	}
	return want, poison
}

// deleteAndSet deletes the source unless it has open records or dead letters, and sets it again.
func (m *mill) deleteAndSet(rule connect.SourceRule) {
	ctx := m.client.Context()
	if m.operator.DeleteSource(ctx, "s", false) != nil {
		return
	}
	for m.operator.SetSource(ctx, "s", rule) != nil { // the broker may be away
		m.client.Sleep(time.Second)
	}
}

func haveSales(state world.State, want map[string][]int) error {
	for key, sales := range want {
		var got ledger
		_ = json.Unmarshal(state.Entity("ledger", key).Root.Body, &got) // it may not exist yet
		if key == "shipped" {                                           // runs have no order
			slices.Sort(got.Sales)
		}
		if !slices.Equal(got.Sales, sales) {
			return fmt.Errorf("ledger %s has %v, want %v", key, got.Sales, sales)
		}
	}
	return nil
}

func TestSourceTakesEachRecordOnceInEveryWorld(t *testing.T) {
	crashes := 0
	for seed := range uint64(fulltest.Count(8, 60)) {
		r := simulateSource(seed)
		if crashes += r.Crashes; r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
	if crashes == 0 {
		t.Error("got no crash")
	}
}
