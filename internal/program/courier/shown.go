package courier

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file reads the stored types for the lists, metrics, checks and erasures of operators.

// Request is a stored request to another application, as its sender has made it.
type Request struct {
	Sender, Target msg.Ref
	Subject        string // the handler or signal, or else start or cancel
	Input          msg.Payload
}

// ReadRequest returns the request in the input of msg.HandlerRequest or of an outbox's activity. It reports false for
// any other value.
func ReadRequest(body []byte) (Request, bool) {
	r, err := decode[request](body)
	if err != nil || r.Sender == "" || r.Kind == "" {
		return Request{}, false
	}
	return Request{
		Sender: msg.ParseRef(r.Sender), Target: msg.Ref{Kind: r.Kind, Key: r.Key}, Subject: r.subject(),
		Input: msg.Payload{ContentType: r.ContentType, Body: r.body()},
	}, true
}

// TargetOf returns the Target of ReadRequest, or the zero value. It stops before the input, which may have megabytes.
func TargetOf(body []byte) msg.Ref {
	var target msg.Ref
	tokens := json.NewDecoder(bytes.NewReader(body))

	// The fields up to the key are texts, so after the opening brace names and values alternate.
	_, err := tokens.Token()
	for err == nil {
		name, _ := tokens.Token() // The next call has its error too.
		var value string
		err = tokens.Decode(&value)
		switch name {
		case "kind":
			target.Kind = value
		case "key":
			target.Key = value
			return target
		}
	}
	return msg.Ref{}
}

// EachRequest yields the requests in the fields of an outbox, which may be nil. Any other entity has none.
func EachRequest(fields msg.Fields, yield func(Request)) {
	if fields == nil {
		return
	}
	fields.Entries(outboxField, func(_ string, body []byte) bool {
		if r, ok := ReadRequest(body); ok {
			yield(r)
		}
		return true
	})
}

// OldestRequest returns the time at which the first request of an outbox has entered it. It returns 0 for any other root.
func OldestRequest(root []byte) msg.Time {
	r, _ := decode[outboxRoot](root) // The engine parks an outbox that cannot read its root, and that has its own alert.
	return r.Since
}

// ApplicationOf returns the name in a kind that Remote may have added, even to an earlier program. It returns "" for others.
func ApplicationOf(kind string) string {
	rest, isRemote := strings.CutPrefix(kind, msg.RemotePrefix)
	if !isRemote {
		return ""
	}
	name, _, _ := strings.Cut(rest, ".")
	return name
}

// ApplicationAmong is ApplicationOf for a program with some kinds. Without Remote, a program may give its own kinds
// any name, so the name counts only for a kind that the program lacks.
func ApplicationAmong(served []msg.Kind, kind string) string {
	application := ApplicationOf(kind)
	for n := 0; application != "" && n < len(served); n++ {
		if served[n].Name == kind && served[n].Remote == nil {
			return ""
		}
	}
	return application
}

// IsDelivery reports whether an activity belongs to an outbox to an application. Its input has a request.
func IsDelivery(to *msg.Remote, activity string) bool {
	return activity == to.RemoteOutboxKind()+"."+verbDeliver || IsDoubt(to, activity)
}

// IsDoubt reports whether an activity is that of the requests to an application which are in doubt.
func IsDoubt(to *msg.Remote, activity string) bool {
	return activity == to.RemoteOutboxKind()+"."+verbDoubt
}

// SurveysOfRemoteOutboxes returns surveys that together list the outboxes to an application. They end before the pollers,
// so runs that are only awaited cost nothing. If the name of one kind begins with that of another, rows may repeat.
func SurveysOfRemoteOutboxes(to *msg.Remote, depth msg.Depth) []msg.Survey {
	surveys := make([]msg.Survey, len(to.Kinds))
	for n, kind := range to.Kinds {
		// The key of an outbox goes on with hexadecimal digits. A survey ends at Before only if it has a limit.
		last := msg.Place{Ref: msg.Ref{Kind: to.RemoteOutboxKind(), Key: kind + "-g"}}
		surveys[n] = msg.Survey{Subject: msg.SubjectEntities, Depth: depth, Kind: to.RemoteOutboxKind(), Prefix: kind + "-", Before: last, Limit: math.MaxInt32 / 2}
	}
	return surveys
}
