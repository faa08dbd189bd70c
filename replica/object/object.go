// Package object replicates a Go value with package raft, and runs each command on it once.
//
// A service calls Start, which runs a node on a real disk and network, and then Node.Do and Node.Read
// from any goroutine. New returns the same object as a component, for simulations and for larger
// protocols. Both store and send the same data, so they can serve one group. Start needs Linux, macOS
// or Windows, as package live does.
//
// Assumes: the same as package raft. With New, each client has a name of its own, and sends its
// next command, with a higher number, only after the reply to the last one. A client that has lost its
// count takes a new name, because its last number gets the stored reply even with another command.
// A Node manages names and numbers itself.
//
// Guarantees:
//
//  1. Commands and reads are linearizable, at any node.
//  2. A client may repeat its last command at any node. It gets the first result again.
//  3. A node that stays up replies as soon as it reaches a majority, or learns that it was removed.
//  4. No command runs twice, also after its client has expired; see Request.Since.
//  5. A snapshot restores shared and empty pointers, maps and slices, and zones; see codec.AppendSnapshot.
//  6. A node stops, and stores nothing, if its types would misread its data or a snapshot; see codec.Layout.Follows.
//  7. A node reports a snapshot without a field that it has known, and the return of a field that its snapshot has lost.
//
// Bounds: 65,536 names of clients, of which those without Since are never forgotten; 4,096 pending
// commands at a node, of 64 KiB each unless Config.CommandBytesMax says otherwise. The value and the
// last result of each client stay in memory, and each snapshot writes all of them. The package is
// meant for about 100 MB of those. A node keeps about 1.3 times that in memory, and needs 50 MB
// and five to six times that at its peaks.
package object

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/raft"
)

const (
	// These bounds keep the pending commands within 256 MiB, and the names within 4 MiB.
	clientsMax      = 1 << 16
	nameBytesMax    = 64
	pendingMax      = 4096
	commandBytesMax = 64 << 10
	// heartbeatDefault is that of package raft.
	heartbeatDefault = 50 * time.Millisecond
	// retryHeartbeats is far longer than a commit takes. A new leader gets all commands at once.
	retryHeartbeats = 4
)

// Request is a command, or with Number 0 a read.
type Request[C any] struct {
	Client  string
	Number  uint64
	Command C
	// Since lets a full object forget the client. The client reads once, and sends the Index of
	// that reply with all its commands. All nodes must know this field before a client sets it.
	Since uint64 `json:",omitempty"`
}

// Reply answers a request. With an Error, this request has not run, with three exceptions. After Expired
// it may have run, and after Interrupted it may have run or run yet. After a Since in the future it may run
// yet: a second copy in the log has a higher index.
type Reply[R any] struct {
	Client string `json:",omitempty"`
	Number uint64 `json:",omitempty"`
	Result R
	Error  string `json:",omitempty"`
	Index  uint64 `json:",omitempty"` // in the log: of the command, or the last that a read has seen
}

// Object is one node's copy of a value of type V, with commands C and results R. Package codec
// must be able to encode all three.
type Object[V, C, R any] struct {
	context     *replica.Context
	log         *raft.Log
	change, see func(*V, C) R
	deliver     func(Reply[R])
	state       state[V, R]
	pending     map[string]*pending       // by client
	reads       map[uint64]func(Reply[R]) // the receivers of the waiting reads, by the number of the read
	lastRead    uint64
	timer       *replica.Timer
	retryPause  time.Duration
	retriedTerm uint64 // the last one whose leader has got all pending commands
	names       names[R]
	types       *typeHistory
	lost        []string // see header
	report      func(problem string)
	stateBytes  int // of the last snapshot
	growth      growth
}

// state is the content of a snapshot. Between snapshots, names has the facts of Last and Since, which are nil.
type state[V, R any] struct {
	Value V
	Last  map[string]Reply[R] // by client
	Since map[string]uint64   // of the clients that may expire
	Floor uint64              // index of the last command of the client that has expired last
}

type pending struct {
	number uint64
	since  uint64
	entry  []byte
	old    bool // it was pending at the last retry
	// A command behind many bytes needs longer, so it skips some retries after each proposal.
	skips, skipsLeft int
}

// New returns an object with the zero value. All nodes call change for each command, and must
// get the same result, which shares no memory with the value. One node calls see for a read.
//
// A node outside Context.Nodes waits until the leader adds it; see Change. In package live, so does
// a node without data unless all Context.Nodes run and have none, and the same types; see raft.Config.Wary.
func New[V, C, R any](c *replica.Context, change, see func(*V, C) R, deliver func(Reply[R])) *Object[V, C, R] {
	warn := func(problem string) { c.Warn("%s", problem) }
	return newObject(c, change, see, deliver, heartbeatDefault, func(raft.Status) {}, warn)
}

// newObject is New with two settings of raft.Config, and a receiver for the problems that need an operator.
func newObject[V, C, R any](
	c *replica.Context, change, see func(*V, C) R, deliver func(Reply[R]),
	heartbeat time.Duration, changed func(raft.Status), report func(problem string),
) *Object[V, C, R] {
	o := &Object[V, C, R]{context: c, change: change, see: see, deliver: deliver, report: report, pending: map[string]*pending{}}
	o.reads = map[uint64]func(Reply[R]){}
	var err error
	o.types, err = openTypes[V, C, R](c.In("raft").In("types"))
	o.must(err)
	o.names.limit = clientsMax
	o.retryPause = retryHeartbeats * heartbeat
	o.timer = replica.NewTimer(c, func() { o.retry(false) })
	o.timer.Set(o.retryPause)
	o.log = raft.New(c.In("raft"), raft.Config{
		Apply:    o.apply,
		Borrows:  true,
		Snapshot: o.snapshot,
		Restore:  o.restore,
		Changed: func(s raft.Status) {
			o.noteStatus(s)
			changed(s)
		},
		Join:        !slices.Contains(c.Nodes(), c.Self()),
		Heartbeat:   heartbeat,
		Initial:     o.encode(o.types.present),
		InitialName: "types of value, command or result",
	})
	o.must(o.types.admitStart(o.log.HasHistory()))
	c.Bound("clients", clientsMax, func() int { return len(o.names.byName) })
	c.Bound("clients that may expire", clientsMax, o.names.byAge.Len)
	c.Bound("pending commands", pendingMax, func() int { return len(o.pending) })
	return o
}

// Value returns this node's copy, which may be stale. The caller must not change it.
func (o *Object[V, C, R]) Value() *V { return &o.state.Value }

// Leader returns the leader that this node knows, or 0.
func (o *Object[V, C, R]) Leader() replica.ID { return o.log.Leader() }

// Status returns this node's view of the log and its members.
func (o *Object[V, C, R]) Status() raft.Status { return o.log.Status() }

// Change proposes to add a member, to give it another role, or to remove it, as raft.Log.Change
// does. Repeat it until Status shows it. The error is raft.ErrNotLeader, or says why the change
// is invalid. A voter stays one if the others would have no majority that runs, because no later
// change could mend that.
func (o *Object[V, C, R]) Change(m raft.Member) error {
	status := o.Status()
	others, active, resigns := 0, 0, false
	for _, p := range status.Members {
		switch {
		case p.Role != raft.Voter:
		case p.ID == m.ID:
			resigns = m.Role == raft.Removed || m.Role == raft.Learner
		case p.Active:
			others, active = others+1, active+1
		default:
			others++
		}
	}
	if status.Leading && resigns && others > 0 && active <= others/2 {
		return fmt.Errorf("without %v, %d of %d voters would run: start or add another one first", m.ID, active, others)
	}
	return o.log.Change(m)
}

// Offer proposes a command that has no client and no reply. It may run never, late or twice.
func (o *Object[V, C, R]) Offer(command C) { o.log.Propose(o.encode(Request[C]{Command: command})) }

// Ask runs a request and delivers its reply.
func (o *Object[V, C, R]) Ask(r Request[C]) {
	refuse := func(why string) { o.deliver(Reply[R]{Client: r.Client, Number: r.Number, Error: why}) }
	switch entry, earlier := o.encode(r), o.pending[r.Client]; {
	case len(entry) > commandBytesMax:
		refuse("the request is too large: want at most 64 KiB")
	case o.isRemoved():
		refuse(removed)
	case r.Number == 0:
		o.Read(r.Command, func(reply Reply[R]) {
			reply.Client = r.Client
			o.deliver(reply)
		})
	case r.Client == "" || len(r.Client) > nameBytesMax:
		refuse("invalid Client: want a name of 1 to 64 bytes")
	case earlier == nil && len(o.pending) == pendingMax:
		refuse("too many commands wait: try again later")
	case earlier != nil && earlier.number > r.Number:
		refuse(superseded)
	default:
		o.propose(r.Client, &pending{number: r.Number, since: r.Since, entry: entry})
	}
}

// propose proposes a client's command, and repeats that until the reply.
func (o *Object[V, C, R]) propose(client string, p *pending) {
	o.pending[client] = p
	p.skipsLeft = 0
	if o.log.Propose(p.entry) {
		p.skipsLeft = p.skips
	}
}

// Read runs a linearizable read as Ask does, but passes the reply to done. If it refuses the read,
// it calls done before it returns.
func (o *Object[V, C, R]) Read(command C, done func(Reply[R])) {
	o.lastRead++
	number := o.lastRead
	switch {
	case o.isRemoved():
		done(Reply[R]{Error: removed})
	case o.log.Read(func() { o.endRead(number, command) }):
		o.reads[number] = done
	default:
		done(Reply[R]{Error: "too many reads wait: try again later"})
	}
}

// endRead answers a read, unless it was refused meanwhile.
func (o *Object[V, C, R]) endRead(number uint64, command C) {
	done, waits := o.reads[number]
	if !waits {
		return
	}
	delete(o.reads, number)
	done(Reply[R]{Result: o.see(o.Value(), command), Index: o.Status().Applied})
}

// superseded must not advise higher numbers: on its way up, the client would get the stored reply to
// another command. Errors are no part of the state, so nodes may differ in their words.
const superseded = "the client has used a higher Number: if it has lost its count, use a new Client, with Since"

// noteStatus gives each leader the pending commands once. The status changes several times in a term, and
// further copies of a backlog could keep the leader from its heartbeats.
func (o *Object[V, C, R]) noteStatus(s raft.Status) {
	if s.Leader == 0 || s.Term == o.retriedTerm {
		o.refuseIfRemoved()
		return
	}
	o.retriedTerm = s.Term
	o.retry(true)
}

func (o *Object[V, C, R]) refuseIfRemoved() {
	if len(o.pending)+len(o.reads) > 0 && o.isRemoved() {
		o.refuseWaiting()
	}
}

// retry proposes the old pending commands again, or all.
func (o *Object[V, C, R]) retry(all bool) {
	o.refuseIfRemoved()
	for _, client := range slices.Sorted(maps.Keys(o.pending)) {
		p := o.pending[client]
		if all || (p.old && p.skipsLeft == 0) {
			o.propose(client, p)
		} else {
			p.skipsLeft = max(p.skipsLeft-1, 0)
		}
		p.old = true
	}
	o.timer.Set(o.retryPause)
}

func (o *Object[V, C, R]) apply(index uint64, entry []byte) {
	o.growth.appliedBytes += len(entry)
	var r Request[C]
	o.must(codec.Decode(entry, &r))
	reply := Reply[R]{Client: r.Client, Number: r.Number, Index: index}
	switch c, known := o.names.byName[r.Client]; {
	case r.Number == 0:
		o.change(o.Value(), r.Command)
	case known && r.Since != c.since:
		reply.Error = "the Client has used another Since: keep the first one, or use a new name if it has lost its count"
	case known && r.Number == c.last.Number:
		reply = c.last
	case known && r.Number < c.last.Number:
		reply.Error = superseded
	case r.Since >= index:
		reply.Error = "Since is in the future: the command may still run; use the Index of a read, and a new Client"
	case known:
		reply.Result = o.change(o.Value(), r.Command)
		o.names.renew(c, reply)
	case r.Since != 0 && r.Since < o.state.Floor:
		reply.Error = Expired
	case !o.makeRoom():
		reply.Error = "there are too many clients: only known ones can go on, each with its own count"
	default:
		reply.Result = o.change(o.Value(), r.Command)
		o.names.add(r.Client, reply, r.Since)
	}
	if p := o.pending[r.Client]; p != nil && p.number == r.Number && p.since == r.Since {
		delete(o.pending, r.Client)
		o.deliver(reply)
	}
}

func (o *Object[V, C, R]) encode(value any) []byte {
	b, err := codec.Encode(value)
	o.must(err)
	return b
}

func (o *Object[V, C, R]) must(err error) {
	if err != nil {
		o.context.Check(false, "%v", err)
	}
}
