package workflow

import "strings"

// This file records the fields of the types that only the code of a run knows: those of local steps and promises.
// Such a step has no input, so the content type of its input has room for them. See docs/adr/0134.

const fieldsPrefix = "fields "

// NoteFields records the fields of the last step's result, a step without an input. While the journal is executed, it returns
// the recorded fields if they differ. It returns "" for a run that has ended, which only answers queries.
func (x *Context) NoteFields(fields string) (earlier string) {
	r := x.usable() // the step has to stay in the present turn
	if !r.cursor.Replaying() {
		r.writer.LastStep().Input.ContentType = fieldsPrefix + fields
		return ""
	}
	recorded, ok := strings.CutPrefix(r.cursor.LastFields(), fieldsPrefix)
	if !ok || recorded == fields || r.past {
		return ""
	}
	return recorded
}
