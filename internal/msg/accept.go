package msg

// These queries only execute the journal of a run, for the operations with the same names.
const (
	HandlerCheck      = ""
	HandlerAccept     = `\accept`
	HandlerSetEdition = `\set edition`
	HandlerTryEdition = `\try edition`
)

// Checks reports whether the turn only finds out if a journal fits the code.
func (t *Turn) Checks() bool {
	return t.Mode == ModeQuery && (t.Message.Handler == HandlerCheck || t.Message.Handler == HandlerAccept || t.ChecksEdition())
}

// ChecksEdition reports whether a check is for an edition that the run does not have yet.
func (t *Turn) ChecksEdition() bool {
	return t.Message.Handler == HandlerSetEdition || t.Message.Handler == HandlerTryEdition
}
