package holdfast

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// ScheduleStatus describes a schedule of a workflow.
type ScheduleStatus[In any] struct {
	Plan   Plan // [Workflow.PutSchedule] takes it back, which moves no time
	Input  In   // of a stored schedule; zero for one that the code declares
	Paused bool
	Times  []time.Time // the next five due times, without jitter; none during a pause

	LastRun   string // the id of the run that it has started last
	Running   string // the id of the run whose end it awaits; empty with [AllowOverlap]
	LastError string // of the last run whose end it has awaited
	Problem   string // why it needs an operator, or waits for room in a queue

	Waiting int // the times that are due and have not started
	Skipped int // the times that its policies or [Workflow.DropTimes] have left out
}

// ScheduleStatus describes a schedule, whether it is stored or declared.
//
// Errors: [ErrNotFound] if there is none. If the stored input does not decode, or a field of it looks renamed, the error is
// [ErrInvalidArgument], and the status has all fields but Input. Do not put that zero input back.
func (w Workflow[In, Out]) ScheduleStatus(c *ClientContext, id string) (ScheduleStatus[In], error) {
	shown, err := describeSchedule(c, w.declaration, id)
	if err != nil {
		return ScheduleStatus[In]{}, err
	}

	s := ScheduleStatus[In]{
		Paused: shown.Paused, Times: shown.Times, Waiting: int(shown.Waiting), Skipped: int(shown.Skipped),
		LastRun: shown.LastRun, Running: shown.Running, LastError: shown.LastError, Problem: shown.Problem,
	}
	s.Plan, err = planOf(shown)
	if err != nil || !shown.Stored {
		return s, err
	}

	var input In
	if err := decodeScheduleInput(w.declaration, shown.Input, &input); err != nil {
		return s, ErrInvalidArgument.Withf("the stored input of schedule %.100q is no %v: %v; put the schedule with a new input",
			id, w.declaration.Input.TypeName(), err)
	}
	s.Input = input
	return s, nil
}

func describeSchedule(c *ClientContext, h *service.Handler, id string) (*answer.Schedule, error) {
	reply, err := c.invoke(client.Request{Operation: client.DescribeSchedule, Kind: h.Kind.Name, Key: id})
	if err != nil {
		return nil, err
	}
	shown := new(answer.Schedule)
	if err := json.Unmarshal(reply.Body, shown); err != nil {
		return nil, fmt.Errorf("decode the status of schedule %q: %w", id, err)
	}
	return shown, nil
}

// planOf returns the plan whose stored rule equals that of a schedule. A monthly rule stays a cron expression, because
// several expressions have the same day and time, and another text would count as another rule.
func planOf(shown *answer.Schedule) (Plan, error) {
	p := Plan{Overlap: cmp.Or(OverlapPolicy(shown.Overlap), AllowOverlap)}
	var ruleErr, catchUpErr, jitterErr error
	p.When, ruleErr = ruleOf(shown.Rule, shown.Zone)
	p.CatchUp, catchUpErr = time.ParseDuration(cmp.Or(shown.CatchUp, "0"))
	p.Jitter, jitterErr = time.ParseDuration(cmp.Or(shown.Jitter, "0"))
	if err := errors.Join(ruleErr, catchUpErr, jitterErr); err != nil {
		return Plan{}, fmt.Errorf("decode the plan of schedule %q: %w", shown.ID, err)
	}
	return p, nil
}

// ruleOf parses answer.Schedule.Rule. It is empty if neither the state nor the code has a rule.
func ruleOf(rule, zone string) (Schedule, error) {
	switch word, rest, _ := strings.Cut(rule, " "); word {
	case "":
		return nil, nil
	case "cron":
		if zone != "" {
			return CronIn(zone, rest), nil
		}
		return Cron(rest), nil
	case "every":
		period, err := time.ParseDuration(rest)
		return Every(period), err
	case "after":
		delay, err := time.ParseDuration(rest)
		return After(delay), err
	case "at":
		at, err := time.Parse(time.RFC3339Nano, rest)
		return At(at), err
	}
	return nil, fmt.Errorf("unknown rule %.100q: upgrade this program", rule)
}

// decodeScheduleInput decodes answer.Schedule.Input, which is an answer.Data for the bytes of a codec and for very deep JSON.
func decodeScheduleInput(h *service.Handler, shown json.RawMessage, input any) error {
	var codecType string
	if h.Input.Codec != nil {
		codecType = h.Input.Codec.ContentType()
	}

	stored := msg.Payload{Body: shown}
	data, isData := dataIn(shown)
	switch {
	case len(shown) == 0: // a codec may encode a value as no bytes
		stored.ContentType = codecType
	case !isData:
	case data.ContentType == codecType, shape.IsJSON(data.ContentType) && plain.IsDeeper(data.Base64, plain.ShownLevelsMax):
		stored = msg.Payload{ContentType: data.ContentType, Body: data.Base64}
	case !shape.NewProbe(&h.Input).Knows(shown):
		// The type lacks these two fields, so they are not its own. It would skip them, and yield a zero value.
		return fmt.Errorf("it has the content type %.100q of another codec", data.ContentType)
	}

	if err := h.Input.Decode(stored, input); err != nil {
		return err
	}
	return h.LooksRenamed(stored)
}

// dataIn reports whether a JSON text has the members of an answer.Data, and no others.
func dataIn(text []byte) (data answer.Data, isData bool) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&data)
	return data, err == nil && data.ContentType != "" && data.Base64 != nil
}
