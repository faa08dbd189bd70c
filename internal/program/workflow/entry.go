package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// Entry returns the rules of the current entry, and reports whether that is a stored one. It is no use of the context
// that a journal could show: it never ends the turn.
func (x *Context) Entry() (rules msg.Rules, isReplayed bool) {
	return x.run.rules, x.run.cursor.Replaying()
}
