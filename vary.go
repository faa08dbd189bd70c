package holdfast

import "github.com/holdfast-io/holdfast/internal/program/service"

// Varies names fields of an input that new code may fill differently while runs are open, such as a
// prompt. A replay does not compare them with the journal: recorded results stand, a pending activity
// keeps its stored input, and later steps send the new values. Without names it covers the whole
// input. The kind, the target and the order of steps always count.
//
// It is an option of an activity, handler, workflow, signal or event that the app binds. Fields have
// their names in JSON, and "Lines.Note" is a field of the structs in Lines. [App.Validate] refuses a
// field that the type lacks.
func Varies(fields ...string) HandleOption {
	if len(fields) == 0 {
		fields = []string{service.WholeInput}
	}
	return handleOption(func(to *service.Contract) { to.Varies = append(to.Varies, fields...) })
}
