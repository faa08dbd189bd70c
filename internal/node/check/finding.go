package check

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Finding is a reason why a program does not fit the data of an instance.
type Finding struct {
	Of         string         `json:"of,omitempty"` // run, entity, schedule, topic, source or feed
	Workflow   string         `json:"workflow,omitempty"`
	Entity     string         `json:"entity,omitempty"` // its kind
	Feed       string         `json:"feed,omitempty"`
	ID         string         `json:"id,omitempty"`
	Edition    int            `json:"edition,omitempty"` // that the program lacks, or of ended runs
	Expires    time.Time      `json:"expires,omitzero"`  // the last of Count ended runs
	Step       msg.StepNumber `json:"step,omitempty"`
	Recorded   string         `json:"recorded,omitempty"`
	Asked      string         `json:"asked,omitempty"`
	Line       string         `json:"line,omitempty"`
	Field      string         `json:"field,omitempty"` // that is lost or, with Old and New, the first difference
	Old        string         `json:"old,omitempty"`
	New        string         `json:"new,omitempty"`
	Acceptable bool           `json:"acceptable,omitempty"`
	Ended      bool           `json:"ended,omitempty"`   // it is about the ended runs of the last hour
	Warning    bool           `json:"warning,omitempty"` // it does not change the exit code
	Problem    string         `json:"problem"`

	// Of a name without code; see census.Finding.
	What    program.Unknown `json:"what,omitempty"`
	Kind    string          `json:"kind,omitempty"`
	Name    string          `json:"name,omitempty"`
	Count   int             `json:"count,omitempty"`
	Example string          `json:"example,omitempty"`
	Cure    string          `json:"cure,omitempty"`
}

// cause counts findings that the overview would group.
type cause struct {
	first   Finding
	example string
	count   int
}

type causeKey struct {
	cause msg.Cause
	ended bool
	name  string // of a field or of missing code, whose digits count
}

// causesMax bounds the lines of a check without --json, and the findings of one instance that are kept from being repeated.
const causesMax = 1000

// findings reports and counts the findings of a check.
type findings struct {
	report   func(Finding) // gets each finding at once; may be nil
	forms    map[string]msg.Form
	causes   []cause                     // in the order of their first findings
	places   map[causeKey]int            // in causes
	reported map[msg.Ref]map[string]bool // problems, of the instances of a page
	openRuns map[editionKey]int          // of the editions that the program binds

	answering, silenced map[editionKey]retained // the ended runs whose queries the program can answer, and the others

	problems, warnings int
	losses             int // problems of values
}

func newFindings() findings {
	return findings{forms: map[string]msg.Form{}, places: map[causeKey]int{}, reported: map[msg.Ref]map[string]bool{}, openRuns: map[editionKey]int{},
		answering: map[editionKey]retained{}, silenced: map[editionKey]retained{}}
}

func (all *findings) forgetAllBut(kept msg.Ref) {
	maps.DeleteFunc(all.reported, func(of msg.Ref, _ map[string]bool) bool { return of != kept && of.Kind != "" })
}

func (all *findings) addFlaw(of msg.Ref, f service.Flaw) {
	if f.Unknown != "" {
		all.addUnknown(of, f.Unknown, of.Kind, f.Name)
		return
	}
	if !f.Doubt {
		all.losses++
	}
	all.add(of, Finding{Field: f.Field, Problem: f.Problem, Warning: f.Doubt})
}

func (all *findings) addUnknownKind(of msg.Ref, kind string) {
	what := program.UnknownKind
	if all.forms[kind] == msg.FormWorkflow {
		what = program.UnknownWorkflow
	}
	all.addUnknown(of, what, "", kind)
}

// addUnknown adds a name without code. A schedule that was removed from the code ends, and loses nothing.
func (all *findings) addUnknown(of msg.Ref, what program.Unknown, kind, name string) {
	f := Finding{Warning: what == program.UnknownSchedule, What: what, Kind: kind, Name: name, Count: 1, Example: of.String(), Cure: census.Cure(what, name)}
	f.Problem = fmt.Sprintf("%s %s has no code: %s", what, strings.TrimPrefix(kind+"/"+name, "/"), f.Cure)
	if what == program.UnknownField {
		f.Field = name
	}
	all.add(of, f)
}

// add reports and counts a finding, unless the instance has it already. The zero Ref stands for all data.
func (all *findings) add(of msg.Ref, f Finding) {
	if all.reported[of][f.Problem] {
		return
	}
	if all.reported[of] == nil || len(all.reported[of]) == causesMax {
		all.reported[of] = map[string]bool{}
	}
	all.reported[of][f.Problem] = true

	example := f.setInstance(of, all.forms[of.Kind])
	if f.Warning {
		all.warnings++
	} else {
		all.problems++
	}
	if all.report != nil {
		all.report(f)
	}

	// CauseOf ignores words with digits. Missing code, editions and fields may differ only in those, so the key has their names.
	key := causeKey{cause: scan.CauseOf(msg.ConditionParked, of, "", &msg.Error{Message: f.Problem})}
	if f.What != "" || f.Edition != 0 || of.Kind == "" {
		key = causeKey{name: of.Kind + f.Problem}
	} else if f.Step == 0 {
		// Only a replay mismatch has a step. Any other finding may name a field of a state, an input or a result.
		key.name = f.Field
	}
	key.ended = f.Ended
	if place, known := all.places[key]; known {
		all.causes[place].count++
	} else if len(all.causes) < causesMax {
		all.places[key] = len(all.causes)
		all.causes = append(all.causes, cause{f, example, 1})
	}
}

// setInstance names the instance in the finding, and returns its name for people.
func (f *Finding) setInstance(of msg.Ref, form msg.Form) string {
	f.ID = of.Key
	switch h := msg.HiddenKindOf(of.Kind); {
	case of.Kind == "":
		return "not checked"
	case of.Kind == program.ScheduleKind:
		f.Of = "schedule"
		f.Workflow, f.ID, _ = strings.Cut(of.Key, "/")
		return "schedule " + of.Key
	case f.What == program.UnknownFeed:
		f.Of = "feed"
		return "key " + of.Key
	case h != nil && h.Family:
		f.Of, f.Feed = h.Noun, h.Name(of.Kind)
		return fmt.Sprintf("%s %s, key %s", h.Noun, f.Feed, of.Key)
	case h != nil:
		f.Of = h.Noun
		return h.Noun + " " + of.Key
	case form == msg.FormWorkflow:
		f.Of, f.Workflow = "run", of.Kind
	default:
		f.Of, f.Entity = "entity", of.Kind
	}
	return of.String()
}
