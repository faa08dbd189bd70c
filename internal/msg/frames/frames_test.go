package frames

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func value(text string) Result { return Result{HasValue: true, Value: []byte(text)} }

// commands has bodies with the fields that the TypeScript SDK sends.
var commands = []struct {
	number Type
	body   string
	want   Command
}{
	{0x0411, "\x58\x01\x62\x04roll", Command{Type: TypeRun, Completion: 1, Name: "roll"}},
	{0x0005, "\x08\x01\x72\x014", Command{Type: TypeProposal, Completion: 1, Result: value("4")}},
	{0x0005, "\x08\x01\x7a\x09\x08\xf4\x03\x12\x04boom", Command{Type: TypeProposal, Completion: 1, Result: Result{Failure: &Failure{Status: 500, Message: "boom"}}}},
	{0x0401, "\x72\x00", Command{Type: TypeOutput, Result: Result{HasValue: true}}},
	{0x0402, "\x0a\x01n\x58\x02", Command{Type: TypeGetState, Key: "n", Completion: 2}},
	{0x0403, "\x0a\x01n\x1a\x03\x0a\x014", Command{Type: TypeSetState, Key: "n", Result: value("4")}},
	{0x0407, "\x0a\x01n\x6a\x00", Command{Type: TypeEagerState, Key: "n"}},
	{0x040b, "\x0a\x01p\x12\x03\x0a\x017\x58\x01", Command{Type: TypeCompletePromise, Key: "p", Result: value("7"), Completion: 1}},
	{0x040c, "\x08\x80\x80\x80\x80\x80\x20\x58\x02", Command{Type: TypeSleep, Milliseconds: 1 << 40, Completion: 2}},
	{0x040d, "\x0a\x01C\x12\x03add\x1a\x014\x22\x06\x0a\x01a\x12\x01b\x2a\x03ann\x50\x03\x58\x04", Command{Type: TypeCall, Service: "C", Handler: "add",
		Result: value("4"), Headers: []msg.Header{{Name: "a", Value: "b"}}, Key: "ann", IDCompletion: 3, Completion: 4}},
	{0x040e, "\x0a\x01C\x12\x03add\x32\x03ann\x50\x05", Command{Type: TypeSend, Service: "C", Handler: "add", Key: "ann", IDCompletion: 5}},
	{0x0410, "\x0a\x03inv\x10\x01\x22\x00", Command{Type: TypeSendSignal, ID: "inv", Signal: SignalCancel}},
	{0x0412, "\x22\x06\x0a\x01W\x12\x01k\x58\x01", Command{Type: TypeAttach, Service: "W", Key: "k", Completion: 1}},
	{0x0414, "\x0a\x01s\x12\x03\x0a\x011", Command{Type: TypeCompleteAwakeable, ID: "s", Result: value("1")}},
}

func TestCommandsDecodeAlsoWithUnknownFields(t *testing.T) {
	for _, c := range commands {
		got, err := Decode(Frame{Type: c.number, Body: Message(c.body).Text(99, "later")})
		if err != nil || !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%#04x: got %+v, %v, want %+v", c.number, got, err, c.want)
		}
	}
}

func TestFramesHaveTheBytesOfTheProtocol(t *testing.T) {
	start := Start{ID: []byte("i"), Name: "n", Entries: 1, State: Message{}.StartState("k", []byte("v")).StartPartial(), Key: "a",
		Retries: 2, RetryMilliseconds: 3, Seed: 4, IdempotencyKey: "x"}
	for want, f := range map[string]Frame{ // the type, and the body
		"\x00\x00\x0a\x01i\x12\x01n\x18\x01\x22\x06\x0a\x01k\x12\x01v\x28\x01\x32\x01a\x38\x02\x40\x03\x48\x04\x62\x01x": start.Frame(),

		"\x04\x00\x72\x03\x0a\x014":                     Input(nil, []byte("4")),
		"\x00\x07\x08\x01":                              Ack(1),
		"\x80\x0c\x08\x02\x22\x00":                      Complete(TypeSleep, 2, Result{}),
		"\x80\x0d\x08\x04\x2a\x03\x0a\x014":             Complete(TypeCall, 4, value("4")),
		"\x80\x12\x08\x01\x32\x06\x08\x94\x03\x12\x01m": Complete(TypeAttach, 1, Result{Failure: &Failure{Status: 404, Message: "m"}}),
		"\x80\x0e\x08\x03\x82\x01\x03inv":               InvocationID(3, "inv"),
		"\x80\x06\x08\x01\x8a\x01\x03\x0a\x01n":         StateKeys(1, []string{"n"}),
		"\xfb\xff\x10\x01\x22\x00":                      Signal(SignalCancel, "", Result{}),
		"\xfb\xff\x1a\x01s\x22\x00":                     Signal(0, "s", Result{}),
	} {
		want = want[:2] + string([]byte{5: byte(len(want) - 2)}) + want[2:]
		if got := Append(nil, f); string(got) != want {
			t.Errorf("got %x, want %x", got, want)
		}
	}
}

func TestMalformedBodiesAreRefused(t *testing.T) {
	for _, body := range []string{"\x58", "\x0a\x02a", "\x08\x01", "\x5a\x00", "\x0d\x00\x00\x00\x00", "\x58\x80\x80\x80\x80\x10",
		strings.Repeat("\xff", 11), strings.Repeat("\x22\x00", headersMax+1)} {
		if _, err := Decode(Frame{Type: TypeCall, Body: []byte(body)}); !errors.Is(err, ErrMalformed) {
			t.Errorf("%.16x: got %v, want ErrMalformed", body, err)
		}
	}
}

func TestReadTellsWholeFramesFromCutAndLargeOnes(t *testing.T) {
	for _, size := range []uint32{1, trustedBytesMax, trustedBytesMax + 1} {
		want := Frame{Type: TypeProposal, Flags: FlagAck, Body: bytes.Repeat([]byte{7}, int(size))}
		b := Append(nil, want)
		if got, err := Read(iotest.OneByteReader(bytes.NewReader(b)), size); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%d bytes: got %d, %v", size, len(got.Body), err)
		}
		for _, cut := range []int{1, HeaderBytes, len(b) - 1} {
			if _, err := Read(bytes.NewReader(b[:cut]), size); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%d of %d bytes: got %v, want an unexpected end", cut, len(b), err)
			}
		}
		r := bytes.NewReader(b)
		if _, err := Read(r, size-1); err == nil || r.Len() != int(size) {
			t.Errorf("%d bytes, one too many: got %v with %d unread, want an error before the body", size, err, r.Len())
		}
	}
}

// FuzzDecoders checks that no decoder panics, that Read agrees with Split, and that results survive their encoding.
func FuzzDecoders(f *testing.F) {
	for _, c := range commands {
		f.Add(Append(nil, Frame{Type: c.number, Body: []byte(c.body)}, Frame{Type: TypeEnd}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		r := bytes.NewReader(b)
		frame, end := Read(r, 1<<20)
		for ; end == nil; frame, end = Read(r, 1<<20) {
			again = Append(again, frame)
		}
		list, err := Split(b)
		if (err == nil) != errors.Is(end, io.EOF) || !bytes.HasPrefix(b, again) || err == nil && !bytes.Equal(Append(nil, list...), again) {
			t.Fatalf("Read got %x, %v, but Split %v, %v", again, end, list, err)
		}
		for kind := range layouts {
			list = append(list, Frame{Type: kind, Body: b})
		}
		for _, frame := range list {
			DecodeError(frame.Body)
			if c, err := Decode(frame); err == nil {
				got, err := Decode(Signal(AwakeableFirst, "", c.Result))
				if err != nil || !reflect.DeepEqual(got.Failure, c.Failure) || c.Failure == nil && (got.HasValue != c.HasValue || !bytes.Equal(got.Value, c.Value)) {
					t.Fatalf("got %+v, %v, want the result of %+v", got, err, c)
				}
			}
		}
	})
}
