package console

import "github.com/holdfast-io/holdfast/internal/msg/answer"

// waiting shows a page of the accepted work that has not taken effect.
func (v *visit) waiting(p *page, _ []string) error {
	list := new(answer.WaitingPage)
	p.Data, p.Live, p.Section = list, p.Address, ui("stuck")
	return v.api.get(pass(set(v1("waiting"), "limit", rowsPerPage), p.Query, "kind", "key", "for", "after"), list)
}
