package console

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// columnsMax limits the fields of states in the list of a kind.
const columnsMax = 12

// entityList is the data of the list of entities.
type entityList struct {
	answer.KeyPage
	Kinds   kinds           `json:"kinds"`
	Kind    answer.Kind     `json:"-"`
	Columns []answer.Field  `json:"-"` // each with its first value
	Parked  map[string]bool `json:"-"` // kinds with a parked entity
}

// entities lists the entities of a kind, by default of the one with the most keys.
func (v *visit) entities(p *page, name []string) error {
	all, err := v.kinds()
	isFeed := func(k answer.Kind) bool { return all.feedOf(k.Name) != "" } // feeds have their own screen
	list := &entityList{Kinds: slices.DeleteFunc(all.where(false), isFeed), Parked: map[string]bool{}}
	p.Data = list
	switch {
	case err != nil || len(name)+len(list.Kinds) == 0:
		return err
	case len(name) == 0:
		list.Kind = slices.MaxFunc(list.Kinds, func(a, b answer.Kind) int { return cmp.Compare(a.Keys, b.Keys) })
	default:
		list.Kind = all.named(name[0])
	}
	for _, t := range troublesOf(p.Overview, answer.TroubleParked) {
		list.Parked[t.Kind] = true
	}
	address := set(v1("entities", list.Kind.Name), "details", true, "limit", rowsPerPage)
	err = v.api.get(pass(address, p.Query, "prefix", "after"), &list.KeyPage)
	if err == nil && len(list.Details) == 0 {
		v.loosenKey(p, "prefix", list.Kind.Name)
	}
	for _, entity := range list.Details {
		for _, field := range entity.Fields {
			if list.Field(list.Columns, field.Name) == nil && len(list.Columns) < columnsMax {
				list.Columns = append(list.Columns, field)
			}
		}
	}
	return err
}

// Field returns the value of a field, or nil.
func (*entityList) Field(fields []answer.Field, name string) json.RawMessage {
	if i := slices.IndexFunc(fields, func(f answer.Field) bool { return f.Name == name }); i >= 0 {
		return fields[i].Value
	}
	return nil
}
