package activity

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

const (
	// outageLogEvery is the time between two lines about one outage.
	outageLogEvery = time.Minute
	// outagesMax bounds the outages that are logged in that time, in case each failure has a code of its own.
	outagesMax = 100
)

// outage names the failures that share a line of the log.
type outage struct{ kind, activity, code string }

// outageLine is the last line about an outage.
type outageLine struct {
	at       time.Time
	failures int // since then
}

// outages limits the lines about failed attempts.
type outages struct {
	mu   sync.Mutex
	last map[outage]*outageLine
}

// add counts a failure. If a line is due, it returns the failures since the last one, and otherwise 0.
func (o *outages) add(key outage, now time.Time) (failures int) {
	o.mu.Lock()
	defer o.mu.Unlock()

	isDue := func(_ outage, l *outageLine) bool { return now.Sub(l.at).Abs() >= outageLogEvery }
	if o.last[key] == nil {
		if len(o.last) == outagesMax {
			maps.DeleteFunc(o.last, isDue)
		}
		if len(o.last) == outagesMax {
			return 0
		}
		o.last[key] = new(outageLine)
	}

	l := o.last[key]
	l.failures++
	if isDue(key, l) {
		failures = l.failures
		*l = outageLine{at: now}
	}
	return failures
}

// logFailure logs a failed attempt, unless its outage has a recent line. A final error is an answer of the
// application, and hidden kinds such as sinks report their own problems.
func (p *Pool) logFailure(run *msg.TaskRun, o *msg.TaskOutcome) {
	if o.Err == nil {
		return
	}
	isFinal := !o.Retryable && o.Err.Code != msg.CodePanic
	if isFinal || (&msg.Kind{Name: run.Target.Kind}).Hidden() {
		return
	}

	if failures := p.outages.add(outage{run.Target.Kind, run.Task.Activity, o.Err.Code}, p.config.Now()); failures > 0 {
		p.config.Logger.Warn("attempts of an activity fail: see holdfast overview", "kind", run.Target.Kind, "activity", run.Task.Activity,
			"code", o.Err.Code, "failures", failures, "key", p.shownKey(run), "attempt", run.Task.Attempt, "error", o.Err.Message)
	}
}

// shownKey returns the key of an attempt's instance. For a request to another application that is a hash, so
// it returns the target there, which the filters of lists accept too.
func (p *Pool) shownKey(run *msg.TaskRun) string {
	if p.passesOn(run) {
		if r, ok := courier.ReadRequest(run.Task.Input.Body); ok {
			return r.Target.String()
		}
	}
	return run.Target.Key
}

// passesOn reports whether the instance of an attempt passes requests on to another application.
func (p *Pool) passesOn(run *msg.TaskRun) bool {
	return courier.ApplicationAmong(p.config.Program.Describe().Kinds, run.Target.Kind) != ""
}
