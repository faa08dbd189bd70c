package held

import (
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// hold adds a command that needs one row of an empty store. Now tells commands apart.
func hold(q *Queue, now msg.Time, key string) *Load {
	l, _ := q.Fetch(new(rows.Memory), key, rows.ReadRow)
	q.Hold(&msg.Command{Kind: msg.CommandRequest, Request: new(msg.Request), Now: now}, []*Load{l})
	return l
}

func finish(q *Queue, l *Load) {
	l.Run()
	q.Loaded(l)
}

func isKnown(q *Queue, key string) bool {
	_, _, known := q.Fetched(key)
	return known
}

func TestCommandsOfOneInstanceKeepTheirOrder(t *testing.T) {
	var q Queue
	slow := hold(&q, 1, "slow")
	finish(&q, hold(&q, 2, "fast"))
	if h := q.Ready(); h != nil {
		t.Fatalf("command %d is ready before the first load is done", h.Now)
	}
	finish(&q, slow)
	var order []msg.Time
	for q.Ready() != nil {
		order = append(order, q.Pop().Now)
	}
	if !slices.Equal(order, []msg.Time{1, 2}) || !q.IsEmpty() {
		t.Errorf("got %v, want [1 2] and an empty queue", order)
	}
}

func TestLoadIsSharedUntilItsLastCommandIsReleased(t *testing.T) {
	var q Queue
	l := hold(&q, 1, "a")
	if hold(&q, 2, "a") != l {
		t.Fatal("one row has two loads")
	}
	finish(&q, l)
	for _, want := range []bool{true, false} {
		q.Release(q.Pop())
		if got := isKnown(&q, "a"); got != want {
			t.Errorf("with %d commands left, got known %v, want %v", q.Len(), got, want)
		}
	}
}

func TestBatchRemovesTheLoadsOfItsRows(t *testing.T) {
	var q Queue
	finish(&q, hold(&q, 1, "a"))
	finish(&q, hold(&q, 2, "b"))
	q.ForgetLoads([]rows.Change{{Key: "a"}})
	if isKnown(&q, "a") || !isKnown(&q, "b") {
		t.Errorf("got known %v and %v, want only the second row", isKnown(&q, "a"), isKnown(&q, "b"))
	}
}

func TestFailedLoadIsNoAbsentRow(t *testing.T) {
	var q Queue
	l, broken := hold(&q, 1, "a"), errors.New("the disk is broken")
	l.Fail(broken)
	q.Loaded(l)
	if err := q.Ready().Err(); !errors.Is(err, broken) || isKnown(&q, "a") {
		t.Errorf("got %v and known %v, want %v and an unknown row", err, isKnown(&q, "a"), broken)
	}
}

func TestReleasedLoadKeepsNoRows(t *testing.T) {
	var q Queue
	l := hold(&q, 1, "a")
	finish(&q, l)
	l.value.Row = []byte("row")
	if q.Release(q.Pop()); l.value.Row != nil {
		t.Errorf("got the row %q, want none", l.value.Row)
	}
}
