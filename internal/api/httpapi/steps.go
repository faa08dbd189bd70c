package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// stepActions has the operations on a pending activity by the last segment of their path.
var stepActions = map[string]client.Operation{"retry": translate.RetryStep, "fail": translate.FailStep}

// positive parses a parameter with the number of a step or run. It returns 0 if the parameter is absent.
func positive(values url.Values, name string) (uint64, *msg.Error) {
	number, err := strconv.ParseUint(values.Get(name), 10, 63)
	if values.Has(name) && (err != nil || number == 0) {
		return 0, queryError(name, values.Get(name), "want a number from 1")
	}
	return number, nil
}

// steps serves GET /v1/workflows/{name}/{id}/steps[?before=&limit=&run=].
func (h *Handler) steps(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	asked.Operation = client.History
	values, badName := parameters(r, "before", "limit", "run")
	run, badRun := positive(values, "run")
	asked.Run = run
	before, badStep := positive(values, "before")
	limit, badLimit := pageLimit(values)
	asked.Limit = limit
	p := translate.Parsed{Request: asked}
	if err := cmp.Or(badName, badRun, badStep, badLimit, h.parse(r, &p)); err != nil {
		return writeError(w, err)
	}
	page, err := translate.Steps(r.Context(), h.door, &p, h.now, before)
	if err == nil {
		page.Coverage = h.survey.Coverage() // the states of pending steps may be missing
	}
	return writeSurveyed(w, page, err)
}

// keptRuns serves GET /v1/workflows/{name}/{id}/runs.
func (h *Handler) keptRuns(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	asked.Operation = client.KeptRuns
	return h.serveHeader(w, r, http.StatusOK, asked)
}

// restartParameters are the options of a restart, also of many runs.
var restartParameters = []string{"from", "force", "drop_signals", "restart_children"}

// setRestart parses restartParameters.
func setRestart(asked *client.Request, values url.Values) *msg.Error {
	var errs [4]*msg.Error
	asked.Step, errs[0] = restartStep(values)
	asked.Force, errs[1] = boolean(values, "force")
	asked.DropSignals, errs[2] = boolean(values, "drop_signals")
	asked.RestartChildren, errs[3] = boolean(values, "restart_children")
	return cmp.Or(errs[:]...)
}

// restartStep parses the parameter "from".
func restartStep(values url.Values) (uint64, *msg.Error) {
	if strings.EqualFold(values.Get("from"), "failed") {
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
func bulkRequest(r *http.Request, subject msg.Subject, operation msg.Operation) (msg.Request, *msg.Error) {
	var asked client.Request
	err := setRestart(&asked, r.URL.Query())
	request := msg.Request{Operation: operation, Restart: translate.RestartOptions(&asked)}
	if asked.Step > 0 {
		request.Steps = []msg.StepNumber{msg.StepNumber(asked.Step)}
	}
	if subject == msg.SubjectRuns {
		request.Mode = msg.ModeWorkflow
	}
	if subject == msg.SubjectRuns || subject == msg.SubjectWaiting {
		translate.SetCaller(&request, callerName(r))
		translate.SetReason(&request, reasonOf(r.Header.Get(headerReason)))
	}
	return request, err
}

// restart serves POST /v1/workflows/{name}/{id}/restart with restartParameters, ?run= and ?dry_run=.
func (h *Handler) restart(w http.ResponseWriter, r *http.Request, asked client.Request) int {
	values, badName := parameters(r, append([]string{"run", "dry_run"}, restartParameters...)...)
	asked.Operation = client.Restart
	badOption := setRestart(&asked, values)
	dry, badDry := boolean(values, "dry_run")
	run, badRun := positive(values, "run")
	if mistake := cmp.Or(badName, badOption, badDry, badRun); !dry || mistake != nil || r.Method != http.MethodPost {
		return h.changeRun(w, r, asked, values, mistake)
	}
	request, _ := bulkRequest(r, msg.SubjectRuns, msg.OperationRestart) // its error is badOption
	request.Holder.Run = msg.Index(run)
	result, err := translate.DryRestart(r.Context(), h.door, msg.Ref{Kind: asked.Kind, Key: asked.Key}, &request)
	return writeSurveyed(w, result, err)
}

// changeStep serves POST /v1/workflows/{name}/{id}/steps/{step}/retry[?run=] and …/fail.
func (h *Handler) changeStep(w http.ResponseWriter, r *http.Request, asked client.Request, step string) int {
	values, err := parameters(r, "run")
	if asked.Step, _ = positive(url.Values{"step": {step}}, "step"); asked.Step == 0 {
		err = msg.Invalid("the step is %.100q: want a number from 1", step)
	}
	return h.changeRun(w, r, asked, values, err)
}

// changeRun serves a POST for the run in the parameter "run", or for the present run, unless
// the caller has found a mistake.
func (h *Handler) changeRun(w http.ResponseWriter, r *http.Request, asked client.Request, values url.Values, mistake *msg.Error) int {
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	run, badRun := positive(values, "run")
	if err := cmp.Or(mistake, badRun); err != nil {
		return writeError(w, err)
	}
	asked.Run = run
	return h.serveBody(w, r, http.StatusAccepted, asked)
}
