package ingress

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Config configures an Ingress. All fields but Stuck, Memory and BodyBytesMax are required.
type Config struct {
	Description  program.Description
	Partitions   int
	Command      func(msg.Partition, msg.Command) // sends a command to a partition
	Room         func() error                     // returns an error if there is no room for new work
	Stuck        func() error                     // returns why admitted requests would hang; may be nil
	Memory       *shortage.Watch                  // learns the size of each input before its partition has it
	Now          func() msg.Time
	Nonce        uint64 // random; distinguishes the invocations of this process from those of others
	BodyBytesMax int    // default BodyBytesMaxDefault
}

// BodyBytesMaxDefault is the default limit of a request's body.
const BodyBytesMaxDefault = 8 << 20

// Ingress admits requests. It is safe for concurrent use.
type Ingress struct {
	config  Config
	kinds   byname.Table[*served]
	retired sync.Map                 // *served by name; at most the recorded kinds
	views   map[string]*program.View // by name
	spaces  map[string]bool          // affinities
	events  map[string]*program.Event
	changes func(*msg.Request) bool
	waiters *sync.Pool // see newWaiters
	state   atomic.Int32
	broken  chan struct{} // closed by Fail
	failure *msg.Error    // set before broken is closed

	// Each request changes these, so they share no cache line with the fields above.
	_        [64]byte
	counter  atomic.Uint64
	inflight atomic.Int64
	_        [64]byte
	lobbies  *[lobbyCount]lobby
}

// served is a kind or a workflow of the program.
type served struct {
	kind     msg.Kind
	space    msg.Space // of the kind's instances without a namespace
	handlers byname.Table[*msg.Handler]
}

// partitionOf is msg.PartitionOf for an instance of a kind that newServed has prepared.
func (s *served) partitionOf(target *msg.Ref, partitions int) msg.Partition {
	if target.Namespace != "" {
		return msg.PartitionOf(*target, s.kind.Affinity, partitions)
	}
	return s.space.PartitionOf(target.Key, partitions)
}

// The states of an Ingress.
const (
	starting int32 = iota
	open
	stopping
)

// New returns an Ingress that refuses requests until Open.
func New(c Config) *Ingress {
	if c.BodyBytesMax == 0 {
		c.BodyBytesMax = BodyBytesMaxDefault
	}
	i := &Ingress{config: c, spaces: map[string]bool{}, events: map[string]*program.Event{}, broken: make(chan struct{})}
	i.lobbies = new([lobbyCount]lobby)
	i.waiters = newWaiters(i.lobbies)
	for _, k := range c.Description.Kinds {
		if k.Hidden() {
			continue
		}
		i.kinds.Set(k.Name, newServed(k))
		i.spaces[k.Affinity] = k.Affinity != ""
	}
	i.views, i.changes = map[string]*program.View{}, Changes(c.Description)
	for _, v := range c.Description.Views {
		i.views[v.Name()] = &v
	}
	for n := range c.Description.Events {
		i.events[c.Description.Events[n].Name] = &c.Description.Events[n]
	}
	return i
}

func newServed(k msg.Kind) *served {
	s := &served{kind: k, space: msg.SpaceOf("", k.Name, k.Affinity)}
	for n := range k.Handlers {
		h := &k.Handlers[n]
		s.handlers.Set(h.Name, h)
		for _, alias := range h.Aliases {
			s.handlers.Set(alias, h)
		}
	}
	return s
}

// RunStartup sends the startup requests of the program for some partitions, and waits for their
// replies. The Ingress need not be open.
func (i *Ingress) RunStartup(ctx context.Context, owned func(msg.Partition) bool) error {
	for _, r := range i.config.Description.Startup {
		if !owned(i.partition(&r)) {
			continue
		}
		if err := i.DoStartup(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// DoStartup is RunStartup for one request, on any partition.
func (i *Ingress) DoStartup(ctx context.Context, r msg.Request) error {
	if reply := i.sendAndWait(ctx, &r); reply.Err != nil {
		return fmt.Errorf("startup request %s of %v: %w", r.Handler, r.Target, reply.Err)
	}
	return nil
}

// SendStartup sends startup request n of some partitions, from 0, and returns without waiting
// for its reply. It reports false if they have fewer startup requests.
func (i *Ingress) SendStartup(n int, owned func(msg.Partition) bool, w msg.Waiter) bool {
	list := slices.DeleteFunc(slices.Clone(i.config.Description.Startup), func(r msg.Request) bool { return !owned(i.partition(&r)) })
	if n >= len(list) {
		return false
	}
	i.sendTo(i.partition(&list[n]), &list[n], w)
	return true
}

// Open admits requests.
func (i *Ingress) Open() { i.state.CompareAndSwap(starting, open) }

// Stop refuses new requests. Admitted requests continue.
func (i *Ingress) Stop() { i.state.Store(stopping) }

// Fail refuses new requests, and returns an error from all calls that wait for a reply:
// this process sends no more replies. The caller calls it once.
func (i *Ingress) Fail(cause error) {
	i.Stop()
	i.failure = msg.Errorf(msg.CodeUnavailable, "%v; the request may have been processed", cause).With(msg.CodeServerLeft)
	close(i.broken)
	for n := range i.lobbies {
		i.lobbies[n].close()
	}
}

// Inflight returns the number of calls to Do and Begin that wait for a reply.
func (i *Ingress) Inflight() int { return int(i.inflight.Load()) }

// Ready returns an error before Open, after Stop, and while requests would hang. In that last case the
// Ingress still admits them.
func (i *Ingress) Ready() error {
	state := i.state.Load()
	if state == stopping {
		return errors.New("the server is stopping")
	}
	if i.config.Stuck != nil {
		if err := i.config.Stuck(); err != nil {
			return err
		}
	}
	if state == starting {
		return errors.New("the server is recovering")
	}
	return nil
}

// Describe returns the description of the program.
func (i *Ingress) Describe() program.Description { return i.config.Description }

// waiter waits for one reply.
type waiter struct {
	reply    msg.Reply
	answered atomic.Bool   // reply is set
	bell     chan struct{} // has a token if the wait may be over
	read     *msg.Turn     // memory for reads; nil: there is none yet

	lobby  *lobby
	place  int  // in lobby.sleepers
	relies bool // the lobby watches the context
}

var _ msg.Waiter = (*waiter)(nil)

// newWaiters returns a pool of waiters. Go keeps a pool for one more collection after its last use, so the pool must
// not lead to the ingress: a stopped node would count as live memory, and raise the collector's goal.
func newWaiters(lobbies *[lobbyCount]lobby) *sync.Pool {
	var made atomic.Uint32
	return &sync.Pool{New: func() any {
		return &waiter{bell: make(chan struct{}, 1), lobby: &lobbies[made.Add(1)%lobbyCount]}
	}}
}

// Answer implements msg.Waiter. It is called once for each request.
func (w *waiter) Answer(r msg.Reply) {
	w.reply = r
	w.answered.Store(true)
	w.ring()
}

// AnswerRead gives t.Answer(o) to the waiter of a read. For a caller of Do it writes only the fields
// that are set, because a reply is large.
func AnswerRead(t *msg.Turn, o *msg.Outcome) {
	w, ok := t.Waiter.(*waiter)
	if !ok {
		t.Waiter.Answer(t.Answer(o))
		return
	}
	w.reply.Invocation, w.reply.Payload, w.reply.Err, w.reply.Found = t.Message.Invocation, o.Output, o.Err, true
	w.answered.Store(true)
	w.ring()
}

func (w *waiter) ring() {
	select {
	case w.bell <- struct{}{}:
	default:
	}
}

// Do admits a request and waits for its reply until ctx is done. An admitted request
// continues after that, unless the gate of an overloaded node still holds it; the error then says that it may have been processed. A request
// whose context is already done is not admitted. The deadline of ctx is not that of the
// request.
func (i *Ingress) Do(ctx context.Context, r *msg.Request) (reply msg.Reply) {
	i.DoInto(ctx, r, &reply)
	return reply
}

// DoInto is Do with memory for the reply, which is too large to copy through each layer.
func (i *Ingress) DoInto(ctx context.Context, r *msg.Request, reply *msg.Reply) {
	i.inflight.Add(1)
	defer i.inflight.Add(-1)
	if ctx.Err() != nil {
		*reply = msg.Reply{Err: ErrorBefore(ctx)}
		return
	}
	to := i.resolve(r)
	if to.handler == nil || r.Hidden {
		*reply = i.doOther(ctx, r)
		return
	}
	if err := i.admitTo(to, r); err != nil {
		*reply = msg.Reply{Err: err}
		return
	}
	p, w := to.served.partitionOf(&r.Target, i.config.Partitions), i.waiters.Get().(*waiter)
	i.name(p, r)
	s := sent{p, r.Invocation, w}
	i.config.Command(p, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: w, Turn: w.readMemory(to.handler, r)})
	i.waitInto(ctx, w, s.invocation, func() { i.abandon(&s) }, reply)
}

// doOther is Do for a request that runs no handler which callers can see.
func (i *Ingress) doOther(ctx context.Context, r *msg.Request) msg.Reply {
	if v := i.viewOf(r); v != nil {
		return i.doView(ctx, v, r)
	}
	if i.needsSearch(r) {
		if err := i.awaitSearch(ctx, r.Target.Kind); err != nil {
			return msg.Reply{Err: err}
		}
	}
	admit := i.admit
	if r.Hidden {
		admit = i.admitHidden
	}
	if err := admit(r); err != nil {
		return msg.Reply{Err: err}
	}
	if r.Operation == msg.OperationResolve && r.Err == nil && i.config.Description.Refuse != nil {
		if err := i.checkPromise(ctx, r); err != nil {
			return msg.Reply{Err: err}
		}
	}
	if namesInvocation(r) {
		return i.findInvocation(ctx, r)
	}
	if r.Operation == msg.OperationAwait {
		return i.await(ctx, r)
	}
	if !i.isForAll(r) {
		return i.sendAndWait(ctx, r)
	}
	return i.gather(ctx, r)
}

// gather sends a request to all partitions and waits for the merged reply.
func (i *Ingress) gather(ctx context.Context, r *msg.Request) msg.Reply {
	w := i.waiters.Get().(*waiter)
	all := i.route(r, w)
	return i.wait(ctx, w, msg.InvocationID{}, func() { i.abandonAll(all) })
}

// sendAndWait sends a request to its partition and waits for the reply.
func (i *Ingress) sendAndWait(ctx context.Context, r *msg.Request) msg.Reply {
	w := i.waiters.Get().(*waiter)
	s := i.sendTo(i.partition(r), r, w)
	return i.wait(ctx, w, s.invocation, func() { i.abandon(&s) })
}

// sent is a request that a partition has received, and the waiter for its reply.
type sent struct {
	partition  msg.Partition
	invocation msg.InvocationID
	waiter     msg.Waiter
}

// Send admits a request, sends it to its partitions and returns. The waiter gets one
// reply, from any goroutine, possibly before Send returns. To stop waiting, the caller
// calls abandon: the request continues, and the waiter may get no reply. Fail does not
// reach these waiters, and Inflight does not count them.
func (i *Ingress) Send(r *msg.Request, w msg.Waiter) (abandon func()) {
	if i.needsSearch(r) {
		return i.sendAfterSearch(r, w)
	}
	return i.sendAdmitted(r, w, i.admit(r))
}

// SendHidden is Send for a hidden kind of the program. The caller knows that the kind has
// the handler.
func (i *Ingress) SendHidden(r *msg.Request, w msg.Waiter) (abandon func()) {
	return i.sendAdmitted(r, w, i.admitHidden(r))
}

func (i *Ingress) admitHidden(r *msg.Request) *msg.Error {
	i.noteInput(r)
	err := i.checkReady()
	if err == nil && r.Operation.Scope() != msg.ScopeKind {
		if err = CheckKey(r); err == nil && i.changes(r) && !i.steers(r) {
			err = i.checkRoom()
		}
	}
	return err
}

// steers reports whether a request calls a handler with msg.Handler.Steers.
func (i *Ingress) steers(r *msg.Request) bool {
	return r.Operation == msg.OperationCall && slices.ContainsFunc(i.config.Description.Kinds, func(k msg.Kind) bool {
		return k.Name == r.Target.Kind && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool { return h.Steers && h.Name == r.Handler })
	})
}

// sendAdmitted sends a request unless refused is an error.
func (i *Ingress) sendAdmitted(r *msg.Request, w msg.Waiter, refused *msg.Error) (abandon func()) {
	if refused != nil {
		w.Answer(msg.Reply{Err: refused})
		return func() {}
	}
	if r.Operation == msg.OperationAwait {
		return i.beginAwait(r, w, ageUnknown).abandon
	}
	all := i.route(r, w)
	return func() { i.abandonAll(all) }
}

// isForAll reports whether a request is for all partitions.
func (i *Ingress) isForAll(r *msg.Request) bool {
	return r.Operation.IsList() || i.hasUnknownPlace(r) || isForAllViews(r)
}

// route sends an admitted request to its partition, or to all.
func (i *Ingress) route(r *msg.Request, w msg.Waiter) []sent {
	switch r.Operation.Scope() {
	case msg.ScopeKind:
		return i.sendToAll(r, w, func(replies []msg.Reply) msg.Reply { return mergeKeys(replies, r.Limit) })
	case msg.ScopeAll:
		return i.sendToAll(r, w, func(replies []msg.Reply) msg.Reply { return mergePlaces(replies, r.Limit) })
	}
	if i.hasUnknownPlace(r) {
		kind := r.Target.Kind
		return i.sendToAll(r, w, func(replies []msg.Reply) msg.Reply { return i.withNearestKind(chooseSuccess(replies), kind) })
	}
	if isForAllViews(r) {
		return i.sendToViews(r, w)
	}
	return []sent{i.sendTo(i.partition(r), r, w)}
}

// sendToAll sends copies of a request to all partitions. The waiter gets one reply,
// merged from theirs.
func (i *Ingress) sendToAll(r *msg.Request, w msg.Waiter, merge func([]msg.Reply) msg.Reply) []sent {
	g := &gathering{replies: make([]msg.Reply, i.config.Partitions), merge: merge, waiter: w}
	g.all = make([]*gatherer, i.config.Partitions)
	g.share = shareOf(r, i.config.Partitions)
	g.missing.Store(int32(i.config.Partitions))
	all := make([]sent, i.config.Partitions)
	for p := range all {
		one := &gatherer{gathering: g, partition: p, request: *r}
		one.again = func(rest *msg.Request) { i.sendTo(msg.Partition(p), rest, one) }
		g.all[p] = one
		request := *r
		request.Limit = g.share
		all[p] = i.sendTo(msg.Partition(p), &request, one)
	}
	return all
}

// sendTo sends a request to a partition, with a new invocation id if it has none.
func (i *Ingress) sendTo(p msg.Partition, r *msg.Request, w msg.Waiter) sent {
	i.name(p, r)
	i.config.Command(p, msg.Command{Kind: msg.CommandRequest, Request: r, Waiter: w})
	return sent{p, r.Invocation, w}
}

// name gives a request a new invocation id, if it has none.
func (i *Ingress) name(p msg.Partition, r *msg.Request) {
	if r.Invocation.IsZero() {
		r.Invocation = forCaller(msg.NewInvocationID(p, i.config.Nonce, i.counter.Add(1)), r)
	}
}

// wait waits for a reply until ctx is done or Fail is called. A reply that has arrived
// is returned in any case. An error names the invocation, if there is one.
func (i *Ingress) wait(ctx context.Context, w *waiter, invocation msg.InvocationID, abandon func()) (reply msg.Reply) {
	i.waitInto(ctx, w, invocation, abandon, &reply)
	return reply
}

// waitInto is wait with memory for the reply.
func (i *Ingress) waitInto(ctx context.Context, w *waiter, invocation msg.InvocationID, abandon func(), reply *msg.Reply) {
	if !w.answered.Load() {
		w.lobby.sleep(w, ctx.Done())
	}
	switch {
	case w.answered.Load():
		*reply = w.reply
		i.recycle(w)
	case isClosed(i.broken):
		*reply = msg.Reply{Invocation: invocation, Err: i.failure}
	default:
		abandon()
		*reply = msg.Reply{Invocation: invocation, Err: errorAfter(ctx)}
	}
}

// recycle returns a waiter that has had its reply to the pool.
func (i *Ingress) recycle(w *waiter) {
	w.freeRead()
	w.reply = msg.Reply{}
	w.answered.Store(false)
	i.waiters.Put(w)
}

// abandonAll tells the partitions that have not replied to forget the waiter. The waiters
// do not return to the pool, because a reply may still arrive.
func (i *Ingress) abandonAll(all []sent) {
	for n := range all {
		if g, one := all[n].waiter.(*gatherer); !one || !g.answered.Load() {
			i.abandon(&all[n])
		}
	}
}

func (i *Ingress) abandon(s *sent) {
	i.config.Command(s.partition, msg.Command{
		Kind: msg.CommandLeave, Request: &msg.Request{Invocation: s.invocation}, Waiter: s.waiter})
}

// ErrStopped is the error of an Ingress that has stopped. Connections within the process do
// not retry after it.
var ErrStopped = msg.Errorf(msg.CodeUnavailable, "the server has stopped")

// Errors of requests whose context was done before they were admitted. They were not
// processed.
var (
	errLate      = msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed before the request was sent")
	errCancelled = msg.Errorf(msg.CodeCancelled, "the context was cancelled before the request was sent")
)

// IsUnsent reports whether an error is ErrStopped or from ErrorBefore: no partition has got the
// request, and a repeat is useless.
func IsUnsent(err *msg.Error) bool { return err == errLate || err == errCancelled || err == ErrStopped }

// ErrorBefore returns the error of a request that was not sent because ctx was done.
func ErrorBefore(ctx context.Context) *msg.Error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errLate
	}
	return errCancelled
}

// errorAfter returns the error of a request that has no reply although ctx is done.
func errorAfter(ctx context.Context) *msg.Error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return msg.Errorf(msg.CodeDeadlineExceeded, "no reply before the deadline; the request may still be processed")
	}
	return ErrLeft
}

// partition returns the partition of a request.
func (i *Ingress) partition(r *msg.Request) msg.Partition {
	if namesInvocation(r) {
		return r.Invocation.Partition().Within(i.config.Partitions)
	}
	if r.Survey != nil {
		return r.Survey.Partition
	}
	affinity := ""
	if k := i.kinds.Get(r.Target.Kind); k != nil {
		affinity = k.kind.Affinity
	} else if k := i.retiredKind(r.Target.Kind); k != nil {
		affinity = k.kind.Affinity
	}
	return msg.PartitionOf(r.Target, affinity, i.config.Partitions)
}

// hasUnknownPlace reports whether an operator's request is about a parked entity of a
// kind that the program does not have any more. Its affinity, and so its partition, is
// unknown.
func (i *Ingress) hasUnknownPlace(r *msg.Request) bool {
	return r.Operation.Scope() == msg.ScopeInstance && r.Mode == 0 && i.kinds.Get(r.Target.Kind) == nil && r.Operation != msg.OperationErase
}
