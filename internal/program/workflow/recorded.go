package workflow

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Recorded reports whether the journal is being executed, and a remaining step of the present
// turn has sent a message to a target.
func (x *Context) Recorded(target msg.Ref) bool {
	r := x.live()
	return r.cursor.Replaying() && slices.ContainsFunc(r.cursor.Recorded(), func(s msg.Step) bool { return strings.HasPrefix(s.Name, target.String()) })
}
