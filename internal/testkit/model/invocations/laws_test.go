//go:build integration

package invocations

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// This file has the laws that invocations share with workflows.

const (
	lawReplay     = "a value stays the same on replay"
	lawDeployment = "an invocation begins on the newest deployment, and stays there"
	lawOnce       = "requested work happens once, or fails visibly"
	lawOrder      = "the requests of one sender to one key keep their order"
	lawExclusion  = "the holders of a key exclude each other, and see all earlier changes"
	lawRefusal    = "a request fails only for a documented reason"
	lawCause      = "every cancellation has a cause"
	lawControl    = "cancel, kill and pause do what they promise"
	lawTimers     = "timers are never early"
	lawEnd        = "every invocation ends"
)

// slack is the time in which a command or a record takes effect everywhere.
const slack = pace

func (o *observer) checkReplay(r *run, h *handler, deployment string) {
	for position, n := range h.notified {
		o.checkNotification(r, position, n)
	}
	if len(h.notified) < len(r.notified) {
		o.fail(lawReplay, "%v has seen %d notifications, but replays %d", r, len(r.notified), len(h.notified))
	}
	if r.node != nil && (text(h.start, 10) != r.node.Word("scope") || text(h.start, 11) != r.node.Word("tenant")) {
		o.fail(lawReplay, "%v gets the scope %q and the limit key %q", r, text(h.start, 10), text(h.start, 11))
	}
	isKnown := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.deployment == deployment })
	switch {
	case r.deployment != "" && r.deployment != deployment, len(h.recorded) > 0 && !isKnown:
		o.fail(lawDeployment, "%v moves to %s", r, deployment)
	case len(r.attempts) == 0 && o.deployment != "" && deployment != o.deployment:
		o.fail(lawDeployment, "%v begins on %s, want %s", r, deployment, o.deployment)
	case len(h.recorded) > 0:
		r.deployment = deployment
	}
}

func (o *observer) checkNotification(r *run, position int, n notification) {
	switch {
	case position < len(r.notified) && r.notified[position] != n:
		o.fail(lawReplay, "%v gets %v, and earlier %v", r, n, r.notified[position])
	case position < len(r.notified):
	case slices.ContainsFunc(r.notified, func(earlier notification) bool { return earlier.id == n.id && n.id != cancelSignal }):
		o.fail(lawOnce, "%v gets %v twice", r, n)
	case time.Now().Before(r.timers[n.id]):
		o.fail(lawTimers, "%v wakes %v early", r, time.Until(r.timers[n.id]))
	default:
		r.notified = append(r.notified, n)
	}
}

// judge checks the laws that need the whole case.
func (o *observer) judge() {
	for _, q := range o.requests {
		o.checkFate(q)
		o.checkResult(q)
	}
	for n, r := range o.runs {
		if r.node == nil {
			continue
		}
		o.checkStart(r)
		o.checkControl(r)
		o.checkState(r)
		for _, later := range o.runs[n+1:] {
			o.checkPair(r, later)
		}
	}
	o.checkLimits()
}

func (o *observer) runsOf(q *request) []*run {
	return slices.DeleteFunc(slices.Clone(o.runs), func(r *run) bool { return r.request != q })
}

func (o *observer) checkFate(q *request) {
	runs := o.runsOf(q)
	returned := len(runs) > 0 && runs[len(runs)-1].returned
	switch {
	case len(runs) > 1+len(o.commanded(q.id, "rerun")):
		o.fail(lawOnce, "line %d runs %d times", q.node.Line, len(runs))
	case o.isErased(q):
	case q.status == "cancelled", q.status == "terminated":
		if !o.hasCause(q) {
			o.fail(lawCause, "line %d is %s", q.node.Line, q.status)
		}
	case q.status == "failed" && !returned && (o.hasCause(q) || o.everSet("backlog")):
	case q.status != "completed" && q.status != "failed":
		o.fail(lawEnd, "line %d (%s) is %s", q.node.Line, q.id, q.status)
	case !returned:
		o.fail(lawOnce, "line %d is %s, but its handler has not returned", q.node.Line, q.status)
	}
}

func (o *observer) checkResult(q *request) {
	got := q.result
	if got == nil {
		return
	}
	allowed := false
	switch {
	case got.status == 0:
		allowed = slices.ContainsFunc(o.runsOf(q), func(r *run) bool { return r.returned && got.value == `"`+r.name+`"` })
	case got.status == http.StatusBadRequest:
		allowed = got.value == "failed" && q.node.Contains("fail")
	case strings.Contains(got.value, "deadlock"):
		allowed = o.everSet("total", "each") && !o.lines[1].Has("calm")
	case got.status == http.StatusTooManyRequests:
		allowed = o.everSet("backlog")
	default:
		allowed = o.hasCause(q)
	}
	if !allowed {
		o.fail(lawRefusal, "the call of line %d gets %d %q", q.node.Line, got.status, got.value)
	}
}

func (o *observer) checkStart(r *run) {
	if r.first().Before(r.request.due) && len(o.commanded(r.id, "rerun")) == 0 {
		o.fail(lawTimers, "%v begins %v early", r, r.request.due.Sub(r.first()))
	}
	if r.cancelled && !o.hasCause(r.request) {
		o.fail(lawCause, "%v is cancelled", r)
	}
}

func (o *observer) checkControl(r *run) {
	ended := o.commanded(r.id, "kill", "erase", "rerun")
	if parent := o.runNamed(r.request.parent); r.node.Op == "call" && !parent.returned && r.request.result == nil {
		ended = append(ended, o.commanded(parent.id, "kill", "erase", "rerun")...)
	}
	for _, at := range ended {
		if r.first().Before(at) && r.last().After(at.Add(slack)) {
			o.fail(lawControl, "%v continues until %v after its end", r, r.last().Sub(at))
		}
	}
	for _, at := range o.commanded(r.id, "pause") {
		until := r.last()
		for _, resumed := range o.commanded(r.id, "resume") {
			if resumed.After(at) && resumed.Before(until) {
				until = resumed
			}
		}
		runs := func(a *attempt) bool { return a.end.After(at.Add(slack)) && a.begin.Before(until) }
		if !o.hasCause(r.request) && slices.ContainsFunc(r.attempts, runs) {
			o.fail(lawControl, "%v has an attempt while it is paused", r)
		}
	}
	for _, at := range o.commanded(r.id, "cancel") {
		isCancel := func(n notification) bool { return n.id == cancelSignal }
		replays := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.begin.After(at.Add(slack)) })
		if r.first().Before(at) && replays && !slices.ContainsFunc(r.notified, isCancel) {
			o.fail(lawControl, "%v continues without its cancellation", r)
		}
	}
}

func (o *observer) checkState(r *run) {
	list := o.lists[objectOf(r.node)]
	runs := o.runsOf(r.request)
	completed := r.request.status == "completed" && r == runs[len(runs)-1] && !o.isErased(r.request)
	for line, read := range r.added {
		switch token := tokenOf(r, o.lines[line]); {
		case strings.Count(list, token) > 1, completed && !strings.Contains(list, token):
			o.fail(lawOnce, "the state is %q, want %s once", list, token)
		case strings.Contains(list, token) && !strings.HasPrefix(list, read+token):
			o.fail(lawExclusion, "%v has read %q, but the state is %q", r, read, list)
		}
	}
}

// checkPair checks two runs, in the order of their first attempts.
func (o *observer) checkPair(r, later *run) {
	if later.node == nil || !targetOf(r.node).isExclusive() || !targetOf(later.node).isExclusive() || objectOf(r.node) != objectOf(later.node) {
		return
	}
	if r.last().After(later.first()) {
		o.fail(lawExclusion, "%v begins before the end of %v", later, r)
	}
	isPlain := func(r *run) bool { return !r.node.Has("after") && len(o.commanded(r.id, "rerun")) == 0 }
	if r.request.parent == later.request.parent && isPlain(r) && isPlain(later) && r.node.Line > later.node.Line {
		o.fail(lawOrder, "%v passes %v", r, later)
	}
}
