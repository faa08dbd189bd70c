//go:build integration

package conformance

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// faulted is a user whose server reaches the services of TypeScript through a faulty proxy.
type faulted struct {
	*user
	stage *stage
	proxy *faulttest.Proxy
}

func newFaulted(t *testing.T, flags ...string) faulted {
	s := newStage(t, typeScript)
	proxy := faulttest.New(t, faulttest.Config{Target: s.addService(t, typeScript).address, HTTP: true})
	u := s.single(t, append(flags, "--allow-url", "http://"+proxy.Address()+"/")...)
	u.register(proxy.Address())
	return faulted{u, s, proxy}
}

// counting changes an object and calls an entity, before and after the step $.
const (
	counting = `[["probe","$attempts"],["append","a",1],["call","total/$/add",1],["visit","$"],["append","a",2],["call","total/$/add",1],["get","a"]]`
	counted  = `[1,2,[1,2]]`
)

// breakInStep applies a fault while a handler is in a step, and then starts another invocation.
func breakInStep(fault faulttest.Fault, attempts int64, flags ...string) func(*testing.T) {
	return func(t *testing.T) {
		u := newFaulted(t, flags...)
		release := u.hold("$")
		id := u.send("Object/$/run", counting)
		u.reached("$")
		u.proxy.Break(fault, "")
		u.call("Plain/run", `[["echo",1]]`, `[1]`)
		livetest.Eventually(t, "the last attempt is in the step", func() bool { return u.point("$").count.Load() >= attempts })
		release()
		u.is(u.attach(id), counted)
		u.counted("$attempts", attempts)
		u.call("Object/$/run", `[["get","a"],["call","total/$/add",0]]`, `[[1,2],2]`)
	}
}

// delayOneObject applies a fault to the attempts of one object, while another one works.
func delayOneObject(fault faulttest.Fault, flags ...string) func(*testing.T) {
	return func(t *testing.T) {
		u := newFaulted(t, flags...)
		isChosen := func(r *http.Request) bool { return r.Header.Get("X-Restate-Service-Key") == u.key }
		injection := u.proxy.Inject(faulttest.Rule{Fault: fault, Match: isChosen, Pause: time.Hour})
		id := u.send("Object/$/run", counting)
		livetest.Eventually(t, "the fault", func() bool { return injection.Hits() > 0 })
		u.call("Object/other/run", `[["echo",1]]`, `[1]`)
		injection.End()
		u.is(u.attach(id), counted)
	}
}

func TestServiceThatHalfFails(t *testing.T) {
	faulttest.RunRow(t, "services", faulttest.Scenarios{
		faulttest.WhenClosed:      breakInStep(faulttest.CutAfter, 2),
		faulttest.WhenSilent:      breakInStep(faulttest.Silent, 2, "--services-inactivity", "40s", "--services-abort", "5s"),
		faulttest.WhenTrickling:   delayOneObject(faulttest.Trickle),
		faulttest.WhenGoingAway:   breakInStep(faulttest.GoAway, 1),
		faulttest.WhenForeignPage: delayOneObject(faulttest.ForeignPage),
		faulttest.WhenOneClient:   whenNodeIsCutOff,
		faulttest.WhenOneObject:   delayOneObject(faulttest.Hang, "--services-inactivity", "1s", "--services-abort", "1s"),
	})
}

func whenNodeIsCutOff(t *testing.T) {
	u := newFaulted(t)
	u.register(u.stage.addService(t, typeScript, "PREFIX=Other").address)
	cut := u.proxy.Inject(faulttest.Rule{Fault: faulttest.CutBefore})
	id := u.send("Object/$/run", counting)
	u.shows(id, "call deployment")
	u.has(u.admin("GET", "readyz", ""), 200, "")
	u.call("OtherPlain/run", `[["echo",1]]`, `[1]`)
	cut.End()
	u.is(u.attach(id), counted)
}
