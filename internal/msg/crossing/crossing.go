// Package crossing has the words that two applications exchange when one calls the other through holdfast.Remote.
//
// A request crosses if it has [Marks]. Its connection then keeps these invariants:
//
//  1. It makes one attempt. The caller repeats the request, and shows why.
//  2. It returns a reply only if the server has marked it as an answer.
//  3. A client.Error lacks InTransit only if it is such an answer, or if the request can never be sent.
//  4. One with InTransit lacks Unknown only if no server can have accepted the request.
package crossing

import (
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Marks makes a client.Request cross, and has the facts that only such a request has.
type Marks struct {
	// Start, of a cancellation, is the idempotency key of a start. The run is cancelled only if that start is pending
	// and owns it.
	Start string

	Place     string // of a start: its place among the starts of its sender; see package burst
	Restarted bool   // of a start: a restart has started its child over

	// AgeSeconds is the time since the first attempt that may have arrived, or 0 if none has. A server that may have
	// forgotten the key since then answers with msg.CodeOutcomeUnknown, and does not mark that as final.
	AgeSeconds uint32

	// UntilEnd, of the submission of an update, asks for the answer at the update's end. It has answer.Submitted.Ended, or is an error with
	// Unapplied. A server may still answer with a plain acceptance, as release 0.9.0 always does.
	UntilEnd bool
}

// HeaderUntilEnd is the header of an HTTP request that has Marks.UntilEnd. Release 0.9.0 would refuse a parameter.
const HeaderUntilEnd = "Holdfast-Until-End"

// HeaderLossless is the header of an HTTP request that sets msg.Request.Lossless. Each request that crosses has it. It is
// no parameter, because release 0.9.0 would refuse that.
const HeaderLossless = "Holdfast-Lossless"

// HeaderAge is the header of an HTTP request that has Marks.AgeSeconds. Release 0.9.0 would refuse a parameter.
const HeaderAge = "Holdfast-Age"

// Spared is the body of the answer to a cancellation whose start has only joined a run, and still waits for it.
// Other answers have no body, and neither has any of release 0.9.0.
type Spared struct {
	Joined bool `json:"joined"`
}

// Await is the client.Operation that waits for the end of starts. Its Kind is the workflow, its Body is a [Question],
// and its reply is a [Report]. With Wait, the server holds it until a start has ended, or for 25 seconds.
// Within a process, Delay may name a longer time.
const Await = "await"

// StartsMax is the number of starts in one [Question].
const StartsMax = 1000

// WaitMax is the time for which a server holds [Await]. It is below the timeouts of usual proxies.
const WaitMax = 25 * time.Second

// Start names a start by the id of its run and its idempotency key.
type Start struct {
	ID  string `json:"id"`
	Key string `json:"key"`
}

// Question is the body of [Await].
type Question struct {
	Starts []Start `json:"starts"`
}

// Report is the reply to [Await].
type Report struct {
	Starts      []End `json:"starts"`      // only those that are not pending
	Unavailable int   `json:"unavailable"` // the number of starts whose partition has not answered
}

// The values of End.Status.
const (
	Completed = "completed"
	Failed    = "failed"  // also cancelled or terminated, as the error says
	Unknown   = "unknown" // the server has neither the answer of the start, nor a run that it owns
)

// End is the outcome of a start.
type End struct {
	Start
	Status string          `json:"status"`
	Own    bool            `json:"own,omitempty"` // the start owns the present run of its id
	Result json.RawMessage `json:"result,omitempty"`
	Error  *answer.Error   `json:"error,omitempty"` // with its class
	Old    *OldRun         `json:"old,omitempty"`

	// CompensationFailed reports whether a compensation of a failed run or of a descendant has failed. Release 0.9.0 leaves it nil.
	CompensationFailed *bool `json:"compensation_failed,omitempty"`
}

// OldRun describes a run that had ended when a start met it, and that an earlier start of the same sender owns.
type OldRun struct {
	SentAt time.Time `json:"sent_at"` // the time in the place of that start, so by the sender's clock
}
