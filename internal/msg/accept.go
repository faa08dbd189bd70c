package msg

// HandlerCheck and HandlerAccept are queries that only execute the journal of a run, for
// OperationCheck and OperationAccept.
const (
	HandlerCheck  = ""
	HandlerAccept = `\accept`
)

// Checks reports whether the turn only finds out if a journal fits the code.
func (t *Turn) Checks() bool {
	return t.Mode == ModeQuery && (t.Message.Handler == HandlerCheck || t.Message.Handler == HandlerAccept)
}
