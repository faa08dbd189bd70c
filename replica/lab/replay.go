package lab

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/recording"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// Until names a predicate on the root component, for replay --until.
func Until[In, Out, C any](x *Lab[In, Out], name string, holds func(C) bool) {
	x.predicates[name] = func(root any) bool { return holds(root.(C)) }
}

func (x *Lab[In, Out]) replay(args []string, out io.Writer) error {
	flags := newFlags("replay FILE", out)
	at := flags.Int("at", -1, "print only this `step`")
	until := flags.String("until", "", fmt.Sprint("print only the first step with this `text`, or after which one of these holds: ", slices.Sorted(maps.Keys(x.predicates))))
	back := flags.Int("back", 0, "also print this `number` of earlier steps")
	asJSON := jsonFlag(flags)
	spelling.Flags(flags)
	if err := flags.Parse(args); err != nil {
		return err
	}
	rows, err := readRows(flags.Args())
	if err != nil {
		return err
	}
	if err := parse(flags, flags.Args()[1:]); err != nil {
		return err
	}
	if *until != "" {
		if *at, err = x.find(rows, *until); err != nil {
			return err
		}
	}
	if *at >= len(rows) {
		return fmt.Errorf("no step %d: the recording ends with step %d", *at, len(rows)-1)
	}
	format, buffer := stepText, bufio.NewWriter(out)
	if *asJSON {
		format = stepJSON
	}
	err = recording.Replay(x.System, rows, func(n *replica.Node, e *replica.Effects) bool {
		if int(e.Step) >= *at-*back {
			state, _ := n.Root().(fmt.Stringer)
			fmt.Fprintln(buffer, format(rows[0].Start.Self, e, state))
		}
		return int(e.Step) != *at
	})
	return errors.Join(err, buffer.Flush())
}

// readRows reads the file of the first argument.
func readRows(args []string) ([]recording.Row, error) {
	if len(args) == 0 {
		return nil, errors.New("replay needs a file: write one with live --record")
	}
	file, err := os.ReadFile(args[0])
	if err != nil {
		return nil, err
	}
	rows, err := recording.Parse(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", args[0], err)
	}
	return rows, nil
}

// find returns the first step after which a named predicate holds, or else that has a text.
func (x *Lab[In, Out]) find(rows []recording.Row, until string) (step int, err error) {
	holds, found := x.predicates[until], false
	err = recording.Replay(x.System, rows, func(n *replica.Node, e *replica.Effects) bool {
		if step = int(e.Step); holds != nil {
			found = n.Root() != nil && holds(n.Root())
		} else {
			state, _ := n.Root().(fmt.Stringer)
			found = strings.Contains(stepText(rows[0].Start.Self, e, state), until)
		}
		return !found
	})
	if !found {
		return 0, errors.Join(fmt.Errorf("no step up to %d matches %q", step, until), err)
	}
	return step, nil
}

// stepText returns the lines of a step. State is the root component, if it has a String method.
func stepText(id replica.ID, e *replica.Effects, state fmt.Stringer) string {
	text := fmt.Sprint("step ", e.Step)
	if e.Input.Kind == replica.Receive {
		text += fmt.Sprintf(", after step %d of %v", e.Input.Cause, e.Input.From)
	}
	text += "\n" + sim.Event{At: e.Input.At, Node: id, Input: e.Input, Effects: e}.String()
	if state != nil {
		text += fmt.Sprint("\nstate: ", state)
	}
	return text
}
