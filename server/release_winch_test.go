//go:build integration

package server

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The winch is the service of the pier: a virtual object whose handler hoists a load. It sets a state, calls a rack, sleeps
// if the load is slow or stuck, and returns the id and the seed of its invocation. Never change what it stores or asks for.

var hoist = holdfast.NewObjectHandler[string, string]("Winch", "hoist")

const winchAddress = "http://127.0.0.1:1/"

const winchManifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Winch","ty":"VIRTUAL_OBJECT","handlers":[{"name":"hoist"}]}]}`

// winch replaces the connections to the deployment, whose stored address therefore needs no server.
type winch struct{ pier *pier }

// RoundTrip implements http.RoundTripper.
func (w winch) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	if r.Method == http.MethodGet {
		answer.Header().Set("Content-Type", "application/vnd.restate.endpointmanifest.v4+json")
		manifest := winchManifest
		if strings.Contains(r.URL.Path, cranePath) {
			manifest = strings.Replace(manifest, "Winch", "Crane", 1)
		}
		if strings.Contains(r.URL.Path, derrickPath) {
			manifest = strings.Replace(manifest, "Winch", "Derrick", 1)
		}
		answer.Body.WriteString(manifest)
		return answer.Result(), nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	replay, err := frames.Split(body)
	if err != nil {
		return nil, err
	}
	var load string
	if err := json.Unmarshal(wireFields(wireFields(replay[1].Body)[14][0])[1][0], &load); err != nil {
		return nil, err
	}
	answer.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	answer.Body.Write(frames.Append(nil, w.hoist(load, replay)...))
	return answer.Result(), nil
}

// hoist returns the answer to an attempt.
func (w winch) hoist(load string, replay []frames.Frame) []frames.Frame {
	var m frames.Message
	has := func(t frames.Type) bool {
		return slices.ContainsFunc(replay, func(f frames.Frame) bool { return f.Type == t })
	}
	start, suspend := wireFields(replay[0].Body), frames.Frame{Type: frames.TypeSuspension}
	identity := fmt.Sprintf("%s %x %x", start[2][0], start[1][0], start[9][0]) // name, id and seed
	switch {
	case !has(frames.TypeSetState):
		w.pier.note(load, logbook{"identity": identity})
		return []frames.Frame{
			{Type: frames.TypeSetState, Body: m.Text(1, load).Bytes(3, m.Text(1, load))},
			{Type: frames.TypeCall, Body: m.Text(1, "rack").Text(2, "stow").Text(3, crateText(load)).Text(5, string(start[6][0])+"-hoisted").Number(10, 1).Number(11, 2)},
			suspend}
	case !has(frames.TypeCall.Completion()):
		return []frames.Frame{suspend}
	case strings.HasSuffix(load, "-slow") && !has(frames.TypeSleep):
		return []frames.Frame{{Type: frames.TypeSleep, Body: m.Number(1, uint64(time.Now().Add(soon).UnixMilli())).Number(11, 3)}, suspend}
	case strings.HasSuffix(load, "-stuck") && !has(frames.TypeSleep):
		return []frames.Frame{{Type: frames.TypeSleep, Body: m.Number(1, uint64(time.Now().Add(ages).UnixMilli())).Number(11, 3)}, suspend}
	case has(frames.TypeSleep) && !has(frames.TypeSleep.Completion()):
		return []frames.Frame{suspend}
	}
	var state []string
	for _, entry := range start[4] {
		state = append(state, string(wireFields(entry)[2][0]))
	}
	slices.Sort(state)
	result := fmt.Sprintf(`"%s %v"`, identity, state)
	return []frames.Frame{{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, result))}, {Type: frames.TypeEnd}}
}

// wireFields returns the values of a well-formed message by their field numbers. Varints stay encoded.
func wireFields(message []byte) map[protowire.Number][][]byte {
	fields := map[protowire.Number][][]byte{}
	for len(message) > 0 {
		number, kind, tagBytes := protowire.ConsumeTag(message)
		end := tagBytes + protowire.ConsumeFieldValue(number, kind, message[tagBytes:])
		value := message[tagBytes:end]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		fields[number] = append(fields[number], value)
		message = message[end:]
	}
	return fields
}

func (v stevedore) hoist(path, load string) string {
	v.t.Helper()
	return v.postLoad("Winch/"+path, load)
}

// postLoad posts a load to the clients' port, with its name as the idempotency key, and returns the answer.
func (v stevedore) postLoad(path, load string) (answer string) {
	v.t.Helper()
	load = v.key + "-" + load
	livetest.Eventually(v.t, "an answer for "+load, func() bool {
		request, err := http.NewRequestWithContext(v.t.Context(), http.MethodPost, "http://"+v.ServicesAddr()+"/"+v.text(path), strings.NewReader(`"`+load+`"`))
		if err != nil {
			v.t.Fatal(err)
		}
		request.Header = http.Header{"Idempotency-Key": {load}, "Content-Type": {"application/json"}}
		response, err := (&http.Client{Timeout: v.patience}).Do(request)
		if err != nil {
			v.t.Fatal(err)
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode >= 300 && response.StatusCode != http.StatusServiceUnavailable {
			v.t.Fatalf("%s: got %s %s and %v", load, response.Status, body, err)
		}
		answer = string(body)
		return response.StatusCode < 300
	})
	return answer
}

func (v stevedore) registerDeployment(address string) {
	v.t.Helper()
	livetest.Eventually(v.t, "the registration", func() bool {
		status, _ := v.ask("POST", "/deployments", `{"uri":"`+address+`","use_http_11":true}`)
		return status < 300 || status == http.StatusConflict
	})
}

// fillWinch leaves an ended invocation, a sleeping one that a run has called, one in the queue of its key, and a delayed one.
func (v stevedore) fillWinch() {
	v.t.Helper()
	v.registerDeployment(winchAddress)
	v.hoist("KEY/hoist", "ended")
	v.start("service", "")
	v.wantRack("hoisted", "KEY-ended", "KEY-service-slow")
	for load, path := range map[string]string{"queued": "KEY/hoist/send", "delayed": "KEY-later/hoist/send?delay=" + soon.String()} {
		var sent struct{ InvocationID string }
		v.decode(v.hoist(path, load), &sent)
		v.pier.note(v.key+"-"+load, logbook{"name": sent.InvocationID})
	}
}

func (v stevedore) finishWinch() {
	v.t.Helper()
	v.wantResult("service", logbook{"hoisted": v.seen("service-slow")["identity"] + v.text(" [KEY-ended KEY-service-slow]")})
	for _, c := range []struct{ path, load, begin, state string }{
		{"KEY/hoist", "ended", v.seen("ended")["identity"], "[KEY-ended]"},
		{"KEY/hoist", "queued", v.seen("queued")["name"], "[KEY-ended KEY-queued KEY-service-slow]"},
		{"KEY-later/hoist", "delayed", v.seen("delayed")["name"], "[KEY-delayed]"},
	} {
		if got := v.hoist(c.path, c.load); !strings.HasPrefix(got, `"`+c.begin+" ") || !strings.HasSuffix(got, v.text(c.state)+`"`) {
			v.t.Errorf("invocation %s: got %s, want %s and %s", c.load, got, c.begin, v.text(c.state))
		}
	}
	v.wantRack("hoisted", "KEY-ended", "KEY-service-slow", "KEY-queued")
	v.wantRack("later-hoisted", "KEY-delayed")
}
