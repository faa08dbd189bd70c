package lab

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/sim"
)

func jsonFlag(flags *flag.FlagSet) *bool {
	return flags.Bool("json", false, "print a line of JSON for each step")
}

// printJSON is like sim.Print. A step has the form of replay, with the time of the simulator.
func printJSON(out io.Writer) func(sim.Event) {
	return func(e sim.Event) {
		if e.Kind != sim.Stepped {
			kind := [...]string{sim.Lost: "lost", sim.Crashed: "crashed", sim.Noted: "noted"}[e.Kind]
			fmt.Fprintf(out, "%s\n", jsonOf(map[string]any{"node": e.Node, "at": e.At.String(), "event": kind, "text": e.Lines()[0]}))
			return
		}
		effects := *e.Effects
		effects.Input.At = e.At
		fmt.Fprintln(out, stepJSON(e.Node, &effects, nil))
	}
}

// summarize prints the last line of a command in JSON, and returns the violation.
func summarize(out io.Writer, violation error, fields map[string]any) error {
	if violation != nil {
		fields["violation"] = violation.Error()
	}
	return errors.Join(violation, json.NewEncoder(out).Encode(fields))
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
