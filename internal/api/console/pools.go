package console

import "github.com/holdfast-io/holdfast/internal/msg/answer"

func (v *visit) pools(p *page, _ []string) error {
	list := new(answer.Pools)
	p.Data, p.Live = list, p.Address
	return v.api.get(v1("pools"), list)
}
