package translate

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// servicePayloads has payloads by the JSON that operators see.
func servicePayloads() map[string]msg.Payload {
	var m frames.Message
	one := func(t frames.Type, body []byte) msg.Payload { return invoke.Frames(frames.Frame{Type: t, Body: body}) }
	input := invoke.Input{Target: invoke.Target{Service: "Cart", Key: "ann", Handler: "add", Sort: invoke.SortExclusive},
		Headers: []msg.Header{{Name: "cookie", Value: "secret"}}, Argument: []byte(`{"n": 1}`)}
	batch := invoke.Batch{Frames: []frames.Frame{{Type: frames.TypeRun, Body: m.Text(12, "roll")}}, Err: &msg.Error{Code: "failed", Message: "boom"}}
	all := map[string]msg.Payload{}
	all[`{"service":"Cart","key":"ann","handler":"add","value":{"n":1},"headers":["cookie"]}`] = input.Payload()
	all[`[{"command":"run","name":"roll"},{"command":"give up","failure":"boom"}]`] = batch.Payload()
	all[`[{"command":"call","service":"Cart","headers":["cookie"]}]`] = one(frames.TypeCall, m.Text(1, "Cart").Bytes(4, m.Text(1, "cookie").Text(2, "secret")))
	all[`[{"command":"return","value":{"content_type":"application/octet-stream","base64":"/w=="}}]`] = one(frames.TypeOutput, m.Bytes(14, m.Text(1, "\xff")))
	all[`[{"command":"return","failure":"404 gone"}]`] = one(frames.TypeOutput, m.Bytes(15, m.Number(1, 404).Text(2, "gone")))
	all[`[{"command":"sleep","at":"2262-04-11T23:47:16.854Z"}]`] = one(frames.TypeSleep, m.Number(1, math.MaxUint64))
	all[`[{"command":"result of get state","value":7}]`] = invoke.Frames(frames.Complete(frames.TypeGetState, 300, frames.Result{HasValue: true, Value: []byte("7")}))
	all[`[{"command":"cancel"},{"command":"signal","signal":17}]`] = invoke.Frames(frames.Signal(1, "", frames.Result{}), frames.Signal(17, "", frames.Result{}))
	all[`[{"command":"frame 0xfc00","value":{"base64":"AQ=="}}]`] = one(frames.TypeCustom, []byte{1})
	all[`{"content_type":"application/x-holdfast-frames","base64":"AQ=="}`] = msg.Payload{ContentType: invoke.ContentFrames, Body: []byte{1}}
	return all
}

func TestPayloadsOfServicesAreShownInWords(t *testing.T) {
	for want, p := range servicePayloads() {
		if got := strings.TrimSpace(string(valueOf(p))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEachCommandOfAServiceHasAName(t *testing.T) {
	for command := frames.TypeOutput; command < frames.TypeCustom; command++ {
		if command.IsCommand() && frameNames[command] == "" {
			t.Errorf("%#04x has no name", command)
		}
	}
}

func TestDamagedPayloadsOfServicesAreShownAsJSON(t *testing.T) {
	for _, p := range servicePayloads() {
		for at := range p.Body {
			for range 256 { // ends with the original byte
				p.Body[at]++
				if got := valueOf(p); !json.Valid(got) || string(got) == "null" {
					t.Fatalf("%x: got %s", p.Body, got)
				}
			}
		}
	}
}
