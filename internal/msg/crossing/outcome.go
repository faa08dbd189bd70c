package crossing

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// HeaderOutcome is the header of an HTTP response that has its [Outcome].
const HeaderOutcome = "Holdfast-Outcome"

// Outcome is the mark by which a client tells a server's answer from all that can go wrong on the way. It is never
// stored. The numbers are in the binary protocol.
type Outcome uint8

// The outcomes.
const (
	Unmarked Outcome = iota // the response says nothing final about the request
	Answer                  // the request has ?remote=true, and this is its result
	Refusal                 // the server has refused the login, or lacks the kind, handler or path
)

// String returns the value of [HeaderOutcome].
func (o Outcome) String() string {
	switch o {
	case Answer:
		return "answer"
	case Refusal:
		return "refusal"
	default:
		return ""
	}
}

// OutcomeIn returns the mark in the header of an HTTP response.
func OutcomeIn(header map[string][]string) Outcome {
	values := header[HeaderOutcome]
	for _, o := range [...]Outcome{Answer, Refusal} {
		if len(values) > 0 && values[0] == o.String() {
			return o
		}
	}
	return Unmarked
}

// IsTurnedAway reports whether an error, given by its pause and its further codes, says that the request has had no
// effect, although its own code leaves that open: the update has said "later", or its entity is parked.
func IsTurnedAway(retryAfter time.Duration, also []string) bool {
	return retryAfter > 0 || slices.Contains(also, msg.CodeParked)
}

// Check returns an error if a request with a client.Operation cannot cross.
func Check(operation string, wait bool) error {
	switch operation {
	case Await:
		return nil
	case "", "submit", "peek", "start", "signal", "cancel":
		if wait {
			return errors.New("a request to another application cannot wait for a run: await its start")
		}
		return nil
	}
	return fmt.Errorf("the operation %.100q cannot go to another application", operation)
}
