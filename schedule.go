package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// CronIn is [Cron] in an IANA time zone, such as "Europe/Berlin". The binary has the zones.
//
// A local time that the clocks skip is due once, when the gap ends. A time that they repeat is due
// the first time. An expression that matches every hour follows the clocks instead: it leaves out
// skipped times, and is due at both repeated ones. An unknown zone is an error like an invalid text.
func CronIn(zone, spec string) Schedule { return zoned{zone, spec} }

type zoned struct{ zone, spec string }

func (z zoned) schedule() *service.Schedule {
	repeat, err := msg.CronIn(z.zone, z.spec)
	return &service.Schedule{Repeat: &repeat, Err: err}
}

// MonthlyIn repeats on a day of each month, from 1 to 31, at a time such as "09:00" in an IANA time zone. A month
// without that day has its last day instead: day 30 is due on 30 January, 28 February and 30 March.
// Changes of the clocks and invalid arguments are treated as by [CronIn].
func MonthlyIn(zone string, day int, at string) Schedule { return monthly{zone, day, at} }

type monthly struct {
	zone string
	day  int
	at   string
}

func (m monthly) schedule() *service.Schedule {
	repeat, err := msg.MonthlyIn(m.zone, m.day, m.at)
	return &service.Schedule{Repeat: &repeat, Err: err}
}

// Plan is a [Schedule] for the runs of a workflow, with policies. A change of the policies alone
// moves no time.
type Plan struct {
	When    Schedule      // made by After, At, Every, Cron, CronIn or MonthlyIn
	Overlap OverlapPolicy // default AllowOverlap

	// CatchUp starts all times that were missed, as during an outage, up to this age. It is at least
	// a second. Zero starts only the latest one, at any age. Unless runs may overlap, several
	// missed times run one after another.
	CatchUp time.Duration

	// Jitter delays each run by less than this, and never up to the next time. The delay follows from
	// the id of the run, which has the time without it.
	Jitter time.Duration
}

func (p Plan) schedule() *service.Schedule {
	s := untyped(p.When)
	if s == nil {
		return nil
	}
	switch p.When.(type) {
	case Plan, *Plan:
		s.Err = errors.New("its When is a Plan; use After, At, Every, Cron, CronIn or MonthlyIn")
	}
	s.Overlap, s.CatchUp, s.Jitter = string(p.Overlap), p.CatchUp, p.Jitter
	return s
}

// OverlapPolicy decides about a time of a [Plan] that comes before its last run has ended. With each
// policy but AllowOverlap, a schedule has one run at a time. A run that waits in a queue has not ended.
type OverlapPolicy string

// The overlap policies.
const (
	AllowOverlap  OverlapPolicy = "allow"  // start the run; the default
	SkipOverlap   OverlapPolicy = "skip"   // leave the time out
	WaitOverlap   OverlapPolicy = "wait"   // start the run after all earlier ones have ended
	CancelOverlap OverlapPolicy = "cancel" // cancel the last run, and start the latest time after its end
)

// PutSchedule stores a schedule with the input of its runs, or replaces the stored one with this id. It
// is durable when PutSchedule returns without an error, and stays until [Workflow.DeleteSchedule].
// Runs have ids as with [WorkflowBinding.Schedule]. After and Every count from the first put of
// that rule: putting it again, also with another input or policy, moves no time.
//
// Errors: [ErrInvalidArgument] for an invalid s; [ErrConflict] if the code declares the id.
func (w Workflow[In, Out]) PutSchedule(c *ClientContext, id string, s Schedule, in In) error {
	return putSchedule(c, w.declaration, id, s, &in)
}

func putSchedule(c *ClientContext, h *service.Handler, id string, s Schedule, input any) error {
	r, err := startRequest(h, id, input)
	if err = dropUnknown(c, err); err != nil {
		return refusal(c, err)
	}
	body, err := service.EncodePlan(untyped(s), msg.Payload{ContentType: r.ContentType, Body: r.Body})
	if err != nil {
		return ErrInvalidArgument.Withf("invalid schedule: %v", err)
	}
	_, err = c.invoke(client.Request{Operation: client.PutSchedule, Kind: r.Kind, Key: id, Body: body})
	return err
}

// DeleteSchedule removes a stored schedule, with the times that wait. Runs that have started continue.
//
// Errors: [ErrNotFound] if there is none; [ErrConflict] if it is a schedule of the code.
func (w Workflow[In, Out]) DeleteSchedule(c *ClientContext, id string) error {
	return control(c, w.declaration, client.DeleteSchedule, id)
}

// Backfill starts a run for each past time of a repeating schedule from one time until another, both
// included, and returns their number. A zero until means now. The runs start oldest first, one at a time unless
// they may overlap, and also if the schedule is paused already; a later pause holds them. A time whose run is still retained does
// not run again. The request is durable when Backfill returns without an error.
//
// Errors: [ErrNotFound] if there is no such schedule; [ErrInvalidArgument] for more than 100,000 times.
func (w Workflow[In, Out]) Backfill(c *ClientContext, id string, from, until time.Time) (int, error) {
	return backfill(c, w.declaration, id, from, until)
}

func backfill(c *ClientContext, h *service.Handler, id string, from, until time.Time) (int, error) {
	body, err := json.Marshal(answer.Period{From: from.UTC(), Until: until.UTC()})
	if err != nil {
		return 0, ErrInvalidArgument.Withf("the period of the backfill: %v", err)
	}
	reply, err := c.invoke(client.Request{Operation: client.Backfill, Kind: h.Kind.Name, Key: id, Body: body})
	if err != nil {
		return 0, err
	}
	var done answer.Backfilled
	if err := json.Unmarshal(reply.Body, &done); err != nil {
		return 0, fmt.Errorf("decode the answer to a backfill of schedule %q: %w", id, err)
	}
	return int(done.Times), nil
}

// DropTimes drops all times of a schedule that are due and have not started, such as the rest of a
// [Workflow.Backfill]. Runs that have started continue, and so does the schedule.
//
// Errors: [ErrNotFound] if there is no such schedule.
func (w Workflow[In, Out]) DropTimes(c *ClientContext, id string) error {
	return control(c, w.declaration, client.DropTimes, id)
}

// PauseSchedule lets a schedule skip its due times until [Workflow.ResumeSchedule], and holds those that wait. Runs that have
// started continue. The pause is durable when PauseSchedule returns without an error, and outlasts [Workflow.PutSchedule] and deployments.
//
// Errors: [ErrNotFound] if there is no such schedule.
func (w Workflow[In, Out]) PauseSchedule(c *ClientContext, id string) error {
	return control(c, w.declaration, client.PauseSchedule, id)
}

// ResumeSchedule ends the pause of a schedule, if it has one. The times that wait start, but not those that the pause has skipped.
//
// Errors: [ErrNotFound] if there is no such schedule.
func (w Workflow[In, Out]) ResumeSchedule(c *ClientContext, id string) error {
	return control(c, w.declaration, client.ResumeSchedule, id)
}

// RunSchedule adds a run that is due now, also during a pause, and moves no other time. The overlap policy never skips or cancels
// that run: unless runs may overlap, it waits for the earlier ones. So five calls make five runs; see [Workflow.RunScheduleIfIdle].
// The request is durable when RunSchedule returns without an error.
//
// Errors: [ErrNotFound] if there is no such schedule; [ErrConflict] if 100 such runs wait already;
// [ErrInvalidArgument] if the code cannot start the workflow with the schedule's input.
func (w Workflow[In, Out]) RunSchedule(c *ClientContext, id string) error {
	return control(c, w.declaration, client.RunSchedule, id)
}

// RunScheduleIfIdle is [Workflow.RunSchedule], unless the schedule is busy. Of several concurrent calls, only one starts a run.
// A schedule learns of a run's end a moment after the callers of [Workflow.Result] do.
//
// Errors: [ErrConflict] if a run of the schedule is open, or a time waits that no pause holds; [ErrInvalidArgument] with
// [AllowOverlap], because such a schedule does not track its runs; and those of RunSchedule.
func (w Workflow[In, Out]) RunScheduleIfIdle(c *ClientContext, id string) error {
	return control(c, w.declaration, client.RunScheduleIfIdle, id)
}
