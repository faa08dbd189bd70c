package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// scheduleActions has the summaries of the handlers of a schedule that operators call.
var scheduleActions = map[string]string{
	program.ScheduleRun: "Start a run of a schedule now", program.SchedulePause: "Let a schedule start no runs", program.ScheduleResume: "End the pause of a schedule",
}

// scheduleKeys returns the keys of the program's schedules, in order.
func (h *Handler) scheduleKeys() (keys []string) {
	for _, r := range h.door.Describe().Startup {
		if r.Target.Kind == program.ScheduleKind {
			keys = append(keys, r.Target.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// schedules serves GET /v1/schedules.
func (h *Handler) schedules(ctx context.Context, _ msg.Survey) (*answer.Schedules, *msg.Error) {
	list := &answer.Schedules{Schedules: []answer.Schedule{}}
	for _, key := range h.scheduleKeys() {
		s, err := h.schedule(ctx, key)
		if err == nil {
			list.Schedules = append(list.Schedules, *s)
		} else if !h.survey.LeavesOut(msg.Ref{Kind: program.ScheduleKind, Key: key}) {
			return nil, err
		}
	}
	list.Coverage = h.survey.Coverage()
	return list, nil
}

func (h *Handler) schedule(ctx context.Context, key string) (*answer.Schedule, *msg.Error) {
	read := func(operation msg.Operation) msg.Reply {
		return h.door.Do(ctx, &msg.Request{Operation: operation, Hidden: true, Target: msg.Ref{Kind: program.ScheduleKind, Key: key}})
	}
	s, state, reminders := new(answer.Schedule), read(msg.OperationInspect), read(msg.OperationReminders)
	if state.State != nil {
		_ = json.Unmarshal(state.State.Root.Body, s) // it is empty before the first turn
	}
	s.Workflow, s.ID, _ = strings.Cut(key, "/")
	if len(reminders.Reminders) > 0 && !s.Paused {
		s.Next = reminders.Reminders[0].Due.Std()
	}
	return s, cmp.Or(state.Err, reminders.Err)
}

// changeSchedule serves POST /v1/schedules/{workflow}/{id}/{action}.
func (h *Handler) changeSchedule(w http.ResponseWriter, r *http.Request, path segments) int {
	key, action := path.text(0)+"/"+path.text(1), path.escaped[2]
	switch {
	case path.count != 3 || scheduleActions[action] == "":
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	case r.Method != http.MethodPost:
		return refuseMethod(w, r, http.MethodPost)
	case !slices.Contains(h.scheduleKeys(), key):
		return writeError(w, msg.NotFound("there is no schedule %.100q: holdfast schedules lists them", key))
	}
	_, badName := parameters(r)
	p := translate.Parsed{Request: client.Request{Operation: client.Call, Kind: program.ScheduleKind, Key: key, Handler: action}}
	if err := cmp.Or(badName, h.parse(r, &p)); err != nil {
		return writeError(w, err)
	}
	if _, err := translate.CallHidden(r.Context(), h.door, &p, h.now, msg.Payload{}); err != nil {
		return writeError(w, err)
	}
	s, err := h.schedule(r.Context(), key)
	return writeSurveyed(w, s, err)
}

// addSchedules adds the paths of schedules to the OpenAPI document.
func addSchedules(paths object) {
	paths["/v1/schedules"] = object{"get": serverOperation("schedules", "List the schedules", object{"200": jsonResponse("All schedules", reference("Schedules"))}, parameterRef("Partial"))}
	for action, summary := range scheduleActions {
		paths["/v1/schedules/{workflow}/{id}/"+action] = object{"post": serverOperation("schedule."+action, summary,
			object{"200": jsonResponse("The schedule", reference("Schedule"))}, pathParameter("workflow"), pathParameter("id"), parameterRef("IdempotencyKey"))}
	}
}
