package console

import (
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

func (v *visit) views(p *page, _ []string) error {
	list := new(views.List)
	p.Data, p.Live = list, p.Address
	return v.api.get(v1("views"), list)
}

// shownView is the data of the screen of one view.
type shownView struct {
	views.View
	Groups  *views.Groups `json:"groups,omitempty"` // if the address has none
	Page    *views.Rows   `json:"page,omitempty"`   // of the group in the address
	Total   *views.Total  `json:"total,omitempty"`  // of all its pages
	Problem *problem      `json:"error,omitempty"`  // of that search
	Request string        `json:"-"`
	Kinds   kinds         `json:"-"`
}

// view shows a view with a page of its groups, or of the group in the parameter "group". Rows must not move
// while the user reads them, so their page streams only the status, which the parameter "status" selects.
func (v *visit) view(p *page, path []string) (err error) {
	shown := &shownView{Request: v1("views", path[0])}
	p.Data, p.Title, p.Live = shown, path[0], set(ui("views", path[0]), "status", true)
	if err := v.api.get(shown.Request, &shown.View); err != nil {
		return err
	}
	shown.Kinds, err = v.kinds()
	if err != nil || p.Query.Has("status") {
		return err
	}
	if p.Query.Get("group") == "" {
		p.Live = p.Address
		shown.Problem = problemOf(v.api.get(set(shown.Request, "groups", true, "after", p.Query.Get("after"), "limit", rowsPerPage), &shown.Groups))
		return nil // the status may explain the problem
	}
	shown.Request = pass(v1("views", path[0], p.Query.Get("group")), p.Query, "from", "before", "reverse", "stale", "after")
	err = v.api.get(set(shown.Request, "limit", rowsPerPage), &shown.Page)
	if err == nil {
		shown.Problem = problemOf(v.total(shown)) // the rows stay
	}
	if !v.api.asJSON && (hasStatus(err, http.StatusBadRequest) || hasStatus(err, http.StatusServiceUnavailable)) { // the form stays
		shown.Problem, err = problemOf(err), nil
	}
	return err
}

// totalTimeout limits the count of a group, so that a huge one does not hold back its rows.
const totalTimeout = 5 * time.Second

// total counts the rows of all pages, and adds their orders if those are numbers.
func (v *visit) total(shown *shownView) error {
	address := set(shown.Request, "after", "", "count", true)
	if len(shown.Indexes) > 0 && shown.Indexes[0].Order == view.TypeNumber {
		address = set(address, "sum", true)
	}
	err := v.api.read(call{method: http.MethodGet, address: address, header: http.Header{"Request-Timeout": {totalTimeout.String()}}}, &shown.Total)
	if err != nil {
		return refuse(problemOf(err).Status, "the rows were not counted: %v; use holdfast view count", err)
	}
	return nil
}
