package pending

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

// This file follows the waits of a run from holder to holder, to their cause.

// Bounds of one chain, whose links cost a few requests each.
const (
	linksMax     = 8
	causeSteps   = 20 // of a run that is followed
	causeHolders = 8  // permits among which a paused or parked holder is looked for
	causeWaitMax = time.Second
)

// Waits has the waits of a run.
type Waits struct {
	Reply  *msg.Reply // to a Describe request
	Queued *answer.QueuePlace
	Steps  []client.PendingStep
}

// Cause returns the chain of waits that begins at a run, or nil if the run waits for no other instance. Of several
// waits it follows the one that most likely needs an operator. The chain ends early where a partition does not answer.
func Cause(ctx context.Context, server Server, target msg.Ref, waits Waits) answer.Cause {
	if w := waits.Reply.Workflow; w == nil || w.Status.Ended() {
		return nil
	}
	ctx, cancel := limited(ctx)
	defer cancel()
	f := follower{ctx, server}
	certain := waits
	certain.Steps = certainSteps(&waits)
	link, isRun := f.link(target, &certain)
	if leadsOn(&link) {
		return f.follow(link, isRun, target)
	}
	// A child or call beside a timer is worth following, although it closes no cycle.
	waits.Steps = slices.DeleteFunc(slices.Clone(waits.Steps), isSent)
	link, isRun = f.link(target, &waits)
	if !leadsOn(&link) {
		return nil
	}
	return f.follow(link, isRun)
}

// leadsOn reports whether a link names another instance or application.
func leadsOn(link *answer.CauseLink) bool { return link.Target != nil || link.Application != "" }

func isSent(s client.PendingStep) bool { return s.Kind == "send" }

// certainSteps returns the steps without which a run cannot continue. A run need not await the work that it has started.
func certainSteps(waits *Waits) []client.PendingStep {
	var last msg.Entry
	if state := waits.Reply.State; state != nil && state.Fields != nil {
		var item []byte
		state.Fields.Items(msg.JournalField, func(_ int, next []byte) bool { item = next; return true })
		_ = last.DecodeShared(item) // one of a newer version awaits no steps
	}
	only := func(wanted func(client.PendingStep) bool) []client.PendingStep {
		return slices.DeleteFunc(slices.Clone(waits.Steps), func(s client.PendingStep) bool { return !wanted(s) })
	}
	if len(last.AwaitsSteps) > 0 {
		return only(func(s client.PendingStep) bool { return slices.Contains(last.AwaitsSteps, msg.StepNumber(s.Step)) })
	}
	if own := only(func(s client.PendingStep) bool { return s.Target == nil && s.Kind != "event" && !s.Unawaited }); len(own) > 0 {
		return own
	}
	return only(func(s client.PendingStep) bool { return !isSent(s) && !s.Unawaited }) // it awaits more steps than an entry names
}

// OfQueue returns the chain of waits from the permits of a full queue, or of its busiest key. It returns nil if the
// queue waits for no holder.
func OfQueue(ctx context.Context, server Server, q *answer.Queue) answer.Cause {
	ctx, cancel := limited(ctx)
	defer cancel()
	place := answer.QueuePlace{Queue: q.Name, Why: q.Why}
	var keys queue.KeyPage
	if q.Why == "" && queue.Read(ctx, server, q.Name, queue.HandlerKeys, &queue.Request{Limit: 1}, &keys) == nil && len(keys.Keys) > 0 {
		place.Key, place.Why = *keys.Keys[0].Key, keys.Keys[0].Why
	}
	f := follower{ctx, server}
	chain := f.follow(f.permitLink(&place))
	if len(chain) == 0 || chain[0].Target == nil {
		return nil
	}
	return chain
}

// OfLock returns the chain of waits from the lock of an entity, or nil if it is not locked.
func OfLock(ctx context.Context, server Server, entity msg.Ref) answer.Cause {
	ctx, cancel := limited(ctx)
	defer cancel()
	locks := server.Do(ctx, &msg.Request{Operation: msg.OperationDetails, Target: entity}).Locks
	if len(locks) == 0 || len(locks[0].Holders) == 0 {
		return nil
	}
	holder := locks[0].Holders[0].Holder.Workflow
	return follower{ctx, server}.follow(lockLink(entity.Kind, entity.Key, holder.Kind, holder.Key), true)
}

func lockLink(kind, key, workflow, id string) answer.CauseLink {
	return linkTo(fmt.Sprintf("waits for the lock of %s/%s, held by", kind, key), workflow, id)
}

// follow returns the chain that begins with a link. Seen has the runs before it.
func (f follower) follow(link answer.CauseLink, isRun bool, seen ...msg.Ref) (chain answer.Cause) {
	for link.Text != "" && len(chain) < linksMax {
		chain = append(chain, link)
		if !isRun {
			break
		}
		target := msg.Ref{Kind: link.Target.Kind, Key: link.Target.Key}
		if slices.Contains(seen, target) {
			return append(chain, answer.CauseLink{Text: "closes a cycle", Stuck: true})
		}
		seen = append(seen, target)
		link, isRun = f.link(target, new(f.waitsOf(target)))
	}
	return chain
}

type follower struct {
	ctx    context.Context
	server Server
}

func (f follower) describe(run msg.Ref) *msg.Reply {
	return new(f.server.Do(f.ctx, &msg.Request{Operation: msg.OperationDescribe, Target: run}))
}

func (f follower) waitsOf(run msg.Ref) Waits {
	waits := Waits{Reply: f.describe(run)}
	if waits.Reply.State == nil || waits.Reply.Workflow == nil {
		return waits
	}
	var journal []msg.Entry
	if fields := waits.Reply.State.Fields; fields != nil {
		fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			var entry msg.Entry
			err := entry.DecodeShared(item)
			journal = append(journal, entry)
			return err == nil
		})
	}
	waits.Queued = Place(f.ctx, f.server, run, waits.Reply.Ticket)
	page := Page{Limit: causeSteps}
	if len(journal) > 0 && len(journal[len(journal)-1].AwaitsSteps) > 0 {
		page.After = journal[len(journal)-1].AwaitsSteps[0] - 1
	}
	waits.Steps = Of(f.ctx, f.server, run, waits.Reply.Workflow, journal, page).Steps
	waits.Steps = certainSteps(&waits)
	return waits
}

// AddStandstills sets Stands of the permits of runs. It leaves out those whose runs do not answer within a second.
func AddStandstills(ctx context.Context, server Server, permits []answer.Permit) {
	ctx, cancel := limited(ctx)
	defer cancel()
	f := follower{ctx, server}
	for n := range permits {
		if p := &permits[n]; p.Activity == "" && ctx.Err() == nil {
			run := msg.Ref{Kind: p.Holder.Kind, Key: p.Holder.Key}
			p.Stands = f.standstill(run, f.describe(run))
		}
	}
}

// limited returns a context that ends after causeWaitMax. It has no deadline, which a simulation would take for its own time.
func limited(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(causeWaitMax, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// standstill returns the reason why a run takes no step until an operator acts, or "".
func (f follower) standstill(run msg.Ref, reply *msg.Reply) string {
	switch {
	case reply.Workflow == nil || reply.Workflow.Status.Ended():
		return ""
	case !slices.ContainsFunc(f.server.Describe().Kinds, func(k msg.Kind) bool { return k.Name == run.Kind }):
		return "without code"
	case len(reply.Parked) > 0:
		return "parked"
	case reply.Workflow.Paused:
		return "paused"
	}
	return ""
}

// link returns the reason why a run waits, and whether its target is a run that the chain continues with.
func (f follower) link(run msg.Ref, waits *Waits) (link answer.CauseLink, isRun bool) {
	w := waits.Reply.Workflow
	switch still := f.standstill(run, waits.Reply); {
	case w != nil && w.Status == msg.WorkflowCompleted && w.Next.Kind != "": // the target replies to its caller
		return linkTo("is continued by", w.Next.Kind, w.Next.Key), true
	case w == nil || w.Status.Ended():
		return link, false
	case still != "":
		return answer.CauseLink{Text: "is " + still, Stuck: true}, false
	case w.Scheduled():
		return answer.CauseLink{Text: "has not reached the time of its start"}, false
	case waits.Queued != nil:
		return f.permitLink(waits.Queued)
	case w.HandedOver():
		return linkTo("waits for its tail call of", w.Next.Kind, w.Next.Key), true
	case len(waits.Steps) == 0 || w.Continues():
		return answer.CauseLink{Text: "is running"}, false
	}
	return f.stepLink(new(slices.MaxFunc(waits.Steps, func(a, b client.PendingStep) int { return urgency(&a) - urgency(&b) })))
}

func linkTo(text, kind, key string) answer.CauseLink {
	return answer.CauseLink{Text: text, Target: &answer.Target{Kind: kind, Key: key}}
}

// urgency is higher for a step whose wait is less likely to end by itself.
func urgency(s *client.PendingStep) int {
	switch {
	case s.State == "parked" || s.State == "paused":
		return 4
	case s.Queued != nil || len(s.Holders) > 0 || s.State == "no_worker", s.State == answer.StateRemote && s.LastError != nil:
		return 3
	case s.Target != nil || s.Calls != nil:
		return 2
	case s.Kind == "timer": // often only the time limit of another wait
		return 0
	}
	return 1
}

func (f follower) stepLink(s *client.PendingStep) (answer.CauseLink, bool) {
	text := ""
	switch {
	case s.State == answer.StateRemote:
		return remoteLink(s), false
	case len(s.Holders) > 0 && s.State == "no_worker":
		return linkTo("waits for a slot of pool "+s.Reason+", held by an activity of", s.Holders[0].Workflow, s.Holders[0].ID), false
	case len(s.Holders) > 0:
		return lockLink(s.Target.Kind, s.Target.Key, s.Holders[0].Workflow, s.Holders[0].ID), true
	case s.Target != nil && (s.Kind == "child" || s.Name == msg.HandlerRun):
		return linkTo("waits for", s.Target.Kind, s.Target.Key), true
	case s.Target != nil && s.State == "parked":
		return answer.CauseLink{Text: "waits for the parked entity", Target: &answer.Target{Kind: s.Target.Kind, Key: s.Target.Key}, Stuck: true}, false
	case s.Calls != nil:
		return linkTo("waits in the activity "+s.Name+" for", s.Calls.Kind, s.Calls.Key), true
	case s.Queued != nil:
		return f.permitLink((*answer.QueuePlace)(s.Queued))
	case s.State == "no_worker":
		text = "a worker of pool " + s.Reason
	case s.Target != nil:
		text = fmt.Sprintf("%s of %s/%s", cmp.Or(s.Name, s.Kind), s.Target.Kind, s.Target.Key)
	case s.Request:
		text = "the request " + s.Name
	case s.Kind == "signal" || s.Kind == "activity":
		text = "the " + s.Kind + " " + s.Name
	default:
		text = fmt.Sprintf("its %s in step %d", s.Kind, s.Step)
	}
	return answer.CauseLink{Text: "waits for " + text}, false
}

// permitLink names a holder of the permits for which a ticket waits: one that stands still, or else the oldest.
func (f follower) permitLink(place *answer.QueuePlace) (answer.CauseLink, bool) {
	text := "waits for a permit of " + place.Queue
	request := queue.Request{Limit: causeHolders}
	if place.Why == "key_concurrency" {
		request.Key = &place.Key
	} else if place.Why != "concurrency" {
		return answer.CauseLink{Text: text + whyTexts[place.Why]}, false
	}
	var page answer.PermitPage
	if queue.Read(f.ctx, f.server, place.Queue, queue.HandlerPermits, &request, &page) != nil || len(page.Permits) == 0 {
		return answer.CauseLink{Text: text}, false
	}
	holder := slices.MinFunc(page.Permits, func(a, b answer.Permit) int { return a.Since.Compare(b.Since) })
	if holder.Activity != "" {
		return linkTo(text+", held by the activity "+holder.Activity+" of", holder.Holder.Kind, holder.Holder.Key), false
	}
	AddStandstills(f.ctx, f.server, page.Permits)
	if n := slices.IndexFunc(page.Permits, func(p answer.Permit) bool { return p.Stands != "" }); n >= 0 {
		holder = page.Permits[n]
	}
	return linkTo(text+", held by", holder.Holder.Kind, holder.Holder.Key), true
}

// whyTexts has the ends of sentences about a queue that does not wait for a holder.
var whyTexts = map[string]string{"paused": ", which is paused", "undeclared": ", which no code declares", "rate": ", which is at its rate",
	"key_rate": ", whose key is at its rate", "debounce": ", whose key is not quiet yet"}
