package feed

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestAnInboxIsEmptyAfterItWasRead(t *testing.T) {
	r := holdfasttest.Turn(holdfast.NoInput(read), Inbox{[]Post{{"go", "1"}}}, holdfast.None)
	if r.Err != nil || len(r.Out) != 1 || r.Out[0].Text != "1" || r.State.Posts != nil {
		t.Errorf("got %+v", r)
	}
}
