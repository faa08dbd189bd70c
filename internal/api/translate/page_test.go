package translate_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The tests of this file read lists page by page from a server that is a slice.

// answerTo returns the body of an answer.
func answerTo(operation msg.Operation, target msg.Ref, reply *msg.Reply) (string, *msg.Error) {
	answered, err := translate.Answer(&msg.Request{Operation: operation, Target: target}, reply, translate.Details{})
	return string(answered.Body), err
}

// pageOf returns the answer to a request for a page.
func pageOf[Page any](t *testing.T, r *msg.Request, reply *msg.Reply) (page Page) {
	t.Helper()
	answered, failed := translate.Answer(r, reply, translate.Details{})
	if failed != nil {
		t.Fatal(failed)
	}
	if err := json.Unmarshal(answered.Body, &page); err != nil {
		t.Fatal(err)
	}
	return page
}

func TestPagesHaveEveryEntryOnce(t *testing.T) {
	var parked []msg.Parked
	var letters []msg.DeadLetter
	for n, key := range []string{"\x00", "\x00\x00", "a", "a/b", "€", "\U0010ffff"} {
		parked = append(parked, msg.Parked{Target: msg.Ref{Kind: "account", Key: key}})
		letters = append(letters, deadAt(n))
	}
	for limit := 1; limit <= len(parked)+1; limit++ {
		stopped := follow(t, func(after string) (int, string) {
			reply := msg.Reply{Parked: following(parked, after, limit+1, (*msg.Parked).Place)}
			page := pageOf[answer.ParkedPage](t, &msg.Request{Operation: msg.OperationParked, Limit: limit + 1}, &reply)
			return len(page.Parked), page.Next
		})
		dead := followLetters(t, letters, limit)
		if want := fmt.Sprint(sizes(len(parked), limit)); fmt.Sprint(stopped) != want || fmt.Sprint(dead) != want {
			t.Errorf("limit %d: got pages of %v and %v, want %s", limit, stopped, dead, want)
		}
	}
}

func followLetters(t *testing.T, letters []msg.DeadLetter, limit int) (pages []int) {
	t.Helper()
	return follow(t, func(after string) (int, string) {
		reply := msg.Reply{DeadLetters: following(letters, after, limit+1, (*msg.DeadLetter).Place)}
		page := pageOf[answer.DeadLetterPage](t, &msg.Request{Operation: msg.OperationDeadLetters, Limit: limit + 1}, &reply)
		return len(page.DeadLetters), page.Next
	})
}

// follow requests pages until there is no next one, and returns their sizes.
func follow(t *testing.T, request func(after string) (size int, next string)) (pages []int) {
	t.Helper()
	for next := ""; ; {
		after, err := translate.ParseCursor(next)
		if err != nil {
			t.Fatalf("the cursor %q: %v", next, err)
		}
		var size int
		size, next = request(after)
		pages = append(pages, size)
		if next == "" {
			return pages
		}
	}
}

// following returns the entries of a list after a place.
func following[E any](list []E, after string, limit int, place func(*E) string) (found []E) {
	for n := range list {
		if place(&list[n]) > after && len(found) < limit {
			found = append(found, list[n])
		}
	}
	return found
}

func sizes(total, limit int) (pages []int) {
	for ; total > limit; total -= limit {
		pages = append(pages, limit)
	}
	return append(pages, total)
}

// TestPageOfDeadLettersHasALimitInBytes also checks that each page has at least one entry.
func TestPageOfDeadLettersHasALimitInBytes(t *testing.T) {
	var letters []msg.DeadLetter
	for n, mebibytes := range []int{7, 7, 7, 20, 1, 1} {
		d := deadAt(n)
		d.Message.Payload = msg.Payload{ContentType: "x/y", Body: make([]byte, mebibytes<<20)}
		letters = append(letters, d)
	}
	if got, want := fmt.Sprint(followLetters(t, letters, 100)), "[2 1 1 2]"; got != want {
		t.Errorf("got pages of %v, want %s", got, want)
	}
}

func TestUnknownCursorIsRefused(t *testing.T) {
	if _, err := translate.ParseCursor("not a cursor"); err == nil || err.Code != msg.CodeInvalidArgument {
		t.Errorf("got %v, want %s", err, msg.CodeInvalidArgument)
	}
}

func TestPageOfLocksEndsWithACursor(t *testing.T) {
	var reply msg.Reply
	for _, key := range []string{"6", "7", "8"} {
		reply.Locks = append(reply.Locks, msg.Lock{Key: msg.Ref{Kind: "account", Key: key}})
	}
	page := pageOf[answer.LockPage](t, &msg.Request{Operation: msg.OperationLocks, Limit: 3}, &reply)
	if place, err := translate.ParseCursor(page.Next); err != nil || len(page.Locks) != 2 || place != reply.Locks[1].Place() {
		t.Errorf("got a page of %d and next %q", len(page.Locks), page.Next)
	}
	if page = pageOf[answer.LockPage](t, &msg.Request{Operation: msg.OperationLocks, Limit: 4}, &reply); len(page.Locks) != 3 || page.Next != "" {
		t.Errorf("got a last page of %d and next %q", len(page.Locks), page.Next)
	}
}

func deadAt(n int) msg.DeadLetter { return msg.DeadLetter{ID: msg.NewInvocationID(0, 0, uint64(n))} }
