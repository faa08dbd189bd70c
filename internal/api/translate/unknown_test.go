package translate_test

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// The tests of this file check client.Error.Unknown of a connection within the process.

var depositing = client.Request{Kind: "account", Key: "alice", Handler: "deposit"}

func failureOf(t *testing.T, err error) *client.Error {
	t.Helper()
	var failed *client.Error
	if !errors.As(err, &failed) {
		t.Fatalf("got %v, want a *client.Error", err)
	}
	return failed
}

// TestRequestThatWasNotSentHasAKnownResult also checks that its session is used again.
func TestRequestThatWasNotSentHasAKnownResult(t *testing.T) {
	var sessions []msg.SessionID // the memory of a request is free after its reply
	door := openIngress(&partitions{answer: func(_ msg.Partition, c msg.Command) (msg.Reply, bool) {
		sessions = append(sessions, c.Request.Identity.Session)
		return msg.Reply{}, true
	}})
	conn := translate.NewConn(door)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := conn.Invoke(t.Context(), depositing); err != nil {
		t.Fatal(err)
	}
	_, err := conn.Invoke(gone, depositing)
	if failed := failureOf(t, err); failed.Unknown || failed.Code != msg.CodeCancelled || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v with unknown=%v, want a cancellation with a known result", err, failed.Unknown)
	}
	if _, err := conn.Invoke(t.Context(), depositing); err != nil {
		t.Fatal(err)
	}
	if len(sessions) != 2 || sessions[0].IsZero() || sessions[0] != sessions[1] {
		t.Errorf("got sessions %x, want two requests of one session", sessions)
	}
	door.Stop()
	_, err = conn.Invoke(t.Context(), depositing)
	if failed := failureOf(t, err); failed.Unknown || failed.Code != msg.CodeUnavailable {
		t.Errorf("got %v with unknown=%v after Stop, want unavailable with a known result", err, failed.Unknown)
	}
}

// TestRefusalAfterALostReplyHasAnUnknownResult checks that the last attempt, which was not
// processed, does not hide the first one.
func TestRefusalAfterALostReplyHasAnUnknownResult(t *testing.T) {
	real := openIngress(never())
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, last := range []msg.Reply{real.Do(gone, &msg.Request{Target: alice, Handler: "deposit"}), {Err: ingress.ErrStopped}} {
		door := &scriptedDoor{}
		door.answer = func(context.Context, *msg.Request) msg.Reply {
			if len(door.asked) == 1 {
				return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the log has failed")}
			}
			return last
		}
		_, err := translate.NewConn(door).Invoke(t.Context(), depositing)
		if failed := failureOf(t, err); !failed.Unknown || failed.Code != last.Err.Code || len(door.asked) != 2 {
			t.Errorf("got %v with unknown=%v after %d attempts, want %s with an unknown result after 2", err, failed.Unknown, len(door.asked), last.Err.Code)
		}
	}
}
