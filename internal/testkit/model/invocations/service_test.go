//go:build integration

package invocations

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file is the service, whose handlers run the statements of a case.

// attemptsMax is the number of failed attempts after which the server pauses an invocation.
const attemptsMax = 3

const manifest = `{"protocolMode":%q,"minProtocolVersion":7,"maxProtocolVersion":7,"services":[
	{"name":"Launch","ty":"SERVICE","handlers":[{"name":"do"}]},
	{"name":"Plain","ty":"SERVICE","retryPolicyMaxAttempts":%[2]d,"handlers":[{"name":"do"},{"name":"other"}]},
	{"name":"Box","ty":"VIRTUAL_OBJECT","retryPolicyMaxAttempts":%[2]d,"handlers":[{"name":"do"},{"name":"look","ty":"SHARED"}]}]}`

// job is the argument of each handler. Launch runs the line itself, and the others its body.
type job struct {
	Line      int
	Parent    string `json:",omitempty"` // the name of the run that has called or sent it
	Awakeable string `json:",omitempty"` // that Launch resolves
}

// RoundTrip implements http.RoundTripper for all deployments.
func (o *observer) RoundTrip(r *http.Request) (*http.Response, error) {
	deployment, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if r.Method == http.MethodGet {
		mode := "REQUEST_RESPONSE"
		if o.lines[1].Has("streams") {
			mode = "BIDI_STREAM"
		}
		return responseOf("application/vnd.restate.endpointmanifest.v4+json", io.NopCloser(strings.NewReader(fmt.Sprintf(manifest, mode, attemptsMax)))), nil
	}
	answer, out := io.Pipe()
	ctx, cut := context.WithCancel(r.Context())
	context.AfterFunc(ctx, func() {
		_ = out.Close()
		_ = r.Body.Close()
	})
	h := &handler{observer: o, sdk: sdk{ctx: ctx, in: bufio.NewReader(r.Body), out: out}, launches: strings.Contains(path, "Launch")}
	go func() {
		defer cut()
		h.serve(deployment, cut)
	}()
	return responseOf(r.Header.Get("Content-Type"), answer), nil
}

func responseOf(contentType string, body io.ReadCloser) *http.Response {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {contentType}}, Body: body}
}

// handler runs one attempt.
type handler struct {
	*observer
	sdk
	launches bool
	job      job
	run      *run

	callees    []string // the ids of its calls
	unawaited  []call
	awakeables uint32
}

type call struct {
	node       *script.Node
	completion uint64
}

// catch recovers from a panic with a value of one type, and reports whether there was one.
func catch[T any](body func()) (caught bool) {
	defer func() {
		p := recover()
		if _, caught = p.(T); !caught && p != nil {
			panic(p)
		}
	}()
	body()
	return false
}

func (h *handler) serve(deployment string, cut func()) {
	if catch[hangUp](h.readReplay) || json.Unmarshal([]byte(text(h.input, 14, 1)), &h.job) != nil {
		return
	}
	var end func()
	h.run, end = h.beginAttempt(h, deployment, cut)
	defer end()
	h.onNotification = func(position int, n notification) { h.note(func() { h.checkNotification(h.run, position, n) }) }
	h.onMismatch = func(detail string) { h.note(func() { h.fail(lawReplay, "%v: %s", h.run, detail) }) }
	catch[hangUp](h.handle)
}

func (h *handler) handle() {
	node := h.lines[h.job.Line]
	statements := node.Body
	if h.launches {
		statements = []*script.Node{node}
	}
	output := frames.Message{}.Bytes(14, value(`"`+h.run.name+`"`))
	if catch[cancelled](func() {
		if !h.perform(statements) {
			output = failure(http.StatusBadRequest, "failed")
		}
	}) {
		h.compensate(node)
		output = failure(http.StatusConflict, "cancelled")
	}
	h.note(func() { h.run.returned = true })
	h.command(frames.TypeOutput, output)
	h.write(frames.TypeEnd, nil)
}

func failure(status uint64, message string) frames.Message {
	return frames.Message{}.Bytes(15, frames.Message{}.Number(1, status).Text(2, message))
}

func (h *handler) compensate(node *script.Node) {
	h.note(func() { h.run.cancelled = true })
	for _, id := range h.callees {
		h.command(frames.TypeSendSignal, frames.Message{}.Text(1, id).Number(2, frames.SignalCancel).Bytes(4, nil))
	}
	if node.Has("undo") {
		h.await(h.timer(node.Time("undo")))
	}
}

// perform runs statements, and reports whether none has failed.
func (h *handler) perform(statements []*script.Node) bool {
	for _, n := range statements {
		switch n.Op {
		case "call":
			h.call(n)
		case "send", "start":
			h.send(n)
		case "run":
			h.draw(n)
		case "sleep":
			h.await(h.timer(n.Time("for")))
		case "add":
			h.add(n)
		case "inspect":
			list := h.list()
			h.note(func() { h.lists[objectOf(h.run.node)] = list })
		case "wait":
			h.wait()
		case "resolve":
			h.command(frames.TypeCompleteAwakeable, frames.Message{}.Text(1, h.job.Awakeable).Bytes(2, value("")))
		case "flaky":
			h.stumble(n)
		case "fail":
			return false
		}
	}
	for _, c := range h.unawaited {
		h.noteResult(c, h.await(c.completion))
	}
	return true
}

func (h *handler) argument(n *script.Node) string {
	body, _ := json.Marshal(job{Line: n.Line, Parent: h.run.name}) // numbers and strings cannot fail
	return string(body)
}

func (h *handler) call(n *script.Node) {
	to, id := targetOf(n), h.nextCompletion()
	c := call{n, h.nextCompletion()}
	h.command(frames.TypeCall, frames.Message{}.Text(1, to.service).Text(2, to.handler).Text(3, h.argument(n)).Text(5, to.key).
		Text(7, n.Word("scope")).Text(8, n.Word("tenant")).Number(10, id).Number(11, c.completion))
	h.callees = append(h.callees, h.learnID(n, id, time.Time{}))
	switch {
	case n.Has("async"):
		h.unawaited = append(h.unawaited, c)
	case n.Has("timeout"):
		h.noteResult(c, h.await(c.completion, h.timer(n.Time("timeout"))))
	default:
		h.noteResult(c, h.await(c.completion))
	}
}

func (h *handler) noteResult(c call, result notification) {
	if result.id == c.completion {
		h.note(func() { h.requestOf(h.run.name, c.node).result = &result })
	}
}

func (h *handler) send(n *script.Node) {
	to, id, due := targetOf(n), h.nextCompletion(), time.Now().Add(n.Time("after")).UnixMilli()
	if !n.Has("after") {
		due = 0
	}
	sent := h.command(frames.TypeSend, frames.Message{}.Text(1, to.service).Text(2, to.handler).Text(3, h.argument(n)).Number(4, uint64(due)).
		Text(6, to.key).Text(8, n.Word("scope")).Text(9, n.Word("tenant")).Number(10, id))
	h.learnID(n, id, time.UnixMilli(int64(sent.Milliseconds)))
}

// learnID waits for the id of a callee.
func (h *handler) learnID(n *script.Node, completion uint64, due time.Time) string {
	id := h.awaitOnly(completion).value
	h.note(func() {
		h.identify(h.run.name, n, id).due = due
	})
	return id
}

// timer returns the completion id of a new sleep.
func (h *handler) timer(d time.Duration) uint64 {
	id := h.nextCompletion()
	sleep := h.command(frames.TypeSleep, frames.Message{}.Number(1, uint64(time.Now().Add(d).UnixMilli())).Number(11, id))
	h.note(func() { h.run.timers[id] = time.UnixMilli(int64(sleep.Milliseconds)) })
	return id
}

// draw is a run whose result differs in each attempt.
func (h *handler) draw(n *script.Node) {
	id := h.nextCompletion()
	h.command(frames.TypeRun, frames.Message{}.Number(11, id))
	if _, known := h.find(id); !known {
		h.work(n.Time("takes"))
		h.write(frames.TypeProposal, frames.Message{}.Number(1, id).Text(14, fmt.Sprint(rand.Uint32())))
	}
	h.awaitOnly(id)
}

func (h *handler) list() string {
	id := h.nextCompletion()
	h.command(frames.TypeGetState, frames.Message{}.Text(1, "list").Number(11, id))
	return h.awaitOnly(id).value
}

func (h *handler) add(n *script.Node) {
	list := h.list()
	h.command(frames.TypeSetState, frames.Message{}.Text(1, "list").Bytes(3, value(list+tokenOf(h.run, n))))
	h.note(func() { h.run.added[n.Line] = list })
}

func tokenOf(r *run, n *script.Node) string { return fmt.Sprintf("<%s %d>", r.name, n.Line) }

func (h *handler) wait() {
	number := frames.AwakeableFirst + h.awakeables
	h.awakeables++
	id := "sign_1" + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32([]byte(text(h.start, 1)), number))
	h.note(func() { h.run.awakeable = id })
	h.await(signal + uint64(number))
	h.note(func() { h.run.awakeable = "" })
}

// stumble fails the attempt, unless it has done so often enough.
func (h *handler) stumble(n *script.Node) {
	fails := false
	h.note(func() {
		if fails = h.run.stumbles[n.Line] < n.Int("n"); fails {
			h.run.stumbles[n.Line]++
			h.run.noteFailure()
		}
	})
	if fails {
		h.write(frames.TypeError, frames.Message{}.Number(1, http.StatusInternalServerError).Text(2, "flaky"))
		panic(hangUp{})
	}
}

// target is the argument to of a node.
type target struct{ service, key, handler string }

func targetOf(n *script.Node) target {
	parts := strings.Split(n.Word("to"), "/")
	to := target{service: parts[0], handler: parts[len(parts)-1]}
	if len(parts) == 3 {
		to.key = parts[1]
	}
	return to
}

func (t target) isExclusive() bool { return t.service == "Box" && t.handler == "do" }

// objectOf returns the object of a target, which is one for each scope.
func objectOf(n *script.Node) string { return n.Word("scope") + "/" + targetOf(n).key }

func tenantOf(n *script.Node) string { return strings.Trim(n.Word("scope")+"/"+n.Word("tenant"), "/") }
