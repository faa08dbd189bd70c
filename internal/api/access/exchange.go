package access

import (
	"bufio"
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// recheckEvery is the longest time for which a request outlives the right of its caller.
const recheckEvery = time.Second

// deniedByApplication is in the audit log in place of the text of such an error, which may have a payload.
const deniedByApplication = "denied by the application"

// exchange is the http.ResponseWriter of a request that has a caller or is audited.
type exchange struct {
	http.ResponseWriter
	guard    *Guard
	request  *http.Request
	plain    func() *url.URL // see Port.Plain
	need     Need
	caller   *Caller // nil without a login
	visitor  bool    // see Port.ForVisitors
	cancel   context.CancelCauseFunc
	answered bool
	revoked  atomic.Bool

	denial atomic.Pointer[msg.Error] // the result of the latest Deny
	reason string                    // the denial that has become the answer

	mu    sync.Mutex
	timer *time.Timer // nil: the handler has returned
	conn  net.Conn    // of a session
	keys  int         // version of the provider's keys with which the caller was checked again last

	refused *msg.Error // see readmit; guarded by mu
}

func (x *exchange) serve(h http.HandlerFunc, r *http.Request) {
	status := http.StatusInternalServerError // of a panic
	defer func() { x.answer(status) }()
	h.ServeHTTP(x, r)
	status = http.StatusOK
}

// audited returns the request as the audit log shows it.
func (x *exchange) audited() *http.Request {
	r := x.request
	return &http.Request{Method: r.Method, URL: x.plain(), Header: r.Header, RemoteAddr: r.RemoteAddr}
}

// answer writes the line of the audit log when the status is known.
func (x *exchange) answer(status int) {
	switch {
	case x.answered:
	case status == http.StatusForbidden:
		from := source{caller: nameOf(x.caller), visitors: x.visitor}
		x.guard.audit.refusedFrom(from, x.audited(), x.caller, status, cmp.Or(x.reason, deniedByApplication))
	case x.visitor: // lines of allowed requests have no limit, and anyone could ask for them with a reason
	case isAudited(x.request, x.need), status == http.StatusSwitchingProtocols:
		x.guard.audit.allowed(x.audited(), x.caller, status)
	}
	if x.answered = true; x.revoked.Load() && x.request.ProtoMajor == 1 {
		x.Header().Set("Connection", "close") // after the deadline of recheck, net/http cancels its later requests
	}
}

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) {
	x.answer(status)
	x.ResponseWriter.WriteHeader(status)
}

func (x *exchange) Write(b []byte) (int, error) {
	x.answer(http.StatusOK)
	return x.ResponseWriter.Write(b)
}

// Unwrap serves http.ResponseController.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// Hijack implements http.Hijacker. The handler must not return before the connection has ended.
func (x *exchange) Hijack() (conn net.Conn, buffered *bufio.ReadWriter, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.revoked.Load() {
		return nil, nil, errUnknown
	}
	if x.conn, buffered, err = http.NewResponseController(x.ResponseWriter).Hijack(); err == nil {
		x.answer(http.StatusSwitchingProtocols)
	}
	return x.conn, buffered, err
}

func (x *exchange) watch() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.timer = time.AfterFunc(recheckEvery, x.recheck)
}

func (x *exchange) unwatch() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.timer.Stop()
	x.timer = nil
}

// recheck ends the request if its caller may no longer make it.
func (x *exchange) recheck() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.timer == nil {
		return
	}
	refused := x.readmit()
	if refused == nil {
		x.timer.Reset(recheckEvery)
		return
	}
	x.guard.audit.refused(x.audited(), x.caller, refused.HTTPStatus(), "ended in progress: "+refused.Message)
	x.revoked.Store(true)
	x.cancel(refused)
	if x.conn != nil {
		_ = x.conn.Close()
		return
	}
	// A handler does not look at its context while it reads the body or writes a long answer. It has
	// a moment to write its error.
	controller := http.NewResponseController(x.ResponseWriter)
	_ = controller.SetWriteDeadline(time.Now().Add(recheckEvery)) // fails for response writers without deadlines
	if x.request.ContentLength != 0 {
		_ = controller.SetReadDeadline(time.Now())
	}
}

// readmit returns the reason why the caller may no longer make the request, or nil. A refusal is final.
func (x *exchange) readmit() *msg.Error {
	if x.refused == nil {
		x.refused = x.checkCaller()
	}
	return x.refused
}

func (x *exchange) checkCaller() *msg.Error {
	switch {
	case x.caller.isExpired():
		return errExpired
	case x.caller.Login == loginOIDC: // those claims do not change, but their key may be withdrawn
		state, _ := x.guard.issuer.keys.renew()
		if state.version == x.keys {
			return nil
		}
		x.keys = state.version
	}
	caller, refused := x.guard.admit(x.request, x.need)
	if refused == nil && !caller.equal(x.caller.Grant) {
		return errChanged // the answer may depend on the grant
	}
	return refused
}
