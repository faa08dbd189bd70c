package bench

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/holdfast-io/holdfast"
)

// Sizes of the state of the workload large.
const (
	entitiesPerWorkflow = 10
	entitiesPerEntry    = 2
	keyBytes            = 12
	textBytes           = entityBytes - len(`{"Text":""}`)
	valueBytes          = 32 // of an entry
	// entriesPerUpdate keeps the one entity with the Map from being bound by its turns.
	entriesPerUpdate = 250
)

// catalog is an entity with a large Map.
type catalog struct{ Entries holdfast.Map[string, string] }

// span has the numbers from First up to Before, which is left out.
type span struct{ First, Before int }

// listed is an entry of the catalog, with the number of all entries.
type listed struct {
	Value string
	Count int
}

const catalogKey = "all"

var (
	notes    = holdfast.NewEntity[record]("note")
	rewrite  = holdfast.NewUpdate[string, holdfast.Void](notes, "rewrite")
	show     = holdfast.NewRead[holdfast.Void, string](notes, "show")
	catalogs = holdfast.NewEntity[catalog]("catalog")
	enter    = holdfast.NewUpdate[span, holdfast.Void](catalogs, "enter")
	find     = holdfast.NewRead[string, listed](catalogs, "find")
)

func largeApplication() *application {
	a := new(application)
	a.app = holdfast.NewApp("bench", rewrite.Handle(a.put), rest.Handle(sleepLong),
		show.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[record]) (string, error) { return ctx.State.Text, nil })),
		enter.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[catalog], s span) error {
			for i := s.First; i < s.Before; i++ {
				ctx.State.Entries.Put(scattered(i), letters(i, 0, valueBytes))
			}
			return nil
		})),
		find.Handle(func(ctx *holdfast.ReadContext[catalog], key string) (listed, error) {
			value, _ := ctx.State.Entries.Get(key)
			return listed{value, ctx.State.Entries.Len()}, nil
		}))
	return a
}

// scattered returns the key with a number. Keys that arrive in their order would spare the
// store most of its work.
func scattered(i int) string {
	const odd, bits = 0x9e3779b97f4b, 4 * keyBytes // so different numbers have different keys
	return strconv.FormatUint(uint64(i)*odd%(1<<bits)+1<<bits, 16)[1:]
}

// letters returns a text that follows from a number and a version. It cannot be compressed much.
func letters(i int, version uint64, count int) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var random rand.PCG
	random.Seed(uint64(i), version)
	text := make([]byte, count)
	for at, bits := 0, uint64(0); at < count; at, bits = at+1, bits>>6 {
		if at%10 == 0 {
			bits = random.Uint64()
		}
		text[at] = alphabet[bits%64]
	}
	return string(text)
}

// sampleStep returns the distance of the numbers below count that are checked.
func sampleStep(count int) int { return max(count/checked, 2) }

func startSleeper(c *holdfast.ClientContext, i int) error {
	_, err := rest.Submit(c, scattered(i), holdfast.None, holdfast.IdempotencyKey("start-"+scattered(i)))
	return err
}

// checkSleeper also repeats the start, which fails if its idempotency key is forgotten.
func checkSleeper(c *holdfast.ClientContext, i int) error {
	if err := startSleeper(c, i); err != nil {
		return fmt.Errorf("repeat the start of workflow %s: %w", scattered(i), err)
	}
	s, err := rest.Status(c, scattered(i))
	if err == nil && (s.Status != "running" || s.PendingTotal != 1) {
		err = fmt.Errorf("workflow %s is %s with %d pending steps, want one that sleeps", s.ID, s.Status, s.PendingTotal)
	}
	return err
}

func checkEntity(c *holdfast.ClientContext, i int, version uint64) error {
	text, err := show.Call(c, scattered(i), noInput)
	if want := letters(i, version, textBytes); err == nil && text != want {
		err = fmt.Errorf("entity %s has the text %.20q, want %.20q", scattered(i), text, want)
	}
	return err
}

func checkEntry(c *holdfast.ClientContext, i, count int) error {
	got, err := find.Call(c, catalogKey, scattered(i))
	if want := (listed{letters(i, 0, valueBytes), count}); err == nil && got != want {
		err = fmt.Errorf("entry %s is %+v, want %+v", scattered(i), got, want)
	}
	return err
}
