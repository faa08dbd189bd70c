package large

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestHistoryAddsUpToTheBalanceAfterRefusalsAndFaults(t *testing.T) {
	holdfasttest.Run(t, holdfast.NewApp("large", Parts()), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			random := rand.New(rand.NewPCG(1, 0))
			var balance int64
			accepted := 0
			for n := range 250 {
				e := Event{Cents: random.Int64N(200) - 100}
				if n%50 == 49 {
					e.Cents = []int64{math.MinInt64, -balance - 1}[n/50%2]
				}

				got, err := Post.Call(w.UntilAnswered(c), "ada", e)
				if balance+e.Cents < 0 && errors.Is(err, ErrOverdrawn) {
					continue
				}
				balance += e.Cents
				accepted++
				if got != balance || err != nil || balance < 0 {
					w.Fatalf("event %d: got %d cents and %v, want %d", n, got, err, balance)
				}
			}

			var sum int64
			count := 0
			for more := true; more; {
				page, err := History.Call(w.UntilAnswered(c), "ada", count)
				if err != nil {
					w.Fatalf("history from %d: %v", count, err)
				}
				for _, e := range page {
					sum += e.Cents
				}
				count += len(page)
				more = len(page) > 0
			}
			if sum != balance || count != accepted || count <= 100 {
				w.Fatalf("got %d events with %d cents, want %d with %d, on several pages", count, sum, accepted, balance)
			}
		})
	}, holdfasttest.Seeds(3))
}

func TestRanksEqualACountOfAllPlayers(t *testing.T) {
	holdfasttest.Once(t, holdfast.NewApp("large", Parts()), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		random := rand.New(rand.NewPCG(1, 0))
		edges := []int{-1, 0, 1, 998, 999, 1000, 1001, 1999, 2000, scoreMax - 1, scoreMax, scoreMax + 1}
		scores := map[string]int{}
		for range 300 {
			r := Result{Player: fmt.Sprint("player/", random.IntN(30)), Score: edges[random.IntN(len(edges))]}
			_, err := SetScore.Call(c, "season", r)
			if r.Score >= 0 && r.Score <= scoreMax {
				check.NoError(t, err)
				scores[r.Player] = r.Score
			} else if !errors.Is(err, holdfast.ErrInvalidArgument) {
				t.Fatalf("%v: got %v, want a refusal", r, err)
			}

			own, known := scores[r.Player]
			want := 1
			for _, score := range scores {
				if score > own {
					want++
				}
			}
			got, err := Rank.Call(c, "season", r.Player)
			if known && got != want || !known && !errors.Is(err, holdfast.ErrNotFound) {
				t.Fatalf("after %v: got the rank %d and %v, want %d", r, got, err, want)
			}
		}
	})
}

func TestNoStaleRulesAfterAFailedTurnAClearOrADeletion(t *testing.T) {
	s := &filtering{compiled: map[string][]*regexp.Regexp{}}

	// The kind is one of its own, because the page's app would otherwise lack the two additional updates.
	filters := holdfast.NewEntity[Filter]("faulty-filter")
	replace := holdfast.NewUpdate[[]string, holdfast.Void](filters, "set")
	match := holdfast.NewRead[string, bool](filters, "matches")
	setAndFail := holdfast.NewUpdate[[]string, holdfast.Void](filters, "fail")
	setWithoutHash := holdfast.NewUpdate[string, holdfast.Void](filters, "old")
	app := holdfast.NewApp("large", replace.Handle(holdfast.NoResult(s.setPatterns)), match.Handle(s.matches),
		setAndFail.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[Filter], patterns []string) error {
			return errors.Join(s.setPatterns(ctx, patterns), holdfast.ErrConflict)
		})),
		setWithoutHash.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[Filter], pattern string) error {
			ctx.State.Patterns.Append(pattern)
			return nil
		})))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		set := func(patterns ...string) {
			t.Helper()
			_, err := replace.Call(c, "f", patterns)
			check.NoError(t, err)
		}
		matchesOnly := func(key, want string) {
			t.Helper()
			for _, text := range []string{"a", "b", "c"} {
				if got, err := match.Call(c, key, text); got != (text == want) || err != nil {
					t.Fatalf("%s, text %q: got %v and %v, want a match only for %q", key, text, got, err, want)
				}
			}
		}

		set("a")
		if _, err := setAndFail.Call(c, "f", []string{"b"}); err == nil {
			t.Fatal("the failing turn has succeeded")
		}
		if _, err := replace.Call(c, "f", []string{"b", "("}); !errors.Is(err, holdfast.ErrInvalidArgument) {
			t.Fatalf("an invalid pattern: got %v, want a refusal", err)
		}
		matchesOnly("f", "a")
		set("c")
		matchesOnly("f", "c")

		set()
		matchesOnly("f", "")

		set("a")
		check.NoError(t, filters.Delete(c, "f"))
		matchesOnly("f", "")
		set("b")
		matchesOnly("f", "b")

		for _, key := range []string{"a", "b"} {
			_, err := setWithoutHash.Call(c, key, key)
			check.NoError(t, err)
			matchesOnly(key, key)
		}
	})
}

func TestRulesAreCompiledOnceAndTheirCacheIsBounded(t *testing.T) {
	s := &filtering{compiled: map[string][]*regexp.Regexp{}}
	for n := range 3 * compiledMax {
		var f Filter
		f.set([]string{fmt.Sprint(n)})
		first, err := s.rulesOf(&f)
		check.NoError(t, err)
		second, err := s.rulesOf(&f)
		check.NoError(t, err)
		if first[0] != second[0] || len(s.compiled) != min(n+1, compiledMax) {
			t.Fatalf("filter %d: got the rules %p and %p, and %d values; want the same rules", n, first[0], second[0], len(s.compiled))
		}
	}
}
