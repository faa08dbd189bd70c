package webhook

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

const (
	// RecordBytesMax bounds a body with its id and type. A source would make a dead letter of a larger one.
	RecordBytesMax = topic.BatchBytesMax
	// storeWait outlasts the election of a leader. The wait goes on without the sender, which may never repeat.
	storeWait = 20 * time.Second
	// logEvery is the shortest time between two lines about one hook and outcome.
	logEvery = time.Minute
)

// The outcomes of requests, which are labels of a metric.
const (
	accepted     = "accepted"
	unknownHook  = "unknown_hook"
	badSignature = "bad_signature"
	badTime      = "bad_time"
	badSecrets   = "bad_secrets"
	tooLarge     = "too_large"
	invalid      = "invalid"
	sourceFull   = "source_full"
	noMemory     = "no_memory"
	notStored    = "not_stored"
)

// refusal is the outcome of a request that is not accepted, with the reason for operators.
type refusal struct{ outcome, reason string }

var errRefused = msg.Errorf(msg.CodeUnauthenticated, "the delivery is refused: the server's log has the reason")

// answer returns the error for the caller.
func (r *refusal) answer() *msg.Error {
	switch r.outcome {
	case tooLarge:
		return msg.Errorf(msg.CodePayloadTooLarge, "%s", r.reason)
	case invalid:
		return msg.Invalid("%s", r.reason)
	case sourceFull, noMemory:
		return msg.Errorf(msg.CodeResourceExhausted, "the server has no room for the delivery: send it again later")
	case notStored:
		return msg.Errorf(msg.CodeUnavailable, "the server cannot store the delivery now: send it again later; its log has the reason")
	}
	return errRefused
}

// Receiver takes the deliveries of a server. Set its fields before its use. It is safe for concurrent use.
type Receiver struct {
	Hooks map[string]Hook
	// Store returns nil when the sources of a hook have a record durably.
	Store func(ctx context.Context, hook string, r *broker.Record) *msg.Error
	// Count is called for each request. The hook is empty if it is unknown.
	Count func(hook, outcome string)
	// Audit is called for each request that lacks a valid signature.
	Audit        func(r *http.Request, hook, reason string)
	BodyBytesMax int64 // counts if it is below RecordBytesMax; 0: no such limit
	Logger       *slog.Logger

	mu     sync.Mutex
	logged map[[2]string]time.Time // by hook and outcome
}

// Receive returns nil when the delivery in a request is durable, or the error for its sender.
func (v *Receiver) Receive(w http.ResponseWriter, r *http.Request, hook string) *msg.Error {
	if _, known := v.Hooks[hook]; !known {
		hook = "" // strangers choose it, and it may be a secret
	}
	refused := v.receive(w, r, hook)
	if refused == nil {
		v.Count(hook, accepted)
		return nil
	}
	v.Count(hook, refused.outcome)
	if v.mayLog(hook, refused.outcome) {
		v.Logger.Warn("a webhook has refused a delivery", "hook", hook, "outcome", refused.outcome, "from", r.RemoteAddr, "error", refused.reason)
	}
	answer := refused.answer()
	if answer == errRefused {
		v.Audit(r, hook, refused.reason)
	}
	return answer
}

func (v *Receiver) receive(w http.ResponseWriter, r *http.Request, name string) *refusal {
	now := time.Now() // a slow upload does not age the signature
	body, err := web.ReadBody(w, r, min(cmp.Or(v.BodyBytesMax, RecordBytesMax), RecordBytesMax))
	switch _, isLarge := errors.AsType[*web.TooLargeError](err); {
	case isLarge:
		return &refusal{tooLarge, err.Error()}
	case errors.Is(err, web.ErrNoRoom):
		return &refusal{noMemory, "too many large requests arrive together"}
	case err != nil:
		return &refusal{invalid, "read the body: " + err.Error()}
	case name == "":
		return &refusal{unknownHook, "the path names no webhook: compare the sender's URL with --hook"}
	}

	hook := v.Hooks[name]
	if refused := hook.verify(r.Header, body, now); refused != nil {
		return refused
	}
	record, refused := hook.record(r.Header, body, now)
	if refused != nil {
		return refused
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), storeWait)
	defer cancel()
	if parent := r.Header.Get(tracecontext.HeaderParent); parent != "" {
		ctx = client.WithTracestate(client.WithTraceparent(ctx, parent), strings.Join(r.Header.Values(tracecontext.HeaderState), ","))
	}
	switch err := v.Store(ctx, name, record); {
	case err == nil:
		return nil
	case err.Code == msg.CodeResourceExhausted:
		return &refusal{sourceFull, err.Message}
	default:
		return &refusal{notStored, err.Message}
	}
}

func (v *Receiver) mayLog(hook, outcome string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := [2]string{hook, outcome}
	if time.Since(v.logged[key]) < logEvery {
		return false
	}
	if v.logged == nil {
		v.logged = map[[2]string]time.Time{}
	}
	v.logged[key] = time.Now()
	return true
}
