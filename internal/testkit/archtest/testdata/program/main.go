// Command program is a user's program with one handler of each form. Never change it: the lists
// in ../api have its flags and routes.
package main

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func main() {
	entity, machine := holdfast.NewEntity[struct{ N int }]("ENTITY"), holdfast.NewMachine[struct{ N int }]("MACHINE")
	workflow := holdfast.NewWorkflow[int, int]("WORKFLOW")
	holdfast.NewSignal[int](workflow, "SIGNAL")
	holdfast.NewQuery[int, int](workflow, "QUERY")
	event := holdfast.NewEvent("EVENT", func(int) []holdfast.Ref { return nil })
	server.Main(holdfast.NewApp("program",
		holdfast.NewUpdate[int, int](entity, "UPDATE").Handle(func(*holdfast.UpdateContext[struct{ N int }], int) (int, error) { return 0, nil }),
		holdfast.NewRead[int, int](entity, "READ").Handle(func(*holdfast.ReadContext[struct{ N int }], int) (int, error) { return 0, nil }),
		holdfast.On(entity, event, func(*holdfast.EventContext[struct{ N int }], int) error { return nil }),
		machine.Handle(machine.State("STATE").When(holdfast.NewMessage[int](machine, "MESSAGE").Ignore())),
		workflow.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil })))
}
