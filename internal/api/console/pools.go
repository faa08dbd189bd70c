package console

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// poolList is the data of the screen of pools.
type poolList struct {
	answer.Pools
	Kinds kinds `json:"-"` // only if a pool has holders
}

func (v *visit) pools(p *page, _ []string) (err error) {
	list := new(poolList)
	p.Data, p.Live = list, p.Address
	if err := v.api.get(v1("pools"), list); err != nil {
		return err
	}
	if slices.ContainsFunc(list.Pools.Pools, func(pool answer.Pool) bool { return len(pool.Holders) > 0 }) {
		list.Kinds, err = v.kinds()
	}
	return err
}
