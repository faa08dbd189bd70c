package connect

import (
	"encoding/json"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the directory: one entity with the names of all sources and sinks, each with its From. So a
// list, and a webhook that looks for its sources, ask one partition.

var directoryRef = msg.Ref{Kind: `\connections`, Key: "all"}

// The handlers of the directory, and its maps.
const (
	handlerNote = "note" // entry
	handlerList = "list" // entry: the JSON of a map from name to From, with those of its Map and, if set, its From

	mapSources  = "sources"
	mapSinks    = "sinks"
	mapRestores = "restores" // the times of the restores after which a server with sinks has started
)

// connectionsMax bounds the sources, and the sinks, that operators set. Each has a client of its broker.
const connectionsMax = 1000

// entry is the input of the directory, in JSON.
type entry struct {
	Map  string `json:"map"`
	Name string `json:"name,omitempty"`
	From string `json:"from,omitempty"` // empty: the name is removed
}

func directoryKind() msg.Kind {
	return msg.Kind{Name: directoryRef.Kind, Prompt: true, Handlers: []msg.Handler{
		{Name: handlerDeleteSink, Mode: msg.ModeUpdate, Steers: true},
		{Name: handlerList, Mode: msg.ModeRead}, {Name: handlerNote, Mode: msg.ModeUpdate, Steers: true},
		{Name: handlerRestored, Mode: msg.ModeUpdate, Steers: true}, {Name: handlerSetSink, Mode: msg.ModeUpdate, Steers: true},
	}}
}

// noting returns the tail call that changes the directory, so that the reply to a request follows both changes.
func noting(e entry) *msg.Outgoing {
	return &msg.Outgoing{Target: directoryRef, Handler: handlerNote, Payload: jsonPayload(e)}
}

func runDirectory(m *msg.Message, fields msg.Fields, o *msg.Outcome) error {
	if m.Handler == handlerSetSink || m.Handler == handlerDeleteSink || m.Handler == handlerRestored {
		return runSinks(m, fields, o)
	}

	var e entry
	if err := json.Unmarshal(m.Payload.Body, &e); err != nil {
		return err
	}

	before, found := fields.Entry(e.Map, e.Name)
	o.Exempt = true
	switch {
	case m.Handler == handlerList:
		o.Output = jsonPayload(namesIn(fields, e.Map, e.From))
	case m.Handler != handlerNote:
		return fmt.Errorf("no handler %q in this version", m.Handler)
	case e.Map == mapUnread && e.From < string(before): // another source has come further
	case e.From == "" && found:
		o.Changes = []msg.Change{{Kind: msg.ChangeRemove, Field: e.Map, Key: e.Name}}
	case e.From != string(before):
		o.Root = &msg.Payload{Body: []byte("{}")}
		o.Changes = []msg.Change{{Kind: msg.ChangePut, Field: e.Map, Key: e.Name, Value: []byte(e.From)}}
	}
	return nil
}

// namesIn returns the entries of a map; with a from, only those that have it.
func namesIn(fields msg.Fields, of, from string) map[string]string {
	all := map[string]string{}
	fields.Entries(of, func(name string, has []byte) bool {
		if from == "" || from == string(has) {
			all[name] = string(has)
		}
		return true
	})
	return all
}
