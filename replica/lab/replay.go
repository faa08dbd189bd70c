package lab

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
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
	asJSON := flags.Bool("json", false, "print a line of JSON for each step")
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

type jsonStep struct {
	Node     replica.ID        `json:"node"`
	Step     uint64            `json:"step"`
	At       string            `json:"at"`
	Input    string            `json:"input"`
	Path     string            `json:"path,omitempty"`
	From     replica.ID        `json:"from,omitempty"`
	Cause    []uint64          `json:"cause,omitempty"`
	Value    json.RawMessage   `json:"value,omitempty"`
	Writes   []jsonEffect      `json:"writes,omitempty"`
	Sends    []jsonEffect      `json:"sends,omitempty"`
	Delivers []json.RawMessage `json:"delivers,omitempty"`
	State    string            `json:"state,omitempty"`
}

type jsonEffect struct {
	Path  string          `json:"path"`
	To    replica.ID      `json:"to,omitempty"`
	Clear bool            `json:"clear,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
}

func stepJSON(id replica.ID, e *replica.Effects, state fmt.Stringer) string {
	in := e.Input
	s := jsonStep{Node: id, Step: e.Step, At: in.At.String(), Input: in.Kind.String(), Path: in.Path, From: in.From, Value: jsonOf(in.Value)}
	if in.Kind == replica.Receive {
		s.Cause = []uint64{uint64(in.From), in.Cause}
	}
	for _, w := range e.Writes {
		s.Writes = append(s.Writes, jsonEffect{Path: w.Path, Clear: w.Clear, Value: jsonOf(w.Value)})
	}
	for _, m := range e.Sends {
		s.Sends = append(s.Sends, jsonEffect{Path: m.Path, To: m.To, Value: jsonOf(m.Value)})
	}
	for _, out := range e.Delivers {
		s.Delivers = append(s.Delivers, jsonOf(out))
	}
	if state != nil {
		s.State = state.String()
	}
	return string(jsonOf(s))
}

// jsonOf returns a value in JSON or, if it has no such form, its text.
func jsonOf(value any) json.RawMessage {
	if value == nil {
		return nil
	}
	b, err := json.Marshal(value)
	if err != nil {
		return jsonOf(codec.Text(value))
	}
	return b
}
