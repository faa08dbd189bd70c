package invoke

import (
	"encoding/base64"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

var (
	someTarget  = Target{Service: "Counter", Key: "zoë/1", Handler: "add", Sort: SortExclusive}
	someFailure = &frames.Failure{Status: 418, Message: "no tea", Metadata: []msg.Header{{Name: "a", Value: "b"}}}
	someInput   = &Input{ID: ID{1, 15: 2}, Target: someTarget, IdempotencyKey: "k", Headers: someFailure.Metadata, Argument: []byte("7")}
	someBatch   = &Batch{Task: msg.TaskName{Run: 300, Step: 2}, Attempt: 3, Token: [16]byte{4}, Number: 5, First: true, Deployment: "dp_1", Seen: 6,
		Sorts:  []byte{byte(SortGoCall), byte(SortGoWorkflow), byte(SortGoSignal), byte(SortGoMessage)},
		Frames: []frames.Frame{{Type: 5, Flags: 0x8000, Body: []byte{8, 1}}}, Err: ErrorOf(someFailure), Fatal: true}
)

// Logs have these ids, bytes and messages. The golden file never changes.
func TestStoredFormsEqualTheGoldenFile(t *testing.T) {
	var got strings.Builder
	for _, p := range []msg.Payload{someInput.Payload(), someBatch.Payload(), Frames(someBatch.Frames...), Value([]byte("\"\xff\""))} {
		fmt.Fprintf(&got, "%s %x\n", p.ContentType, p.Body)
	}
	route := func(name string, o msg.Outgoing) {
		fmt.Fprintf(&got, "%s: %v %s, conflict %d, not before %d\n", name, o.Target, o.Handler, o.OnConflict, o.NotBefore)
	}
	in := *someInput
	for _, in.Sort = range []Sort{SortService, SortExclusive, SortShared, SortWorkflow} {
		fmt.Fprintln(&got, "sort", in.Sort, IDOf(in.Target, "", "unique"), IDOf(in.Target, "k", "unique"))
		route("call", Start(&in, true, 0))
		route("send", Start(&in, false, 0))
		route("delayed", Start(&in, false, 9))
	}
	route("attach", Attach(in.ID))
	route("output", Output(in.ID))
	fmt.Fprintln(&got, string(Through(in.Object(), ObjectCancel, in.ID).Payload.Body), RegistryKind, Activity, RunBatch, RunSignal,
		ObjectEnter, ObjectWrite, ObjectAsk, ObjectCancel, ObjectAttach, ObjectOutput, ErrNotEnded.Code)
	if want, err := os.ReadFile("testdata/stored.golden"); err != nil || got.String() != string(want) {
		t.Errorf("got\n%s\nwant\n%s%v", &got, want, err)
	}
}

func TestValuesComeBackFromTheirEncoding(t *testing.T) {
	if in, err := DecodeInput(someInput.Payload().Body); err != nil || !reflect.DeepEqual(in, someInput) {
		t.Errorf("got %+v, %v", in, err)
	}
	if batch, err := DecodeBatch(someBatch.Payload().Body); err != nil || !reflect.DeepEqual(batch, someBatch) {
		t.Errorf("got %+v, %v", batch, err)
	}
	if failure := FailureOf(ErrorOf(someFailure)); !reflect.DeepEqual(failure, someFailure) {
		t.Errorf("got %+v", failure)
	}
	if failure := FailureOf(msg.NotFound("gone")); failure.Status != 404 || failure.Message != "gone" {
		t.Errorf("got %+v", failure)
	}
}

func TestTruncatedPayloadsAreErrors(t *testing.T) {
	input, batch := someInput.Payload().Body, someBatch.Payload().Body
	if _, err := DecodeInput(input[:len(input)-1]); err == nil {
		t.Error("a truncated input was decoded")
	}
	if _, err := DecodeBatch(batch[:len(batch)-1]); err == nil {
		t.Error("a truncated batch was decoded")
	}
}

func TestOnlyWholeIDsAreParsed(t *testing.T) {
	id := someInput.ID
	text := id.String()
	for text, want := range map[string]bool{text: true, "": false, text[5:]: false, text[:35]: false, text + "00": false, text + "x": false} {
		if got, ok := ParseID(text); ok != want || ok && got != id {
			t.Errorf("%q: got %v, %v", text, got, ok)
		}
	}
	of := func(signal ...byte) string {
		return "sign_1" + base64.RawURLEncoding.EncodeToString(append(id[:], signal...))
	}
	for text, want := range map[string]bool{of(0, 0, 0, 17): true, of(0, 0, 0, 17) + "=": true, of(0, 0, 0, 16): false, of(17): false, "": false} {
		if got, ok := ParseAwakeable(text); ok != want || ok && got != (Awakeable{ID: id, Signal: 17}) {
			t.Errorf("%q: got %v, %v", text, got, ok)
		}
	}
}

func TestOnlyABareCancellationFromAnInvocationKills(t *testing.T) {
	run := someInput.ID.Ref()
	for by, want := range map[*msg.Origin]bool{
		nil: false, {Sender: run}: true, {Sender: msg.Ref{Kind: "order"}}: false, {Sender: run, Reason: Cancel(run).Marks.Call().Reason}: false,
	} {
		if IsKill(&msg.Delivery{By: by}) != want {
			t.Errorf("%+v: want %v", by, want)
		}
	}
}
