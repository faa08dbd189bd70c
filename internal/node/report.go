package node

import (
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// problemsMax is how many problems a loop writes to the log within problemsPeriod.
	// New code that cannot read old states may cause millions of them.
	problemsMax    = 20
	problemsPeriod = time.Minute
)

// problems counts the problems that a loop has written to the log.
type problems struct {
	since msg.Time
	count int
}

// allow reports whether the loop may write another problem, and whether it is the last for
// now.
func (p *problems) allow(now msg.Time) (ok, last bool) {
	if p.count == 0 || now-p.since >= msg.Time(problemsPeriod) {
		*p = problems{since: now}
	}
	p.count++
	return p.count <= problemsMax, p.count == problemsMax
}

// logProblems writes parked entities, dead letters and repeated failures to the log. It
// runs in the goroutine of the loop.
func (g *group) logProblems(loop int, r *msg.Reply) {
	if f := r.Failing; len(f) > 0 && f[0].Err != nil && f[0].Err.Advice.Final {
		g.warnOfStoredAnswer(&f[0])
		return
	}
	if f := r.Failing; len(f) > 0 && f[0].Activity != "" && f[0].Next != 0 && !(&msg.Kind{Name: f[0].Target.Kind}).Hidden() {
		return // the pool of activities logs one line for all runs
	}
	logger := g.config.Logger
	if u := r.Unheard; u != nil && u.Kind == msg.UnheardDoubtful { // The run's dead letters may use up the limit below.
		logger.Warn("a run without a turn since the upgrade was stopped, and may not have received its last signals: see its history",
			"kind", u.Target.Kind, "key", u.Target.Key, "signal", u.Handler, "count", u.Count)
		return
	}
	if u := r.Unheard; u != nil && u.Kind == msg.UnheardLateSuccess { // Each of these may need a person, so none is left out.
		logger.Warn("a request has succeeded in another application after its run had ended without success: check whether it must be undone",
			"kind", u.Target.Kind, "key", u.Target.Key, "step", u.Step)
		return
	}
	if r.Findings != nil { // These are rare, and other problems must not hide the cause of a shortage.
		logHeavy(logger, r.Findings)
		return
	}
	ok, last := g.problems[loop].allow(g.now())
	if !ok {
		return
	}
	for i := range r.Parked {
		p := &r.Parked[i]
		advice := "entity parked: deploy code that can process its input, resume it, or skip the input"
		if p.Unfit {
			advice = "run parked: deploy code that fits its journal, or accept the difference"
		}
		logger.Warn(advice, "kind", p.Target.Kind, "key", p.Target.Key, "reason", p.Reason)
	}
	for i := range r.DeadLetters {
		d := &r.DeadLetters[i]
		logger.Warn("message became a dead letter: fix its handler and redeliver it, or discard it",
			"kind", d.Message.Target.Kind, "key", d.Message.Target.Key, "handler", d.Message.Handler,
			"invocation", d.ID.String(), "reason", d.Reason)
	}
	for i := range r.Failing {
		f := &r.Failing[i]
		what, name := "handler", f.Handler
		if f.Activity != "" {
			what, name = "activity", f.Activity
		}
		attributes := []any{"kind", f.Target.Kind, "key", f.Target.Key, what, name, "attempt", f.Attempt, "error", f.Err}
		if f.Next == 0 && f.Err.Code == msg.CodeInvalidArgument {
			logger.Warn("activity cannot read its input: deploy an app that can", attributes...)
			continue
		}
		if f.Next == 0 {
			logger.Warn("activity is not bound: deploy an app that binds it", attributes...)
			continue
		}
		logger.Warn("attempt failed again: it is retried as its policy allows", append(attributes, "next", f.Next.Std())...)
	}
	if r.Unheard != nil {
		logUnheard(logger, r.Unheard)
	}
	if last {
		logger.Warn("too many problems, more are not logged for a minute: see /v1/parked, /v1/dead-letters and /metrics")
	}
}

// warnOfStoredAnswer logs once for each activity that a retry has got the same stored answer as the attempt before.
func (g *group) warnOfStoredAnswer(f *msg.Failing) {
	type activityName string // A workflow in the same map may have the same name.
	if _, known := g.warned.LoadOrStore(activityName(f.Activity), true); !known {
		g.config.Logger.Warn("an activity is retried for a stored error, and its idempotency key will get the same answer: "+
			"let the update return holdfast.RetryAfter, if the activity returns that error and neither calls again nor turns to another entity; "+
			"or use a new key or run id for each attempt; or call from the workflow",
			"activity", f.Activity, "kind", f.Target.Kind, "key", f.Target.Key, "error", f.Err)
	}
}

// logUnheard logs an error that no caller gets.
func logUnheard(logger *slog.Logger, u *msg.Unheard) {
	switch h := msg.HiddenKindOf(u.Target.Kind); {
	case u.Kind == msg.UnheardView:
		logger.Warn("a view needs attention: see holdfast view show", "view", u.View, "kind", u.Target.Kind, "key", u.Target.Key, "reason", u.Reason)
	case h != nil && h.Advice != "" && h.Family:
		logger.Warn(h.Advice, h.Noun, h.Name(u.Target.Kind), "key", u.Target.Key, "reason", u.Text())
	case h != nil && h.Advice != "":
		logger.Warn(h.Advice, h.Noun, u.Target.Key, "reason", u.Text())
	case u.Kind == msg.UnheardStopped:
		logger.Warn("a workflow has stopped work without getting its result: see its history", "kind", u.Target.Kind, "key", u.Target.Key,
			"reason", u.Reason)
	case u.Kind == msg.UnheardUnread:
		logger.Warn("a workflow has ended without receiving signals: see its history", "kind", u.Target.Kind, "key", u.Target.Key, "signal", u.Handler, "count", u.Count)
	default:
		logger.Warn("input failed and no caller waits for its result", "kind", u.Target.Kind, "key", u.Target.Key, "handler", u.Handler, "reason", u.Reason)
	}
}
