//go:build integration

package runs

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

const lawQuestion = "23: an action with a precondition changes only the target that it names, once, and an erased run stays erased"

// The responses to a confirmation.
const (
	accepted = "accepted"
	declined = "refused"
	either   = "" // the action has nothing left to do, or an erasure has removed its first response
)

// The conditions of the loop. It has none before its start and after its retention.
const (
	isAwaiting   = "awaiting"
	isPaused     = "paused"
	isTerminated = "terminated"
	isErased     = "erased"
)

// question is an action with the identity of its target.
type question struct {
	verb              string
	method, path, key string

	target   int // as targetsTwin.identity
	isDone   bool
	isIdle   bool // it has found its run ended, and that run never opens again
	erasures int  // before it was done
}

// targetsTwin predicts the three targets.
type targetsTwin struct {
	run       int // counts starts and restarts, but no passes
	condition string
	laps      int // includes the signals that wait during a pause
	erasures  int

	version, count int

	parking, messages, letters int
}

func (t *targetsTwin) isOpen() bool { return t.condition == isAwaiting || t.condition == isPaused }

// identity returns a number that the target of a verb never has again once it has changed, or 0 if there is no target.
func (t *targetsTwin) identity(verb string) int {
	exists, number := t.condition != "", t.run
	switch verb {
	case "delete":
		exists, number = t.count > 0, t.version
	case "skip":
		exists, number = t.messages > 0, t.parking
	}
	if !exists {
		return 0
	}
	return number
}

// change applies an action without a precondition, and reports whether that is possible now.
func (t *targetsTwin) change(op string) bool {
	switch {
	case op == "begin" && (t.condition == "" || t.condition == isTerminated), op == "restart" && (t.isOpen() || t.condition == isTerminated):
		t.run, t.condition, t.laps = t.run+1, isAwaiting, 0
	case op == "lap" && t.isOpen():
		t.laps++
	case op == "terminate" && t.isOpen():
		t.condition = isTerminated
	case op == "expire":
		if !t.isOpen() {
			t.condition = ""
		}
	case op == "add":
		t.version, t.count = t.version+1, t.count+1
	case op == "jam":
		if t.messages++; t.messages == 1 {
			t.parking++
		}
	case op == "unjam" && t.messages > 0:
		t.parking++
	default:
		return false
	}
	return true
}

// confirm applies the action of a question, and returns its response.
func (t *targetsTwin) confirm(q *question) string {
	switch {
	case q.isIdle, q.isDone && q.erasures != t.erasures:
		return either
	case q.isDone:
		return accepted
	case q.target != t.identity(q.verb):
		return declined
	}

	switch ends := q.verb == "terminate" || q.verb == "erase"; {
	case q.verb == "delete":
		t.count = 0
	case q.verb == "skip":
		t.parking, t.messages, t.letters = t.parking+1, t.messages-1, t.letters+1
	case q.verb == "erase" && t.condition != isErased:
		t.condition, t.erasures = isErased, t.erasures+1
	case !t.isOpen() && ends:
		q.isIdle = true
		return either
	case !t.isOpen():
		return declined
	case q.verb == "signal":
		t.laps++
	default:
		t.condition = map[string]string{"pause": isPaused, "resume": isAwaiting, "terminate": isTerminated}[q.verb]
	}
	q.isDone, q.erasures = true, t.erasures
	return accepted
}

// Goal: a refusal changes nothing, an accepted action happens once, and the mark of an erasure survives recovery.
// Method: the server crashes during each append of a confirmation, which is repeated with its key, also after further changes.
func TestConfirmationTakesEffectOnceWheneverTheServerCrashes(t *testing.T) {
	const (
		setting = "questions disk=20\n  begin\n  lap\n  add\n  jam\n  jam\n  jam\n"
		changes = "  restart\n  lap\n  add\n  unjam\n"
	)
	for _, verb := range script.Verbs {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			for _, meanwhile := range []string{"  lap\n", changes} {
				for moment := 10; moment <= 130; moment += 20 {
					text := fmt.Sprintf("%s  ask to=%s\n%s  confirm interrupted=%d\n  confirm\n  crash\n%s  confirm\n  stop\n", setting, verb, meanwhile, moment, changes)
					if tried := check(t, parse(t, text)); len(tried.broken) > 0 {
						t.Fatal(tried.report())
					}
				}
			}
		})
	}
}
