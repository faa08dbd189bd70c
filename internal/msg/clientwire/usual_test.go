package clientwire

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// isUsual reports whether a frame is decoded in one pass, and checks that against the general decoder.
func isUsual(t *testing.T, b []byte) bool {
	t.Helper()
	request, wantRequest := call, call
	var answer, wantAnswer Answer
	isCall, isReply := request.decodeUsual(b), answer.decodeUsual(b)
	if isCall && (wantRequest.decodeAny(b) != nil || !reflect.DeepEqual(request, wantRequest)) {
		t.Fatalf("%x: got %+v, want %+v or an error", b, request, wantRequest)
	}
	if isReply && (wantAnswer.decodeAny(b) != nil || !reflect.DeepEqual(answer, wantAnswer)) {
		t.Fatalf("%x: got %+v, want %+v or an error", b, answer, wantAnswer)
	}
	return isCall || isReply
}

func TestUsualFramesOfAllSizesHaveTheBytesOfNodes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string { return strings.Repeat("x", []int{0, 0, 1, 125, 127, 128, 16_384}[random.IntN(7)]) }
	number := func() uint64 { return random.Uint64() >> random.IntN(70) }
	for range 500 {
		r := Request{
			Kind: KindCall, Number: number(), Operation: msg.Operation(random.IntN(3)), Target: msg.Ref{Kind: text(), Key: text()}, Handler: text() + "h",
			Payload: msg.Payload{ContentType: text(), Body: []byte(text())}, Traceparent: text(),
			Identity: msg.Identity{IdempotencyKey: text(), Session: msg.SessionID{15: byte(random.IntN(2))}, SessionNumber: number()},
		}
		want := wire.Append(nil, &wire.Frame{Kind: wire.KindRequest, Call: r.Number, Request: &msg.Request{
			Operation: r.Operation, Target: r.Target, Handler: r.Handler, Payload: r.Payload, Traceparent: r.Traceparent, Identity: r.Identity,
		}})
		if got := r.Append(nil); !bytes.Equal(got, want) || !isUsual(t, got) {
			t.Fatalf("got %x, want the usual call %x", got, want)
		}
		if got := (&Answer{Kind: KindReply, Number: r.Number, Status: statusOK, Payload: r.Payload}).Append(nil); !isUsual(t, got) {
			t.Fatalf("%x is no usual reply", got)
		}
	}
}

func TestBothDecodersAgreeOnDamagedFrames(t *testing.T) {
	emptySession := []byte{1 << 3, byte(KindCall), 6<<3 | wireBytes, 4, 7<<3 | wireBytes, 2, 2<<3 | wireBytes, 0}
	for _, whole := range [][]byte{call.Append(nil), emptySession, (&Answer{Kind: KindReply, Number: 300, Status: statusOK, Payload: call.Payload}).Append(nil)} {
		for i := range whole {
			isUsual(t, whole[:i])
			damaged := bytes.Clone(whole)
			for range 256 {
				damaged[i]++
				isUsual(t, damaged)
			}
		}
	}
}
