package check

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/msg/placement"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// Check compares a program with stored data. It keeps one page of the inventory at a time, and the values in transit.
type Check struct {
	findings
	program    program.Program
	values     *service.Checker
	handlers   topic.Handlers
	sources    connect.Config // has those of the code
	kinds      map[string]*msg.Kind
	remotes    map[string]*msg.Remote // by the kinds that they serve
	activities map[string]bool
	partitions int                         // known after the first page
	journals   map[msg.Ref]*checkedJournal // of the runs of the page, for the results that wait in their inboxes
	transit    transit
	readers    []partitionReader
	now        msg.Time           // the latest of the partitions
	samples    map[string]*sample // by workflow
	sampled    map[string]bool    // the workflows of which some ended runs have got no query

	sourceRules map[string]connect.SourceRule // as they are stored

	allowPartial         bool
	openOnly             bool
	runs, states, inputs int
	entries              int // of feeds
	endedRuns            int // that were replayed
}

// partitionReader has the pages of a partition, and the facts in the first of them.
type partitionReader struct {
	read      inventory.Read
	log       *msg.FieldLog
	hasRecent bool
}

// Config configures a check.
type Config struct {
	Program      program.Program // wraps App
	App          *service.Program
	Sources      connect.Config // has those of the code
	AllowPartial bool           // a part of the data that cannot be checked is only a warning
	OpenOnly     bool           // the ended runs of the last hour are not replayed
	Report       func(Finding)  // gets each finding at once; may be nil
}

// New returns a check that has read nothing. It can read one set of data.
func New(config Config) *Check {
	d := config.Program.Describe()
	c := &Check{findings: newFindings(), program: config.Program, handlers: topic.NewHandlers(d.Kinds), kinds: map[string]*msg.Kind{}, activities: d.EngineActivities()}
	c.transit = transit{replies: map[msg.Ref][]*msg.Message{}, audiences: map[msg.Ref]audience{}}
	c.values = service.NewChecker(config.App, c.addFlaw)
	c.remotes = remotesByKind(d.Kinds)
	c.sources = config.Sources
	c.allowPartial = config.AllowPartial
	c.openOnly = config.OpenOnly
	c.samples = map[string]*sample{}
	c.sampled = map[string]bool{}
	c.report = config.Report
	c.sources.App, c.sourceRules = d, map[string]connect.SourceRule{}
	for n, k := range d.Kinds {
		c.kinds[k.Name], c.forms[k.Name] = &d.Kinds[n], k.Form
	}
	return c
}

// storeBytes is the memory for the store of a host, whose rows a check reads in order.
const storeBytes = 16 << 20

// Host checks the data of a host that no server uses.
func (c *Check) Host(ctx context.Context, h host.Host) (err error) {
	stores := lsm.New(lsm.Config{Bytes: storeBytes, Stores: 1, Keys: c.program.Describe().Keys})
	defer func() { err = cmp.Or(err, stores.Close()) }()
	config := node.Config{Host: h, Program: c.program, Logger: slog.New(slog.DiscardHandler), Rows: node.Rows{Open: stores.Open}}
	err = node.Inventory(ctx, config, func(read inventory.Read) error { return c.Partition(ctx, read) })
	if err == nil && len(c.readers) != c.partitions {
		err = fmt.Errorf("the directory has %d of %d partitions: use --server", len(c.readers), c.partitions)
	}
	return err
}

// Partition checks the outboxes and dead letters of a partition. After the last partition it checks the instances
// of all, so that a message that is delivered meanwhile is found at its receiver.
func (c *Check) Partition(ctx context.Context, read inventory.Read) error {
	c.readers = append(c.readers, partitionReader{read: read})
	if err := c.checkParts(ctx, partitionReader{read: read}, inventory.PartRules, inventory.PartDeadLetter); err != nil {
		return err
	}
	if len(c.readers) < c.partitions {
		return nil
	}

	if err := c.chooseRecent(); err != nil {
		return err
	}
	c.values.Now = c.now + 1
	for n, p := range c.readers {
		c.values.Log = p.log
		if err := c.checkParts(ctx, p, inventory.PartState, inventory.PartReminder); err != nil {
			return err
		}
		if err := c.checkRecent(ctx, n); err != nil {
			return err
		}
	}

	if err := c.completeSampled(ctx); err != nil {
		return err
	}
	c.warnOfUnreplayed()
	c.checkTwins()
	c.warnOfEnded()
	return c.checkArrivals()
}

func (c *Check) checkParts(ctx context.Context, p partitionReader, first, last inventory.Part) error {
	for next := new(inventory.Cursor{Part: first}); next != nil && next.Part <= last; {
		next.Samples = p.hasRecent
		page, err := p.read(*next)
		if err == nil && next.Part == inventory.PartRules {
			err = c.checkRules(page)
		}
		if err != nil {
			return err
		}
		c.journals = map[msg.Ref]*checkedJournal{next.Ref: c.journals[next.Ref]}
		c.forgetAllBut(next.Ref)
		for n := range page.Instances {
			fields := &inventory.Reader{Instance: &page.Instances[n], Read: p.read}
			if err := c.checkInstance(ctx, fields.Instance, fields); err != nil || fields.Err != nil {
				return fmt.Errorf("read %v: %w", fields.Instance.Ref, cmp.Or(fields.Err, err))
			}
		}
		c.checkEnded(ctx, page)
		for _, in := range page.Inputs {
			c.checkInput(in)
		}
		next = page.Next
	}
	return nil
}

// checkRules returns the error with which a server of the program would refuse the data.
func (c *Check) checkRules(first *inventory.Page) error {
	c.partitions, c.values.Log = first.Partitions, msg.NewFieldLog(first.Rules)
	if !first.HasEnded {
		c.warnOfUnlisted()
	}
	d := c.program.Describe()
	if err := recovery.CheckApp(c.values.Log, d); err != nil {
		return err
	}
	c.warnOfLeftOut(d)
	if c.values.Log.IsFull() {
		c.values.Log = nil
		c.addGap("the record of earlier fields is full, so a removed field is only a warning unless it looks renamed")
	}
	p := &c.readers[len(c.readers)-1]
	p.log, p.hasRecent = c.values.Log, first.HasRecent
	c.now = max(c.now, first.Now)

	var rules placement.Rules
	for _, rule := range first.Rules {
		rules.Set(rule.Kind, rule)
		c.forms[rule.Kind] = rule.Form
	}
	if _, err := placement.Check(&rules, first.Partitions, d.Kinds); err != nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	return nil
}

// warnOfLeftOut names the types that a deployment of the program would leave out of the field log.
func (c *Check) warnOfLeftOut(d program.Description) {
	if d.Fields == nil {
		return
	}
	_, slots := c.values.Log.Deploy(d.Fields(), 0)
	for _, slot := range slots {
		c.add(msg.Ref{}, Finding{Warning: true, Problem: "the record of earlier fields has no room for " + slot.Label() +
			", so a renamed field of it may be read as zero; copy what you need into a type of your own"})
	}
}

// addGap reports a part of the data that cannot be checked.
func (c *Check) addGap(gap string) {
	if !c.allowPartial {
		gap += "; --allow-partial accepts this"
	}
	c.add(msg.Ref{}, Finding{Warning: c.allowPartial, Problem: gap})
}

// hiddenChecks has the check of each hidden kind that the inventory lists, by msg.HiddenKind.Prefix.
var hiddenChecks = map[string]func(*Check, msg.Ref, *msg.Snapshot) error{
	feed.KindPrefix:      (*Check).checkFeed,
	program.ScheduleKind: (*Check).checkSchedule,
	topic.Kind:           (*Check).checkTopic,
	msg.SourceKind:       (*Check).checkSource,
}

func (c *Check) checkInstance(ctx context.Context, i *inventory.Instance, fields msg.Fields) error {
	state := msg.Snapshot{Exists: true, StateVersion: i.StateVersion, Root: i.Root, Fields: fields}
	switch h := msg.HiddenKindOf(i.Ref.Kind); {
	case h != nil && hiddenChecks[h.Prefix] != nil:
		return hiddenChecks[h.Prefix](c, i.Ref, &state)
	case strings.HasPrefix(i.Ref.Kind, `\`):
		c.addGap("the data has the kind " + i.Ref.Kind + " of a later release")
	case c.isOfServices(i.Ref.Kind):
	case c.newHomeOf(i.Ref.Kind) != nil:
		c.checkMovedInstance(i)
	case i.Workflow != nil:
		c.checkRun(ctx, i.Ref, i.Workflow, fields)
	case c.checkRemoteOutbox(i.Ref, fields):
	case c.kinds[i.Ref.Kind] == nil:
		c.states++
		c.addUnknownKind(i.Ref, i.Ref.Kind)
	default:
		c.states++
		c.values.State(i.Ref, state)
	}
	return nil
}

// isOfServices reports whether the code of a kind is in services, and not in the program. Without the registry
// in the data, the name of invocations is the application's.
func (c *Check) isOfServices(kind string) bool {
	_, served := c.forms[invoke.RegistryKind]
	return served && (kind == invoke.Kind || kind == invoke.ObjectKind || kind == invoke.RegistryKind)
}

func (c *Check) checkSchedule(of msg.Ref, state *msg.Snapshot) error {
	c.program.Describe().Unknown(of, state, func(what program.Unknown, name string) { c.addUnknown(of, what, "", name) })
	s, err := schedule.DecodeState(state.Root.Body)
	if err == nil && s.Stored && !schedule.IsOfService(of.Key) {
		c.inputs++
		name, _, _ := strings.Cut(of.Key, "/")
		c.values.Value(service.Value{Of: of, Subject: "the input of the schedule", Slot: msg.InputSlot(name, msg.HandlerRun), Payload: s.Payload(), Time: msg.AnyTime})
	}
	return err
}

// checkFeed checks the entries of a key, as its readers decode them.
func (c *Check) checkFeed(of msg.Ref, state *msg.Snapshot) error {
	if c.kinds[of.Kind] == nil {
		c.addUnknownFeed(of)
		return nil
	}
	return feed.Entries(state.Fields, func(value msg.Payload, stored msg.Time) {
		c.entries++
		c.values.Value(service.Value{Of: of, Subject: "an entry", Slot: msg.InputSlot(of.Kind, feed.HandlerAppend), Payload: value, Time: stored})
	})
}

func (c *Check) addUnknownFeed(of msg.Ref) {
	c.addUnknown(of, program.UnknownFeed, "", strings.TrimPrefix(of.Kind, feed.KindPrefix))
}

// inputSubjects names the inputs of the parts of an inventory.
var inputSubjects = map[inventory.Part]string{
	inventory.PartOutbox: "a sent message", inventory.PartInbox: "a waiting message", inventory.PartTask: "a pending input", inventory.PartReminder: "a reminder",
}

func (c *Check) checkInput(in inventory.Input) {
	m := in.Message
	v := service.Value{Of: m.Target, Subject: inputSubjects[in.Part], Payload: m.Payload, Time: in.Time}
	switch {
	case m.Target.Kind == topic.Kind && in.Part != inventory.PartTask, m.Kind == msg.MessageReply && in.Part == inventory.PartOutbox && m.ReplyTo.Workflow():
		c.hold(in)
		return
	case (strings.HasPrefix(m.Target.Kind, `\`) && !isAppend(m)) || strings.HasPrefix(m.Handler, `\`) || c.isOfServices(m.Target.Kind):
		return
	case c.newHomeOf(m.Target.Kind) != nil:
		c.checkMovedInput(in)
		return
	case c.checkEnclosed(in):
		return
	case in.Part == inventory.PartDeadLetter:
		v.Subject, v.Writer = "dead letter "+m.Invocation.String(), service.ByStranger
	case m.IsForeign():
		v.Writer = service.ByStranger
	case in.Part == inventory.PartTask || in.Part == inventory.PartReminder:
		v.Writer = service.ByProgram
	}

	switch m.Kind {
	case msg.MessageReply, msg.MessageActivityOutcome:
		if in.Part == inventory.PartInbox {
			c.checkReply(m)
		}
	case msg.MessageActivityTask:
		c.checkMessage(v, msg.ActivityKind, m.Handler)
	case msg.MessageEventPrepare:
		c.checkMessage(v, "", m.Handler)
	case msg.MessageTimer:
		if m.Handler != "" && c.forms[m.Target.Kind] != msg.FormWorkflow && c.journals[m.Target] == nil { // the timer of a run has no input
			c.checkMessage(v, m.Target.Kind, m.Handler)
		}
	case msg.MessageCall, msg.MessageSend, msg.MessageTailCall, msg.MessageSignal:
		c.checkMessage(v, m.Target.Kind, m.Handler)
	}
}

func isAppend(m *msg.Message) bool {
	return m.Handler == feed.HandlerAppend && strings.HasPrefix(m.Target.Kind, feed.KindPrefix)
}

// checkMessage checks a value that waits for a handler; see msg.InputSlot.
func (c *Check) checkMessage(v service.Value, kind, handler string) {
	c.inputs++
	receiver := strings.TrimPrefix(cmp.Or(kind, "event"), `\`) + " " + handler
	v.Slot, v.Subject = msg.InputSlot(kind, handler), v.Subject+" for "+receiver
	switch {
	case c.values.Value(v):
	case kind == msg.ActivityKind:
		c.addUnknown(v.Of, program.UnknownActivity, "", handler)
	case kind == "":
		c.add(v.Of, Finding{Problem: "event " + handler + " has no code: bind it until it is delivered"})
	case strings.HasPrefix(kind, feed.KindPrefix):
		c.addUnknownFeed(v.Of)
	case c.kinds[kind] == nil:
		c.addUnknownKind(v.Of, kind)
	default:
		c.addUnknown(v.Of, program.UnknownHandler, kind, handler)
	}
}
