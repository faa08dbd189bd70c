package pending

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Page selects steps of a run.
type Page struct {
	After msg.StepNumber // steps with a higher number
	Limit int            // maximum number of steps

	Notable bool // also look for the notable steps of all pages
}

// List is a page of steps that have no outcome yet.
type List struct {
	Steps []client.PendingStep
	Tasks map[msg.StepNumber]msg.Pending // of the activities and timers in Steps, and of steps whose replies wait
	Total int                            // on all pages
	Next  msg.StepNumber                 // Page.After of the next page; 0 on the last page

	Notable *Notable // may be nil; Tasks has its steps, too
}

// Server answers requests about the steps.
type Server interface {
	Describe() program.Description
	Do(ctx context.Context, r *msg.Request) msg.Reply
}

// Of returns a page of the steps of a run that have no outcome yet. The first page also
// has the signals and requests that the run waits for, in addition to Page.Limit steps.
func Of(ctx context.Context, server Server, target msg.Ref, w *msg.Workflow, journal []msg.Entry, page Page) List {
	return OfEntries(ctx, server, target, w, func(yield func(*msg.Entry) bool) {
		for n := range journal {
			if !yield(&journal[n]) {
				return
			}
		}
	}, page)
}

// OfEntries is Of for a journal that need not be in memory at once. It reads the entries twice, and each may reuse the memory of the last.
func OfEntries(ctx context.Context, server Server, target msg.Ref, w *msg.Workflow, journal iter.Seq[*msg.Entry], page Page) List {
	if w.Status != msg.WorkflowRunning {
		return List{}
	}
	remotes := RemotesOf(server.Describe().Kinds)
	chosen := selection{page: page}
	total, last := eachOpenStep(journal, signalsOf(server.Describe().Kinds), func(s step) {
		if !remotes.isSignal(target, s.Step) {
			chosen.add(s)
		}
	})
	list := List{Total: chosen.total, Next: chosen.next}
	silent := silentQueues{}
	q := &query{run: msg.Holder{Workflow: target, Run: w.Run}, header: w, locks: w.Locks, remotes: remotes,
		retired: sync.OnceValue(func() []string { return retiredKinds(ctx, server) }),
		do:      func(r *msg.Request) msg.Reply { return server.Do(ctx, r) },
		place: func(holder msg.Ref, t *msg.Ticket) *client.Queued {
			return (*client.Queued)(silent.place(ctx, server, holder, t))
		}}
	list.Tasks = q.tasks(chosen.shown)
	list.Steps = q.describe(chosen.shown, list.Tasks)
	list.Total -= len(chosen.shown) - len(list.Steps)
	if page.Notable && total > narrowStepsMax {
		list.Notable = q.notable(chosen.kept, list.Tasks)
	}
	if last == nil {
		return list
	}
	for n := range list.Steps {
		list.Steps[n].Unawaited = slices.Contains(last.Unawaited, msg.StepNumber(list.Steps[n].Step))
	}
	list.Total += len(last.AwaitsSignals)
	requests := RequestsOf(server.Describe().Kinds, target.Kind)
	for _, signal := range last.AwaitsSignals {
		if page.After == 0 {
			list.Steps = append(list.Steps, client.PendingStep{Kind: "signal", Request: slices.Contains(requests, signal), Name: signal, Since: last.Time.Std()})
		}
	}
	return list
}

// step is a step of a run without an outcome.
type step struct {
	*msg.Step
	number msg.StepNumber
	since  msg.Time
}

// signal names a signal of a workflow.
type signal struct{ workflow, name string }

// signalsOf returns the signals that are bound.
func signalsOf(kinds []msg.Kind) map[signal]bool {
	signals := map[signal]bool{}
	for k := range kinds {
		for _, h := range kinds[k].Handlers {
			if h.Mode == msg.ModeSignal {
				signals[signal{kinds[k].Name, h.Name}] = true
			}
		}
	}
	return signals
}

// selection keeps the open steps that an answer may show. Copies of all would take as much memory as the run itself.
type selection struct {
	page Page

	total int
	shown []step         // those of the page
	next  msg.StepNumber // see List
	kept  []step         // shown, and those that may be notable

	activities int  // that are kept beyond the page
	hasMessage bool // a call or a child is kept beyond the page
}

// add takes the next open step, and copies it if it keeps it.
func (c *selection) add(s step) {
	c.total++
	isShown := s.number > c.page.After && len(c.shown) < c.page.Limit
	if !isShown && s.number > c.page.After && len(c.shown) > 0 {
		c.next = c.shown[len(c.shown)-1].number
	}

	switch {
	case isShown:
	case !c.page.Notable:
		return
	case s.Kind == msg.StepActivity && c.activities < searchedMax:
		c.activities++
	case (s.Kind == msg.StepChild || s.Kind == msg.StepCall) && !c.hasMessage:
		c.hasMessage = true
	default:
		return
	}

	s.Step = new(*s.Step)
	if c.kept = append(c.kept, s); isShown {
		c.shown = append(c.shown, s)
	}
}

// eachOpenStep visits the steps whose outcome is not delivered yet, and that no stop has ended, in order. They are valid
// during the visit. It returns the number of all steps, and the last entry or nil.
func eachOpenStep(journal iter.Seq[*msg.Entry], signals map[signal]bool, visit func(step)) (total msg.StepNumber, last *msg.Entry) {
	delivered, stopped := map[msg.StepNumber]bool{}, map[msg.StepNumber]bool{}
	var cut msg.StepNumber // the earlier run gets the acknowledgements of the messages up to it
	for e := range journal {
		for _, d := range e.Deliveries {
			if d.Kind == msg.DeliveryOutcome {
				delivered[d.Step] = true
			}
		}
		for n := range e.Steps {
			total++
			for earlier := range e.Steps[n].Stopped(total) {
				stopped[earlier] = true
			}
		}
		if e.Cut != 0 {
			cut = total
		}
	}

	var number msg.StepNumber
	for e := range journal {
		last = e
		for n := range e.Steps {
			number++
			s := &e.Steps[n]
			hasEnded := delivered[number] || (stopped[number] && s.Kind.EndsWithScope()) || (number <= cut && s.Kind == msg.StepSend)
			if !hasEnded && hasOutcome(s, signals) {
				visit(step{s, number, e.Time})
			}
		}
	}
	return total, last
}

// hasOutcome reports whether the run gets an outcome of the step later. Sends to
// entities and starts of workflows have one; activities, events and signals that are
// sent do not.
func hasOutcome(s *msg.Step, signals map[signal]bool) bool {
	switch s.Kind {
	case msg.StepLocal, msg.StepPatch, msg.StepCancel:
		return false
	case msg.StepSend:
		target, handler := s.Addressee()
		return target.Kind != "" && !signals[signal{target.Kind, handler}]
	}
	return true
}

// query finds the states of the steps of one run.
type query struct {
	header *msg.Workflow
	run    msg.Holder
	locks  []msg.LockKey // held or requested by the run, in order
	do     func(*msg.Request) msg.Reply
	place  func(holder msg.Ref, t *msg.Ticket) *client.Queued

	remotes Remotes
	retired func() []string           // see retiredKinds
	shared  map[msg.Ref][]msg.Pending // see sharedStatesAt
}

// describe returns the descriptions of steps. It omits activities and timers that the
// run no longer has, because it was cancelled, and steps whose replies wait for a turn.
func (q *query) describe(open []step, tasks map[msg.StepNumber]msg.Pending) (list []client.PendingStep) {
	for n := range open {
		s := &open[n]
		if x := tasks[s.number]; x.Obstacle == msg.ObstacleTold && x.Task == nil {
			continue
		}
		shown := client.PendingStep{Step: uint64(s.number), Kind: s.Kind.String(), Name: s.Name, Label: s.Label, Since: s.since.Std()}
		switch s.Kind {
		case msg.StepActivity, msg.StepTimer:
			x, known := tasks[s.number]
			if !known {
				continue
			}
			addState(&shown, &x)
			shown.Queued = q.place(q.run.Workflow, x.Ticket)
			if x.At.Kind != "" {
				shown.Calls = &client.Ref{Kind: x.At.Kind, Key: x.At.Key}
			}
		case msg.StepPromise:
			shown.Promise = q.header.Promise(q.run.Workflow, s.number).WithTag(s.PromiseTag()).String()
		case msg.StepCall, msg.StepSend, msg.StepChild:
			if c, crosses := q.remotes.Crossing(q.run.Workflow, s.Step); crosses {
				q.addCrossing(&shown, s, &c)
			} else {
				q.addMessage(&shown, s)
			}
		case msg.StepLock:
			q.addLock(&shown, s.number)
		case msg.StepEvent:
			if at := tasks[s.number].At; at.Kind != "" {
				q.addStateAt(&shown, at, s.number)
			}
		}
		list = append(list, shown)
	}
	return list
}

// tasks returns the states of the steps that the run itself knows: activities, timers and replies.
func (q *query) tasks(open []step) map[msg.StepNumber]msg.Pending {
	var steps []msg.StepNumber
	for n := range open {
		steps = append(steps, open[n].number)
	}
	known := map[msg.StepNumber]msg.Pending{}
	if len(steps) == 0 {
		return known
	}
	for _, x := range q.statesAt(q.run.Workflow, steps...) {
		known[x.Step] = x
	}
	return known
}

// statesAt returns the states of steps at an entity or run.
func (q *query) statesAt(target msg.Ref, steps ...msg.StepNumber) []msg.Pending {
	return q.do(&msg.Request{Operation: msg.OperationPending, Target: target, Holder: q.run, Steps: steps}).Pending
}

// addMessage adds the state of a step that waits for an entity or another workflow.
func (q *query) addMessage(shown *client.PendingStep, s *step) {
	target, handler := s.Addressee()
	shown.Name = handler
	q.addStateAt(shown, target, s.number)
}

func (q *query) addStateAt(shown *client.PendingStep, target msg.Ref, number msg.StepNumber) {
	shown.Target = &client.Ref{Kind: target.Kind, Key: target.Key}
	for _, x := range q.statesAt(target, number) {
		addState(shown, &x)
		shown.Queued = q.place(target, x.Ticket)
	}
}

// addLock adds the state of a step that waits for locks: the first key that has the
// request pending.
func (q *query) addLock(shown *client.PendingStep, number msg.StepNumber) {
	for _, key := range q.locks {
		for _, x := range q.statesAt(key.Ref, number) {
			shown.Target = &client.Ref{Kind: key.Ref.Kind, Key: key.Ref.Key}
			addState(shown, &x)
			return
		}
	}
}

// addState adds the state of a step to its description.
func addState(shown *client.PendingStep, x *msg.Pending) {
	shown.State, shown.Reason, shown.Ahead, shown.Attempt = x.Obstacle.String(), x.Reason, x.Ahead, x.Attempt
	if x.Due > 0 {
		shown.Due = x.Due.Std()
	}
	if x.Err != nil {
		shown.LastError = &client.StepError{Code: x.Err.Code, Message: x.Err.Message}
	}
	for _, h := range x.Holders {
		shown.Holders = append(shown.Holders, client.LockHolder{Workflow: h.Holder.Workflow.Kind, ID: h.Holder.Workflow.Key,
			Run: uint64(h.Holder.Run), Shared: h.Shared, Since: h.Since.Std()})
	}
}
