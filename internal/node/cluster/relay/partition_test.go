package relay

import (
	"iter"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// stored is the durable state of a log group.
type stored struct {
	epoch      msg.Epoch
	owner      *node
	partitions [worldPartitions]partition
}

// partition is the durable state of a partition. It remembers the answers to requests with an
// identity, and the last one of each session, for answersKept.
type partition struct {
	version msg.Index
	records []*msg.Record // of its channels
	answers map[msg.Identity]answer
}

type answer struct {
	number uint64 // of the session
	reply  msg.Reply
	at     msg.Time
}

const answersKept = 2 * repeatAgeMax

// opening is a log group at a node. Its channels are those of the engine.
type opening struct {
	node     *node
	group    uint16
	epoch    msg.Epoch
	started  bool // it has sent again the messages of the last opening
	closed   bool
	versions [worldPartitions]msg.Index // state in memory, which may be older than the stored one
	channels [worldPartitions]*channel.Table
	commands []routed
	replies  []reply // not sent yet
	waiting  []reply // to callers that wait until they leave
}

type routed struct {
	partition msg.Partition
	command   msg.Command
}

type reply struct {
	waiter msg.Waiter
	msg.Reply
}

var defaults = limits.Limits{}.WithDefaults()

// open makes a node the owner of a log group.
func (n *node) open(group uint16) {
	s := &n.stored[group]
	s.epoch++
	s.owner = n
	o := &opening{node: n, group: group, epoch: s.epoch}
	for p := int(group); p < worldPartitions; p += worldGroups {
		o.versions[p] = s.partitions[p].version
		o.channels[p] = channel.New(msg.Partition(p), worldPartitions, &defaults)
		for _, r := range s.partitions[p].records {
			o.channels[p].Fold(r)
		}
		o.channels[p].EndReplay()
	}
	n.openings = append(n.openings, o)
	n.Logf("node %v opens group %d with epoch %d", n.id, group, o.epoch)
	n.relay.Open(group, o.epoch, o.command)
}

// stop closes the log group at this node. It then answers some requests with an error, and may
// process others until the next opening.
func (o *opening) stop() {
	o.closed = true
	o.node.Logf("node %v closes epoch %d of group %d", o.node.id, o.epoch, o.group)
	o.node.relay.Close(o.group)
	if s := &o.node.stored[o.group]; s.epoch == o.epoch {
		s.owner = nil
	}
	for _, r := range o.waiting {
		o.answer(r.waiter, msg.Reply{Invocation: r.Invocation, Err: msg.Errorf(msg.CodeUnavailable, "the log group has stopped")})
	}
	o.waiting = nil
}

// command processes some commands at once, as if another goroutine did it.
func (o *opening) command(p msg.Partition, c msg.Command) {
	if o.node.prompt && (c.Kind == msg.CommandRequest || c.Kind == msg.CommandResend) && len(o.commands) == 0 {
		o.process(p, &c)
		return
	}
	o.commands = append(o.commands, routed{p, c})
}

// start sends the messages of the last opening again.
func (o *opening) start() {
	o.started = true
	for p, table := range o.channels {
		for q := range worldPartitions {
			if table != nil && o.writes() {
				o.deliver(msg.Partition(p), msg.Partition(q))
			}
		}
	}
}

// step sends a reply or processes a command. It reports whether there was one.
func (o *opening) step() bool {
	switch {
	case !o.started:
		o.start()
	case len(o.replies) > 0 && (len(o.commands) == 0 || o.node.choose(2) == 0):
		at := o.node.choose(len(o.replies))
		r := o.replies[at]
		o.replies = slices.Delete(o.replies, at, at+1)
		r.waiter.Answer(r.Reply)
	case len(o.commands) > 0:
		next := o.commands[0]
		o.commands = o.commands[1:]
		o.process(next.partition, &next.command)
	default:
		return o.send()
	}
	return true
}

// send lets a partition send a message now and then.
func (o *opening) send() bool {
	n := o.node
	if o.closed || n.counter%4 > 0 {
		return false
	}
	n.counter++
	from, to := msg.Partition(o.group), msg.Partition(n.choose(worldPartitions))
	if int(to)%worldGroups != int(o.group) && o.writes() {
		var r msg.Record
		o.channels[from].Send(&r, &msg.Message{Kind: msg.MessageSend}, to)
		o.commit(from, &r)
	}
	return true
}

// writes reports whether the group can still write to its log. If another node owns it, this one
// has no connection to the log, and waits for it in vain.
func (o *opening) writes() bool { return o.node.stored[o.group].epoch == o.epoch }

func (o *opening) process(p msg.Partition, c *msg.Command) {
	table := o.channels[p]
	switch c.Kind {
	case msg.CommandRequest:
		o.request(p, c)
		return
	case msg.CommandLeave:
		o.waiting = slices.DeleteFunc(o.waiting, func(r reply) bool {
			return r.waiter == c.Waiter && r.Invocation == c.Request.Invocation
		})
		return
	}
	if !o.writes() {
		return
	}
	switch c.Kind {
	case msg.CommandDeliver:
		next, consumed := table.Receive(c.Message)
		if consumed {
			o.acknowledge(c.Message.ID)
		}
		for ; next != nil; next = table.After(next) {
			o.commit(p, &msg.Record{Consumed: []msg.MessageID{next.ID}})
		}
	case msg.CommandAck:
		table.Acknowledged(c.Ack, o.node.now)
		o.commit(p, &msg.Record{})
	case msg.CommandResend:
		table.Outboxes[c.Partition].Resend()
		o.deliver(p, c.Partition)
	}
}

// commit writes a record and then has its effects.
func (o *opening) commit(p msg.Partition, r *msg.Record) {
	o.channels[p].WriteAcks(r)
	o.channels[p].Fold(r)
	s := &o.node.stored[o.group].partitions[p]
	s.records = append(s.records, r)
	for _, id := range r.Consumed {
		if o.node.received[id] {
			o.node.Fatalf("message %v was received twice", id)
		}
		o.node.received[id] = true
		o.acknowledge(id)
	}
	for _, m := range r.Outbox {
		o.deliver(p, m.ID.Destination)
	}
}

func (o *opening) acknowledge(id msg.MessageID) {
	o.node.relay.Command(id.Source, msg.Command{Kind: msg.CommandAck, Ack: id})
}

func (o *opening) deliver(p, to msg.Partition) {
	for m := o.channels[p].Deliverable(to); m != nil; m = o.channels[p].Deliverable(to) {
		o.node.relay.Command(to, msg.Command{Kind: msg.CommandDeliver, Message: m})
	}
}

func (o *opening) request(p msg.Partition, c *msg.Command) {
	r := msg.Reply{Invocation: c.Request.Invocation}
	switch c.Request.Operation {
	case msg.OperationPeek:
		r.Version = o.versions[p]
	case msg.OperationResult:
		o.waiting = append(o.waiting, reply{c.Waiter, r})
		return
	case msg.OperationCall:
		if !o.writes() {
			return
		}
		r = o.update(p, c.Request)
	}
	o.answer(c.Waiter, r)
}

func (o *opening) answer(w msg.Waiter, r msg.Reply) {
	if o.node.prompt {
		w.Answer(r)
	} else {
		o.replies = append(o.replies, reply{w, r})
	}
}

// update processes a request once for each identity, or refuses it.
func (o *opening) update(p msg.Partition, r *msg.Request) msg.Reply {
	n, s, id := o.node, &o.node.stored[o.group].partitions[p], r.Identity
	if id.IsZero() {
		n.Fatalf("request %v has no identity", r.Invocation)
	}
	id.SessionNumber = 0
	known, found := s.answers[id]
	if found && n.now-known.at > answersKept {
		found = false
	}
	switch {
	case found && known.number > r.Identity.SessionNumber:
		return msg.Reply{Invocation: r.Invocation, Err: msg.Errorf(msg.CodeConflict, "the session has a newer request")}
	case found && known.number == r.Identity.SessionNumber:
		return known.reply
	case n.choose(8) == 0:
		return msg.Reply{Invocation: r.Invocation, Err: msg.Errorf(msg.CodeResourceExhausted, "no room")}
	case n.effects[r.Invocation] > 0:
		n.Fatalf("request %v has two effects", r.Invocation)
	}
	s.version++
	o.versions[p] = s.version
	n.effects[r.Invocation] = s.version
	done := msg.Reply{Invocation: r.Invocation, Version: s.version}
	if s.answers == nil {
		s.answers = map[msg.Identity]answer{}
	}
	s.answers[id] = answer{r.Identity.SessionNumber, done, n.now}
	return done
}

// checkMessages checks that no message waits, and that the groups do not wait for callers.
func (w *world) checkMessages() {
	for g := range w.stored {
		owner := w.stored[g].owner
		for _, o := range owner.openings {
			if o.epoch != w.stored[g].epoch || int(o.group) != g {
				continue
			}
			if len(o.waiting) > 0 {
				w.Errorf("%d callers that have left still wait at log group %d", len(o.waiting), g)
			}
			for p := g; p < worldPartitions; p += worldGroups {
				for to := range o.channels[p].Outboxes {
					if box := &o.channels[p].Outboxes[to]; box.Count > 0 {
						w.Errorf("%d of %d messages from partition %d to %d are not acknowledged", box.Count, box.Next, p, to)
					}
				}
			}
		}
	}
}

// keysOf yields the keys in order, so that a schedule can be repeated.
func keysOf(links map[host.NodeID]*link) iter.Seq[host.NodeID] {
	return slices.Values(slices.SortedFunc(maps.Keys(links), func(a, b host.NodeID) int { return int(a[0]) - int(b[0]) }))
}
