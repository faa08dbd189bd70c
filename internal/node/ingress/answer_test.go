package ingress

import (
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestAnswerReadGivesTheAnswerOfTheTurn(t *testing.T) {
	w := &waiter{bell: make(chan struct{}, 1)}
	turn := &msg.Turn{Waiter: w, Seen: 4, Message: &msg.Message{Invocation: msg.NewInvocationID(1, 2, 3)}}
	o := &msg.Outcome{Output: msg.Payload{ContentType: "a/b", Body: []byte("c")}, Err: ErrLeft}
	AnswerRead(turn, o)
	if want := turn.Answer(o); !reflect.DeepEqual(w.reply, want) || !w.answered.Load() || len(w.bell) != 1 {
		t.Errorf("got %+v, want %+v and a woken waiter", w.reply, want)
	}
}
