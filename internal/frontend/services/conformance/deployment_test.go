//go:build integration

package conformance

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestInvocationKeepsItsDeployment(t *testing.T) {
	s := newStage(t, typeScript, python)
	u := s.single(t, suspending...)
	older, newer := s.addService(t, typeScript), s.addService(t, python)
	u.register(older.address)
	id := u.send("Object/$/run", `[["set","a",1],["visit","$stored"],["await","$"],["port"]]`)
	u.reached("$")
	u.register(newer.address)
	u.restartServer()
	u.resolve("$", "0")
	u.is(u.attach(id), `[0,`+older.port()+`]`)
	u.call("Object/$/run", `[["get","a"],["port"]]`, `[1,`+newer.port()+`]`)
}

// The older deployment is gone for good.
func TestPausedInvocationFinishesOnNewerDeployment(t *testing.T) {
	s := newStage(t, typeScript)
	u := s.single(t, suspending...)
	older := s.addService(t, typeScript)
	u.register(older.address)
	id := u.send("Plain/pausing", `[["run","$a"],["await","$"],["port"]]`)
	u.reached("$")
	older.kill()
	u.resolve("$", "0")
	u.shows(id, paused)
	newer := s.addService(t, typeScript)
	u.register(newer.address)
	u.command("workflow", "resume", "invocation", id, "--deployment", "latest")
	u.is(u.attach(id), `[1,0,`+newer.port()+`]`)
	u.counted("$a", 1)
}

func TestRegistrationHealsCallOfUnknownService(t *testing.T) {
	s := newStage(t, typeScript)
	u := s.single(t)
	u.register(s.addService(t, typeScript).address)
	id := u.send("Plain/run", `[["call","LatePlain/run",[["echo",1]]]]`)
	u.shows(id, "LatePlain")
	u.register(s.addService(t, typeScript, "PREFIX=Late").address)
	u.is(u.attach(id), `[[1]]`)
}

// A replay for each step would take quadratic time.
func TestLongJournalNeedsOneAttempt(t *testing.T) {
	s := newStage(t, typeScript)
	u := s.single(t)
	u.register(s.addService(t, typeScript).address)
	id := u.send("Plain/run", `[["probe","$attempts"],`+repeat(10, repeat(500, `["large",1]`)+`,["visit","$#"]`)+`,["await","$end"]]`)
	for i := range 10 {
		u.reached(fmt.Sprint("$", i+1))
	}
	u.reached("$end")
	u.counted("$attempts", 1)
	u.restartServer()
	u.resolve("$end", "2")
	u.is(u.attach(id), `[`+repeat(5000, "1")+`,2]`)
}

const (
	outputFrame = "\x04\x01\x00\x00\x00\x00\x00\x05" + "\x72\x03\x0a\x011"
	endFrame    = "\x00\x03\x00\x00\x00\x00\x00\x00"
)

// badAnswers has the answer of each handler of the service Bad.
var badAnswers = map[string]string{
	"empty":         "",
	"silent":        "",
	"text":          "<html>no frames</html>",
	"cut":           outputFrame[:10],
	"huge":          "\x04\x01\x00\x00\xff\xff\xff\xff",
	"unknown":       "\x07\x77\x00\x00\x00\x00\x00\x00" + outputFrame + endFrame,
	"malformed":     "\x04\x01\x00\x00\x00\x00\x00\x02\x72\x7f" + endFrame,
	"stateful":      "\x04\x05\x00\x00\x00\x00\x00\x00" + outputFrame + endFrame,
	"withoutOutput": endFrame,
	"withoutEnd":    outputFrame,
	"twoOutputs":    outputFrame + outputFrame + endFrame,
}

// handWritten serves Bad, and Good/run, which returns 1.
func handWritten(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	switch name := path.Base(r.URL.Path); name {
	case "discover":
		w.Header().Set("Content-Type", "application/vnd.restate.endpointmanifest.v4+json")
		fmt.Fprintf(w, `{"protocolMode":"BIDI_STREAM","minProtocolVersion":5,"maxProtocolVersion":7,"services":[
			{"name":"Good","ty":"SERVICE","handlers":[{"name":"run"}]},
			{"name":"Bad","ty":"SERVICE","handlers":[{"name":"%s"}],
			"inactivityTimeout":100,"abortTimeout":100,"retryPolicyInitialInterval":1,"retryPolicyMaxAttempts":2}]}`,
			strings.Join(slices.Sorted(maps.Keys(badAnswers)), `"},{"name":"`))
	case "run":
		io.WriteString(w, outputFrame+endFrame)
	case "silent":
		<-r.Context().Done()
	default:
		io.WriteString(w, badAnswers[name])
	}
}

func TestBadFramesAndSilenceStopOneInvocation(t *testing.T) {
	s := newStage(t)
	s.single(t).register(s.serve(t, http.HandlerFunc(handWritten)))
	for name := range badAnswers {
		t.Run(name, func(t *testing.T) {
			u := s.user(t, 0)
			id := u.send("Bad/"+name, "0")
			u.shows(id, paused)
			u.shows(id, `error":`)
			u.call("Good/run", "0", "1")
			u.control("kill", id)
			u.has(u.attach(id), 409, "")
		})
	}
}
