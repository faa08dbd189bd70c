package cloudstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file gives the events of entities and topics to consumers. Each event becomes one queued
// command of an action, in the record that moves the position, and the next one follows its result.

// followerPrefix tells the result of an event from that of a step.
const followerPrefix = "group "

func (s *stored) follower(group string) (f Follower, err error) {
	if _, ok := s.fields.Entry(fieldFollowers, group); ok {
		err = s.entry(fieldFollowers, group, &f)
	}
	return f, err
}

// follow lets consumers have the events up to a sequence. Each event is sent by a turn of its own,
// because it may fill most of a record.
func (t *turn) follow(consumers []Consumer, until uint64) error {
	for _, c := range consumers {
		f, err := t.follower(c.Group)
		if err != nil {
			return err
		}
		if f.Until >= until {
			continue
		}
		if !f.Busy {
			t.send(t.Message.Target, HandlerResult, &Told{Request: followerPrefix + c.Group})
		}
		t.change(msg.ChangePut, fieldFollowers, c.Group, &Follower{Consumer: c, Sent: f.Sent, Until: until, Busy: true})
	}
	return nil
}

func (t *turn) handleFollow(c *Consumer) error { return t.follow([]Consumer{*c}, t.sequence()) }

func (t *turn) handleUnfollowed(c *Consumer) error {
	f, err := t.follower(c.Group)
	t.outcome.Output = payload(&Page{Sequence: t.sequence(), After: f.Until})
	return err
}

// sendNextEvent continues a follower whose last event is done.
func (t *turn) sendNextEvent(group string) error {
	f, err := t.follower(group)
	if err != nil {
		return err
	}
	if f.Consumer.isExporter() {
		return t.exportNext(&f, 0)
	}
	if f.Busy = f.Sent < f.Until; f.Busy {
		f.Sent++
		event, err := t.event(f.Sent)
		if err != nil {
			return err
		}
		app, id := SplitKey(t.Message.Target.Key)
		c := f.Consumer.command(MessageOf(loggedEvent(f.Consumer.EventLog, id, f.Sent, event)), fmt.Sprintf("event %d of %.64q", f.Sent, id))
		c.Target, c.To = ActionRef(app, c.Service, ""), remote.Address{Entity: t.Message.Target, Request: followerPrefix + group}
		t.invoke(c)
	}
	t.change(msg.ChangePut, fieldFollowers, group, &f)
	return nil
}

func (c Consumer) command(m Message, cause string) *Command {
	return &Command{Service: c.Service, Message: m, Cause: cause, Consumer: c, Retried: true}
}

// Subscriber returns the subscription of a consumer to its topic.
func (c Consumer) Subscriber(app string) *topic.Subscriber {
	target := ActionRef(app, c.Service, fmt.Sprintf("%x", msg.FingerprintOf(c.Topic, c.Group)))
	return &topic.Subscriber{Name: app + ":" + c.Group, Subscription: topic.Subscription{Oldest: true, Target: target, Handler: HandlerEvent}}
}

// handleEvent queues an event of a topic.
func (t *turn) handleEvent(e *topic.Event) error {
	_, group, _ := strings.Cut(e.Subscription, ":")
	consumer := Consumer{Service: strings.Split(t.Message.Target.Key, "/")[1], Group: group, Topic: consumedTopic(e.Topic)}
	c := consumer.command(MessageOf(e), fmt.Sprintf("event %d of topic %.64q", e.Number, consumer.Topic))
	c.Target, c.To = t.Message.Target, remote.Address{Entity: topic.Ref(e.Topic), Request: e.Ticket}
	return t.handleInvoke(c)
}

// failuresMax bounds the runs of a command for an event. They take about 45 minutes.
const failuresMax = 100

// endRetried ends a run of a command for an event. If it has failed, none of its steps is taken, so
// it can run again without repeating one. No client waits for its replies. A problem without a step is
// final: no method takes the event.
func (t *turn) endRetried(c *Command, commit *Commit) {
	plan := &Plan{To: c.To, Of: c.Name()}
	description, failed := commit.failure()
	if !failed {
		plan.Steps = slices.DeleteFunc(commit.Steps, func(s Step) bool { return s.Kind == StepResult })
		t.startPlan(plan)
		return
	}
	why := cmp.Or(commit.Problem, fmt.Sprintf("%s (%s): %s", c.Name(), c.Cause, description))
	if c.Failures++; c.Failures >= failuresMax || len(commit.Steps) == 0 {
		t.startPlan(plan)
		t.bury(c, why)
		return
	}
	t.outcome.Report(why + ": it runs again")
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.Message.Target, Handler: HandlerInvoke, Payload: payload(c),
		NotBefore: t.Now.Add(topic.PauseAfter(c.Failures))})
}
