package shape

import (
	"sync"

	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// typeForms has the result of Members by reflect.Type, for Substitutes. The types of the program bound it.
var typeForms sync.Map

// Substitutes is members.Form.Substitutes for a value that the shape has decoded. A codec may leave out any field,
// so its values have none.
func (s *Shape) Substitutes(body []byte) []members.Extra {
	if s.Void || s.Codec != nil || s.IsMessage() {
		return nil
	}
	known, ok := typeForms.Load(s.Value)
	if !ok {
		known, _ = typeForms.LoadOrStore(s.Value, s.Members())
	}
	return known.(*members.Form).Substitutes(body)
}
