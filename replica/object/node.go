//go:build linux || darwin || windows

package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// ErrMayHaveRun reports a call that has ended without its result: the command or the change of
// members may have run, or may run yet. Match it with errors.Is. After any other error, it has not
// run and never will.
var ErrMayHaveRun = errors.New("the command may have run")

// envelopeBytes is more than a name, a number and Since add to a command in its entry.
const envelopeBytes = 64

// Config configures a Node. The zero value is valid.
type Config struct {
	// Heartbeat is the time between two heartbeats of the leader; default 50 ms. An election begins
	// after 7 to 10 missing ones. Give all nodes the same value.
	Heartbeat time.Duration
	// CommandBytesMax is the size of the largest encoded command that Do accepts; default 64 KiB, and at
	// most raft.EntryBytesMax. A command also has to fit in an entry, to which Do adds up to 64 bytes.
	CommandBytesMax int
	// Changed receives the status after the leader, the term or the members have changed. It is no
	// lease: two nodes can both believe that they lead.
	//
	// It runs on a goroutine of its own, one call at a time, and may call the node. The first call may
	// begin before Start returns. If it is slow, it gets only the latest status. If the node stops
	// by itself, the last status is the zero value. A panic in it stops the node.
	Changed func(raft.Status)
}

func (c Config) validate() error {
	var mistakes []error
	if c.Heartbeat != 0 && c.Heartbeat < time.Millisecond {
		mistakes = append(mistakes, fmt.Errorf("Config.Heartbeat is %v: want at least 1ms, or 0 for the default", c.Heartbeat))
	}
	if c.CommandBytesMax < 0 || c.CommandBytesMax > raft.EntryBytesMax {
		mistakes = append(mistakes, fmt.Errorf("Config.CommandBytesMax is %d: want 0 to %d", c.CommandBytesMax, raft.EntryBytesMax))
	}
	return errors.Join(mistakes...)
}

func (c Config) withDefaults() Config {
	c.Heartbeat = cmp.Or(c.Heartbeat, heartbeatDefault)
	c.CommandBytesMax = min(cmp.Or(c.CommandBytesMax, commandBytesMax), raft.EntryBytesMax-envelopeBytes)
	if c.Changed == nil {
		c.Changed = func(raft.Status) {}
	}
	return c
}

// Node is a running copy of a value of type V, with commands C and results R. Its methods are safe
// for concurrent use, and each waits for its result, the end of its context or the end of the node.
// Commands and results are copied, so the caller may keep and change them.
//
// After Close, errors match live.ErrClosed. A node that has stopped by itself logs the reason, and
// returns it from each call.
type Node[V, C, R any] struct {
	config   Config
	live     *live.Node[func()]
	desk     *desk[V, C, R] // only for functions that live runs
	window   *window
	encoder  commandEncoder[C, R]
	commands copier[C]
	results  copier[R]

	running context.Context // its cause is the reason for the end
	stop    context.CancelCauseFunc
	closed  chan struct{}
	err     error // of Close
}

// Start starts a node of a group, on the data in its directory or with the zero value. It does not wait
// for the other nodes. A new group begins when all live.Config.Nodes run without data and with the same types.
// Any other node without data waits until the leader adds it; see Node.Change.
// Start turns on Introductions and DropStale. Package codec must be able to encode V, C and R.
// Start refuses a struct that has other fields beside an embedded type whose MarshalBinary would encode it.
// It also refuses types in which a stored field has moved or has another encoding, and leaves the data unchanged.
// The node logs it if it finds that a snapshot would not restore the value, as with a pointer into a slice.
//
// All nodes call change for each command, and again after a restart. It must depend only on its
// arguments, and not on a clock or the order of a map. A panic in it stops each node that reaches the
// command, until the node restarts with a corrected function. So does a result or a value that cannot be
// encoded. One node calls see for a read. It must not change the value, and a panic in it fails only that read.
//
// The node runs one of these functions at a time, and waits for it. So they must be quick, and a call of
// any Node from inside them gets an error.
func Start[V, C, R any](network live.Config, config Config, change, see func(*V, C) R) (*Node[V, C, R], error) {
	if err := errors.Join(config.validate(), checkStart(network, change, see)); err != nil {
		if network.Listener != nil {
			_ = network.Listener.Close() // as live.Start does after a failure
		}
		return nil, fmt.Errorf("start %v: %w", network.Self, err)
	}

	n := &Node[V, C, R]{
		config: config.withDefaults(), window: newWindow(), commands: newCopier[C](), results: newCopier[R](),
		closed: make(chan struct{}),
	}
	n.encoder = newCommandEncoder[C, R](n.config.CommandBytesMax)
	logger := cmp.Or(network.Logger, slog.Default()).With("node", network.Self)
	n.desk = &desk[V, C, R]{
		change: change, see: see, results: n.results, window: n.window, statuses: make(chan raft.Status, 1),
		addresses: maps.Clone(network.Peers), auditor: newAuditor(logger),
	}

	// The system has no name, so that a program can go back to New on the same directory.
	system := replica.NewSystem(func(c *replica.Context, whenDurable func(func())) struct{} {
		n.desk.open(c, n.config.Heartbeat, logger, whenDurable)
		return struct{}{}
	}, func(_ struct{}, run func()) { run() })
	network.Introductions = true
	network.DropStale = true
	var err error
	if n.live, err = live.Start(system, network, func(run func()) { run() }); err != nil {
		return nil, err
	}

	n.running, n.stop = context.WithCancelCause(context.Background())
	go n.watch(logger)
	go n.announce()
	return n, nil
}

// checkStart finds the mistakes that would otherwise show only at the first command.
func checkStart[V, C, R any](network live.Config, change, see func(*V, C) R) error {
	mistakes := []error{checkType[V]("value"), checkType[C]("command"), checkType[R]("result")}
	if change == nil || see == nil {
		mistakes = append(mistakes, errors.New("change or see is nil: pass both functions"))
	}
	if network.Recording != nil {
		mistakes = append(mistakes, errors.New("a Node's calls cannot be recorded: leave Recording nil, or use New"))
	}
	if len(network.Clients) > 0 {
		mistakes = append(mistakes, errors.New("a Node trusts all its peers: leave Clients empty"))
	}
	return errors.Join(mistakes...)
}

// watch ends the calls and frees the directory when the node stops, for whichever reason.
func (n *Node[V, C, R]) watch(logger *slog.Logger) {
	defer close(n.closed)
	select {
	case <-n.live.Done():
		n.stop(n.live.Err())
	case <-n.running.Done():
	}

	n.err = n.live.Close()
	if cause := context.Cause(n.running); !errors.Is(cause, live.ErrClosed) {
		n.err = cause
		var stack string
		if bug, ok := errors.AsType[*replica.Bug](cause); ok {
			stack = bug.Stack
		}
		logger.Error("node stopped", "error", cause, "stack", stack)
	}
}

// announce calls Config.Changed. Close does not wait for it, because Changed may call Close, or wait for
// a lock that the caller of Close holds.
func (n *Node[V, C, R]) announce() {
	for n.running.Err() == nil {
		select {
		case status := <-n.desk.statuses:
			if n.running.Err() != nil {
				break
			}
			if err := recovered("Config.Changed", func() { n.config.Changed(status) }); err != nil {
				n.stop(err)
			}
		case <-n.running.Done():
		}
	}

	// Without this call, the program would go on believing that its node leads.
	if !errors.Is(context.Cause(n.running), live.ErrClosed) {
		_ = recovered("Config.Changed", func() { n.config.Changed(raft.Status{}) }) // the node has stopped already
	}
}

// Do runs a command once on all nodes, and returns the result of change. It works at any member. A result
// means that the command is durable on a majority. Without a majority, Do waits.
//
// If the error matches ErrMayHaveRun, a second Do could run the command twice. After any other error
// the command has not run. Up to 4,096 commands with 32 MiB together are pending, and further calls wait.
func (n *Node[V, C, R]) Do(ctx context.Context, command C) (result R, err error) {
	if err := n.admit(ctx); err != nil {
		return result, err
	}
	c, err := n.encoder.newCall(command)
	if err != nil {
		return result, err
	}

	if !n.window.take(c.bytes, ctx.Done(), n.running.Done()) {
		return result, n.reason(ctx)
	}
	if n.live.Ask(ctx, func() { n.desk.do(c) }) != nil && n.live.Err() == nil {
		// The context has ended before the node got the call. A node that has stopped may have
		// got it all the same, which await finds out.
		n.window.free(c.bytes)
		return result, n.reason(ctx)
	}
	if result, err = await(ctx, n, c.call); err != nil {
		return result, err
	}

	// The object keeps its own copy, as the reply to a repetition.
	if result, err = n.results.copy(result); err != nil {
		return result, fmt.Errorf("%w: copy its result: %w", ErrMayHaveRun, err)
	}
	return result, nil
}

// Read returns the result of see for a query. It is linearizable at any member: it sees each command
// whose Do had returned at any node. It writes nothing, and waits while there is no majority.
func (n *Node[V, C, R]) Read(ctx context.Context, query C) (result R, err error) {
	// The node may still be using the query when a cancelled call has returned.
	if query, err = n.commands.copy(query); err != nil {
		return result, err
	}
	c := newCall[R]()
	return ask(ctx, n, c, func() { n.desk.read(c, query) })
}

// Change adds a member, gives it another role or removes it, and returns when it has that role. A new
// voter has then caught up. Repeating a change is safe.
//
// A new member needs a higher ID than all before it, and an address that live.CheckAddress accepts.
// If it has run in another group, it gets no data and no vote, and the error says to remove it.
// A voter stays one if the others would have no majority that runs. At a node that does not lead, the
// error matches raft.ErrNotLeader.
func (n *Node[V, C, R]) Change(ctx context.Context, member raft.Member) error {
	c := newCall[struct{}]()
	_, err := ask(ctx, n, c, func() { n.desk.changeMember(c, member) })
	return err
}

// HandOver makes another voter lead, and returns when it does. Call it before Close, so that the group
// need not wait for an election. It does nothing at a node that does not lead, and fails if no other
// voter runs.
func (n *Node[V, C, R]) HandOver(ctx context.Context) error {
	c := newCall[struct{}]()
	_, err := ask(ctx, n, c, func() { n.desk.handOver(c) })
	return err
}

// Status returns this node's view of the leader and the members, which may be stale. It needs no majority.
func (n *Node[V, C, R]) Status(ctx context.Context) (raft.Status, error) {
	c := newCall[raft.Status]()
	return ask(ctx, n, c, func() { c.end(n.desk.object.Status(), nil) })
}

// Close stops the node, ends all its calls and frees its directory. It does not wait for a running
// Config.Changed. If the node had stopped by itself, Close returns the reason.
func (n *Node[V, C, R]) Close() error {
	if isInsideStep() {
		return errInsideStep
	}
	n.stop(cmp.Or(n.live.Err(), live.ErrClosed))
	<-n.closed
	return n.err
}

// admit returns an error for a call that cannot succeed.
func (n *Node[V, C, R]) admit(ctx context.Context) error {
	if isInsideStep() {
		return errInsideStep
	}
	return n.reason(ctx)
}

// reason returns the reason why the node or the context has ended, or nil.
func (n *Node[V, C, R]) reason(ctx context.Context) error {
	if n.running.Err() != nil {
		return context.Cause(n.running)
	}
	return cmp.Or(ctx.Err(), n.live.Err())
}

// ask makes the node run a function that begins a call, and waits for the end of that call.
func ask[T, V, C, R any](ctx context.Context, n *Node[V, C, R], c *call[T], begin func()) (result T, err error) {
	if err := n.admit(ctx); err != nil {
		return result, err
	}
	if n.live.Ask(ctx, begin) != nil && c.abandon() {
		return result, n.reason(ctx)
	}
	return await(ctx, n, c)
}

// await waits for the end of a call, or abandons it.
func await[T, V, C, R any](ctx context.Context, n *Node[V, C, R], c *call[T]) (result T, err error) {
	select {
	case <-c.ended:
		return c.result, c.err
	case <-ctx.Done():
	case <-n.running.Done():
	}

	if c.abandon() {
		return result, n.reason(ctx)
	}
	select {
	case <-c.ended:
		return c.result, c.err
	default:
		return result, fmt.Errorf("%w: %w", ErrMayHaveRun, n.reason(ctx))
	}
}
