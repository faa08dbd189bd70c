// Package invoke defines the nouns and messages of services written with the Restate SDKs.
//
// Invariants:
//
//  1. Names, numbers, hashes and encodings are stored, and never change.
//  2. Clients, handlers and Go code start an invocation with the same message: see Start.
package invoke

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// The kinds and the activity.
const (
	Kind         = "invocation"
	ObjectKind   = `\service-object`
	RegistryKind = `\service-registry`
	Activity     = "invocation-attempt"
)

// The handlers of a run, beside msg.HandlerRun, whose input is an Input.
const (
	RunBatch  = "batch"  // signal: a Batch
	RunSignal = "signal" // signal: Frames with one frames.Signal
	RunOutput = "output" // query: no input; the result of the run, or ErrNotEnded
)

// The handlers of an object for others. All but ObjectState are updates.
const (
	ObjectCall   = "call"   // an Input; the result of the run
	ObjectSend   = "send"   // an Input; at once JSON true, or false if the id has a place already
	ObjectRetain = "retain" // from the run of a workflow: its retention in nanoseconds, in decimal
	ObjectEnter  = "enter"  // from a run, with its Sort in decimal; an empty reply when it heads the queue
	ObjectWrite  = "write"  // from the head: Frames that set or clear state; an empty reply
	ObjectAsk    = "ask"    // Frames with one lazy read or command of a promise; Frames with its notification
	ObjectCancel = "cancel" // an id as a JSON string; sends Cancel
	ObjectAttach = "attach" // an id as a JSON string; a tail call of Attach
	ObjectDetach = "detach" // the payload of Detach; sends that message
	ObjectOutput = "output" // an id as a JSON string; a tail call of Output
	ObjectRefuse = "refuse" // Frames with one command that has no receiver; fails with the reason in its marks, for a dead letter
	ObjectState  = "state"  // read: no input; the fields StartState and StartPartial of a frames.Message

	// These two take an Input with Due.
	ObjectCallLater = "call-later"
	ObjectSendLater = "send-later"
)

// The attributes of a run, in their order. The values are JSON strings.
const (
	AttributeDeployment = "deployment"
	AttributeError      = "error" // for which an attempt has last paused the run
	AttributeHandler    = "handler"
	AttributeKey        = "key"       // only without a scope, so that it selects no other tenant's runs
	AttributeRetention  = "retention" // a duration, if the handler has asked for one; the engine reads it
	AttributeScope      = "scope"
	AttributeScopedKey  = "scoped_key" // SCOPE/KEY
	AttributeService    = "service"
)

// The limits.
const (
	FrameBytesMax     = 8<<20 - 64<<10 // of a frame, or an argument with its headers; leaves room in a value of 8 MiB
	BatchBytesMax     = 1 << 20        // of a batch with several frames; half of msg.BatchBytes
	BatchFramesMax    = 256            // as the inputs of a turn
	EagerBytesMax     = 64 << 10       // of the state that each attempt gets
	JournalBytesMax   = 64 << 20       // each attempt replays them
	JournalEntriesMax = 100_000        // of the protocol; a turn may fold all of them on its loop
)

// Door sends a request and waits for its reply. Requests must have Hidden set.
type Door interface {
	Do(ctx context.Context, r *msg.Request) msg.Reply
}

// Sort is the sort of a handler.
type Sort uint8

// The sorts.
const (
	SortService    Sort = iota + 1 // no key
	SortExclusive                  // of an object
	SortShared                     // of an object or a workflow
	SortWorkflow                   // runs once for its key
	SortGoCall                     // an update, a read or a query
	SortGoWorkflow                 // the function of a workflow
	SortGoSignal                   // a signal
	SortGoMessage                  // a message of a machine
)

// IsGo reports whether the handler is one of a Go kind.
func (s Sort) IsGo() bool { return s >= SortGoCall }

// Enters reports whether a run needs the head of its object's queue, and may change the state.
func (s Sort) Enters() bool { return s == SortExclusive || s == SortWorkflow }

// Target names a handler with its key.
type Target struct {
	Service, Key, Handler string
	Sort                  Sort
	Scope                 string // each has its own objects, workflows and idempotency keys; may be empty
}

// Object returns the object of a target. The name of a service has no slash.
func (t Target) Object() msg.Ref {
	return msg.Ref{Kind: ObjectKind, Key: t.scopedService() + "/" + t.Key}
}

// ID identifies an invocation. Its bytes begin the id in the frame Start.
type ID [16]byte

const idPrefix = "inv_1"

// String returns the key of the run, which users see.
func (id ID) String() string { return idPrefix + hex.EncodeToString(id[:]) }

// Ref returns the run.
func (id ID) Ref() msg.Ref { return msg.Ref{Kind: Kind, Key: id.String()} }

// ParseID is the inverse of String.
func ParseID(text string) (id ID, ok bool) {
	digits, ok := strings.CutPrefix(text, idPrefix)
	b, err := hex.DecodeString(digits)
	copy(id[:], b)
	return id, ok && err == nil && len(b) == len(id)
}

// IDOf returns the id of a call. The unique text counts only without a workflow and an idempotency key.
func IDOf(t Target, idempotencyKey, unique string) ID {
	switch {
	case t.Sort == SortWorkflow:
		return ID(msg.FingerprintOf("workflow", t.scopedService(), t.Key))
	case idempotencyKey != "":
		return ID(msg.FingerprintOf("idempotent", t.scopedService(), t.Key, t.Handler, idempotencyKey))
	}
	return ID(msg.FingerprintOf("unique", unique))
}

// Start returns the message that starts or joins an invocation. With wait, its reply is the result. A delayed
// run takes its place in the queue when it begins, unless Book follows. The caller sets Step, and checks the key of the object.
func Start(in *Input, wait bool, notBefore msg.Time) msg.Outgoing {
	out := msg.Outgoing{Target: in.ID.Ref(), Handler: msg.HandlerRun, Payload: in.Payload(), NotBefore: notBefore}
	switch queued := in.Sort == SortExclusive && notBefore == 0; {
	case queued && wait:
		out.Target, out.Handler = in.Object(), ObjectCall
	case queued:
		out.Target, out.Handler = in.Object(), ObjectSend
	case in.Sort == SortWorkflow && wait:
		out.OnConflict = msg.ConflictReject
	}
	return out
}

// Book returns a message of Start in the form that keeps the delayed invocations of a key in the order of their times:
// it goes through the object. Other starts stay as they are.
func Book(in *Input, start msg.Outgoing, wait bool) msg.Outgoing {
	if in.Sort != SortExclusive || start.NotBefore == 0 {
		return start
	}
	delayed := *in
	delayed.Due = start.NotBefore
	start.NotBefore = 0
	start.Target, start.Handler = in.Object(), ObjectSendLater
	start.Payload = delayed.Payload()
	if wait {
		start.Handler = ObjectCallLater
	}
	return start
}

// Attach returns the message whose reply is the result of a run. It never begins one.
func Attach(id ID) msg.Outgoing { return msg.Outgoing{Target: id.Ref(), Handler: msg.HandlerRun} }

// Detach returns the message that ends the waits of a caller's run for a callee, which continues. The engine reads its words.
func Detach(caller ID, run msg.Index, callee ID) msg.Outgoing {
	return msg.Outgoing{Target: callee.Ref(), Kind: msg.MessageCancel, Payload: Value(fmt.Appendf(nil, "detach %v %d %v", caller, run, callee))}
}

// Output is Attach without the wait.
func Output(id ID) msg.Outgoing { return msg.Outgoing{Target: id.Ref(), Handler: RunOutput} }

// Cancel returns the message that cancels a run. Its reason tells it from a kill.
func Cancel(run msg.Ref) msg.Outgoing {
	marks := msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{Reason: "a handler has cancelled it"}})
	return msg.Outgoing{Target: run, Kind: msg.MessageCancel, Marks: marks}
}

// IsKill reports whether a cancellation comes from an invocation that was terminated, restarted or killed.
func IsKill(d *msg.Delivery) bool {
	return d.By != nil && d.By.Sender.Kind == Kind && d.By.Reason == ""
}

// Through returns the message for ObjectCancel, ObjectAttach or ObjectOutput. It cannot overtake a start
// that its sender has sent through the object.
func Through(object msg.Ref, handler string, id ID) msg.Outgoing {
	return msg.Outgoing{Target: object, Handler: handler, Payload: msg.Payload{Body: strconv.AppendQuote(nil, id.String())}}
}

// Request returns a message as a request for a Door.
func Request(operation msg.Operation, out msg.Outgoing) *msg.Request {
	return &msg.Request{Operation: operation, Hidden: true, Target: out.Target, Handler: out.Handler, Payload: out.Payload,
		NotBefore: out.NotBefore, OnConflict: out.OnConflict}
}

// CodeTerminal is the code of a handler's failure. A code of the system could make a node repeat the request.
const CodeTerminal = msg.CodeTerminal

// ErrNotEnded is the answer of RunOutput before the end.
var ErrNotEnded = &msg.Error{Code: "not_ended", Class: msg.ClassConflict, Message: "the invocation has not ended"}

// ErrorOf returns a failure as the error of a run or step.
func ErrorOf(f *frames.Failure) *msg.Error {
	detail, _ := json.Marshal(f) // numbers and strings cannot fail
	return &msg.Error{Code: CodeTerminal, Class: msg.ClassOfStatus(int(f.Status)), Message: f.Message, Detail: detail}
}

// FailureOf is the inverse of ErrorOf. Other errors get their HTTP status.
func FailureOf(e *msg.Error) *frames.Failure {
	f := &frames.Failure{Status: uint32(e.HTTPStatus()), Message: strings.ToValidUTF8(cmp.Or(e.Message, e.Code), "?")}
	if e.Has(CodeTerminal) {
		_ = json.Unmarshal(e.Detail, f) // without a detail, the status of the class stays
	}
	return f
}
