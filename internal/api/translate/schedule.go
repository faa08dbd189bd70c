package translate

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// scheduleActions has the handler of each operation that changes a schedule without an input.
var scheduleActions = map[client.Operation]string{
	client.DropTimes:         program.ScheduleDrop,
	client.PauseSchedule:     program.SchedulePause,
	client.ResumeSchedule:    program.ScheduleResume,
	client.RunSchedule:       program.ScheduleRun,
	client.RunScheduleIfIdle: program.ScheduleRunIfIdle,
}

// schedules sends requests about schedules.
type schedules struct {
	code program.Description
	send sender
}

func schedulesAt(d Door) *schedules { return &schedules{d.Describe(), sendingTo(d)} }

// ListedSchedule returns the schedule with a key, without its input.
func ListedSchedule(ctx context.Context, d Door, key string) (*answer.Schedule, *msg.Error) {
	shown, err := schedulesAt(d).read(ctx, key)
	if err == nil {
		shown.Input = nil
	}
	return shown, err
}

// ScheduleHalts returns a function that finds the problem and the pause of a schedule in its stored state, without a request.
func ScheduleHalts(d Door) func(key string, root []byte) (problem string, paused bool) {
	s := schedulesAt(d)
	return func(key string, root []byte) (string, bool) {
		state, err := stateOfSchedule(key, root)
		switch {
		case err != nil:
			return err.Message, false
		case !state.Stored && !s.declares(key): // the entity of a dropped schedule stays until it is due
			return "", false
		}
		return s.show(key, &state).Problem, state.Paused
	}
}

// exchangeSchedule is the procedure of the operations on schedules.
func exchangeSchedule(ctx context.Context, d Door, send sender, p *Parsed, now func() time.Time) (client.Reply, *msg.Error) {
	if err := schedule.CheckID(p.Kind, p.Key); err != nil {
		return client.Reply{}, msg.Invalid("invalid id of a schedule: %s", schedule.Reason(err))
	}

	call := *p
	call.Operation = client.Call
	call.Kind = program.ScheduleKind
	call.Key = schedule.Key(p.Kind, p.Key)
	if invoke.IsAddress(p.Kind) {
		if _, err := invoke.ParseAddress(p.Kind); err != nil {
			return client.Reply{}, err
		}
	} else if msg.ValidName(p.Kind) != nil { // a slash would make it the key of another workflow's schedule
		return client.Reply{}, schedule.NoWorkflow(p.Kind)
	}

	r, err := call.translate(now)
	if err != nil {
		return client.Reply{}, err
	}
	r.Hidden = true

	s := &schedules{d.Describe(), send}
	switch p.Operation {
	case client.PutSchedule:
		return s.put(ctx, r, p, msg.TimeOf(now()))
	case client.Backfill:
		return s.backfill(ctx, r, msg.TimeOf(now()))
	case client.DeleteSchedule:
		return client.Reply{}, s.delete(ctx, r)
	case client.DescribeSchedule:
	default:
		r.Handler = scheduleActions[p.Operation]
		if _, err := s.state(ctx, call.Key); err != nil { // the kind may not be served
			return client.Reply{}, err
		}
		if err := s.send(ctx, r).Err; err != nil {
			return client.Reply{}, err
		}
	}

	shown, err := s.read(ctx, call.Key)
	if err != nil {
		return client.Reply{}, err
	}
	return encode(shown)
}

// put checks a schedule before its turn does so again, so that a refusal is not recorded.
func (s *schedules) put(ctx context.Context, r *msg.Request, p *Parsed, now msg.Time) (client.Reply, *msg.Error) {
	if err := msg.ValidKey(p.Key); err != nil {
		return client.Reply{}, msg.Invalid("invalid id of a schedule: %s", schedule.Reason(err))
	}

	_, input, err := schedule.Decode(r.Payload.Body, now)
	if err == nil && r.Payload.ContentType != "" {
		err = msg.Invalid("the content type is %.100q: want JSON", p.ContentType)
	}
	if err == nil {
		_, err = Input(input.ContentType, input.Body) // input_data may have JSON, too
	}
	if err == nil && invoke.IsAddress(p.Kind) {
		_, err = invoke.FindLatest(ctx, s.code.Services, p.Kind)
	}
	if err == nil {
		err = s.refuse(p.Kind, input, p.IsExact(p.Kind, msg.HandlerRun))
	}
	if err != nil {
		return client.Reply{}, err
	}

	key := r.Target.Key
	r.Handler = program.SchedulePut
	reply := s.send(ctx, r)
	if reply.Err != nil {
		return client.Reply{}, reply.Err
	}

	state, err := stateOfSchedule(key, reply.Payload.Body)
	if err != nil {
		return client.Reply{}, err
	}
	state.SetInput(input) // the recorded answer has none
	return encode(s.show(key, &state))
}

func (s *schedules) delete(ctx context.Context, r *msg.Request) *msg.Error {
	r.Handler = program.ScheduleDelete
	r.Payload = msg.Payload{}
	if !s.hasKind(program.ScheduleKind, msg.FormEntity) {
		r.Operation, r.Handler = msg.OperationDelete, "" // the code has no workflow left, and so no handler
	}
	return s.send(ctx, r).Err
}

func (s *schedules) backfill(ctx context.Context, r *msg.Request, now msg.Time) (client.Reply, *msg.Error) {
	var period answer.Period
	if err := json.Unmarshal(r.Payload.Body, &period); err != nil {
		return client.Reply{}, msg.Invalid(`the body of a backfill is not {"from","until"}: %v`, err)
	}

	b := schedule.Backfill{From: msg.TimeOf(period.From), Until: msg.Never}
	if !period.Until.IsZero() {
		b.Until = msg.TimeOf(period.Until)
	}
	if b.From <= 0 || b.From > min(b.Until, now) {
		return client.Reply{}, msg.Invalid("the backfill begins at %s: want a past time after 1970 that is not after its end", period.From.Format(time.RFC3339))
	}

	state, err := s.state(ctx, r.Target.Key)
	if err != nil {
		return client.Reply{}, err
	}
	if period.DryRun {
		_, id := schedule.SplitKey(r.Target.Key)
		times, err := state.Count(b, id, now)
		if err != nil {
			return client.Reply{}, err
		}
		return encode(&answer.Backfilled{Times: times, Until: min(b.Until, now).Std()})
	}

	b.Phase = state.Phase()
	r.Handler = program.ScheduleBackfill
	r.Payload.Body, _ = json.Marshal(b) // numbers have a JSON form
	reply := s.send(ctx, r)
	return client.Reply{Body: slices.Clone(reply.Payload.Body), ContentType: ContentTypeJSON}, reply.Err
}

// read returns the schedule with a key.
func (s *schedules) read(ctx context.Context, key string) (*answer.Schedule, *msg.Error) {
	state, err := s.state(ctx, key)
	if err != nil {
		return nil, err
	}
	return s.show(key, &state), nil
}

// state returns the state of a schedule, with its next time.
func (s *schedules) state(ctx context.Context, key string) (state schedule.State, err *msg.Error) {
	read := func(operation msg.Operation) msg.Reply {
		return s.send(ctx, &msg.Request{Operation: operation, Hidden: true, Target: msg.Ref{Kind: program.ScheduleKind, Key: key}})
	}
	reply := read(msg.OperationInspect)
	err = reply.Err
	if err == nil && reply.State != nil {
		state, err = stateOfSchedule(key, reply.State.Root.Body)
	}
	switch {
	case err != nil, state.Stored:
		return state, err
	case !s.declares(key): // the entity of a dropped schedule stays until it is due
		return state, schedule.NoSchedule(key)
	case state.Due == 0:
		reply = read(msg.OperationReminders)
		state.NoteReminders(reply.Reminders)
	}
	return state, reply.Err
}

func stateOfSchedule(key string, root []byte) (schedule.State, *msg.Error) {
	state, err := schedule.DecodeState(root)
	if err != nil {
		return state, msg.Errorf(msg.CodeFailed, "decode schedule %.100q: %v", key, err)
	}
	return state, nil
}

// show returns a schedule with its problem, which is visible before its next time.
func (s *schedules) show(key string, state *schedule.State) *answer.Schedule {
	// A declared schedule has no state before its first turn, as while the node of its partition runs older code.
	if state.Rule == "" && s.code.Planned != nil {
		if planned, err := schedule.DecodeState(s.code.Planned(key)); err == nil {
			state.Rule, state.Policy = planned.Rule, planned.Policy
		}
	}

	shown := state.Show(key)
	if !state.Stored {
		return shown
	}
	input := state.Payload()
	if len(input.Body) > 0 {
		shown.Input = valueOf(input)
	}
	workflow, _ := schedule.SplitKey(key)
	if err := s.refuse(workflow, input, false); err != nil {
		shown.Problem = "it starts no run: " + err.Message
	} else if s.declares(key) {
		shown.Problem = schedule.Shadowed
	}
	return shown
}

// refuse returns why the code cannot start a workflow with an input, or nil.
func (s *schedules) refuse(workflow string, input msg.Payload, exact bool) *msg.Error {
	if invoke.IsAddress(workflow) {
		_, err := schedule.FindCallee(s.code.Services, workflow, input)
		return err
	}
	if !s.hasKind(workflow, msg.FormWorkflow) || !s.hasKind(program.ScheduleKind, msg.FormEntity) {
		return schedule.NoWorkflow(workflow)
	}
	return s.code.Refuse(&msg.Request{Operation: msg.OperationSubmit, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: workflow}, Handler: msg.HandlerRun, Payload: input, Exact: exact})
}

func (s *schedules) hasKind(name string, form msg.Form) bool {
	return slices.ContainsFunc(s.code.Kinds, func(k msg.Kind) bool { return k.Name == name && k.Form == form })
}

// declares reports whether the code has the schedule with a key.
func (s *schedules) declares(key string) bool {
	return slices.ContainsFunc(s.code.Startup, func(r msg.Request) bool { return r.Target == msg.Ref{Kind: program.ScheduleKind, Key: key} })
}
