package console

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/api/console/timeline"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	stepsPerPage = 100
	// stepsAbove is the number of rows above the step at which a page opens, so that it is seen without scrolling.
	stepsAbove = 8
)

type (
	stepPage = answer.StepPage[client.PendingStep]
	step     = answer.StepDetail[client.PendingStep]
)

// run is the data of the screen of one workflow.
type run struct {
	stepPage
	Runs     []answer.KeptRun `json:"runs,omitempty"` // of the id, the present one first; none if it has had only one
	Kinds    kinds            `json:"-"`
	Target   string           `json:"-"` // of actions
	Axis     *timeline.Axis   `json:"-"`
	Rows     []*row           `json:"-"`
	Telling  *row             `json:"-"` // the step that explains the run's condition; may be nil
	Chosen   *row             `json:"-"`
	Handlers []handlerForm    `json:"handlers,omitempty"`
	Backlog  backlog          `json:"-"`
}

// row is a line of the timeline: a step, an event, or a wait for a signal that has not come.
type row struct {
	step
	Event     *answer.RunEvent
	Wait      *answer.SignalWait
	Condition string // empty if the step has no error and is not awaited
	Class     string // of its line
	From, To  timeline.Percent
	Took      string
}

func (v *visit) workflow(p *page, path []string) (err error) {
	name, id := path[0], path[1]
	r := &run{Target: join(name, id)}
	p.Data, p.Title, p.Live, p.watch = r, name+"/"+show.ID(id), pass(ui("workflows", name, id), p.Query, "run", "step", "before", "scale"), v1("workflows", name, id)+"?watch"
	chosen, _ := strconv.ParseUint(p.Query.Get("step"), 10, 64) // 0 for none
	address := set(v1("workflows", name, id, "steps"), "limit", stepsPerPage, "run", p.Query.Get("run"))
	if err := v.api.get(pass(address, p.Query, "before"), &r.stepPage); err != nil {
		return err
	}
	chosen = cmp.Or(chosen, unfitStep(r.Parked))
	suspect := r.suspect(v.config.Now())
	if wanted := cmp.Or(chosen, r.FailedStep, suspect); wanted > 0 && wanted < r.Before && !p.Query.Has("before") {
		r.stepPage = stepPage{Notable: r.Notable} // Only the last page has them.
		if err := v.api.get(set(address, "before", wanted+stepsPerPage-stepsAbove), &r.stepPage); err != nil {
			return err
		}
	}
	r.layOut(v.config.Now(), p.Query.Get("scale") == "even")
	r.choose(chosen, suspect)
	if r.Earlier || r.RunCount > 1 && !r.Tombstone {
		var kept answer.KeptRuns
		if err := v.api.get(v1("workflows", name, id, "runs"), &kept); err != nil {
			return err
		}
		r.Runs = kept.Runs
		slices.Reverse(r.Runs)
	}
	if r.Active() && (r.Paused || r.Parked != nil) {
		if r.Backlog, err = v.backlogOf(name, id); err != nil {
			return err
		}
	}
	if r.Kinds, err = v.kinds(); err != nil || r.Tombstone || r.Earlier {
		return err
	}
	modes := []string{"query"}
	if r.Active() || r.TailCall == nil {
		modes = append(modes, "signal", "request")
	}
	r.Handlers = v.handlerForms(p, r.Kinds.named(name), func(query string) string { return v1("workflows", name, id, "queries", query) }, modes...)
	if !r.Active() { // an ended run takes only the signals that start the next one
		r.Handlers = slices.DeleteFunc(r.Handlers, func(f handlerForm) bool { return !f.ReadOnly && !f.StartsRun })
	}
	return nil
}

// Active reports whether the run has not ended.
func (r *run) Active() bool { return r.EndedAt.IsZero() }

// Erased reports whether an erasure has left only the id. Its status then says nothing about its end.
func (r *run) Erased() bool { return r.Tombstone && r.Error != nil }

// Acceptable reports whether the run is parked for a difference that an operator can accept.
func (r *run) Acceptable() bool { return isAcceptable(r.Parked) }

// Later returns the parameter "before" of the page with the next steps, or 0.
func (r *run) Later() uint64 {
	if len(r.Steps) == 0 || r.Steps[len(r.Steps)-1].Number == r.Total {
		return 0
	}
	return r.Steps[len(r.Steps)-1].Number + stepsPerPage + 1
}

// layOut makes the axis and the rows.
func (r *run) layOut(now time.Time, even bool) {
	times := []time.Time{{}}
	for _, s := range r.Steps {
		if times = append(append(times, s.StartedAt), s.FailedAt...); s.Outcome != nil {
			times = append(times, s.Outcome.Time)
		}
	}
	for _, e := range r.Events {
		times = append(times, e.AwaitedSince, e.Time)
	}
	for _, w := range r.SignalWaits {
		if times = append(times, w.Since); r.Later() == 0 {
			times = append(times, w.Until)
		}
	}
	if r.Later() == 0 {
		times = append(times, cmp.Or(r.EndedAt, now))
	}
	r.Axis = timeline.New(times, slices.MaxFunc(times, time.Time.Compare), even)
	for _, s := range r.Steps {
		r.Rows = append(r.Rows, rowOf(s, r.Axis, r.Expected && s.Number == r.FailedStep))
	}
	for _, w := range r.SignalWaits {
		r.Rows = append(r.Rows, rowOfWait(w, r.Axis, r.LaterPass))
	}
	for _, e := range r.Events {
		r.Rows = append(r.Rows, rowOfEvent(e, r.Axis))
	}
	slices.SortStableFunc(r.Rows, func(a, b *row) int { return cmp.Compare(a.Number, b.Number) })
}

func rowOfEvent(e answer.RunEvent, axis *timeline.Axis) *row {
	r := &row{step: step{Number: e.After}, Event: &e, Class: "work go", From: axis.At(e.Time), To: axis.At(e.Time)}
	if !e.AwaitedSince.IsZero() {
		r.Class, r.From, r.Took = "wait soft", axis.At(e.AwaitedSince), show.Duration(e.Time.Sub(e.AwaitedSince))
	}
	return r
}

func rowOfWait(w answer.SignalWait, axis *timeline.Axis, laterPass bool) *row {
	r := &row{step: step{Number: w.After}, Wait: &w, Class: "wait soft", From: axis.At(w.Since), To: timeline.Future, Took: "waits"}
	if !w.Until.IsZero() {
		r.To, r.Took = axis.At(w.Until), "none came"
		if laterPass {
			r.Took = "none"
		}
	}
	return r
}

// rowOf returns the row of a step. Expected says that its error has ended the run, as the app expects.
func rowOf(s step, axis *timeline.Axis, expected bool) *row {
	r := &row{step: s, Class: "work", From: axis.At(s.StartedAt), To: axis.At(s.StartedAt)}
	if s.Kind == "timer" || s.Kind == "promise" || s.Kind == "lock" || s.Retries > 0 {
		r.Class = "wait"
	}
	switch {
	case s.Pending != nil && s.Pending.Unawaited:
		r.To, r.Took = timeline.Future, "unawaited"
	case s.Pending != nil:
		r.Condition, r.Took = pendingCondition(s)
		if r.To = timeline.End; r.Condition != answer.IsRunning {
			r.Class, r.To = "wait", timeline.Future
		}
	case s.Outcome == nil && s.Kind == "send":
		r.Took = "sent"
	case s.Outcome == nil:
		r.Class, r.To, r.Took = "wait", timeline.End, "no result"
	case s.Outcome.Unprocessed:
		r.Condition = answer.IsPaused
		if s.Outcome.Error != nil {
			r.Condition = answer.IsFailed
		}
		r.To, r.Took = axis.At(s.Outcome.Time), "unread"
	case s.Outcome.StoppedBy > 0:
		r.Condition, r.To, r.Took = answer.IsCancelled, axis.At(s.Outcome.Time), "cancelled"
	case expected:
		r.Condition, r.To, r.Took = isExpected, axis.At(s.Outcome.Time), "failed"
	case s.Outcome.Error != nil:
		r.Condition, r.To, r.Took = answer.IsFailed, axis.At(s.Outcome.Time), "failed"
	case s.Outcome.Time.Equal(s.StartedAt):
		r.Took = "at once"
	default:
		r.To, r.Took = axis.At(s.Outcome.Time), show.Duration(s.Outcome.Time.Sub(s.StartedAt))
	}
	if s.Kind == "local" && s.Retries > 0 { // its attempts have no times, so the line cannot show them
		r.Took = show.Count(s.Retries, "retry", "retries")
	}
	r.Class += " " + r.Colour()
	return r
}

func pendingCondition(s step) (condition, text string) {
	switch state := s.Pending.State; {
	case state == answer.StateHeld:
		return state, state
	case s.Retries > 0:
		return answer.IsRetrying, show.Number(s.Retries) + " failed"
	case s.Kind == "timer" && show.IsNever(s.Pending.Due):
		return answer.IsSleeping, "never fires"
	case s.Kind == "promise":
		return answer.IsAwaiting, "waits"
	case state == answer.StateRemote:
		return answer.IsRunning, answer.IsRunning
	case state == awaitsPermit:
		return state, "in a queue"
	case state == awaitsWorker:
		return state, "no worker"
	case symbols[state] != symbol{}:
		return state, state
	}
	return answer.IsSleeping, cmp.Or(s.Pending.State, "waits")
}

// Copy returns the run here that stands for the step's child in another application, or nil.
func (r *row) Copy() *answer.Target {
	if r.Application == "" || r.Kind != "child" {
		return nil
	}
	return &answer.Target{Kind: (&msg.Remote{Name: r.Application}).RemoteChildKind(r.Target.Kind), Key: r.Target.Key}
}

// Colour returns the class of the row's condition.
func (r *row) Colour() string { return cmp.Or(symbols[r.Condition].colour, "soft") }

// attempt is a failed attempt of an activity.
type attempt struct {
	Number int
	At     time.Time
	After  time.Duration // since the previous one; 0 if that is unknown
}

// Attempts returns the failed attempts whose times are known, the last first.
func (r *row) Attempts() (list []attempt) {
	for i, at := range slices.Backward(r.FailedAt) {
		a := attempt{Number: int(r.Retries) - len(r.FailedAt) + i + 1, At: at}
		if i > 0 {
			a.After = at.Sub(r.FailedAt[i-1])
		}
		list = append(list, a)
	}
	return list
}

// urgency has the conditions of pending steps, the most urgent last.
var urgency = []string{answer.IsSleeping, answer.IsRunning, answer.StateHeld, awaitsPermit, awaitsWorker, answer.IsAwaiting, answer.IsPaused, answer.IsRetrying, answer.IsParked}

// urgencyOf returns the place of a step in urgency, or -1 if the run does not wait for it.
func urgencyOf(s step) int {
	switch {
	case s.Outcome != nil && s.Outcome.Unprocessed: // the probable cause of a panic
		return len(urgency)
	case s.Pending == nil || s.Pending.Unawaited:
		return -1
	}
	condition, _ := pendingCondition(s)
	return slices.Index(urgency, condition)
}

// quietAfter is the time without a new detail after which an activity is preferred to other running ones.
// Healthy ones take turns at being the quietest, and a live page must not jump between them.
const quietAfter = time.Minute

// suspect returns the notable step at which the screen of a wide run opens. It returns 0 if the steps of the
// page explain the run at least as well.
func (r *run) suspect(now time.Time) uint64 {
	shows := func(condition string) bool {
		return slices.ContainsFunc(r.Steps, func(s step) bool { return urgencyOf(s) >= slices.Index(urgency, condition) })
	}
	runs := slices.ContainsFunc(r.Steps, func(s step) bool { return s.Pending != nil && s.Pending.State == answer.IsRunning })
	switch n := r.Notable; {
	case n == nil || shows(answer.IsParked):
		return 0
	case n.Failing != nil:
		return n.Failing.Step
	case n.Quietest == nil || shows(answer.IsAwaiting):
		return 0
	case runs && (n.QuietSince.IsZero() || now.Sub(n.QuietSince) < quietAfter):
		return 0
	default:
		return n.Quietest.Step
	}
}

// choose sets the telling step, and the chosen one, which is the telling one by default.
func (r *run) choose(number, suspect uint64) {
	highest := -1
	for _, row := range r.Rows {
		if row.Event != nil || row.Wait != nil {
			continue
		}
		rank := urgencyOf(row.step)
		if row.Number == suspect && row.Pending != nil {
			rank = len(urgency)
		}
		if rank > highest || row.Number == r.FailedStep {
			r.Telling, highest = row, rank
		}
		if row.Number == number {
			r.Chosen = row
		}
	}
	r.Chosen = cmp.Or(r.Chosen, r.Telling)
}
