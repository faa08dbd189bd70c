//go:build integration && unix

package teams

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/holdfast-io/holdfast/internal/api/access"
)

// This file has the scenarios in which something other than the callee's handler answers. None of them may end a request.

// disturbance spoils the way to a callee.
type disturbance struct {
	name  string
	cause string // a part of the caller's overview while it lasts
	begin func(s *stage, callee team) (mend func())
}

// atGateway returns the beginning of a disturbance in which the gateway misbehaves.
func atGateway(f fault) func(*stage, team) func() {
	return func(s *stage, callee team) func() {
		s.fleet.gateways[callee].set(f)
		return func() { s.fleet.gateways[callee].set(nil) }
	}
}

var disturbances = []disturbance{
	{"a removed token", "unauthenticated", removeToken},
	{"a proxy's 404", "404", atGateway(answer(http.StatusNotFound, "no such page"))},
	{"a proxy's 413", "413", atGateway(answer(http.StatusRequestEntityTooLarge, "too large"))},
	{"a proxy's 500", "500", atGateway(answer(http.StatusInternalServerError, "oops"))},
	{"a proxy's 200", "maintenance", atGateway(answer(http.StatusOK, `{"status":"maintenance"}`))},
	{"a proxy's number", "Holdfast-Outcome", atGateway(answer(http.StatusOK, "1"))},
	{"a proxy's error in the form of Holdfast's", "blocked", atGateway(answer(http.StatusConflict, `{"error":{"code":"conflict","message":"blocked"}}`))},
	{"a proxy's 500 after the effect", "500", atGateway(loseResponse)},
	{"a proxy that drops the mark", "Holdfast-Outcome", atGateway(dropMark)},
}

// callerFirst can only precede a start. A callee that loses the code of an open run parks that run, and tells its own operator.
var callerFirst = disturbance{"a callee without its kinds", "not_found", deployLater}

func removeToken(s *stage, callee team) (mend func()) {
	file := s.fleet.tokenFiles[callee]
	before, err := os.ReadFile(file)
	s.must(err)
	s.must(access.RemoveToken(file, callerName))
	return func() {
		s.must(os.WriteFile(file+".old", before, 0o600))
		s.must(os.Rename(file+".old", file))
	}
}

func deployLater(s *stage, callee team) (mend func()) {
	s.fleet.servers[callee].stop()
	s.fleet.servers[callee].start(layout{})
	return func() {
		s.fleet.servers[callee].stop()
		s.fleet.start(callee)
	}
}

// passOn sends a request to the callee over plain HTTP, and returns its response.
func passOn(r *http.Request, callee http.Handler) *httptest.ResponseRecorder {
	r.Header.Del("Upgrade")
	response := httptest.NewRecorder()
	callee.ServeHTTP(response, r)
	return response
}

func loseResponse(w http.ResponseWriter, r *http.Request, callee http.Handler) {
	passOn(r, callee)
	http.Error(w, "oops", http.StatusInternalServerError)
}

func dropMark(w http.ResponseWriter, r *http.Request, callee http.Handler) {
	response := passOn(r, callee)
	w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
	w.WriteHeader(response.Code)
	io.Copy(w, response.Body)
}

// wantCause waits until the overview of orders names the cause of a wait.
func (s *stage) wantCause(cause string) {
	s.awaitText("the overview of orders", cause, func() string { return s.fleet.troubles(orders) })
}

func disturbanceScenarios() (scenarios []scenario) {
	for _, d := range disturbances {
		scenarios = append(scenarios,
			scenario{name: "a charge outlasts " + d.name, needs: outages | severalApps, order: payAndShip, play: d.beforeCharge},
			scenario{name: "a start outlasts " + d.name, needs: outages | severalApps | exactTime, order: payAndShip, play: d.beforeStart},
			scenario{name: "a wait outlasts " + d.name, needs: outages | severalApps, order: payAndShip, play: d.duringWait},
			scenario{name: "a cancellation outlasts " + d.name, needs: outages | severalApps | exactTime, order: ship, play: d.beforeCancellation})
	}
	return append(scenarios,
		scenario{name: "a charge outlasts " + callerFirst.name, needs: outages | severalApps, order: payAndShip, play: callerFirst.beforeCharge},
		scenario{name: "a start outlasts " + callerFirst.name, needs: outages | severalApps, order: payAndShip, play: callerFirst.beforeStart})
}

// outlast checks that an order is still running after the disturbance has met its request.
func (d disturbance) outlast(s *stage, mend func()) {
	func() {
		defer mend()
		s.wantCause(d.cause)
		s.linger()
		s.wantOrder("running")
		s.awaitText("the work for other applications", "orders has remote.", s.fleet.unfinished)
	}()

	s.wantDepot("packed book")
	s.wantDelivery()
	s.wantOrder("completed: book delivered")
	s.wantAccount("charge")
}

func (d disturbance) beforeCharge(s *stage) {
	mend := d.begin(s, payments)
	s.place()
	d.outlast(s, mend)
}

func (d disturbance) beforeStart(s *stage) {
	mend := d.begin(s, shipping)
	s.place()
	d.outlast(s, mend)
}

func (d disturbance) duringWait(s *stage) {
	s.placeUntilPacked()
	s.linger()
	d.outlast(s, d.begin(s, shipping))
}

func (d disturbance) beforeCancellation(s *stage) {
	s.placeUntilPacked()
	mend := d.begin(s, shipping)
	s.must(order.Cancel(s.orders(), s.id))
	s.wantCause(d.cause)
	s.sleep(2 * stopGrace)

	mend()
	s.wantOrder("cancelled")
	s.wantRecall()
}
