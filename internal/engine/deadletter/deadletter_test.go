package deadletter

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestLetterOfAnEarlierReleaseSaysHowManyItHasDisplaced(t *testing.T) {
	d := &msg.DeadLetter{Reason: "r", Message: msg.Message{Headers: []msg.Header{{Name: counter, Value: "2"}}}}
	if got := Reason(d); got != "(older dead letters deleted for this one: 2) r" || len(MessageOf(d).Headers) > 0 {
		t.Errorf("got the reason %q and the headers %v, want the count only in the reason", got, MessageOf(d).Headers)
	}
}
