package port

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// beginTime bounds the wait for a run that an object has started. It outlasts a change of the run's owner.
const beginTime = 30 * time.Second

// start serves a call or a send.
func (x exchange) start(to route, t *registry.Table) *msg.Error {
	_, h := t.Find("", to.Service, to.Handler)
	switch {
	case h == nil:
		return t.Missing("", to.Service, to.Handler)
	case h.Private:
		return errPrivate
	case to.keyed && h.Sort == invoke.SortService:
		return msg.Invalid("%s has no keys: use /%[1]s/%s", to.Service, to.Handler)
	case !to.keyed && h.Sort != invoke.SortService:
		return msg.Invalid("%s needs a key: use /%[1]s/KEY/%s", to.Service, to.Handler)
	}

	to.Sort = h.Sort
	in, err := x.input(to.Target)
	if err != nil {
		return err
	}
	due, err := dueOf(x.r.URL, to.verb == "send", x.Now)
	if err != nil {
		return err
	}

	switch request := invoke.Request(msg.OperationCall, invoke.Start(in, to.verb == "call", due)); {
	case len(request.Payload.Body) > invoke.FrameBytesMax:
		// The run stores the argument and its headers as one value.
		return msg.Errorf(msg.CodePayloadTooLarge, "body and headers have %d bytes, want at most %d", len(request.Payload.Body), invoke.FrameBytesMax)
	case to.verb == "call":
		return x.call(in, h, request)
	default:
		return x.send(in, h, request)
	}
}

// checkArgument refuses a body that the handler cannot read. The sender would never get the error of the SDK.
func checkArgument(in *invoke.Input, h *registry.Handler) *msg.Error {
	switch {
	case len(in.Argument) == 0 && h.NeedsInput:
		return msg.Invalid("%s/%s needs an input: send it as the body", in.Service, in.Handler)
	case len(in.Argument) > 0 && h.TakesJSON && !json.Valid(bytes.TrimPrefix(in.Argument, []byte("\uFEFF"))): // most SDKs skip a byte order mark
		return msg.Invalid("the body is not JSON: send JSON, or declare another content type for %s/%s", in.Service, in.Handler)
	}
	return nil
}

func (x exchange) input(to invoke.Target) (in *invoke.Input, err *msg.Error) {
	if err := x.checkTenant(to); err != nil {
		return nil, err
	}
	if bytesMax := msg.KeyBytesMax - len(to.Object().Key) + len(to.Key); len(to.Key) > bytesMax || !utf8.ValidString(to.Key) {
		return nil, msg.Invalid("the key is %.64q, want at most %d bytes of UTF-8", to.Key, bytesMax)
	}
	if len(x.r.Header["Idempotency-Key"]) > 1 {
		return nil, msg.Invalid("the header Idempotency-Key has several values, want one")
	}
	in = &invoke.Input{Target: to, IdempotencyKey: x.r.Header.Get("Idempotency-Key")}
	in.ID = invoke.IDOf(to, in.IdempotencyKey, rand.Text())
	if in.Headers, err = headersOf(x.r); err == nil {
		in.Argument, err = x.body()
	}
	return in, err
}

func (x exchange) call(in *invoke.Input, h *registry.Handler, request *msg.Request) *msg.Error {
	id := in.ID

	// A repeat only waits for the result. The run would store a second call as a caller,
	// and keep it after the client has gone.
	if x.repeatsOpenRun(in) {
		run, err := x.describe(id, true)
		if err == nil {
			x.writeResult(id, h, run)
		}
		return err
	}

	request.Wait = true // a shutdown then does not wait for the result
	reply := x.do(request)
	run := &msg.Workflow{Output: reply.Payload, Err: reply.Err}
	switch e := reply.Err; {
	case e == nil, e.Has(invoke.CodeTerminal):
	case e.Has(msg.CodeAlreadyExists):
		run.Err = msg.Errorf(msg.CodeConflict, "the workflow method was already invoked")
	case e.Code == msg.CodeUnavailable: // a second request would wait as long again
		return e
	default:
		// The error may be that of the request, and not of the run. It counts as the result only if the run has it too.
		run, _ = x.describe(id, false)
		if run == nil || run.Err == nil || run.Err.Code != e.Code {
			return e
		}
	}

	x.writeResult(id, h, run)
	return nil
}

// repeatsOpenRun reports whether a call would join a run that has not ended. After an error, the call finds out.
func (x exchange) repeatsOpenRun(in *invoke.Input) bool {
	if in.IdempotencyKey == "" || in.Sort == invoke.SortWorkflow {
		return false
	}
	run, err := x.describe(in.ID, false)
	return err == nil && !run.Status.Ended()
}

func (x exchange) send(in *invoke.Input, h *registry.Handler, request *msg.Request) *msg.Error {
	if err := checkArgument(in, h); err != nil {
		return err
	}
	due := request.NotBefore
	existed, err := x.submitInOrder(in, request)
	if err != nil {
		return err
	}
	answer := members{"invocationId": in.ID.String(), "status": "Accepted"}
	if existed {
		answer["status"] = "PreviouslyAccepted"
	} else if due != 0 {
		answer["executionTime"] = due.Std().UTC()
	}
	x.w.Header().Set(headerID, in.ID.String())
	writeJSON(x.w, http.StatusAccepted, answer)
	return nil
}

// submitInOrder is submit, through the object if a delayed invocation needs its key.
func (x exchange) submitInOrder(in *invoke.Input, request *msg.Request) (existed bool, err *msg.Error) {
	if request.NotBefore == 0 || in.Sort != invoke.SortExclusive {
		return x.submit(in, request)
	}
	booking := invoke.Request(msg.OperationCall, invoke.Book(in, invoke.Start(in, false, request.NotBefore), false))
	booking.Marks = msg.MarksOf(msg.RareMarks{Start: msg.StartMarks{Delay: request.NotBefore.Std().Sub(x.Now()), HasDelay: true}})
	return x.submit(in, booking)
}

// submit returns when the run exists, so that the client can attach to it or cancel it at once.
func (x exchange) submit(in *invoke.Input, request *msg.Request) (existed bool, err *msg.Error) {
	if request.Target.Kind == invoke.Kind {
		request.Operation = msg.OperationSubmit
		request.Mode = msg.ModeWorkflow
		request.OnConflict = msg.ConflictReject
		err = x.do(request).Err
		if err != nil && err.Has(msg.CodeAlreadyExists) {
			return true, nil
		}
		return false, err
	}

	// An object forgets the runs that have ended, so only the run itself shows whether this is a repeat.
	if in.IdempotencyKey != "" {
		if run, err := x.describe(in.ID, false); run.IsErased() {
			return false, run.Err
		} else if err != errNoInvocation {
			return true, err
		}
	}

	reply := x.do(request)
	if reply.Err != nil {
		return false, reply.Err
	}

	// The object has accepted the invocation, but its run may not exist yet.
	ctx, cancel := context.WithTimeout(x.r.Context(), beginTime)
	defer cancel()
	watch := &msg.Request{Operation: msg.OperationWatch, Mode: msg.ModeWorkflow, Hidden: true, Target: in.ID.Ref(), Wait: true}
	if err := x.Door.Do(ctx, watch).Err; err != nil {
		return false, msg.Errorf(msg.CodeUnavailable, "%s was accepted but has not begun: %s", in.ID, err.Message)
	}
	return string(reply.Payload.Body) == "false", nil
}
