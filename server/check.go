package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// finding is a reason why a run could not continue with a program.
type finding struct {
	Workflow   string         `json:"workflow"`
	ID         string         `json:"id"`
	Step       msg.StepNumber `json:"step,omitempty"`
	Recorded   string         `json:"recorded,omitempty"`
	Asked      string         `json:"asked,omitempty"`
	Line       string         `json:"line,omitempty"`
	Field      string         `json:"field,omitempty"` // with Old and New: the first difference
	Old        string         `json:"old,omitempty"`
	New        string         `json:"new,omitempty"`
	Acceptable bool           `json:"acceptable,omitempty"`
	Problem    string         `json:"problem"`
}

// cause counts findings that the overview would group.
type cause struct {
	first finding
	count int
}

// check compares a program with the journals of running workflows.
type check struct {
	program    program.Program
	kinds      map[string]*msg.Kind
	activities map[string]bool
	report     func(finding)     // gets each finding at once; may be nil
	causes     []cause           // in the order of their first findings
	places     map[msg.Cause]int // in causes
	findings   int
	unknown    []*census.Finding // stored names that are not in the program
	awaited    map[string]bool   // activities in the findings
	runs       int
}

func newCheck(p program.Program) *check {
	c := &check{program: p, kinds: map[string]*msg.Kind{}, activities: map[string]bool{}, awaited: map[string]bool{}, places: map[msg.Cause]int{}}
	d := p.Describe()
	for n := range d.Kinds {
		c.kinds[d.Kinds[n].Name] = &d.Kinds[n]
	}
	for _, a := range d.Activities {
		c.activities[a.Name] = true
	}
	return c
}

// checkStoreBytes is the memory for the store of a directory, whose rows a check reads in order.
const checkStoreBytes = 16 << 20

// checkDirectory checks the runs in a data directory that no server uses.
func (c *check) checkDirectory(ctx context.Context, dir string) (err error) {
	identity, found, err := embedded.IdentityOf(dir)
	if err == nil && !found {
		return fmt.Errorf("%w: %s is not a data directory", ErrInvalid, dir)
	}
	if err != nil {
		return explain("", err)
	}
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: identity, LockWait: -1})
	if err != nil {
		return explain("", err)
	}
	defer func() { err = cmp.Or(err, closeHost(h)) }()
	stores := lsm.New(lsm.Config{Bytes: checkStoreBytes, Stores: 1, Keys: c.program.Describe().Keys})
	defer func() { err = cmp.Or(err, stores.Close()) }()
	config := node.Config{Host: h, Program: c.program, Logger: slog.New(slog.DiscardHandler), Rows: node.Rows{Open: stores.Open}}
	unknown, err := node.Unended(ctx, config, func(t *msg.Turn) { c.checkRun(ctx, t) })
	if err != nil {
		return explain("read the data", err)
	}
	c.addUnknown(unknown)
	return nil
}

// addUnknown adds the findings of a census, except those that runs have already.
func (c *check) addUnknown(unknown []*census.Finding) {
	c.unknown = slices.DeleteFunc(unknown, func(f *census.Finding) bool {
		return f.What == program.UnknownWorkflow || f.What == program.UnknownActivity && c.awaited[f.Name]
	})
}

// checkRun executes the journal of a run with the program.
func (c *check) checkRun(ctx context.Context, t *msg.Turn) {
	c.runs++
	kind := c.kinds[t.Message.Target.Kind]
	if kind == nil || kind.Form != msg.FormWorkflow && !kind.Initialised {
		c.addFinding(t, "the program does not serve this kind")
		return
	}
	o := c.program.Turn(program.WithLogger(ctx, slog.New(slog.DiscardHandler)), t)
	if o.Fault != "" {
		c.addFault(t, o)
		return
	}
	c.checkNames(kind, t)
}

func (c *check) addFinding(t *msg.Turn, problem string) {
	target := t.Message.Target
	c.add(finding{Workflow: target.Kind, ID: target.Key, Problem: problem})
}

// addFault adds the fault of a run. If the program's steps differ from the journal, the
// finding has the first difference.
func (c *check) addFault(t *msg.Turn, o *msg.Outcome) {
	f := finding{Workflow: t.Message.Target.Kind, ID: t.Message.Target.Key, Problem: o.Fault}
	var m workflow.Mismatch
	if len(o.Output.Body) > 0 && json.Unmarshal(o.Output.Body, &m) == nil {
		f.Step, f.Recorded, f.Asked, f.Line = m.Step, m.Recorded, m.Asked, m.Line
		f.Field, f.Old, f.New, f.Acceptable = m.Field, m.Old, m.New, o.Accept != nil
	}
	c.add(f)
}

// add reports and counts a finding.
func (c *check) add(f finding) {
	key := scan.CauseOf(msg.ConditionParked, msg.Ref{Kind: f.Workflow, Key: f.ID}, "", &msg.Error{Message: f.Problem})
	if _, known := c.places[key]; !known {
		c.places[key], c.causes = len(c.causes), append(c.causes, cause{first: f})
	}
	c.causes[c.places[key]].count++
	if c.findings++; c.report != nil {
		c.report(f)
	}
}

// checkNames finds pending activities and received signals in a journal that the program
// does not serve.
func (c *check) checkNames(kind *msg.Kind, t *msg.Turn) {
	activities, signals := namesIn(t)
	for _, name := range activities {
		if !c.activities[name] {
			c.awaited[name] = true
			c.addFinding(t, "the run waits for activity "+name+", which the program does not serve")
		}
	}
	for _, name := range signals {
		if !slices.ContainsFunc(kind.Handlers, func(h msg.Handler) bool {
			return h.Mode == msg.ModeSignal && (h.Name == name || slices.Contains(h.Aliases, name))
		}) {
			c.addFinding(t, "the run has received signal "+name+", which the program does not serve")
		}
	}
}

// namesIn returns the activities for which a run waits and the signals that it has
// received, each once.
func namesIn(t *msg.Turn) (activities, signals []string) {
	var waits []string // name of the pending activity of each step, or empty
	if t.State.Fields == nil {
		return nil, nil
	}
	t.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry, err := msg.DecodeEntry(item)
		for _, d := range entry.Deliveries {
			switch {
			case d.Kind == msg.DeliverySignal:
				signals = append(signals, d.Name)
			case d.Kind == msg.DeliveryOutcome && d.Step > 0 && int(d.Step) <= len(waits):
				waits[d.Step-1] = ""
			}
		}
		for _, s := range entry.Steps {
			name := ""
			if s.Kind == msg.StepActivity {
				name = s.Name
			}
			waits = append(waits, name)
		}
		return err == nil
	})
	waits = slices.DeleteFunc(waits, func(name string) bool { return name == "" })
	slices.Sort(waits)
	slices.Sort(signals)
	return slices.Compact(waits), slices.Compact(signals)
}
