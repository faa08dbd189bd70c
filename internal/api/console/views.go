package console

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/views"
)

func (v *visit) views(p *page, _ []string) error {
	list := new(views.List)
	p.Data, p.Live = list, p.Address
	return v.api.get(v1("views"), list)
}

// shownView is the data of the screen of one view.
type shownView struct {
	views.View
	Page    *views.Rows `json:"page,omitempty"`  // of the group in the address
	Problem *problem    `json:"error,omitempty"` // of that search
	Request string      `json:"-"`
	Kinds   kinds       `json:"-"`
}

// view shows a view, and a page of the group in the parameter "group". Rows must not move while the user
// reads them, so they are not live.
func (v *visit) view(p *page, path []string) (err error) {
	shown := &shownView{Request: v1("views", path[0])}
	p.Data, p.Title, p.Live = shown, path[0], ui("views", path[0])
	if err := v.api.get(shown.Request, &shown.View); err != nil {
		return err
	}
	if shown.Kinds, err = v.kinds(); err != nil || p.Query.Get("group") == "" {
		return err
	}
	shown.Request = pass(v1("views", path[0], p.Query.Get("group")), p.Query, "from", "before", "reverse", "stale", "after")
	err = v.api.get(set(shown.Request, "limit", rowsPerPage), &shown.Page)
	if hasStatus(err, http.StatusBadRequest) || hasStatus(err, http.StatusServiceUnavailable) { // the form stays
		shown.Problem, err = problemOf(err), nil
	}
	return err
}
