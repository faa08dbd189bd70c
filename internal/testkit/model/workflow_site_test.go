//go:build integration

package model

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file does the actions of a case about workflows, and writes its history.

const (
	// lingering exceeds the longest delay of a message, and the time of a deaf activity.
	lingering = 6 * time.Second

	// roundsMax bounds the wait for the end of all runs. It allows ten minutes.
	roundsMax = 100
)

// errNoRun is the result of an action on a run that the case does not have.
var errNoRun = errors.New("no such run")

type workflowSite struct {
	*site
	runs    []*script.Node
	current map[*site]*workflowApp

	mended     atomic.Bool
	executions atomic.Int64
	promises   sync.Map // by the name of a run, its latest promise
	failures   sync.Map // the flaky activities that have failed

	mu      sync.Mutex
	records []history.Record
	secrets []history.Promise
}

// runWorkflows runs a case, and returns its history.
func runWorkflows(t *testing.T, root *script.Node) *history.History {
	return newWorkflowSite(t, root).run()
}

func newWorkflowSite(t *testing.T, root *script.Node) *workflowSite {
	runs := slices.DeleteFunc(root.All(), func(n *script.Node) bool { return !n.Has("run") })
	s := &workflowSite{site: newSite(t, root), runs: runs, current: map[*site]*workflowApp{}}
	s.split()
	return s
}

// isFar reports whether a run is in the second application. The target of a tail call is where its caller is.
func (s *workflowSite) isFar(run *script.Node) bool {
	if run.Op == "handover" {
		return s.isFar(s.runs[slices.IndexFunc(s.runs, func(caller *script.Node) bool { return slices.Contains(caller.Body, run) })])
	}
	return run.Has(script.Far)
}

func (s *workflowSite) homeOf(run *script.Node) *site { return s.side(s.isFar(run)) }

func (s *workflowSite) ledgerSide() *site { return s.side(s.lines[1].Has(script.Far)) }

func (s *workflowSite) run() *history.History {
	s.startLevel(0, s.sides())
	s.pass(pace)
	for _, action := range s.lines[1].Body {
		s.do(action)
	}
	h := s.finish()
	s.stopAll()
	s.pass(lingering)
	return h
}

func (s *workflowSite) startLevel(level int, sides []*site) {
	for _, side := range sides {
		s.current[side] = &workflowApp{workflowSite: s, level: level}
		side.start(s.current[side].app(side))
	}
}

// record adds a record, and returns its position.
func (s *workflowSite) record(r history.Record) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.At = s.now()
	s.records = append(s.records, r)
	return len(s.records) - 1
}

func (s *workflowSite) recorded() []history.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records
}

func (s *workflowSite) isFirstFailure(n *script.Node) bool {
	_, failed := s.failures.LoadOrStore(n, true)
	return !failed
}

// named returns the node of a run, or nil.
func (s *workflowSite) named(name string) *script.Node {
	for _, run := range s.runs {
		if run.Word("run") == name {
			return run
		}
	}
	return nil
}

func (s *workflowSite) do(n *script.Node) {
	if n.Op == "sleep" {
		s.pass(n.Time("for"))
		return
	}
	if n.Op == "crash" {
		s.awaitSilence()
	}
	position := s.record(history.Record{Kind: history.Command, Node: n})
	err := s.command(n)
	s.mu.Lock()
	s.records[position].Error = codeOf(err)
	s.records[position].Answered = len(s.records)
	s.mu.Unlock()
	s.pass(pace)
}

// awaitSilence waits until all records are old enough to be durable, because the laws count every record.
func (s *workflowSite) awaitSilence() {
	for count := -1; count != len(s.recorded()); s.pass(pace) {
		count = len(s.recorded())
	}
}

func (s *workflowSite) command(n *script.Node) (err error) {
	switch n.Op {
	case "start":
		_, err = s.flowOf(n).Submit(s.homeOf(n).client, n.Word("run"), taskOf(n), sendOptions(n, time.Now())...)
		s.must(err)
	case "write":
		_, err = write.Submit(s.ledgerSide().client, n.Word("key"), taskOf(n))
		s.must(err)
	case "mend":
		s.mended.Store(true)
	case "restart", "crash", "deploy":
		s.restart(n)
	default:
		return s.control(n)
	}
	return nil
}

func (s *workflowSite) restart(n *script.Node) {
	level := s.current[s.site].level
	if n.Op == "deploy" {
		level++
	}
	sides := s.sides()
	if n.Has("only") && s.other != nil {
		sides = []*site{s.side(n.Word("only") == script.Far)}
	}

	if n.Op == "crash" {
		for _, side := range sides {
			s.current[side].dead.Store(true)
			side.crashStore()
		}
	}
	for _, side := range sides {
		side.stop()
		s.current[side].dead.Store(true)
	}
	s.pass(n.Time("down"))
	s.startLevel(level, sides)
}

// control does an action on a run.
func (s *workflowSite) control(n *script.Node) error {
	id := n.Word("to")
	if s.named(id) == nil {
		return errNoRun
	}
	f := s.flowOf(s.named(id))
	c := s.homeOf(s.named(id)).client
	switch n.Op {
	case "signal":
		return f.signal.Submit(c, id, taskOf(n))
	case "cancel":
		return f.Cancel(c, id)
	case "terminate":
		return f.Terminate(c, id)
	case "pause":
		return f.Pause(c, id)
	case "resume":
		return f.Resume(c, id)
	case "retry":
		return f.RestartFrom(c, id, holdfast.FailedStep)
	case "query":
		_, err := f.stage.Call(c, id, holdfast.None)
		return err
	case "resolve":
		if promise, ok := s.promises.Load(id); ok {
			return promise.(holdfast.PromiseRef[task]).Resolve(c, taskOf(n))
		}
		return holdfast.ErrNotFound
	case "interrupt":
		return s.interrupt(f, id)
	}
	panic("unknown action " + n.Op)
}

// interrupt fails the first pending activity of a run, as an operator does.
func (s *workflowSite) interrupt(f flow, id string) error {
	home := s.homeOf(s.named(id))
	status, err := f.Status(home.client, id)
	if err != nil {
		return err
	}
	for _, step := range status.Pending {
		if step.Kind == "activity" {
			return home.request(fmt.Sprintf("POST /v1/workflows/%s/%s/steps/%d/fail", status.Name, id, step.Step), "", nil)
		}
	}
	return holdfast.ErrNotFound
}

// finish resumes all runs, waits for their ends, and returns the history.
func (s *workflowSite) finish() *history.History {
	h := &history.History{}
	for round, count := 0, -1; round < roundsMax; round++ {
		s.pass(lingering)
		statuses, open := s.statuses()
		h.Statuses = statuses
		if !open && count == len(s.recorded()) {
			break
		}
		count = len(s.recorded())
	}
	h.Promises = s.madePromises()
	var locks answer.LockPage
	s.must(s.request("GET /v1/locks", "", &locks))
	h.Locks = len(locks.Locks)
	h.Letters = s.letterLines()
	h.StepErrors = s.stepErrors(h.Statuses)
	h.Records = s.committed()
	return h
}

// statuses resumes the paused runs. It reports whether a run may still end.
func (s *workflowSite) statuses() (statuses map[string]history.Status, open bool) {
	statuses = map[string]history.Status{}
	parked := false
	for _, run := range s.runs {
		id := run.Word("run")
		got, err := s.flowOf(run).Status(s.homeOf(run).client, id)
		if errors.Is(err, holdfast.ErrNotFound) {
			continue
		}
		s.must(err)
		status := history.Status{Status: got.Status, Error: codeOf(got.Error), Parked: got.Parked}
		if !got.EndedAt.IsZero() {
			status.EndedAt = got.EndedAt.Sub(s.began)
		}
		statuses[id] = status
		open = open || status.EndedAt == 0
		parked = parked || got.Parked != ""
		if got.Paused && status.EndedAt == 0 {
			s.do(script.New("resume", "to="+id))
		}
	}
	return statuses, open && !parked
}

// stepErrors reads history.History.StepErrors from the runs that have children to wait for.
func (s *workflowSite) stepErrors(statuses map[string]history.Status) map[string][]string {
	codes := map[string][]string{}
	for _, run := range s.runs {
		id := run.Word("run")
		waits := slices.ContainsFunc(run.All(), func(n *script.Node) bool { return n.Has("wait") })
		if _, exists := statuses[id]; !exists || !waits {
			continue
		}

		status, err := s.flowOf(run).Status(s.homeOf(run).client, id)
		s.must(err)
		var journal struct{ Entries []answer.Entry }
		s.must(s.homeOf(run).request(fmt.Sprintf("GET /v1/workflows/%s/%s/history", status.Name, id), "", &journal))
		for _, entry := range journal.Entries {
			for _, step := range entry.Steps {
				if step.Kind == "child" && step.Outcome != nil && step.Outcome.Error != nil {
					codes[id] = append(codes[id], step.Outcome.Error.Code)
				}
			}
		}
	}
	return codes
}

// committed returns the records without the effects on ledgers that were undone.
func (s *workflowSite) committed() (records []history.Record) {
	all := s.recorded()
	kept := map[int]bool{}
	for _, key := range []string{"a", "b", "c", freeKey} {
		l, _, err := ledgers.Inspect(s.ledgerSide().client, key)
		if !errors.Is(err, holdfast.ErrNotFound) {
			s.must(err)
		}
		for _, position := range l.Effects {
			kept[position] = true
		}
	}
	for position, r := range all {
		if onLedger := !slices.Contains([]string{"activity", "post", "step"}, r.Node.Op); r.Kind == history.Effect && onLedger && !kept[position] {
			r.Kind = history.Undone
		}
		records = append(records, r)
	}
	return records
}
