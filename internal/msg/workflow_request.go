package msg

// This file defines the nouns of requests and queries to a run. A request is a signal whose sender gets a reply from the run
// (docs/design/starts-and-signals.md#requests-to-a-run).

// RequestsField is the name of the map with the requests that a run has got and has not answered. After the end of
// its function, it has those that the code has never received. A key is the invocation id in bytes, and the value is
// empty or RequestReceived.
const RequestsField = `\requests`

// RequestReceived is the value in RequestsField of a request that the code has received. It outlasts that code.
const RequestReceived = "r"

// OpenRequestsMax bounds the pending requests of a run, in its inbox and in RequestsField. Its end
// may answer all of them in one record, with about 200 bytes each.
const OpenRequestsMax = 1000

// IsRequest reports whether a message is a request. Its answer stays pending until the run replies.
func (m *Message) IsRequest() bool { return m.Marks.rare().Call.Request != InvocationID{} }

// RequestID returns the invocation of a request. It is zero for any other delivery, also without an origin.
func (o *Origin) RequestID() InvocationID {
	if o == nil {
		return InvocationID{}
	}
	return o.Request
}

// HasAnswer reports whether the error of a reply with a Status is that of an invocation, and not that of the operation.
func (o Operation) HasAnswer() bool {
	return o == OperationResult || o == OperationAsk || o == OperationAnswer
}

// UnhandledError returns the answer to a request that the code of a run has never received.
func UnhandledError(run Ref) *Error {
	err := Errorf(CodeUnhandled, "%s has ended without receiving the request", run)
	err.Class = ClassConflict
	return err
}

// UnansweredError returns the answer to a request that may have had its effect. Why continues the name of the run.
func UnansweredError(run Ref, why string) *Error {
	return Errorf(CodeUnanswered, "%s %s without a reply: the request may have had its effect", run, why)
}

// WaitingQueries are the queries that local steps have put off. A loop of such steps never waits, so the turn that
// ends a pass answers them. They are never stored.
type WaitingQueries []WaitingQuery

// WaitingQuery is one of those queries.
type WaitingQuery struct {
	Message  Message
	Order    uint64   // identifies it in its queue
	PassedBy int      // at least so many of the run's signals have come after it
	Answer   *Outcome // the program sets it; nil if the query has to wait on
}

// These queries only execute the journal of a run, for the operations with the same names.
const (
	HandlerCheck      = ""
	HandlerAccept     = `\accept`
	HandlerSetEdition = `\set edition`
	HandlerTryEdition = `\try edition`
)

// Checks reports whether the turn only finds out if a journal fits the code.
func (t *Turn) Checks() bool {
	return t.Mode == ModeQuery && (t.Message.Handler == HandlerCheck || t.Message.Handler == HandlerAccept || t.ChecksEdition())
}

// ChecksEdition reports whether a check is for an edition that the run does not have yet.
func (t *Turn) ChecksEdition() bool {
	return t.Message.Handler == HandlerSetEdition || t.Message.Handler == HandlerTryEdition
}
