package remote

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Target names an actor by type and ID, or a service by type if ID is empty. None of
// the fields contains a slash.
type Target struct{ App, Type, ID string }

// IsService reports whether the target is a service.
func (t Target) IsService() bool { return t.ID == "" }

// Key returns the key of the actor: "app/type/id".
func (t Target) Key() string { return t.App + "/" + t.Type + "/" + t.ID }

// String returns the target as "type[id]" or "service type".
func (t Target) String() string {
	if t.IsService() {
		return "service " + t.Type
	}
	return t.Type + "[" + t.ID + "]"
}

// ParseActor is the inverse of Key.
func ParseActor(key string) (Target, error) {
	app, rest, _ := strings.Cut(key, "/")
	kind, id, _ := strings.Cut(rest, "/")
	if app == "" || kind == "" || id == "" || strings.Contains(id, "/") {
		return Target{}, fmt.Errorf("%.64q names no actor: want app/type/id", key)
	}
	return Target{App: app, Type: kind, ID: id}, nil
}

// InvocationKind tells where the result of an invocation goes. The numbers are on the
// wire.
type InvocationKind uint8

// The kinds of invocations.
const (
	InvocationCall    InvocationKind = iota + 1 // to the caller, which waits
	InvocationTell                              // nowhere: the caller does not wait
	InvocationPromise                           // to a promise, which keeps it under the name of the request
	InvocationDelete                            // nowhere: the invocation deletes the actor
)

// Invocation requests one run of a method. The run may take several attempts.
type Invocation struct {
	Request     string // name, such as "req-…": the same in all attempts and after tail calls
	Flow        string // name, such as "flow-…": calls of the flow that holds an actor enter it at once
	Sequence    uint32 // number of tail calls before this invocation
	Kind        InvocationKind
	Target      Target
	Method      string       // HTTP method, for a service
	Path        string       // with a leading slash; for a service also with the query
	Headers     []msg.Header // HTTP headers, for a service
	ContentType string
	Body        []byte
	To          Address       // gets the result; zero: the sender of the request, if it waits
	BusyTimeout time.Duration // bound for the wait in the queue of the actor, if a caller waits; 0: none
	StartWithin time.Duration // bound for the wait for a process, if a caller waits; 0: none
	StartBy     msg.Time      // end of StartWithin, which the server sets
	Parent      string        // request of the caller, for logs
	CancelWith  string        // session of the caller: if it has ended, the invocation does not start; empty: it starts in any case
	Traceparent string        // of the request that has queued it, as in Request; the server sets it
}

// IsAwaited reports whether a caller or a promise gets the result. Other invocations
// have no timeout: they wait until a process runs them.
func (i *Invocation) IsAwaited() bool {
	return i.Kind == InvocationCall || i.Kind == InvocationPromise
}

// Address names the receiver of a result: a pending reply, or an entity, which gets it
// with its handler "result". The zero value is no receiver.
type Address struct {
	Reply   msg.ReplyTo
	Entity  msg.Ref
	Request string // request of the entity that made the call
	Call    Call   // call of that request
}

// IsZero reports whether there is no receiver.
func (a *Address) IsZero() bool { return a.Reply.IsZero() && a.Entity.Kind == "" }

// Call identifies a call among those of a request, in all its attempts: by its
// content, and by the number of equal calls before it. The order of different calls
// does not matter.
type Call struct {
	Hash       msg.Fingerprint // of kind, target, method, path, content type and body
	Occurrence uint32          // from 1
}

// Key returns a key for the call.
func (c *Call) Key() string { return fmt.Sprintf("%x/%d", c.Hash[:], c.Occurrence) }

// Result is the result of an invocation, as an HTTP response.
type Result struct {
	Status      uint16
	ContentType string
	Headers     []msg.Header // of the response of a service
	Body        []byte
	Failure     string // error of the system, whose class is Status; Body is empty then
}

// Failed returns the result for an error of the system.
func Failed(status uint16, format string, args ...any) Result {
	return Result{Status: status, Failure: fmt.Sprintf(format, args...)}
}

// Outgoing is one thing that an attempt sends: an invocation, an event for a topic, or
// changes of its actor that do not wait for the completion.
type Outgoing struct {
	Call       Call
	Invocation Invocation // Request is its name, if no earlier attempt has sent it
	Topic      string     // not empty: publish the body of Invocation there
	Changes    []Change   // not empty: change the actor
}

// ChangeKind is a kind of change. The numbers are on the wire.
type ChangeKind uint8

// The kinds of changes.
const (
	ChangePut    ChangeKind = iota + 1 // set entry Key of Field to Value
	ChangeRemove                       // remove entry Key of Field
	ChangeClear                        // remove all entries of Field
	ChangeReset                        // remove all state
)

// The fields of an actor with state of the application. The field of a submap is FieldSubmap
// with its name. All other fields depend on the programming model.
const (
	FieldState  = "s"  // entries that are in no submap
	FieldSubmap = "m:" // with the name of the submap
)

// IsState reports whether a field contains state of the application.
func IsState(field string) bool {
	return field == FieldState || strings.HasPrefix(field, FieldSubmap)
}

// Change is one change of an actor.
type Change struct {
	Kind  ChangeKind
	Field string
	Key   string
	Value []byte
}

// Assignment assigns one attempt of an invocation to a process.
type Assignment struct {
	Token       uint64 // identifies the invocation with its sequence; never 0
	Attempt     uint32 // from 1
	Invocation  Invocation
	State       []Entry // state of the actor, if Whole
	Whole       bool    // State is complete
	Traceparent string  // of the span of the attempt, as in Request; empty unless the server traces
}

// AttemptsRetry has the pauses between attempts that were lost with their processes.
var AttemptsRetry = msg.Retry{First: time.Millisecond, Max: 5 * time.Second, FactorPercent: 200}

// Completion reports the end of an attempt.
type Completion struct {
	Token   uint64
	Attempt uint32
	Request string
	Result  Result
	Tail    *Invocation // tail call, whose result replaces Result
	Release bool        // other flows may enter the actor before the tail call does
	Changes []Change    // state that the attempt has written and no other completion contains
	Sends   []Outgoing  // messages that the attempt has not sent yet, in order
	Lost    string      // not empty: why the attempt broke off; the server ignores the fields above and starts another attempt
	Unsent  bool        // with Lost: the application has not seen the attempt, so it does not count
}

// RequestKind is a kind of request. The numbers are on the wire.
type RequestKind uint8

// The kinds of requests.
const (
	RequestInvoke      RequestKind = iota + 1 // make Invocation from outside of an attempt; the answer has its result, or comes when it is durable
	RequestOperate                            // send Sends from the attempt Token, Attempt; the answer has the result of the last one, if that is a call
	RequestAwait                              // wait for the result of the promise Name
	RequestChange                             // make Changes to Target
	RequestQuery                              // read Target with Query
	RequestTopicCreate                        // create the topic Name
	RequestTopicDelete                        // delete the topic Name
	RequestPublish                            // publish Body to the topic Name
	RequestSidecars                           // list the processes of Target.App, as JSON
	RequestActors                             // list the active actors of Target.App, and of Target.Type if given, as JSON
	RequestInstances                          // list all actors of Target.App, and of Target.Type if given, as JSON
	RequestQuarantined                        // list the quarantined invocations of Target.App, as JSON; see AllWaiting
	RequestRelease                            // attempt the quarantined request Name again
	RequestDrop                               // end the quarantined request Name with an error
	RequestPurge                              // delete everything of Target.App
	RequestDrain                              // delete the queues and subscriptions of Target.App, and keep its state
	RequestEnded                              // wait until Invocation, of which Target, Request and Sequence are set, has ended
	RequestCall                               // call handler Name of key Target.ID of the hidden kind Target.Type with Body; Invocation may have Headers, and an idempotency key as Request
	requestKindLast    = RequestCall
)

// AllWaiting is the Name of a RequestQuarantined that also asks for the other invocations whose attempts
// wait.
const AllWaiting = "waiting"

// Request is a request of a process. Lane and Number identify it: the requests of a
// lane follow each other.
type Request struct {
	Kind        RequestKind
	Lane        uint32
	Number      uint64
	Target      Target
	Invocation  *Invocation
	Name        string
	Token       uint64 // not 0: the request is for the owner of the log group of this token, and concerns only that group
	Attempt     uint32
	Sends       []Outgoing
	Changes     []Change
	Query       Query
	Body        []byte
	Traceparent string // of the client, by W3C Trace Context; its tracestate may follow as "-state-" and unpadded base64
}

// QueryKind is a kind of query. The numbers are on the wire.
type QueryKind uint8

// The kinds of queries.
const (
	QueryEntry QueryKind = iota + 1 // return entry Key of Field
	QueryField                      // return all entries of Field
	QueryState                      // return all state
	QueryCount                      // return the number of entries of Field
)

// Query reads an actor.
type Query struct {
	Kind  QueryKind
	Field string
	Key   string
}

// Entry is an entry of a field.
type Entry struct {
	Field string
	Key   string
	Value []byte
}

// Answer answers a Request.
type Answer struct {
	Lane    uint32
	Number  uint64
	Result  Result   // result of an invocation, JSON, or the error of any request
	Found   bool     // the entry, topic or quarantined request existed
	Entries []Entry  // for queries: in the order of field and key
	Count   uint64   // for RequestPurge, RequestDrain and QueryCount
	Counts  []uint64 // for RequestChange: the number of entries that each change replaced or removed
}

// Hello begins or resumes a session and describes the process.
type Hello struct {
	Version  uint32 // of the protocol: 1
	Session  string // random name, the same for the life of the process
	App      string
	Services []string
	Types    []string  // of actors
	Port     uint32    // for lists of processes
	Live     []Attempt // attempts that are in progress, or whose completions may not be durable
	Actors   []Target  // actors that are active in the process
	Run      string    // Welcome.Run of the last connection; empty: this is the first
	More     bool      // another Hello follows, with more of Live and Actors and nothing else
	Keeps    bool      // the process keeps each completion until the server sends Taken
	Address  string    // host:port that the process has dialled; empty: it cannot work with a cluster
	Slots    uint32    // most attempts of one service that the process takes from a node at once; 0: any number
	Pool     string    // of a worker, with its place if it has one; its Services are activities, and its Slots count for all of them and all nodes
	Code     string    // of a worker: the version of its code
	Discards bool      // the process knows Eviction.Stale
	Nonces   bool      // of a worker: it knows the nonces of tasks; a server refuses one that does not

	OnlyCalls bool // the process will never offer anything, so one node is enough for it

	Entities []EntityUse // of a proxy of Cloudstate; empty if it shares them with any other
}

// EntityUse names entities that a proxy serves. A server refuses the later of two proxies of an application that have
// no service for them in common.
type EntityUse struct {
	Kind          string
	PersistenceID string
	Services      []string
	Age           time.Duration // for which the proxy has had them under these services
}

// Attempt names an attempt.
type Attempt struct {
	Token   uint64
	Attempt uint32
	Request string
}

// Welcome answers Hello.
type Welcome struct {
	Version     uint32
	Server      string        // version of the server's program
	Lease       time.Duration // a session without frames for this time has ended
	BytesMax    uint32        // largest frame
	Window      uint32        // credit at the start, in bytes
	Refused     string        // not empty: why the server refuses the session for good
	Run         string        // name of this run of the server
	Stale       bool          // the session ended before it was resumed, and its attempts are superseded
	View        *View         // of a node of a cluster; if its Self is not Hello.Address, only Relays begins a session
	Balances    bool          // the server moves actors between processes that ask for it
	WorkerLease time.Duration // for a worker: time without the owner of an attempt after which it ends the attempt
	Relays      bool          // for Hello.OnlyCalls: the session has begun, and the node takes the requests of all log groups

	CompletionBytesMax uint32 // of a completion with its changes, and of one request for changes; 0: just under 8 MiB
}

// View is a cluster as one of its nodes sees it.
type View struct {
	Cluster string   // name, the same at all nodes
	Groups  uint32   // number of log groups; a token modulo this number is its log group
	Self    string   // host:port of this node
	Nodes   []string // host:port of all nodes
	Claims  []Claim  // log groups of this node
}

// GroupOf returns the log group of a token.
func GroupOf(token uint64, groups int) uint16 { return uint16(token % uint64(groups)) }

// TokenIn returns a token of a log group that is close to a number, and not 0.
func TokenIn(group uint16, groups int, near uint64) uint64 {
	n := uint64(groups)
	return min(max(near/n, 1), math.MaxUint64/n-1)*n + uint64(group)
}

// Claim says that a node owns a log group. The claim with the highest epoch is valid.
type Claim struct {
	Group uint16
	Epoch uint64
}

// Report tells the owner of a log group which of its actors and attempts a process has.
type Report struct {
	Claim  Claim
	Live   []Attempt // as in Hello
	Actors []Target  // as in Hello
	More   bool      // another Report follows, with more of Live and Actors
}

// Credit allows the other side to send more bytes.
type Credit struct{ Bytes uint32 }

// Ping keeps the lease. It is empty unless a server is not ready.
type Ping struct {
	Unready string // why requests would hang or be refused; it counts until the next Ping
}

// Goodbye ends a session. With the reason "dismissed", the process was asked to end, and none of its attempts is blamed for that.
type Goodbye struct{ Reason string }

// Taken names completions that are durable. The process may forget them.
type Taken struct{ Tokens []uint64 }

// Inactive reports that the application has deactivated an actor: the server may place
// it at another process.
type Inactive struct {
	Actor Target
	Token uint64 // of any attempt of the actor
	Busy  bool   // answers an Eviction: the actor stays, because an attempt is in progress
}

// Eviction asks a process to deactivate an actor, which moves to another process. The answer is
// Inactive.
type Eviction struct {
	Actor Target
	Token uint64 // of the attempt that waits for the move
	Stale bool   // the actor may have run elsewhere: the instance must neither serve nor store anything
}
