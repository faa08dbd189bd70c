package translate

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// forgottenMax bounds the answers that one record replaces.
	forgottenMax = 256
	// erasedMax bounds the runs, and the children, of one erasure. Each is held in memory, in some hundred bytes.
	erasedMax = 250_000
	// searchBytesMax bounds the names in one search for answers, to some thousand. They are the body of a request.
	searchBytesMax = 256 << 10
	// sparedMax bounds the ids in Erasure.Spared, which a person reads.
	sparedMax = 100
)

// Eraser sends the steps of one erasure (docs/design/encryption-and-erasure.md#the-steps-of-an-erasure). It keeps no progress:
// a run is removed after its children and its answers, so a repeat finds all that is left, also by an attribute. The targets
// in a partition share its searches.
type Eraser struct {
	Door     Door
	Request  msg.Request     // has an Identity only if its Target is the only one
	ErasedBy msg.Fingerprint // of the survey that has selected the targets; may be zero
	Children bool
	Parallel func(count int, do func(n int)) // nil: one step at a time
	Result   msg.Erasure

	// Runs has the run that a target must still have. The default is Request.Holder.Run, and 0 means any.
	Runs map[msg.Ref]msg.Index

	// Of this attempt; a repeat does not find them in Result.
	SourceRecords int
	Left          []answer.Left

	callees []*msg.Remote // the other applications of the program

	mutex   sync.Mutex // for Result, ended, the maps and the errors of the targets
	ended   bool
	stopped map[msg.Ref]bool
	starts  map[msg.ErasureChild]bool
	reached map[msg.Ref]bool // the children with a start that was not refused

	// Only in a program with other applications; see erase_family.go.
	parents  map[msg.Ref][]msg.Ref
	recalled []*erased // the descendants that earlier erasures have removed

	// From the steps that have stopped the targets.
	receipts map[msg.Receipt]bool
}

// erased is a target of an erasure, or a child.
type erased struct {
	msg.ErasureTarget
	partition msg.Partition
	run       msg.Index         // the precondition of its stop
	removed   bool              // by an earlier attempt, so its key may have new data
	start     *msg.ErasureChild // of a child
	err       **msg.Error       // shared by a target and its children

	// From the msg.ErasureReply to its stop.
	lacksJournal bool
	relation     msg.Relation

	isRecalled bool        // those two are from a msg.Family
	refused    bool        // see msg.Member
	family     *msg.Family // that it keeps after its removal; may be nil
}

// Erase erases targets, and returns the error of each.
func (e *Eraser) Erase(ctx context.Context, targets []msg.Ref) []*msg.Error {
	e.callees = e.applications()
	e.stopped = map[msg.Ref]bool{}
	e.starts = map[msg.ErasureChild]bool{}
	e.reached = map[msg.Ref]bool{}
	e.receipts = map[msg.Receipt]bool{}
	e.parents = map[msg.Ref][]msg.Ref{}
	errs := make([]*msg.Error, len(targets))
	next := make([]*erased, len(targets))
	for n, target := range targets {
		next[n] = &erased{ErasureTarget: msg.ErasureTarget{Ref: target}, run: cmp.Or(e.Runs[target], e.Request.Holder.Run), err: &errs[n]}
	}
	named := next

	// Stop the targets, and then their children, one generation after the other.
	var generations [][]*erased
	for len(next) > 0 { // erasedMax bounds the children
		stopped, children := e.stop(ctx, next)
		generations = append(generations, stopped)
		next = children
	}
	e.Result.Spared = e.spared()

	// An id whose precondition may have failed also keeps its copies.
	named = slices.DeleteFunc(named, func(x *erased) bool { return x.run != 0 && !e.stopped[x.Ref] })
	all := slices.Concat(generations...)
	e.recallFamilies(ctx, named)
	e.collectFamilies(named, all)

	// Erase or report the copies that others keep, before the instances themselves go.
	e.eraseInSources(ctx, all)
	e.eraseInSchedules(ctx, named)
	e.leaveSchedulesOfObjects(ctx, named)
	e.leaveSinks(ctx, all)
	e.forgetAnswers(ctx, all)

	// Remove children before their parents. As long as a parent exists, its journal names its children, so the
	// repeat of an interrupted erasure finds the rest (docs/design/encryption-and-erasure.md#the-steps-of-an-erasure).
	for _, list := range slices.Backward(generations) {
		e.each(len(list), func(n int) { e.remove(ctx, list[n]) })
	}

	// Search the answers again: an entity may have gone on since the first search, and a repeated
	// start may have copied the result of a run.
	e.forgetAnswers(ctx, all)

	e.leaveSent(ctx, slices.Concat(named, all, e.recalled))
	e.leaveRemote(ctx, slices.Concat(named, all, e.recalled))
	if len(all) > 0 && !e.Request.Identity.IsZero() {
		e.send(ctx, msg.ErasureStep{Action: msg.ErasureEnd}, all[0])
	}
	return errs
}

func (e *Eraser) each(count int, do func(n int)) {
	if e.Parallel != nil {
		e.Parallel(count, do)
		return
	}
	for n := range count {
		do(n)
	}
}

// send sends a step for some instances of one partition. It reports false if all have failed, or the erasure has ended.
func (e *Eraser) send(ctx context.Context, step msg.ErasureStep, list ...*erased) (r msg.ErasureReply, ok bool) {
	request := e.Request
	request.Target, request.Holder.Run = list[0].Ref, 0
	if step.Action == msg.ErasureStop {
		request.Holder.Run = list[0].run
	}
	recorded := request.Target == e.Request.Target && step.Action != msg.ErasureFind && step.Action != msg.ErasureForget

	e.mutex.Lock()
	over := e.ended || !slices.ContainsFunc(list, func(x *erased) bool { return *x.err == nil })
	if recorded {
		step.Result = e.Result
	} else {
		request.Identity = msg.Identity{}
	}
	e.mutex.Unlock()
	if over {
		return r, false
	}

	body, _ := json.Marshal(step) // all its types have a JSON form
	request.Payload = msg.Payload{Body: body}
	reply := do(ctx, e.Door, &request)
	if reply.Err == nil && (reply.Payload.ContentType != msg.ErasureContentType || json.Unmarshal(reply.Payload.Body, &r) != nil) {
		reply.Err = msg.Errorf(msg.CodeConflict, "the erasure of %s got the answer of another request: use a new session", list[0].Ref)
	}

	e.mutex.Lock()
	defer e.mutex.Unlock()
	for _, receipt := range r.Receipts {
		e.receipts[receipt] = true
	}
	switch {
	case reply.Err != nil:
		for _, x := range list {
			*x.err = cmp.Or(*x.err, reply.Err)
		}
	case recorded && (r.Ended || r.Removed):
		e.Result, e.ended = r.Erasure, r.Ended
	default:
		e.Result.Found = e.Result.Found || r.Found
		e.Result.OlderAnswers = e.Result.OlderAnswers || r.OlderAnswers
	}
	return r, reply.Err == nil && !r.Ended
}

// stop stops one generation. It returns the instances that are to be removed, and the next generation.
func (e *Eraser) stop(ctx context.Context, list []*erased) (stopped, children []*erased) {
	e.each(len(list), func(n int) {
		x := list[n]
		r, ok := e.send(ctx, msg.ErasureStep{Action: msg.ErasureStop, Children: e.Children, Child: x.start}, x)
		for r.More { // each step ends a batch of the inputs of an entity
			r, ok = e.send(ctx, msg.ErasureStep{Action: msg.ErasureStop}, x)
		}

		e.mutex.Lock()
		defer e.mutex.Unlock()
		if !ok || e.stopped[x.Ref] {
			return
		}
		e.stopped[x.Ref] = !r.Unrelated
		if r.Unrelated {
			return
		}

		x.UpTo, x.Until = r.Index, r.Until
		x.partition, x.removed = r.Partition, r.Removed
		x.lacksJournal, x.relation = r.LacksJournal, r.Relation
		e.adoptFamily(x, r.Family)
		stopped = append(stopped, x)

		// With other applications, a child without data counts too. The count is all that tells a repeat of its existence.
		if x.start != nil && (r.Found || len(e.callees) > 0) {
			e.Result.Children++
		}

		if len(e.starts)+len(r.Started) > erasedMax {
			*x.err = msg.Errorf(msg.CodeUnprocessable, "with those of %s, the erasure has more than %d children: erase some of them first", x.Ref, erasedMax)
			return
		}
		for _, start := range r.Started {
			e.noteParent(start.Ref, x.Ref)
			e.reached[start.Ref] = e.reached[start.Ref] || !start.Refused
			if !e.starts[start] && !e.stopped[start.Ref] {
				e.starts[start] = true
				children = append(children, &erased{ErasureTarget: msg.ErasureTarget{Ref: start.Ref}, start: &start, err: x.err})
			}
		}
	})
	return stopped, children
}

// spared returns the first ids whose runs fit no start of a parent.
func (e *Eraser) spared() []string {
	ids := e.Result.Spared // of an earlier attempt
	for ref, stopped := range e.stopped {
		if !stopped {
			ids = append(ids, ref.String())
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), sparedMax)]
}

func (e *Eraser) remove(ctx context.Context, x *erased) {
	for more := true; more; { // each step ends a batch of the waiting work
		r, _ := e.send(ctx, msg.ErasureStep{Action: msg.ErasureRemove, Family: x.family}, x)
		more = r.More
		x.UpTo, x.Until = r.Index, r.Until
	}
}

// forgetAnswers replaces the answers of the instances that have not failed.
func (e *Eraser) forgetAnswers(ctx context.Context, list []*erased) {
	list = slices.DeleteFunc(slices.Clone(list), func(x *erased) bool { return *x.err != nil })
	sorting.Slice(list, func(a, b *erased) int { return cmp.Compare(a.partition, b.partition) })
	var searches [][]*erased
	first, bytes := 0, 0
	for n, x := range list {
		name, _ := json.Marshal(x.ErasureTarget) // texts and numbers have a JSON form
		bytes += len(name)
		if n+1 == len(list) || list[n+1].partition != x.partition || bytes >= searchBytesMax {
			searches = append(searches, list[first:n+1])
			first = n + 1
			bytes = 0
		}
	}
	e.each(len(searches), func(n int) { e.search(ctx, searches[n]) })
}

// search replaces the answers of some instances in one pass over their partition.
func (e *Eraser) search(ctx context.Context, list []*erased) {
	find := msg.ErasureStep{Action: msg.ErasureFind}
	for _, x := range list {
		find.Targets = append(find.Targets, x.ErasureTarget)
	}
	for more := true; more; { // each page begins at a larger key
		page, _ := e.send(ctx, find, list...)
		for names := range slices.Chunk(page.Answers, forgottenMax) {
			e.send(ctx, msg.ErasureStep{Action: msg.ErasureForget, Answers: names}, list...)
			find.After = names[len(names)-1].Key
		}
		more = page.More
	}
}
