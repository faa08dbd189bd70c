package server

import "github.com/holdfast-io/holdfast/internal/program"

const renamedHelp = "earlier `name` of the application, whose data it may use; the data of other applications is refused"

// renamed adds Config.RenamedFrom to a program.
type renamed struct {
	program.Program
	from string
}

// Describe implements program.Program.
func (p renamed) Describe() program.Description {
	d := p.Program.Describe()
	d.RenamedFrom = p.from
	return d
}
