package console

import (
	"crypto/rand"
	"maps"
	"net/http"
	"net/url"
	"strings"
)

// This file answers a refused form with the page that has the form. The form then has what was typed, and the reason.
// A template gets both from page.Form, and shows the reason with the template "refusal".

const (
	// formField names the form in which the user has typed the fields of a request. A question passes it on.
	formField = "form"
	// filterForm is the name of the form whose fields are the parameters of its page.
	filterForm = "filter"
	// questionForm is the name of the form of a question.
	questionForm = "question"
)

// typedForm is the state of a form. Only a refused one has values.
type typedForm struct {
	Name   string
	Values url.Values
	failures

	isShown bool // the page still has the form
}

// Get returns the text that was typed in a field.
func (f *typedForm) Get(field string) string { return f.Values.Get(field) }

// IsPosted reports whether the form has to name itself in its requests.
func (f *typedForm) IsPosted() bool { return f.Name != filterForm && f.Name != questionForm }

// Form returns the state of the form whose name has these words.
func (p *page) Form(words ...string) *typedForm {
	name := strings.Join(words, " ")
	if p.refused == nil || p.refused.Name != name {
		return &typedForm{Name: name}
	}
	p.refused.isShown = true
	return p.refused
}

// IsFilterRefused reports whether the page has the data of no filter, and must not show it as that of its own.
func (p *page) IsFilterRefused() bool { return p.refused != nil && p.refused.Name == filterForm }

// failuresOf returns an error as the only failure.
func failuresOf(err error) (f failures) {
	f.addReason("", problemOf(err))
	return f
}

// showRefused answers with a page that has a refused form. It reports false, and answers nothing, if the page lacks the form.
func (v *visit) showRefused(status int, p *page, form *typedForm) bool {
	p.refused = form
	html, err := v.execute("layout", p)
	if err != nil || !form.isShown {
		return false
	}
	v.write(status, htmlType, []byte(html))
	return true
}

// refuseForm returns to the form in which the input of an action was typed, if there is one.
func (v *visit) refuseForm(status int, reasons failures) bool {
	if !v.r.Form.Has(formField) {
		return false
	}
	p, err := v.load(within(v.r.Form.Get("back")))
	return err == nil && p.forward == "" && v.showRefused(status, p, &typedForm{Name: v.r.Form.Get(formField), Values: v.r.Form, failures: reasons})
}

// refuseFilter shows the filters of a screen without its rows, if the screen has filters and loads without them.
func (v *visit) refuseFilter(cause error) bool {
	if v.r.URL.RawQuery == "" || !hasStatus(cause, http.StatusBadRequest) && !hasStatus(cause, http.StatusNotFound) {
		return false
	}
	p, err := v.load(v.r.URL.EscapedPath())
	if err != nil || p.forward != "" {
		return false
	}
	p.Address, p.Query, p.Live = set(v.r.URL.RequestURI(), "done", ""), v.r.URL.Query(), ""
	return v.showRefused(problemOf(cause).Status, p, &typedForm{Name: filterForm, failures: failuresOf(cause)})
}

// refuseQuestion asks again, with the answers that were given. If the action may have taken effect, its confirmation is a repeat.
func (v *visit) refuseQuestion(status int, reasons failures) bool {
	refused := &typedForm{Name: questionForm, Values: maps.Clone(v.r.Form), failures: reasons}
	if v.r.Form.Has(oldInputField) {
		v.r.Form.Del("json")
	}
	once := rand.Text()
	if reasons.isUndecided {
		once = v.r.Form.Get("once")
	}
	p, err := v.question(once)
	if err != nil {
		v.r.Form = refused.Values
		return false
	}
	return v.showRefused(status, p, refused)
}

// refuseRequest returns to the form that an error is about, if there is one.
func (v *visit) refuseRequest(cause error) bool {
	status := problemOf(cause).Status
	switch {
	case isRefusal(cause):
		return false
	case v.r.Method != http.MethodPost:
		return v.refuseFilter(cause)
	case v.r.Form.Has(oldInputField) && status == http.StatusBadRequest:
		return v.refuseQuestion(status, failuresOf(cause))
	}
	return v.refuseForm(status, failuresOf(cause))
}
