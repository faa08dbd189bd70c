package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/input"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// kinds are kinds of entities, and workflows.
type kinds []answer.Kind

func (v *visit) kinds() (kinds, error) {
	var all answer.Kinds
	err := v.api.get(v1("kinds"), &all)
	return all.Kinds, err
}

// named returns a kind, which has only its name if it is unknown.
func (k kinds) named(name string) answer.Kind {
	if i := slices.IndexFunc(k, func(kind answer.Kind) bool { return kind.Name == name }); i >= 0 {
		return k[i]
	}
	return answer.Kind{Name: name}
}

// IsWorkflow reports whether a name is that of a workflow.
func (k kinds) IsWorkflow(name string) bool {
	kind := k.named(name)
	return cmp.Or(kind.StoredForm, kind.Form) == "workflow"
}

// IsForeign reports whether the runs of a workflow are invocations of services. All other workflows list their function,
// or name the application that runs them.
func (k kinds) IsForeign(name string) bool {
	kind := k.named(name)
	return kind.Form == "workflow" && len(kind.Handlers) == 0 && kind.Application == ""
}

// ApplicationOf returns the other application for whose runs those of a workflow stand, or "".
func (k kinds) ApplicationOf(name string) string { return k.named(name).Application }

// isClosed reports whether no form can start a workflow.
func (k kinds) isClosed(name string) bool { return k.IsForeign(name) || k.ApplicationOf(name) != "" }

// where returns the workflows, or the others.
func (k kinds) where(workflow bool) kinds {
	return slices.DeleteFunc(slices.Clone(k), func(kind answer.Kind) bool { return k.IsWorkflow(kind.Name) != workflow })
}

// handlerOf returns a handler of one of the modes. An empty name selects the first.
func handlerOf(kind answer.Kind, name string, modes ...string) (answer.Handler, error) {
	for _, h := range kind.Handlers {
		if slices.Contains(modes, h.Mode) && (name == "" || name == h.Name) {
			return h, nil
		}
	}
	return answer.Handler{}, refuse(http.StatusNotFound, "%s has no %s %q", kind.Name, strings.Join(modes, " or "), name)
}

// inputOf returns the input that a form has for a handler.
func (v *visit) inputOf(form url.Values, kind, mode string) (json.RawMessage, error) {
	all, err := v.kinds()
	if err != nil {
		return nil, err
	}
	h, err := handlerOf(all.named(kind), form.Get("handler"), mode)
	if err != nil {
		return nil, err
	}
	return readInput(h.Input, form)
}

func readInput(schema json.RawMessage, form url.Values) (json.RawMessage, error) {
	value, err := input.New(schema, form).JSON()
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "%v", err)
	}
	return value, nil
}

// handlerForm is the form that calls a handler. The form of a read or query submits to its own page,
// which then has the result.
type handlerForm struct {
	answer.Handler
	Form    input.Form      `json:"-"`
	Called  bool            `json:"-"`
	Result  json.RawMessage `json:"result,omitempty"`
	Problem *problem        `json:"error,omitempty"`
	ReadAt  time.Time       `json:"-"` // a result is not live
}

// handlerForms returns the forms for the handlers of a kind that have one of the modes. It calls
// the read-only one that the page's address names.
func (v *visit) handlerForms(p *page, kind answer.Kind, addressOf func(handler string) string, modes ...string) (forms []handlerForm) {
	for _, h := range kind.Handlers {
		if !slices.Contains(modes, h.Mode) || v.config.ReadOnly && !h.ReadOnly {
			continue
		}
		f := handlerForm{Handler: h, Form: input.New(h.Input, nil), Called: h.ReadOnly && p.Query.Get("handler") == h.Name}
		if f.Called {
			f.Form = input.New(h.Input, p.Query)
			body, err := f.Form.JSON()
			if err == nil {
				err = v.api.read(post(addressOf(h.Name), body), &f.Result)
			}
			f.Problem, f.ReadAt = problemOf(err), v.config.Now()
		}
		forms = append(forms, f)
	}
	return forms
}
