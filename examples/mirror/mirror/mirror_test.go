package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

var (
	errBroken = holdfast.NewError("broken", holdfast.Conflict)
	errAway   = errors.New("the database is away")
)

// fake is a database in which each key has a row.
type fake struct {
	Database
	changes []Row
	written []Row
	refuse  func(Row) error // may be nil
}

func rowOf(key int) Row { return Row{Key: key, Value: fmt.Sprint("row ", key)} }

func (f *fake) Read(_ context.Context, part Part) (rows []Row, err error) {
	for key := part.From; key < part.To; key++ {
		rows = append(rows, rowOf(key))
	}
	return rows, nil
}

func (f *fake) Changes(_ context.Context, _ string, position int64) ([]Row, int64, error) {
	if int(position) == len(f.changes) {
		return nil, 0, errAway
	}
	return f.changes[position : position+1], position + 1, nil
}

func (f *fake) Write(_ context.Context, _ string, rows []Row) error {
	if f.refuse != nil {
		if err := f.refuse(rows[0]); err != nil {
			return err
		}
	}
	f.written = append(f.written, rows...)
	return nil
}

// refusing returns a function that refuses the first writes of a key.
func refusing(key, times int) func(Row) error {
	return func(row Row) error {
		if row.Key != key || times == 0 {
			return nil
		}
		times--
		return errBroken
	}
}

func (f *fake) sorted() []Row {
	return slices.SortedFunc(slices.Values(f.written), func(a, b Row) int { return a.Key - b.Key })
}

func table(keys int) (rows []Row) {
	for key := range keys {
		rows = append(rows, rowOf(key))
	}
	return rows
}

func backlogOf(keys int) Backlog { return Backlog{Parts: split(Slot{Table: "users", Keys: keys})} }

func TestPartsCoverEachKeyOnce(t *testing.T) {
	for _, keys := range []int{0, 1, 999, 1000, 1001, 12345} {
		parts := backlogOf(keys).Parts
		next := 0
		for _, part := range parts {
			if part.From != next || part.To <= next {
				t.Fatalf("%d keys: got %+v, want a part that begins with %d", keys, part, next)
			}
			next = part.To
		}
		if next != keys || len(parts) > PartsMax {
			t.Errorf("%d keys: got %d parts that end at %d", keys, len(parts), next)
		}
	}
}

func TestFanOutIsBounded(t *testing.T) {
	begun := map[int]bool{}
	db := &fake{refuse: func(row Row) error {
		begun[row.Key] = true
		return holdfast.RetryAfter(errAway, time.Hour)
	}}
	holdfasttest.Once(t, App(db), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Backfill.Submit(c, "b", backlogOf(100)); err != nil {
			t.Fatal(err)
		}
		w.Sleep(c, time.Minute)
		if len(begun) != Width {
			t.Errorf("got the parts %v, want %d", slices.Sorted(maps.Keys(begun)), Width)
		}
		if err := Backfill.Cancel(c, "b"); err != nil {
			t.Fatal(err)
		}
		if _, err := Backfill.Result(c, "b"); !errors.Is(err, holdfast.ErrCancelled) || len(begun) != Width {
			t.Errorf("got %v and %d parts after the cancellation, want no further part", err, len(begun))
		}
	})
}

func TestOnlyAFailedPartRunsAgainAndEachTryIsKept(t *testing.T) {
	const failures = 6
	db := &fake{refuse: refusing(7, failures)}
	holdfasttest.Once(t, App(db), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := Backfill.Call(c, "b", backlogOf(500)); err != nil || got.Try != failures+1 {
			t.Fatalf("got %+v, %v, want %d tries", got, err, failures+1)
		}
		for try := 1; try <= failures; try++ {
			if failed, err := Copy.Result(c, fmt.Sprint("b-", try)); !slices.Equal(failed, []Part{{"users", 7, 8}}) {
				t.Errorf("try %d: got %v, %v, want part 7", try, failed, err)
			}
		}
	})
	if got := db.sorted(); !slices.Equal(got, table(500)) {
		t.Errorf("got %v, want each row once", got)
	}
}

func TestFailedChildIsRetriedUnderANewID(t *testing.T) {
	db := new(fake)
	failsTwice := Copy.Handle(func(ctx *holdfast.WorkflowContext, parts []Part) ([]Part, error) {
		if ctx.ID() != "b-3" {
			return nil, errBroken
		}
		return copyParts(ctx, parts)
	})
	holdfasttest.Once(t, App(db), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Backfill.Call(c, "b", backlogOf(3)); err != nil || !slices.Equal(db.sorted(), table(3)) {
			t.Errorf("got %v, %v, want each row once", db.written, err)
		}
		if _, err := Copy.Result(c, "b-2"); !errors.Is(err, errBroken) {
			t.Errorf("the second try: got %v, want %v", err, errBroken)
		}
	}, holdfasttest.Fakes(failsTwice))
}

func TestCopyIsWholeThroughFaults(t *testing.T) {
	for name, where := range map[string]holdfasttest.Option{"alone": holdfasttest.Faults(), "cluster": holdfasttest.Nodes(3)} {
		t.Run(name, func(t *testing.T) {
			db := new(fake)
			holdfasttest.Run(t, App(db), func(w *holdfasttest.World) {
				*db = fake{refuse: refusing(7, 2)}
				w.Do(func(c *holdfast.ClientContext) {
					_, err := Backfill.Call(w.UntilAnswered(c), "b", backlogOf(20))
					if got := slices.Compact(db.sorted()); err != nil || !slices.Equal(got, table(20)) {
						w.Fatalf("got %v, %v, want all rows", got, err)
					}
				})
			}, where, holdfasttest.AllFaults(), holdfasttest.Seeds(5))
		})
	}
}

func TestFollowerResumesAtTheFirstUnwrittenChange(t *testing.T) {
	db := &fake{changes: table(9), refuse: refusing(5, 1)}
	attempt := t.Context()
	for _, want := range []error{errBroken, errAway} {
		attempt = holdfasttest.ActivityContext(attempt)
		if _, err := (activities{db}).follow(attempt, Slot{Position: 2}); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	if want := db.changes[2:]; !slices.Equal(db.written, want) {
		t.Errorf("got %v, want %v", db.written, want)
	}
}
