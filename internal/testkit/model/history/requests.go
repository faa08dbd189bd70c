package history

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws of requests, which are a family of cases of their own.
//
//	Actions     start (after; a lazy one only gives orstart its input), ask (http, orstart; other has another input),
//	            again (asks for the answer of a key), sleep, cancel, terminate, pause, resume, erase, restart, crash,
//	            rerun (a restart from the beginning), retry (from the failed step), replace (with its statements)
//	Statements  take (the next request, or none after its time), reply (to the oldest or the newest that is taken;
//	            refuse), sleep, activity (refuse), go, cleanup
//	Ends        fail, continue (a tail call to the same id, with its statements), handover (to another id)

// The kinds of records about requests. Their Request names the run and the key.
const (
	Took     Kind = "took"     // workflow code has received a request
	Replied  Kind = "replied"  // workflow code has replied with Value or Error
	Answered Kind = "answered" // the caller of an ask or again has got Value or Error
)

// Exchange is one observation about a request, or a Command.
type Exchange struct {
	Record
	Request string // run/key
}

// String returns the observation as one line.
func (e Exchange) String() string { return e.Record.String() + " " + e.Request }

// exchanges has the observations of a case, in order.
type exchanges []Exchange

// stops are the actions after which a request may stay without a reply.
var stops = []string{"terminate", "rerun", "retry", "replace", "erase"}

var requestLaws = []struct {
	name  string
	check func(x exchanges, at int) bool // reports whether an observation keeps the law
}{
	{"every caller gets an answer", exchanges.isAnswered},
	{"one key has one answer", exchanges.isOnlyAnswer},
	{"an answer is the first reply", exchanges.isFirstReply},
	{"a reply reaches its callers", exchanges.reachesCallers},
	{"an unhandled request is never received", exchanges.isTrulyUnhandled},
	{"a refusal has a documented reason", exchanges.hasReason},
	{"a request is received once", exchanges.isReceivedOnce},
	{"requests keep their order", exchanges.keepsOrder},
}

// JudgeRequests returns the first law that the observations of a case about requests break, or nil.
func JudgeRequests(observed []Exchange) *script.Failure {
	for _, law := range requestLaws {
		for at := range observed {
			if !law.check(observed, at) {
				return &script.Failure{Law: law.name, Detail: observed[at].String()}
			}
		}
	}
	return nil
}

// find returns the place of the first observation of a kind about a request, or -1.
func (x exchanges) find(kind Kind, request string) int {
	return slices.IndexFunc(x, func(e Exchange) bool { return e.Kind == kind && e.Request == request })
}

// commanded reports whether a run has accepted one of some commands.
func (x exchanges) commanded(run string, ops ...string) bool {
	return slices.ContainsFunc(x, func(e Exchange) bool { return e.is(Command, ops...) && e.Error == "" && e.Node.Word("to") == run })
}

// askedAt returns the place of the command that an answer belongs to.
func (x exchanges) askedAt(answer *Exchange) int {
	return slices.IndexFunc(x, func(e Exchange) bool { return e.Kind == Command && e.Node == answer.Node })
}

// isKept reports whether an observation is an answer that the server stores under the key.
func (e *Exchange) isKept() bool {
	return e.Kind == Answered && slices.Contains([]string{"", Refused, "unhandled", "unanswered"}, e.Error)
}

func (e *Exchange) isReply() bool { return e.Kind == Answered && (e.Error == "" || e.Error == Refused) }

func (e *Exchange) equals(other *Exchange) bool {
	return e.Value == other.Value && e.Error == other.Error
}

// accepted returns the place of the command that has made a request, or -1.
func (x exchanges) accepted(request string) int {
	first := -1
	for n := range x {
		if e := &x[n]; e.Request == request && e.Node.Op == "ask" && e.isKept() && (first < 0 || x.askedAt(e) < first) {
			first = x.askedAt(e)
		}
	}
	return first
}

func (x exchanges) isAnswered(at int) bool {
	asks := x[at].is(Command, "ask", "again")
	return !asks || slices.ContainsFunc(x, func(e Exchange) bool { return e.Kind == Answered && e.Node == x[at].Node })
}

func (x exchanges) isOnlyAnswer(at int) bool {
	one := &x[at]
	return !one.isKept() || !slices.ContainsFunc(x, func(e Exchange) bool { return e.isKept() && e.Request == one.Request && !e.equals(one) })
}

func (x exchanges) isFirstReply(at int) bool {
	if !x[at].isReply() {
		return true
	}
	first := x.find(Replied, x[at].Request)
	return first >= 0 && first < at && x[first].equals(&x[at])
}

func (x exchanges) reachesCallers(at int) bool {
	answer := &x[at]
	replied := x.find(Replied, answer.Request)
	if !answer.isKept() || answer.isReply() || replied < 0 {
		return true
	}
	return x[x.accepted(answer.Request)+1:replied].commanded(answer.Node.Word("to"), stops...)
}

func (x exchanges) isTrulyUnhandled(at int) bool {
	return x[at].Kind != Answered || x[at].Error != "unhandled" || x.find(Took, x[at].Request) < 0
}

func (x exchanges) hasReason(at int) bool {
	answer := &x[at]
	if answer.Kind != Answered || answer.isReply() {
		return true
	}
	run, before, asked := answer.Node.Word("to"), x[:at], x.askedAt(answer)
	switch answer.Error {
	case "unhandled":
		return before.find(Returned, run) >= 0 || before.commanded(run, "terminate", "cancel")
	case "unanswered":
		took := before.find(Took, answer.Request) >= 0 && before.find(Returned, run) >= 0
		return took || before[x.accepted(answer.Request)+1:].commanded(run, stops...)
	case "not_found":
		if answer.Node.Op == "again" {
			return x.accepted(answer.Request) < 0 || x.accepted(answer.Request) > asked
		}
		return x[:asked].find(Began, run) < 0
	case "unprocessable":
		return slices.ContainsFunc(x[:asked], func(e Exchange) bool {
			return e.is(Command, "ask") && e.Request == answer.Request && e.Node.Has("other") != answer.Node.Has("other")
		})
	case "conflict":
		return answer.Node.Has("orstart") && before.commanded(run, "replace")
	}
	return answer.Error == "erased" && before.commanded(run, "erase")
}

// isReceivedOnce allows the replays of one statement, and another reception after a restart from a step.
func (x exchanges) isReceivedOnce(at int) bool {
	if x[at].Kind != Took {
		return true
	}
	first := x.find(Took, x[at].Request)
	return x[first].Node == x[at].Node || x[first:at].commanded(x[at].Value, "retry")
}

func (x exchanges) keepsOrder(at int) bool {
	later := &x[at]
	if later.Kind != Took || x.find(Took, later.Request) != at || x.commanded(later.Value, "retry", "erase") {
		return true
	}
	for n := range at {
		if e := &x[n]; e.Kind == Took && e.Value == later.Value && x.accepted(e.Request) > x.accepted(later.Request) {
			return false
		}
	}
	return true
}

// RequestOf returns the name of a request in observations.
func RequestOf(run, key string) string { return fmt.Sprint(run, "/", key) }
