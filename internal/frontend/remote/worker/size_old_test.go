package worker

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

func TestLeastTurnSizeCountsOnlyWhatTheTurnMustWrite(t *testing.T) {
	type changes = []remote.Change
	const call, tell = remote.InvocationCall, remote.InvocationTell
	put := remote.Change{Kind: remote.ChangePut, Field: remote.FieldState, Key: "1234567", Value: []byte("123456")}
	remove := remote.Change{Kind: remote.ChangeRemove, Field: put.Field, Key: put.Key}
	result := remote.Result{Body: make([]byte, 1000)}
	message := remote.Invocation{Path: "/m", Body: make([]byte, 70)}

	for name, c := range map[string]struct {
		kind       remote.InvocationKind
		completion remote.Completion
		want       int
	}{
		"a put":                {tell, remote.Completion{Changes: changes{put}}, 30},
		"a key put twice":      {tell, remote.Completion{Changes: changes{put, put}}, 60},
		"an absent key":        {tell, remote.Completion{Changes: changes{remove, put}}, 30},
		"a removed put":        {tell, remote.Completion{Changes: changes{put, remove}}, 0},
		"a cleared field":      {tell, remote.Completion{Changes: changes{put, {Kind: remote.ChangeClear, Field: put.Field}}}, 0},
		"a reset":              {tell, remote.Completion{Changes: changes{put, {Kind: remote.ChangeReset}}}, 0},
		"a deleted actor":      {remote.InvocationDelete, remote.Completion{Changes: changes{put}}, 0},
		"the result of a call": {call, remote.Completion{Result: result}, 1128},
		"the result of a tell": {tell, remote.Completion{Result: result}, 0},
		"a tail call":          {call, remote.Completion{Tail: &message}, 200},
		"sends":                {tell, remote.Completion{Sends: []remote.Outgoing{{Invocation: message}, {Changes: changes{put}}}}, 230},
	} {
		if got := leastTurnSize(&remote.Invocation{Kind: c.kind}, &c.completion); got != c.want {
			t.Errorf("%s: got %d bytes, want %d", name, got, c.want)
		}
	}
}
