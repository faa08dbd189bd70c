package msg

// This file defines the nouns of requests: signals whose senders get a reply from the run (docs/adr/0160).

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
