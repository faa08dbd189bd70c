package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var earlierRunParameter = described(queryParameter("run", numberSchema), "An earlier run of the id; by default the present one")

// stepRoutes returns the routes that show steps, repeat them or end them.
func stepRoutes() []route {
	run := described(queryParameter("run", numberSchema), "Refuse the request unless this is the present run")
	ofStep := []object{pathParameter("step", numberSchema), onceHeader, run}
	ofRestart := []object{onceHeader, reasonHeader, run, dryRunParameter}
	stepAccepted := empty(http.StatusAccepted, "The request is accepted")
	return labelled(RouteControl, []route{
		{row: operations.Steps, summary: "Return the last steps of a run, with their times and attempts",
			label: RouteHistory, need: needCall, takes: []object{queryParameter("before", numberSchema), limitParameter, earlierRunParameter, partialHeader},
			gives: returns("A page of steps", "StepPage"), serve: listSteps},
		{row: operations.RetryStep, summary: "Begin the next attempt of an activity now",
			need: needOperate, takes: ofStep, gives: stepAccepted, serve: changeStep(translate.RetryStep)},
		{row: operations.FailStep, summary: "End an activity with its last error",
			need: needOperate, takes: ofStep, gives: stepAccepted, serve: changeStep(translate.FailStep)},
		{row: operations.Restart, summary: "End a run and start another",
			need: access.Need{Role: access.Operate, Handler: string(client.Restart)}, takes: slices.Concat(ofRestart, restartParameters()),
			body: optionalBody("Another input; by default the same"), gives: runAccepted, or: returns("The result of a dry run", "Bulk"), serve: restart,
			forKind: func(x *route, kind *msg.Kind) {
				if kind.Foreign { // a restart has the same input, and begins at the beginning
					x.takes, x.body = ofRestart, nil
				}
			}},
	})
}

// positive parses a parameter with the number of a step or run. It returns 0 if the parameter is absent.
func positive(values url.Values, name string) (uint64, *msg.Error) {
	number, err := strconv.ParseUint(values.Get(name), 10, 63)
	if values.Has(name) && (err != nil || number == 0) {
		return 0, queryError(name, values.Get(name), "want a number from 1")
	}
	return number, nil
}

func listSteps(c call) (any, *msg.Error) {
	p := c.request(client.History)
	run, badRun := positive(c.values, "run")
	before, badStep := positive(c.values, "before")
	limit, badLimit := pageLimit(c.values)
	if err := cmp.Or(badRun, badStep, badLimit, c.parse(&p)); err != nil {
		return nil, err
	}
	p.Run, p.Limit = run, limit
	page, err := translate.Steps(c.r.Context(), c.door, &p, c.now, before)
	if err == nil {
		page.Coverage = c.survey.Coverage() // the states of pending steps may be missing
	}
	return page, err
}

// restartParameters returns the options of a restart, also of many runs.
func restartParameters() []object {
	return []object{
		described(queryParameter("from", object{"anyOf": []object{numberSchema, {"type": "string", "enum": []string{"failed"}}}}),
			"Keep the results of the steps before this one, or before the one at which the run has failed"),
		flagParameter("force", "Repeat steps that have succeeded or may have taken effect. With the number of a step, also keep steps that a compensation may have undone, and repeat compensations"),
		flagParameter("drop_signals", "Leave out the signals that were not received before the step"),
		flagParameter("restart_children", "Start failed, cancelled and terminated children anew"),
		described(queryParameter("completed_children", object{"type": "string", "enum": []string{client.KeepCompleted, client.RepeatCompleted}}),
			"Keep or repeat the completed children about which the restart cannot decide"),
	}
}

// setRestart parses restartParameters.
func setRestart(asked *client.Request, values url.Values) *msg.Error {
	var errs [4]*msg.Error
	asked.Step, errs[0] = restartStep(values)
	asked.Force, errs[1] = boolean(values, "force")
	asked.DropSignals, errs[2] = boolean(values, "drop_signals")
	asked.RestartChildren, errs[3] = boolean(values, "restart_children")
	asked.CompletedChildren = values.Get("completed_children")
	return cmp.Or(errs[:]...)
}

// restartStep parses the parameter "from".
func restartStep(values url.Values) (uint64, *msg.Error) {
	if values.Get("from") == "failed" {
		return client.FailedStep, nil
	}
	step, err := positive(values, "from")
	if err != nil {
		return 0, queryError("from", values.Get("from"), "want a number from 1, or failed")
	}
	return step, nil
}

// bulkRequest returns the part of a bulk action's requests that all rows share. It parses the
// options of a restart.
func (c *call) bulkRequest(subject msg.Subject, operation msg.Operation) (msg.Request, *msg.Error) {
	var asked client.Request
	err := setRestart(&asked, c.values)
	options, badOption := translate.RestartOptions(&asked)
	request := msg.Request{Operation: operation, Restart: options}
	if asked.Step > 0 {
		request.Steps = []msg.StepNumber{msg.StepNumber(asked.Step)}
	}
	if subject == msg.SubjectRuns {
		request.Mode = msg.ModeWorkflow
	}
	if subject == msg.SubjectRuns || subject == msg.SubjectWaiting {
		translate.SetCaller(&request, callerName(c.r))
		translate.SetReason(&request, reasonOf(c.r.Header.Get(headerReason)))
	}
	return request, cmp.Or(err, badOption)
}

func restart(c call) (any, *msg.Error) {
	p := c.request(client.Restart)
	dry, badDry := boolean(c.values, "dry_run")
	run, badRun := positive(c.values, "run")
	if err := cmp.Or(setRestart(&p.Request, c.values), badDry, badRun); err != nil {
		return nil, err
	}
	p.Run = run

	err := c.complete(&p)
	if err == nil && (dry || !c.values.Has("dry_run")) { // with ?dry_run=false, any body is the input
		err = translate.CheckRestartInput(c.r.Context(), c.door, &p, c.route.known)
	}
	if err != nil {
		return nil, err
	}

	if dry {
		counted, refusal := translate.DryRestartOf(c.r.Context(), c.door, &p, c.now)
		return written(c.answerWith(http.StatusOK, counted, refusal)), nil
	}

	result, err := translate.Exchange(c.r.Context(), c.door, &p, c.now)
	if err != nil {
		return nil, err
	}
	return written(writeAnswer(c.w, c.route.gives.status, &result)), nil
}

// changeStep returns the function of an operation on a pending activity.
func changeStep(operation client.Operation) serveFunc {
	return func(c call) (_ any, err *msg.Error) {
		p, step := c.request(operation), c.path.text(3)
		if p.Step, err = positive(url.Values{"step": {step}}, "step"); err != nil {
			return nil, msg.Invalid("the step is %.100q: want a number from 1", step)
		}
		if p.Run, err = positive(c.values, "run"); err != nil {
			return nil, err
		}
		return c.exchange(&p)
	}
}
