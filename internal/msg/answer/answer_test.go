package answer

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/quick"
	"time"
)

// Goal: the encoders in append.go write the same text as encoding/json. Method: random
// values, compared without white space.

// texts are parts of random strings, some of which JSON escapes.
var texts = []string{"a", "<b>&", `"`, `\`, "\n", "\x01", "\x7f", "ü", "\u2028", "\xff", "€", ""}

func randomText(r *rand.Rand) (text string) {
	for range r.IntN(6) {
		text += texts[r.IntN(len(texts))]
	}
	return text
}

func randomJSON(r *rand.Rand) json.RawMessage {
	return json.RawMessage([]string{`null`, `{ "a" : [1, 2.50] }`, `"<\u003c"`, `17`, `{}`}[r.IntN(5)])
}

func randomError(r *rand.Rand) *Error {
	e := &Error{Code: randomText(r), Message: randomText(r)}
	if r.IntN(2) == 0 {
		class := uint8(r.IntN(7))
		e.Class = &class
	}
	switch r.IntN(3) {
	case 0:
		e.Detail = randomJSON(r)
	case 1:
		e.DetailBase64 = []byte(randomText(r))
	}
	return e
}

// randomOutcome returns a result, an error or neither.
func randomOutcome(r *rand.Rand) (json.RawMessage, *Error) {
	switch r.IntN(3) {
	case 0:
		return randomJSON(r), nil
	case 1:
		return nil, randomError(r)
	}
	return nil, nil
}

func randomTime(r *rand.Rand) time.Time {
	if r.IntN(3) == 0 {
		return time.Time{}
	}
	return time.Unix(r.Int64N(7e9), r.Int64N(3)*5e8).UTC()
}

func randomWorkflow(r *rand.Rand) any {
	w := &Workflow{
		ID: randomText(r), Name: randomText(r), Status: "failed", Run: r.Uint64N(3), CodeVersion: randomText(r),
		StartedAt: randomTime(r), EndedAt: randomTime(r), Tombstone: r.IntN(2) == 0, Paused: r.IntN(2) == 0, Cancelling: r.IntN(2) == 0,
		InvocationID: randomText(r),
	}
	w.Result, w.Error = randomOutcome(r)
	if r.IntN(3) == 0 {
		w.Parked = &Parked{Reason: randomText(r)}
	}
	if r.IntN(3) == 0 {
		w.Promises = []Promise{{Step: 3, ID: randomText(r)}}
	}
	return w
}

func TestOwnEncodersWriteTheTextOfEncodingJSON(t *testing.T) {
	for name, random := range map[string]func(r *rand.Rand) any{
		"submitted": func(r *rand.Rand) any { return &Submitted{InvocationID: randomText(r), Ended: r.IntN(2) == 0} },
		"entity": func(r *rand.Rand) any {
			return &Entity{Kind: randomText(r), Key: randomText(r), Version: r.Uint64(), State: randomJSON(r), Unreadable: randomText(r)}
		},
		"workflow": randomWorkflow,
	} {
		for seed := range uint64(2000) {
			value := random(rand.New(rand.NewPCG(seed, 0)))
			got, _ := Encode(value)
			want, err := encode(value)
			var compact bytes.Buffer
			if err != nil || json.Compact(&compact, got) != nil || compact.String() != string(want) {
				t.Fatalf("%s, seed %d: got\n%s, want\n%s, %v", name, seed, got, want, err)
			}
		}
	}
}

func TestAppendStringWritesTheTextOfEncodingJSON(t *testing.T) {
	equal := func(s string) bool {
		want, err := encode(s)
		return err == nil && string(AppendString(nil, s)) == string(want)
	}
	if err := quick.Check(equal, nil); err != nil {
		t.Error(err)
	}
}

func TestHistoryEncodesItsMembersInOrder(t *testing.T) {
	const text = `{"id":"7","name":"transfer","status":"running","run":12,"started_at":"2026-03-01T12:00:00Z",` +
		`"entries":[],"pending":[],"pending_total":3,"pending_next":"2","journal":["/w=="]}`
	var history History[struct{}]
	if err := json.Unmarshal([]byte(text), &history); err != nil {
		t.Fatal(err)
	}
	if got, err := Encode(&history); err != nil || string(got) != text {
		t.Errorf("got\n%s, %v, want\n%s", got, err, text)
	}
	if history.PendingSteps == nil || !reflect.DeepEqual(history.Journal, [][]byte{{0xff}}) {
		t.Errorf("got %+v", history)
	}
}

func TestEncodeFailsForInvalidJSON(t *testing.T) {
	if text, err := Encode(&DeadLetter{Input: json.RawMessage(`{`)}); err == nil {
		t.Errorf("got %s, want an error", text)
	}
}

// BenchmarkEncode measures what the encoders in append.go save.
func BenchmarkEncode(b *testing.B) {
	at := time.Unix(1_800_000_000, 5).UTC()
	for name, value := range map[string]any{
		"submitted": &Submitted{InvocationID: "0019002a681a75680000000000000002"},
		"entity":    &Entity{Kind: "account", Key: "alice", Version: 7, State: json.RawMessage(`{"balance":52}`)},
		"workflow":  &Workflow{ID: "7", Name: "transfer", Status: "completed", Run: 12, StartedAt: at, EndedAt: at, Result: json.RawMessage("52")},
	} {
		b.Run(name+"/own", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = Encode(value)
			}
		})
		b.Run(name+"/json", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = encode(value)
			}
		})
	}
}
