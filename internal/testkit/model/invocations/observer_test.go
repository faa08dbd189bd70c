//go:build integration

package invocations

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file keeps what the service and the operator have seen.

// observer has the observations of a case. Only a function within note may use them.
type observer struct {
	lines []*script.Node
	began time.Time

	mutex      sync.Mutex
	runs       []*run // in the order of their first attempts
	requests   []*request
	commands   []command
	settings   []setting
	holds      []*hold           // in the order of their beginnings
	lists      map[string]string // the last state of each object
	deployment string            // the newest
	cuts       map[*handler]func()
	failure    *script.Failure
	diary      strings.Builder
}

// request is a call or send of one run.
type request struct {
	parent string // the name of that run
	node   *script.Node
	id     string
	due    time.Time
	result *notification // nil unless the caller has got it
	status string        // at the end of the case
}

// run is an invocation from its start or restart to its end.
type run struct {
	name     string
	id       string
	node     *script.Node // nil for Launch
	request  *request
	attempts []*attempt
	holds    []*hold

	notified   []notification
	deployment string // to which it is bound
	timers     map[uint64]time.Time
	added      map[int]string // the state that each add has read, by line
	stumbles   map[int]int
	failures   int
	awakeable  string // for which it waits

	returned, cancelled bool
}

type attempt struct {
	begin, end time.Time
	deployment string
}

// command is a request of the operator for an invocation that has succeeded.
type command struct {
	op, id string
	at     time.Time
}

func (r *run) String() string {
	if r.node == nil {
		return "the launch " + r.name
	}
	return fmt.Sprintf("run %s of line %d", r.name, r.node.Line)
}

func (r *run) first() time.Time { return r.attempts[0].begin }
func (r *run) last() time.Time  { return r.attempts[len(r.attempts)-1].end }

func (o *observer) note(change func()) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	change()
}

func (o *observer) log(format string, arguments ...any) {
	fmt.Fprintf(&o.diary, "%9v  %s\n", time.Since(o.began), fmt.Sprintf(format, arguments...))
}

// fail keeps the first broken law.
func (o *observer) fail(law, format string, arguments ...any) {
	if o.failure == nil {
		o.failure = &script.Failure{Law: law, Detail: fmt.Sprintf(format, arguments...)}
	}
}

func (o *observer) runNamed(name string) *run {
	if at := slices.IndexFunc(o.runs, func(r *run) bool { return r.name == name }); at >= 0 {
		return o.runs[at]
	}
	return nil
}

func (o *observer) requestOf(parent string, n *script.Node) *request {
	at := slices.IndexFunc(o.requests, func(q *request) bool { return q.parent == parent && q.node == n })
	if at < 0 {
		at, o.requests = len(o.requests), append(o.requests, &request{parent: parent, node: n})
	}
	return o.requests[at]
}

// identify notes the id of a request, as its sender or its handler has got it.
func (o *observer) identify(parent string, n *script.Node, id string) *request {
	q := o.requestOf(parent, n)
	if q.id != "" && q.id != id {
		o.fail(lawOnce, "line %d of run %s has the invocations %s and %s", n.Line, parent, q.id, id)
	}
	q.id = id
	return q
}

// beginAttempt notes an attempt whose replay has arrived. It returns the run, and the function that notes the end.
func (o *observer) beginAttempt(h *handler, deployment string, cut func()) (r *run, end func()) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	name := strconv.FormatUint(number(h.start, 9), 36) // the seed of the SDK differs for each run
	if r = o.runNamed(name); r == nil {
		r = &run{name: name, id: text(h.start, 2), timers: map[uint64]time.Time{}, added: map[int]string{}, stumbles: map[int]int{}}
		if !h.launches {
			r.node = o.lines[h.job.Line]
			r.request = o.identify(h.job.Parent, r.node, r.id)
		}
		o.runs = append(o.runs, r)
	}
	a := &attempt{begin: time.Now(), deployment: deployment}
	o.log("%v (%s) begins an attempt on %s", r, r.id, deployment)
	o.checkReplay(r, h, deployment)
	holds := o.holdPermits(r)
	r.attempts = append(r.attempts, a)
	o.cuts[h] = cut
	return r, func() {
		o.note(func() {
			delete(o.cuts, h)
			o.log("%v ends an attempt", r)
			a.end = time.Now()
			for _, held := range holds {
				held.end = a.end
			}
		})
	}
}

// cutConnections breaks the connections of all attempts.
func (o *observer) cutConnections() {
	for h, cut := range o.cuts {
		h.run.noteFailure()
		cut()
	}
}

// commanded returns the times of the operator's commands for an invocation.
func (o *observer) commanded(id string, ops ...string) (times []time.Time) {
	for _, c := range o.commands {
		if c.id == id && slices.Contains(ops, c.op) {
			times = append(times, c.at)
		}
	}
	return times
}

// hasCause reports whether the operator has ended an invocation, or one of the callers above it.
func (o *observer) hasCause(q *request) bool {
	if len(o.commanded(q.id, "cancel", "kill", "rerun", "erase")) > 0 {
		return true
	}
	parent := o.runNamed(q.parent).request
	return parent != nil && (q.node.Op == "call" && o.hasCause(parent) || o.isErased(parent))
}

// isErased reports whether an erasure may have followed the requests down to an invocation.
func (o *observer) isErased(q *request) bool {
	return q != nil && (len(o.commanded(q.id, "erase")) > 0 || o.isErased(o.runNamed(q.parent).request))
}
