// Package servicetest has a deployment in Go, for tests of the server that need virtual time or its inner parts.
//
// Invariants:
//
//  1. A deployment keeps nothing between attempts: the replay decides about its answer.
package servicetest

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// Job is the input of the handler "do" of the service Plain and of the object Keyed. The result is JSON null.
type Job struct {
	Until time.Time // the handler sleeps until then; a cancellation ends it with status 409
	Busy  bool      // it keeps its attempt open until then, before the sleep
	Then  [3]string // kind, key and handler that then get the message 1; may be empty
}

// Deployment serves both handlers in the mode of request and response.
type Deployment struct {
	Refuses bool // each job ends with status 403
	Pauses  bool // each attempt fails, and asks for a pause
}

const manifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Plain","ty":"SERVICE","handlers":[{"name":"do"}]},{"name":"Keyed","ty":"VIRTUAL_OBJECT","handlers":[{"name":"do"}]}]}`

// ServeHTTP implements http.Handler.
func (d Deployment) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		w.Header().Set("Content-Type", "application/vnd.restate.endpointmanifest.v4+json")
		_, _ = io.WriteString(w, manifest)
		return
	}
	body, _ := io.ReadAll(r.Body)
	replay, _ := frames.Split(body)
	job, ok := jobOf(replay)
	if !ok {
		http.Error(w, "the replay has no job", http.StatusBadRequest)
		return
	}
	if job.Busy {
		select {
		case <-time.After(time.Until(job.Until)):
		case <-r.Context().Done():
			return
		}
	}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	_, _ = w.Write(frames.Append(nil, d.answer(job, replay)...))
}

func jobOf(replay []frames.Frame) (job Job, ok bool) {
	if len(replay) < 2 {
		return job, false
	}
	input, err := frames.Decode(frames.Frame{Type: frames.TypeOutput, Body: replay[1].Body}) // both have their value in field 14
	ok = err == nil && json.Unmarshal(input.Value, &job) == nil
	return job, ok
}

func (d Deployment) answer(job Job, replay []frames.Frame) (list []frames.Frame) {
	var m frames.Message
	has := func(t frames.Type) bool {
		return slices.ContainsFunc(replay, func(f frames.Frame) bool { return f.Type == t })
	}
	once := func(t frames.Type, body frames.Message) {
		if !has(t) {
			list = append(list, frames.Frame{Type: t, Body: body})
		}
	}
	output := m.Bytes(14, m.Text(1, "null"))
	switch {
	case d.Pauses:
		return []frames.Frame{{Type: frames.TypeError, Body: m.Number(1, http.StatusInternalServerError).Text(2, "broken").Number(9, 1)}}
	case d.Refuses:
		output = m.Bytes(15, m.Number(1, http.StatusForbidden).Text(2, "refused"))
	case has(frames.TypeSignal):
		output = m.Bytes(15, m.Number(1, http.StatusConflict).Text(2, "cancelled"))
	case !has(frames.TypeSleep.Completion()):
		once(frames.TypeSleep, m.Number(1, uint64(max(job.Until.UnixMilli(), 0))).Number(11, 1))
		return append(list, frames.Frame{Type: frames.TypeSuspension})
	case job.Then[0] != "":
		once(frames.TypeSend, m.Text(1, job.Then[0]).Text(2, job.Then[2]).Text(3, "1").Text(6, job.Then[1]).Number(10, 2))
	}
	return append(list, frames.Frame{Type: frames.TypeOutput, Body: output}, frames.Frame{Type: frames.TypeEnd})
}
