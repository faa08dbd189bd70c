package service

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// outgoing checks a request of a turn and returns it as a message.
func outgoing(now msg.Time, r client.Request) (out msg.Outgoing, err error) {
	if err := CheckConditions(&r, true); err != nil {
		return out, err
	}
	if r.Operation == client.Publish {
		if err := publish.Check(&r); err != nil {
			return out, err
		}
		return publish.Message(&r), nil
	}
	if r.Operation == client.AppendFeed {
		return appending(&r)
	}
	if r.Operation != client.Raise {
		err = client.CheckKey(r.Key)
	}
	if err != nil {
		return out, err
	}
	out = msg.Outgoing{
		Target: msg.Ref{Kind: r.Kind, Key: r.Key}, Affinity: r.Affinity, Handler: r.Handler,
		Payload:  msg.Payload{ContentType: r.ContentType, Body: r.Body},
		Identity: msg.Identity{IdempotencyKey: r.IdempotencyKey},
	}
	out.Deadline = msg.DeadlineOf(r.Deadline)
	switch r.Operation {
	case client.Signal:
		out.Kind = msg.MessageSignal
	case client.Raise:
		out.Kind, out.Target, out.Affinity = msg.MessageEventPrepare, msg.Ref{}, ""
		for _, ref := range r.Refs {
			out.Refs = append(out.Refs, msg.Ref{Kind: ref.Kind, Key: ref.Key})
		}
	}
	out.Headers = headersOf(r.Header)
	if err = setPolicy(&out, &r); err == nil && (r.Delay != 0 || !r.NotBefore.IsZero()) {
		out.NotBefore, err = dueAt(now, r.Delay, r.NotBefore)
	}
	return out, err
}

// requestOf is the inverse of outgoing.
func requestOf(o *msg.Outgoing) client.Request {
	if o.Target.Kind == publish.Kind {
		return publish.Request(o)
	}
	if name, ok := strings.CutPrefix(o.Target.Kind, feed.KindPrefix); ok {
		return client.Request{Operation: client.AppendFeed, Kind: name, Key: o.Target.Key, Body: o.Payload.Body}
	}
	r := client.Request{
		Kind: o.Target.Kind, Affinity: o.Affinity, Key: o.Target.Key, Handler: o.Handler,
		Body: o.Payload.Body, ContentType: o.Payload.ContentType, IdempotencyKey: o.Identity.IdempotencyKey,
	}
	if o.Payload.ContentType == invoke.ContentInput {
		r = invocationOf(o)
	}
	if o.Kind == msg.MessageEventPrepare {
		r.Operation = client.Raise
		for _, ref := range o.Refs {
			r.Refs = append(r.Refs, client.Ref{Kind: ref.Kind, Key: ref.Key})
		}
	}
	if o.NotBefore != 0 {
		r.NotBefore = o.NotBefore.Std()
	}
	if o.Deadline != 0 {
		r.Deadline = o.Deadline.Std()
	}
	if len(o.Headers) > 0 {
		r.Header = headerMap(o.Headers)
	}
	return r
}

func headersOf(from map[string]string) (headers []msg.Header) {
	for name, value := range from {
		headers = append(headers, msg.Header{Name: name, Value: value})
	}
	slices.SortFunc(headers, func(a, b msg.Header) int { return strings.Compare(a.Name, b.Name) })
	return headers
}

func headerMap(headers []msg.Header) map[string]string {
	m := make(map[string]string, len(headers))
	for _, h := range headers {
		m[strings.ToLower(h.Name)] = h.Value
	}
	return m
}

// The names of conflict policies; package holdfast documents them.
const (
	Attach  = "attach"
	Reject  = "reject"
	Replace = "replace"
	Renew   = "renew"

	RejectIfOpen  = "reject_if_open"
	RenewIfFailed = "renew_if_failed"
)

// setPolicy gives a message the conflict policy of its request.
func setPolicy(out *msg.Outgoing, r *client.Request) error {
	if r.OnConflict == "" {
		return nil
	}
	policy, known := msg.ConflictPolicyNamed(r.OnConflict)
	if !known {
		return msg.Invalid("unknown conflict policy %q; use attach, reject, replace, renew, reject_if_open or renew_if_failed", r.OnConflict)
	}
	out.OnConflict = policy
	return nil
}
