package holdfasttest

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// faked is a program with some activities of another program.
type faked struct {
	program.Program
	fakes program.Program
	names map[string]bool
}

// withFakes returns a program that uses the activities and workflows in parts instead of its own.
func withFakes(p receivers, parts []holdfast.Part) program.Program {
	if len(parts) == 0 {
		return p
	}
	f := faked{p, holdfast.NewApp("fakes", parts...).Program(), map[string]bool{}}
	p.Fake(f.fakes.(*service.Program))
	for _, a := range f.fakes.Describe().Activities {
		f.names[a.Name] = true
	}
	return f
}

// checkFakes returns an error for parts that are not activities or workflows of the program.
func checkFakes(p program.Program, parts []holdfast.Part) error {
	app := holdfast.NewApp("fakes", parts...)
	if len(parts) == 0 {
		return nil
	}
	if err := app.Validate(); err != nil {
		return fmt.Errorf("fakes: %w", err)
	}
	d, real := app.Program().Describe(), p.Describe().Activities
	for _, fake := range d.Kinds {
		switch {
		case fake.Hidden():
		case fake.Form != msg.FormWorkflow:
			return fmt.Errorf("fakes: %s is a kind of entities: only activities and workflows can be faked", fake.Name)
		case !slices.ContainsFunc(p.Describe().Kinds, func(k msg.Kind) bool { return k.Name == fake.Name && k.Form == fake.Form }):
			return fmt.Errorf("fakes: the app binds no workflow %q", fake.Name)
		}
	}
	for _, fake := range d.Activities {
		if !slices.ContainsFunc(real, func(a program.Activity) bool { return a.Name == fake.Name }) {
			return fmt.Errorf("fakes: the app binds no activity %q", fake.Name)
		}
	}
	return nil
}

// Perform implements program.Program.
func (f faked) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	if f.names[t.Task.Activity] {
		return f.fakes.Perform(ctx, t, heartbeat)
	}
	return f.Program.Perform(ctx, t, heartbeat)
}

// Close implements io.Closer. It removes the workflows that the program keeps in memory.
func (f faked) Close() error {
	if keeps, ok := f.Program.(io.Closer); ok {
		return keeps.Close()
	}
	return nil
}
