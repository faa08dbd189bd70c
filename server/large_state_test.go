//go:build integration

package server

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: large entities and long runs behave on a real server as the guide says.

type scroll struct{ Lines holdfast.List[string] }

// checkRanges makes seeded changes to a list, and compares random ranges with the same part of All.
func checkRanges(list *holdfast.List[string], seed uint64) error {
	random := rand.New(rand.NewPCG(seed, 0))
	for step := range 20 {
		if random.IntN(200) == 0 {
			list.Clear()
		}
		for range random.IntN(4) {
			list.Append(fmt.Sprint(seed, step, strings.Repeat("x", random.IntN(400))))
		}

		// Half of the ranges begin near the end, where rows, items in memory and those of the turn meet.
		from := random.IntN(list.Len()+6) - 3
		if random.IntN(2) == 0 {
			from = list.Len() - random.IntN(80)
		}
		before := from - 2 + random.IntN(90)
		count := 1 + random.IntN(120)

		var got, want []string
		for index, line := range slices.Collect(list.All()) {
			if index >= from && index < before && len(want) < count {
				want = append(want, fmt.Sprint(index, "=", line))
			}
		}
		for index, line := range list.Range(from, before) {
			got = append(got, fmt.Sprint(index, "=", line))
			if len(got) == count {
				break
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("step %d, from %d before %d of %d: got %.12q, want %.12q", step, from, before, list.Len(), got, want)
		}
	}
	return nil
}

// TestRangeOfAListIsThatPartOfAll restarts the server, after which the earlier items are only in rows.
func TestRangeOfAListIsThatPartOfAll(t *testing.T) {
	t.Parallel()
	check := holdfast.NewUpdate[uint64, holdfast.Void](holdfast.NewEntity[scroll]("scroll"), "check")
	app := holdfast.NewApp("library", check.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[scroll], seed uint64) error {
		return checkRanges(&ctx.State.Lines, seed)
	})))

	directory := t.TempDir()
	for start := range uint64(3) {
		s := startServer(t, Config{DataDir: directory, Partitions: 1, App: app}).waitReady()
		for seed := 10 * start; seed < 10*(start+1); seed++ {
			if _, err := check.Call(s.Client().With(t.Context()), fmt.Sprint(seed%2), seed); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if err := s.end(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestGrowingRootIsNamedOnceBeforeItsUpdatesFail(t *testing.T) {
	t.Parallel()
	type chat struct{ Lines []string }
	appendLine := holdfast.NoResult(func(ctx *holdfast.UpdateContext[chat], line string) error {
		ctx.State.Lines = append(ctx.State.Lines, line)
		return nil
	})
	roomy := holdfast.NewEntity[chat]("roomy")
	tight := holdfast.NewEntity[chat]("tight")
	sayPlain := holdfast.NewUpdate[string, holdfast.Void](holdfast.NewEntity[chat]("plain"), "say")
	sayRoomy := holdfast.NewUpdate[string, holdfast.Void](roomy, "say")
	sayTight := holdfast.NewUpdate[string, holdfast.Void](tight, "say")
	sayListed := holdfast.NewUpdate[string, holdfast.Void](holdfast.NewEntity[scroll]("listed"), "say")
	app := holdfast.NewApp("chats", sayPlain.Handle(appendLine), sayRoomy.Handle(appendLine), sayTight.Handle(appendLine),
		roomy.Options(holdfast.EntityOptions[chat]{StateBytesMax: 4 << 20}),
		tight.Options(holdfast.EntityOptions[chat]{StateBytesMax: 250_000}),
		sayListed.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[scroll], line string) error {
			ctx.State.Lines.Append(line)
			return nil
		})))

	var log livetest.Buffer
	s := startServer(t, Config{DataDir: t.TempDir(), Partitions: 1, App: app, Logger: slog.New(slog.NewTextHandler(&log, nil))}).waitReady()
	const warning = "keep growing data in a holdfast.List or holdfast.Map"
	for _, c := range []struct {
		kind            string
		call            func(holdfast.Caller, string, string, ...holdfast.CallOption) (holdfast.Void, error)
		warned, refused int // the first such line of 100,000 bytes; 0 means none
	}{
		{"plain", sayPlain.Call, 6, 11},
		{"tight", sayTight.Call, 2, 3},
		{"roomy", sayRoomy.Call, 0, 0},
		{"listed", sayListed.Call, 0, 0},
	} {
		start := len(log.String())
		warned, refused := 0, 0
		for line := 1; line <= 12 && refused == 0; line++ {
			_, err := c.call(s.Client().With(t.Context()), "ada", strings.Repeat("x", 100_000))
			if errors.Is(err, holdfast.ErrTooLarge) {
				refused = line
			} else if err != nil {
				t.Fatal(err)
			}
			if warned == 0 && strings.Contains(log.String()[start:], warning) {
				warned = line
			}
		}

		logged := log.String()[start:]
		if warned != c.warned || refused != c.refused {
			t.Errorf("%s: got a warning at line %d and a refusal at %d, want %d and %d", c.kind, warned, refused, c.warned, c.refused)
		}
		if warned > 0 && (strings.Count(logged, warning) != 1 || !strings.Contains(logged, "kind="+c.kind+" key=ada")) {
			t.Errorf("%s: got the log %q, want one warning with the kind and the key", c.kind, logged)
		}
	}
}

func TestErasedSleeperLeavesTheMemoryOfItsServer(t *testing.T) {
	t.Parallel()
	inMemory := map[string]*atomic.Int64{"erased": {}, "terminated": {}, "neighbour": {}}
	digest := holdfast.NewWorkflow[int, int]("digest")
	note := holdfast.NewSignal[int](digest, "note")
	size := holdfast.NewQuery[int, int](digest, "size")
	app := holdfast.NewApp("digests", digest.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		count := inMemory[ctx.ID()]
		count.Add(1)
		defer count.Add(-1)
		size.Answer(ctx, func(int) (int, error) { return 0, nil })
		return 0, ctx.Sleep(time.Hour)
	}))
	s := startServer(t, Config{DataDir: t.TempDir(), Partitions: 2, App: app}).waitReady()
	c := s.Client().With(t.Context())

	// A query waits for the signal before it, so each signal gets an entry of its own.
	for id := range inMemory {
		_, err := digest.Submit(c, id, 0)
		for n := 0; n < 40 && err == nil; n++ {
			if err = note.Submit(c, id, n); err == nil {
				_, err = size.Call(c, id, 0)
			}
		}
		if err != nil || inMemory[id].Load() == 0 {
			t.Fatalf("%s: got %v and %d runs in memory, want one", id, err, inMemory[id].Load())
		}
	}

	if err := errors.Join(digest.Erase(c, "erased"), digest.Terminate(c, "terminated"), digest.Erase(c, "terminated")); err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the erased runs have left memory", func() bool {
		return inMemory["erased"].Load() == 0 && inMemory["terminated"].Load() == 0
	})
	if inMemory["neighbour"].Load() == 0 {
		t.Error("the neighbour has left memory too")
	}
}
