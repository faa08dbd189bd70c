package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// survey replies with a slice of a survey. It shows instances to package scan, and changes none.
func (q request) survey() {
	p := q.p
	s, err := p.views.Begin(new(q.Surveyed()), p.index, p.now)
	if err != nil {
		q.refuse(err)
		return
	}
	p.cache.prepareOpenIndex(&s.Survey)
	s.Survey.FromCounts = p.cache.readsCounts(&s.Survey)
	if s.Survey.FromCounts && s.From.Kind == "" {
		p.cache.tallyEntities(s)
	}
	if s.Survey.FromIndex {
		p.cache.prepareRunIndex()
		s.Survey.FromIndex = p.cache.readsRunIndex(&s.Survey)
	}
	s.Code = scan.Code{Kinds: p.config.Kinds, Index: p.config.Index}
	s.IsOwn = p.bound.isOwnKind
	if s.Items = itemsOf(p); s.WantsDeadLetters() {
		p.deadLetters.Ascend(max(s.Name, s.From.Key), s.DeadLetter)
	}
	if s.Subject == msg.SubjectParked {
		from, shown := msg.Parked{Target: s.Start()}, new(scan.Instance)
		p.parked.Ascend(from.Place(), func(_ string, i *instance) bool { return s.Visit(i.show(shown)) })
	} else if s.Subject != msg.SubjectDeadLetters && s.Next.Kind == "" && (s.Subject != msg.SubjectRuns || !s.Survey.FromIndex) {
		p.visitInstances(s)
	}
	f := p.views.End(s)
	scan.WithholdLargeRun(q.Survey, f, p.cache.hasDeclined())
	f.Rules = q.retiredRules()
	f.FromCounts = s.Survey.FromCounts
	if f.Partitions = p.config.Partitions; f.Next.Kind == "" {
		f.Turns, f.Reads, f.Activities, f.Records = p.stats.Turns, p.stats.Reads, p.stats.TasksAsked, uint64(p.index)
		f.Unfit, f.Checking, f.Short = p.checks.unfit, !p.checks.done && !p.inactive, p.memory.isShort()
		if s.Subject == msg.SubjectOverview {
			f.Heavy = p.memory.listHeavy()
		}
	}
	if f.FromIndex = s.Survey.FromIndex; f.FromIndex && s.From.Kind == "" {
		q.reply(p.index, p.cache.replyFromIndex(s))
		return
	}
	q.reply(p.index, msg.Reply{Found: true, Findings: f})
}

// visitInstances visits the instances in memory and in the store, in the order of their refs.
func (p *Partition) visitInstances(s *scan.Scan) {
	if p.cache.visitOpen(s) {
		return
	}

	shown := new(scan.Instance)
	rest := p.ascend(s.Start(), p.bound.skippedBy(s), func(i *instance) bool { return s.Visit(i.showTo(s, shown)) })
	if rest.Kind != "" {
		s.EndBefore(rest)
	}
}

// showChanging shows the instances that a record is about to change to the open views.
func (p *Partition) showChanging(own, target *instance) {
	if own != nil {
		p.views.Before(own.show(new(scan.Instance)), p.now)
	}
	if target != nil && target != own {
		p.views.Before(target.show(new(scan.Instance)), p.now)
	}
}

// bytes returns the size of the state or journal.
func (i *instance) bytes() int {
	bytes := len(i.root.Body)
	for _, f := range i.fields[i.viewFields():] {
		bytes += f.Bytes
	}
	return bytes
}

// showTo is show, but it leaves out the journal of an ended run if only its place is wanted. This
// saves half of the cache misses of a list.
func (i *instance) showTo(to *scan.Scan, s *scan.Instance) *scan.Instance {
	if w := i.workflow(); w != nil && to.WantsPlacesOfRuns() && w.Status.Ended() {
		*s = scan.Instance{Ref: i.ref, Index: i.index, Workflow: w}
		return s
	}
	return i.show(s)
}

// show sets s to the instance, and returns it.
func (i *instance) show(s *scan.Instance) *scan.Instance {
	*s = scan.Instance{Ref: i.ref, Index: i.index, Version: i.version, Touched: i.touched, Exists: i.exists, Root: i.root, Bytes: i.bytes(), Parts: parts{i}}
	if o := i.owned; o != nil {
		s.HasTasks, s.HasReminders, s.HasInbox = o.tasks.Len() > 0, o.reminders.Len() > 0, o.inbox.Len() > 0
		if i.kind == nil || i.kind.isWorkflow() {
			s.Workflow, s.HasPromises = o.workflow, len(i.fields) > 1 && i.fieldNamed(msg.PromisesField) != nil
			s.HasRequests = i.runsFunction() && i.hasRequests()
		}
		if f := i.fieldNamed(msg.JournalField); f != nil {
			s.Journal = f.Items
		}
	}
	if l := i.live; l != nil {
		if s.Waiting, s.Faults, s.Parked = l.waiting(), l.faults, l.parked; l.culprit != nil {
			s.Culprit = l.culprit.message
		}
		if l.queue.Len() > 0 {
			first := *l.queue.At(0)
			s.First = msg.Place{Time: first.since(), Ref: i.ref, Name: first.message.Handler}
		}
	}
	return s
}

// parts implements scan.Parts.
type parts struct{ *instance }

func (i parts) Header() *msg.Workflow { return i.shownWorkflow() }
func (i parts) State() msg.Snapshot   { return i.snapshot() }

func (i parts) Earlier(yield func(*msg.Workflow, msg.Journal) bool) {
	for _, f := range i.earlierRuns() {
		if !yield(earlierHeader(f), f.Items[1:]) {
			return
		}
	}
}

func (i parts) Tasks(yield func(*msg.Task, bool) bool) {
	i.owned.tasks.All()(func(t *task) bool { return yield(&t.Task, t.running) })
}

func (i parts) Reminders(yield func(*msg.Reminder) bool) {
	i.owned.reminders.All()(func(r *reminder) bool { return yield(&r.Reminder) })
}

func (i parts) Inbox(yield func(msg.Index, *msg.Message) bool) {
	i.owned.inbox.All()(func(a *accepted) bool { return yield(a.id, a.message) })
}
