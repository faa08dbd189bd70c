package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// callTimeout limits one request of an action, and actionTimeout all of them, or one on all
	// that match a filter.
	callTimeout   = 30 * time.Second
	actionTimeout = 10 * time.Minute
	// resultBytesMax limits a handler's result in an outcome.
	resultBytesMax = 64 << 10
)

var errReadOnly = refuse(http.StatusForbidden, "this console is read-only: start the server with --console=full for actions")

// plan is an action with its subjects. The question and the confirmation make the same plan from
// the same form.
type plan struct {
	Command  string // such as "Cancel 3 workflows", for the question and its button
	Effect   string
	Warning  string
	Harmful  bool
	Subjects []string        // one for each call, if there are several
	Input    json.RawMessage // of the call
	Type     string          // a text that the user has to type
	NewInput bool            // the question offers a field for another input
	Options  []option        // of the question, and of each call
	Children *answer.Bulk    // of restarts: has the steps that they repeat, and the decisions about their completed children
	Refusals *refusals       // of restarts without options
	Shown    *shown
	Confirms string     // the parameter "do" of the confirmation
	Form     url.Values // the hidden fields of the question

	done    string                                   // format of the outcome, such as "Paused %s"
	report  func(subject string, body []byte) string // may be nil; a text other than "" replaces done, for the only call
	check   func(*visit) error                       // may be nil; compares what the server cannot, just before a call
	note    string                                   // follows a successful outcome
	subject string
	calls   []call
	bulk    *collection // the only call acts on all its rows that match a filter
	repeats bool        // the calls are restarts, whose dry runs the question shows
	result  bool        // the only call returns a value for the user
	then    string      // the next page; by default the previous one
}

// option is a checkbox or a choice of a question, and a parameter of the HTTP interface.
type option struct {
	Name, Label string
	Required    bool     // the server would refuse the action without it
	Choices     []string // its values; nil for a checkbox

	isLocal bool // it is no parameter
}

func (v *visit) plan() (*plan, error) {
	if v.config.ReadOnly {
		return nil, errReadOnly
	}
	var overview answer.Overview
	if err := v.api.get(v1("overview"), &overview); isRefusal(err) {
		return nil, err
	}
	name := v.r.Form.Get("do")
	if overview.Held != nil && !strings.HasPrefix(name, "activate") {
		return nil, refuse(http.StatusConflict, "nothing was done: the data is restored, and only serves reads until you activate it on the first screen")
	}
	if action, ok := actions[name]; ok {
		return action(v, v.r.Form)
	}
	return nil, refuse(http.StatusBadRequest, "the console has no action %q", name)
}

// ask shows the question of an action.
func (v *visit) ask() error {
	v.r.Form.Set("do", v.r.URL.Query().Get("do")) // the form of another question has its own
	p, err := v.question(rand.Text())
	if err != nil {
		return err
	}
	return v.render(http.StatusOK, p)
}

// question returns the page that asks for the action in the form. The idempotency keys of its requests follow from once.
func (v *visit) question(once string) (*page, error) {
	v.r.Form.Set("once", once)
	v.r.Form.Del("typed")
	action, err := v.plan()
	if err != nil {
		return nil, err
	}
	if action.repeats {
		v.warnOfRepeats(action)
	}
	if action.NewInput {
		v.offerOldInput(action)
	}
	for _, o := range action.Options {
		v.r.Form.Del(o.Name) // only its checkbox sets it
	}
	p := v.newPage("confirm", action.Command+"?")
	p.Data, p.Address, action.Form = action, within(v.r.Form.Get("back")), v.r.Form
	return p, nil
}

// do performs an action, and reports its outcome. If nothing was done, it returns to the form in which the user can mend that.
func (v *visit) do() error {
	form, once := v.r.Form, v.r.Form.Get("once")
	dropOldInput(form)
	action, err := v.plan()
	if err != nil {
		return err
	}
	if once == "" {
		return v.ask()
	}
	if form.Get("typed") != action.Type {
		err := refuse(http.StatusBadRequest, "nothing was done: you typed %q, want %q", form.Get("typed"), action.Type)
		reasons := failuresOf(err)
		reasons.isUndecided = true
		if v.refuseQuestion(http.StatusBadRequest, reasons) {
			return nil
		}
		return err
	}

	o := v.confirmations.once(v.api.authorization, once, action, func() *outcome { return v.perform(action, once, form.Get("reason")) })
	if o.Failed == 0 {
		return v.report(o, once, within(cmp.Or(action.then, form.Get("back"))))
	}

	// The form of an input would lead to a new question, and so to a second effect.
	// No answer mends the question about a replaced run.
	asksAgain := (action.NewInput || len(action.Options) > 0 || o.isUndecided) && !o.hasReplacedRun()
	if o.Done == 0 && (asksAgain && v.refuseQuestion(http.StatusConflict, o.failures) || !o.isUndecided && v.refuseForm(http.StatusConflict, o.failures)) {
		return nil
	}
	v.outcome = o
	p := v.newPage("error", "The action has failed")
	p.Address = within(form.Get("back"))
	return v.render(http.StatusConflict, p)
}

// outcome is the result of an action.
type outcome struct {
	Text    string
	Note    string
	IsOther bool            // the action has not had the effect in its name
	Result  json.RawMessage `json:",omitempty"` // or it would return from the cookie as null
	Done    int
	Remote  []answer.Left // all that an erasure has left in other applications, which no repeat lists again
	failures

	Changed     int      // rows that an action on all that match has left alone
	ChangedRows []string // the names of some of them
}

// UnnamedRows returns the number of changed rows that ChangedRows lacks.
func (o *outcome) UnnamedRows() int { return o.Changed - len(o.ChangedRows) }

// perform sends the requests of a plan. It continues if the browser disconnects, as it does for a
// second click.
func (v *visit) perform(action *plan, once, reason string) *outcome {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.r.Context()), actionTimeout)
	defer cancel()
	o := &outcome{Text: fmt.Sprintf(action.done, action.subject), Note: action.note}
	for i, c := range action.calls {
		c.header = http.Header{"Idempotency-Key": {fmt.Sprintf("console-%s-%d", once, i)}, "Holdfast-Reason": {url.PathEscape(reason)}}
		for _, option := range action.Options {
			if !option.isLocal {
				c.address = pass(c.address, v.r.Form, option.Name)
			}
		}
		if action.bulk == nil {
			c.header.Set("Request-Timeout", callTimeout.String())
		}
		if err := v.sendCall(ctx, action, c, o); err != nil {
			o.addCall(action, i, v.explainConflict(action, i, err))
		}
	}
	if o.Failed > 0 {
		o.Text = action.Command
	}
	o.Remote = v.withoutOwnKinds(o.Remote)
	return o
}

// sendCall sends one request of a plan, and adds its answer to an outcome.
func (v *visit) sendCall(ctx context.Context, action *plan, c call, o *outcome) error {
	if action.check != nil {
		if err := action.check(v.detached(ctx)); err != nil {
			return err
		}
	}
	body, err := v.api.send(ctx, c)
	if err != nil {
		return err
	}
	return o.add(action, body)
}

// detached returns a visit whose reads end with a context, and not when the browser disconnects.
func (v *visit) detached(ctx context.Context) *visit {
	other := *v
	other.api = newAPI(v.config.API, v.r.WithContext(ctx))
	return &other
}

// add records the answer to a request that has succeeded.
func (o *outcome) add(action *plan, body []byte) error {
	if action.bulk == nil {
		if action.report != nil && len(action.calls) == 1 {
			other := action.report(action.subject, body)
			o.Text, o.IsOther = cmp.Or(other, o.Text), other != ""
		}
		if o.Done++; action.result {
			o.Result = json.RawMessage(show.Cut(resultBytesMax, string(body)))
		} else {
			o.addLeft(body)
		}
		return nil
	}
	var bulk answer.Bulk
	err := json.Unmarshal(body, &bulk)
	o.Text = fmt.Sprintf(action.done, action.bulk.count(bulk.Done))
	o.Done = bulk.Done
	o.addBulk(&bulk)

	if bulk.Skipped > 0 {
		o.Text = describeSkipped(o.Text, &bulk)
	}
	o.Changed = bulk.Changed
	for _, row := range bulk.ChangedRows {
		o.ChangedRows = append(o.ChangedRows, exactly(row.Kind, row.Key))
	}
	if len(bulk.Left) > 0 {
		o.addLeft(body)
	} else if bulk.NotBegun > 0 {
		o.Text += fmt.Sprintf(" (%d not judged: a run has no attributes before it begins)", bulk.NotBegun)
	}
	return err
}

// describeSkipped completes the outcome of a retry that has found runs without an activity in a pause.
func describeSkipped(done string, bulk *answer.Bulk) string {
	const running = "are running already, or have just ended"
	if bulk.Done == 0 {
		return fmt.Sprintf("The attempts of %s %s", runs.count(bulk.Skipped), running)
	}
	return fmt.Sprintf("%s. Those of %s more %s", done, show.Number(bulk.Skipped), running)
}
