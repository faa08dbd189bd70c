package holdfast

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Erase removes the entity with its reminders, waiting messages, activities, recorded answers, dead
// letters and rows of views. Waiting callers and repeats of earlier requests get [ErrErased]; a new
// request creates a new entity. It needs the role operate. After an error, call it again.
func (e objects[K]) Erase(c *ClientContext, key K) error {
	return askEntity(c, e.declaration, client.Erase, key, nil)
}

// EraseOption is an option of [Workflow.Erase] and [Attribute.Erase].
type EraseOption struct {
	children bool
	left     *[]Leftover
}

// Leftover names data that an erasure has not removed, although it may belong to the customer.
type Leftover struct {
	Type     string // "not_begun", "never_began", "other_attribute", "not_derived", "earlier_run", "later_run", "spared", "schedule", "source", "waiting", "dead_letter", "sink" or "remote"
	Kind     string // a workflow, a kind of entities, "source" or "sink"
	Key      string // the id of a run or a schedule, the key of an entity, the name of a source or sink, or "*" if it is unknown
	HasValue bool   // the id, the input or another attribute of a run has the value that [Attribute.Erase] has searched
	Remedy   string // for people
}

// String returns the leftover with its remedy.
func (l Leftover) String() string { return l.Kind + "/" + l.Key + ": " + l.Remedy }

// ReportLeftovers appends to a list what the erasure has left: at most 1,000 runs that [Attribute.Erase] could not judge,
// those with the value first, 1,000 entries about other applications, 1,000 other entries, and 100 spared children.
// If [Attribute.Erase] fails for some runs, it still appends the entries about other applications. Keep those, because
// a repeat does not find them again. See docs/guide/reference/erasure.md.
func ReportLeftovers(to *[]Leftover) EraseOption { return EraseOption{left: to} }

// reportLeftovers reads the reply to an erasure for the options that ask for it.
func reportLeftovers(reply client.Reply, opts []EraseOption) error {
	for _, o := range opts {
		if o.left == nil {
			continue
		}
		var r answer.Erasure // a bulk action has the same two members
		if err := json.Unmarshal(reply.Body, &r); err != nil {
			return fmt.Errorf("decode the reply to an erasure: %w", err)
		}
		for _, l := range r.Left {
			*o.left = append(*o.left, Leftover(l))
		}
		for _, id := range r.Spared {
			kind, key, _ := strings.Cut(id, "/")
			*o.left = append(*o.left, Leftover{Type: "spared", Kind: kind, Key: key, Remedy: "the child may belong to someone else; if not, erase it by its id"})
		}
	}
	return nil
}

// reportRemoteLeftovers is reportLeftovers for an erasure that has failed, and may have no reply. It reports only the
// entries about other applications.
func reportRemoteLeftovers(reply client.Reply, opts []EraseOption) {
	var r answer.Erasure
	if json.Unmarshal(reply.Body, &r) != nil {
		return
	}
	for _, l := range r.Left {
		isRemote := l.Type == answer.LeftRemote || l.Type == answer.LeftSpared || strings.HasPrefix(l.Kind, msg.RemotePrefix)
		for _, o := range opts {
			if isRemote && o.left != nil {
				*o.left = append(*o.left, Leftover(l))
			}
		}
	}
}

// WithChildren also erases the workflows that the runs have started, at any depth. It spares a run
// that they have only joined.
func WithChildren() EraseOption { return EraseOption{children: true} }

// Erase terminates the run of an id, and removes all its runs with their inputs, results, signals,
// activities, recorded answers, dead letters and rows of views. Waiting callers get [ErrErased], as
// do starts and signals for the retention of the workflow. It needs the role operate. After an error,
// call it again.
func (w Workflow[In, Out]) Erase(c *ClientContext, id string, opts ...EraseOption) error {
	return eraseRun(c, w.declaration, id, opts)
}

func eraseRun(c *ClientContext, h *service.Handler, id string, opts []EraseOption) error {
	reply, err := c.invoke(client.Request{Operation: client.Erase, Kind: h.Kind.Name, Key: id, Children: slices.Contains(opts, WithChildren())})
	if err != nil {
		return err
	}
	return reportLeftovers(reply, opts)
}

// Erased is the result of [Attribute.Erase].
type Erased struct {
	Runs     int // the erased ids, without children and without those of an interrupted attempt
	NotBegun int // the runs that could not be judged and stay, if they are open or have the value; [ReportLeftovers] names them
}

// Erase is [Workflow.Erase] for each id whose present run has a value of the attribute. It reads all runs of the
// workflow. It cannot judge a run that has not begun, unless the attribute is from [NewDerivedAttribute]: check
// [Erased.NotBegun], or use [ReportLeftovers]. An empty text or nil is [ErrInvalidArgument]. After an error, call it again.
func (a Attribute[T]) Erase(c *ClientContext, v T, opts ...EraseOption) (Erased, error) {
	return eraseByAttribute(c, a.declaration, &v, opts)
}

func eraseByAttribute(c *ClientContext, d *service.Attribute, v any, opts []EraseOption) (Erased, error) {
	value, err := d.Value.Encode(v)
	if err != nil {
		return Erased{}, ErrInvalidArgument.Withf("encode attribute %s: %v", d.Name, err)
	}
	reply, err := c.invoke(client.Request{Operation: client.EraseRuns, Kind: d.Kind.Name, Handler: d.Name, Body: value.Body, Children: slices.Contains(opts, WithChildren())})
	if err != nil {
		reportRemoteLeftovers(reply, opts)
		return Erased{}, err
	}
	var bulk answer.Bulk
	if err := json.Unmarshal(reply.Body, &bulk); err != nil {
		return Erased{}, fmt.Errorf("decode the reply to an erasure by attribute %s: %w", d.Name, err)
	}
	if len(bulk.Failures) > 0 {
		reportRemoteLeftovers(reply, opts)
		f := bulk.Failures[0]
		return Erased{}, systemError(f.Error.Code).Withf("erase %s/%s: %s", f.Kind, f.Key, f.Error.Message)
	}
	return Erased{Runs: bulk.Done, NotBegun: bulk.NotBegun}, reportLeftovers(reply, opts)
}
