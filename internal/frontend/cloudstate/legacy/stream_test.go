package legacy

import (
	"errors"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/legacywire"
)

// Goal: each message means the same in both dialects. Method: the tests write messages in the text
// format, with "; " between them, and with #x and #y for elements. Package tck has the real libraries.

var elements = strings.NewReplacer("#x", `{type_url: "t" value: "x"}`, "#y", `{type_url: "t" value: "y"}`)

// script is the side of the user function.
type script struct {
	grpc.ClientStream
	answers []string
	got     []proto.Message
}

func (s *script) SendMsg(m any) error {
	s.got = append(s.got, m.(proto.Message))
	return nil
}

func (s *script) RecvMsg(m any) error {
	if len(s.answers) == 0 {
		return io.EOF
	}
	text := s.answers[0]
	s.answers = s.answers[1:]
	return prototext.Unmarshal([]byte(elements.Replace(text)), m.(proto.Message))
}

func parsed[T proto.Message](t *testing.T, m T, text string) T {
	t.Helper()
	if err := prototext.Unmarshal([]byte(elements.Replace(text)), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func wantMessages(t *testing.T, got []proto.Message, like proto.Message, want string) {
	t.Helper()
	texts := strings.Split(want, "; ")
	for n, text := range texts {
		if len(got) != len(texts) || !proto.Equal(got[n], parsed(t, like, text)) {
			t.Errorf("got %v, want %s", got, want)
			return
		}
	}
}

func wantSent(t *testing.T, isNPM bool, message, want string) {
	t.Helper()
	function := new(script)
	if err := (&Stream{ClientStream: function, isNPM: isNPM}).Send(parsed(t, new(wire.CrdtStreamIn), message)); err != nil {
		t.Fatal(err)
	}
	wantMessages(t, function.got, new(legacywire.StreamIn), want)
}

func wantReceived(t *testing.T, isNPM bool, answers, want string) {
	t.Helper()
	s := &Stream{ClientStream: &script{answers: strings.Split(answers, "; ")}, isNPM: isNPM}
	var got []proto.Message
	for m, err := s.Recv(); !errors.Is(err, io.EOF); m, err = s.Recv() {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, m)
	}
	wantMessages(t, got, new(wire.CrdtStreamOut), want)
}

func TestStateIsTheFirstDeltaAlsoInAMap(t *testing.T) {
	for delta, state := range map[string]string{
		"gcounter {increment: 2}": "gcounter {increment: 2}",
		"pncounter {change: -3}":  "pncounter {value: -3}",
		"gset {added [#x, #y]}":   "gset {added [#x, #y]}",
		"orset {added [#x, #y]}":  "orset {added [#x, #y]}",
		"flag {}":                 "flag {}",
		"lwwregister {value #x clock: CUSTOM custom_clock_value: 7}": "lwwregister {value #x clock: CUSTOM custom_clock_value: 7}",
		"vote {self_vote: true votes_for: 2 total_voters: 3}":        "vote {self_vote: true votes_for: 2 total_voters: 3}",
		"ormap {added {key #y delta {pncounter {change: -1}}}}":      "ormap {entries {key #y value {pncounter {value: -1}}}}",
	} {
		wantSent(t, false, `init {service_name: "S" entity_id: "e" delta {`+delta+"}}", `init {service_name: "S" entity_id: "e" state {`+state+"}}")
		wantReceived(t, false, "reply {state_action {create {"+state+"}}}", "reply {state_action {update {"+delta+"}}}")

		change := "ormap {cleared: true removed #y updated {key #y delta {ormap {added {key #x delta {" + delta + "}}}}}}"
		legacy := "ormap {cleared: true removed #y updated {key #y delta {ormap {added {key #x value {" + state + "}}}}}}"
		if strings.HasPrefix(delta, "ormap") {
			delta = "ormap {removed #x}"
		}
		for current, legacy := range map[string]string{change: legacy, delta: delta} {
			wantSent(t, false, "delta {"+current+"}", "changed {"+legacy+"}")
			wantReceived(t, false, "reply {state_action {update {"+legacy+"}}}", "reply {state_action {update {"+current+"}}}")
		}
	}
}

func TestOtherMessagesKeepTheirFields(t *testing.T) {
	wantSent(t, false, "delete {}", "deleted {}")
	for _, m := range []string{`init {entity_id: "e"}`, "command {id: 1 streamed: true}", "stream_cancelled {id: 1}"} {
		wantSent(t, false, m, m)
	}
	const all = `reply {command_id: 1 client_action {reply {}} side_effects {} streamed: true}; streamed_message {command_id: 1 end_stream: true}; ` +
		`stream_cancelled_response {command_id: 1 side_effects {} state_action {delete {} write_consistency: ALL}}; failure {command_id: -1}; `
	wantReceived(t, false, all, all)
}

// The bytes are those that the libraries have for these messages.
func TestNumbersAreThoseOfTheLibraries(t *testing.T) {
	for text, want := range map[string]string{
		"init {state {pncounter {value: 1}}}":                                "\x0a\x06\x1a\x04\x12\x02\x08\x01",
		"init {state {orset {added {}}}}":                                    "\x0a\x06\x1a\x04\x22\x02\x0a\x00",
		"init {state {vote {votes_for: 2 total_voters: 3 self_vote: true}}}": "\x0a\x0a\x1a\x08\x42\x06\x08\x02\x10\x03\x18\x01",
		"changed {pncounter {change: 1}}":                                    "\x1a\x04\x12\x02\x08\x02",
		"deleted {}":                                                         "\x22\x00",
		"command {}":                                                         "\x2a\x00",
		"stream_cancelled {}":                                                "\x32\x00",
	} {
		if got, err := proto.Marshal(parsed(t, new(legacywire.StreamIn), text)); string(got) != want || err != nil {
			t.Errorf("%s: got %q and error %v, want %q", text, got, err, want)
		}
	}
}

func TestValueIsCreatedOnlyOnce(t *testing.T) {
	const create = "reply {state_action {create {flag {}}}}"
	for _, c := range []struct{ init, first string }{
		{"init {delta {flag {}}}", "reply {}"},
		{"init {}", create},
		{"init {}", "reply {state_action {update {flag {}}}}"},
	} {
		s := &Stream{ClientStream: &script{answers: []string{c.first, create}}}
		sent := s.Send(parsed(t, new(wire.CrdtStreamIn), c.init))
		_, first := s.Recv()
		if _, second := s.Recv(); sent != nil || first != nil || !errors.Is(second, ErrCreatedTwice) {
			t.Errorf("%v: got the errors %v, %v and %v, want only the last", c, sent, first, second)
		}
	}
}

func TestNPMGetsTheElementsOfAMapAsUpdates(t *testing.T) {
	wantSent(t, true, "init {delta {ormap {added [{key #x delta {flag {}}}, {key #y delta {ormap {added {key #x delta {gset {added #y}}}}}}]}}}",
		"init {state {ormap {}}}; changed {ormap {added [{key #x value {flag {}}}, {key #y value {ormap {}}}] "+
			"updated {key #y delta {ormap {added {key #x value {gset {}}} updated {key #x delta {gset {added #y}}}}}}}}")
}

func TestNPMAnswersEachCancellationOnce(t *testing.T) {
	wantSent(t, true, "stream_cancelled {id: 2}", "stream_cancelled {id: 2}; command {id: -2}")
	const answer = "stream_cancelled_response {command_id: 2 state_action {delete {}}}; "
	wantReceived(t, true, answer+"failure {command_id: -2}; failure {command_id: -1}; failure {command_id: 3}",
		answer+"stream_cancelled_response {command_id: 1}; failure {command_id: 3}")
}

func TestNPMFailsAnOpenCommandWithAStreamedMessage(t *testing.T) {
	const open, failure = "reply {command_id: 1 streamed: true}; ", " client_action {failure {}}}"
	wantReceived(t, true, open+"reply {command_id: 1"+failure+"; reply {command_id: 2"+failure,
		open+"streamed_message {command_id: 1"+failure+"; reply {command_id: 2"+failure)
}
