package cloudstate

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// samples returns nouns in which each field of the first version has a value of its own.
func samples() []codec.Noun {
	a := Any{Type: "type", Value: []byte("value")}
	m := Message{Payload: a, Metadata: []Metadatum{{Key: "key", Value: []byte{0}, Binary: true}}}
	r := Result{Replies: []Message{m, {}}, Code: 2, Failure: "failure"}
	to := remote.Address{Request: "request"}
	c := Command{Target: msg.Ref{Kind: "kind", Key: "key"}, Service: "service", Method: "method", Message: m, To: to, HasCaller: true, Depth: 3, Cause: "cause", GivenUp: "why"}
	steps := []Step{{Kind: StepForward, Command: c}, {Kind: StepResult, Result: r}}
	consumer, entries := Consumer{"service", "group", "topic", "log"}, []replicated.Entry{{Key: []byte("key"), Delta: replicated.Delta{Type: replicated.Vote}}, {}}
	return []codec.Noun{
		&c, &Load{After: 1}, &Await{Name: "name"}, &Told{Request: "request", Result: r},
		&Commit{Queued: "queued", Base: 2, Next: 3, Events: []Any{a, {}}, Snapshot: &Any{}, Delete: true, Steps: steps, Problem: "problem"},
		&Receipt{Conflict: true, Version: 2, Await: "await"}, &Receipt{Stale: true},
		&Page{Version: 1, Sequence: 2, After: 3, Snapshot: &a, Events: []Any{{}}},
		&Root{Version: 2, Snapshot: 3, First: 4, Next: 5, Queued: "queued", Reserved: true, Plans: 6, Problem: "problem", ProblemTime: 7},
		&Plan{Steps: steps, Result: r, To: to, Awaited: true, Of: "of"},
		&Command{Consumer: consumer, Retried: true, Failures: 2, Topics: []string{"topic"}}, &Follower{consumer, 2, 3, true},
		&Commit{Consumers: []Consumer{consumer}, Steps: []Step{{Kind: StepPublish}}}, &Page{Deleted: true}, &Root{Deleted: true}, &Names{[]string{"name"}},
		&Schema{[]byte("descriptors")},
		&replicated.Delta{Type: replicated.ORMap, Number: 2, Content: []byte("content"), Wins: true, Cleared: true, Removed: entries[1:], Updated: entries[:1], Added: entries},
	}
}

func emptyLike(n codec.Noun) codec.Noun {
	return reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
}

func TestNounsKeepTheirEncoding(t *testing.T) {
	golden, err := os.ReadFile("testdata/nouns.golden")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range samples() {
		encoded, got := codec.Append(nil, n), emptyLike(n)
		if line := fmt.Sprintf("%T %x\n", n, encoded); !strings.Contains(string(golden), line) {
			t.Errorf("the golden file lacks %s", line)
		}
		if err := codec.Decode("noun", encoded, got); err != nil || !reflect.DeepEqual(got, n) {
			t.Errorf("got %+v and error %v, want %+v", got, err, n)
		}
	}
}

func FuzzPayloadHasView(f *testing.F) {
	for _, n := range samples() {
		f.Add(codec.Append(nil, n))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := json.Marshal(viewOf(1, &Any{Value: b})); err != nil {
			t.Fatal(err)
		}
	})
}

func TestViewGuessesFields(t *testing.T) {
	for encoded, want := range map[string]string{
		"\x0a\x03tea\x10\x02\x10\x03": `{"1":["tea"],"2":[2,3]}`,
		"\x0a\x05\x0a\x03tea":         `{"1":[{"1":["tea"]}]}`,
		"\x0a\x01\xff\x15abcd":        `{"1":["/w=="],"2":["YWJjZA=="]}`,
		"\x0a\x09tea":                 `null`,
	} {
		if got, _ := json.Marshal(guessFields([]byte(encoded), guessDepthMax)); string(got) != want {
			t.Errorf("%q: got %s, want %s", encoded, got, want)
		}
	}
}
