package service

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// This file gives the schedules of the code to package schedule, which runs them.

// RunSchedule starts runs of a workflow.
type RunSchedule struct {
	ID, At string
	When   *Schedule // nil: Validate reports it
	Input  msg.Payload
	Err    error // of encoding the input; a *loss.Error is a warning, and fails each start
	Value  any   // points to the input
}

var errNoTime = errors.New("it has no time; use After, At, Every or Cron")

func (s *RunSchedule) check(workflow string) error {
	switch {
	case s.When == nil:
		return errNoTime
	case s.Err != nil && !loss.Is(s.Err):
		return fmt.Errorf("encode the input: %w", s.Err)
	}
	if err := schedule.CheckID(workflow, s.ID); err != nil {
		return err
	}
	return s.When.Check(msg.TimeOf(time.Now()))
}

// EncodePlan returns the body of a request that stores a schedule. The server checks the rest.
func EncodePlan(s *Schedule, input msg.Payload) ([]byte, error) {
	if s == nil {
		return nil, errNoTime
	}
	body, err := s.Encode(input)
	if err != nil {
		return nil, errors.New(messageOf(err))
	}
	return body, nil
}

// addSchedules adds the schedules of a workflow to the program.
func (p *Program) addSchedules(workflow string, list []*RunSchedule) {
	if p.schedules == nil { // the first workflow: it may get stored schedules, and those of older code have to end
		p.schedules = map[string]*schedule.Declared{}
		p.description.Kinds = append(p.description.Kinds, schedule.Kind())
	}
	for _, s := range list {
		if s.When == nil {
			continue // Validate reports it
		}
		key := workflow + "/" + s.ID
		p.schedules[key] = &schedule.Declared{Plan: *s.When, Input: s.Input, InputErr: s.Err}
		p.description.Planned = p.planned
		p.description.Startup = append(p.description.Startup, schedule.Startup(key))
	}
}

// planned is program.Description.Planned.
func (p *Program) planned(key string) []byte {
	if declared := p.schedules[key]; declared != nil {
		return declared.Root()
	}
	return nil
}

// UseServices lets schedules start the handlers of services. It must precede the first turn.
func (p *Program) UseServices(d invoke.Directory) { p.services = d }

func (p *Program) scheduleTurn(t *msg.Turn) *msg.Outcome {
	key := t.Message.Target.Key
	if schedule.IsOfService(key) {
		return schedule.ServiceTurn(t, p.services)
	}
	return schedule.Turn(t, p.schedules[key], p.refuseStart)
}

// refuseStart returns why the code cannot start a workflow with an input, or nil.
func (p *Program) refuseStart(workflow string, input msg.Payload) *msg.Error {
	if !p.servesWorkflow(workflow) {
		return schedule.NoWorkflow(workflow)
	}
	return p.inputs[[2]string{workflow, msg.HandlerRun}].Refuse(input, false)
}

func (p *Program) servesWorkflow(name string) bool {
	return p.kinds.Get(name) != nil && p.kinds.Get(name).workflow() != nil
}

// unknownSchedule is program.Description.Unknown for a schedule that is not in the code.
func (p *Program) unknownSchedule(key string, s *msg.Snapshot, yield func(program.Unknown, string)) {
	switch workflow, _, _ := strings.Cut(key, "/"); {
	case schedule.IsOfService(key): // its code is in a deployment
	case !schedule.IsStored(s.Root.Body):
		yield(program.UnknownSchedule, key)
	case !p.servesWorkflow(workflow):
		yield(program.UnknownScheduled, workflow)
	}
}
