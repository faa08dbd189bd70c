//go:build integration

package sidecar_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: every version opens the actors that a release has stored, and finishes their work. Method: a release copies the
// directory of a running server, with one part from before a restart and one from after it. Never change what
// fillRelease stores.

var addRelease = flag.String("add-release", "", "write the golden data of this `version`")

const (
	releaseFile = "frontends/kar-patient.txt"
	// expiredFile is like releaseFile, but its sidecar let a call wait for only 10 seconds, which are over.
	expiredFile = "frontends/kar.txt"

	ages = 90 * 365 * 24 * time.Hour
	// soon is longer than the writing of the data takes. It is over when a later version opens it.
	soon = 15 * time.Second
)

// releaseParts begin the ids of the actors in the two parts of the data.
var releaseParts = []string{"checkpoint", "log"}

func TestActorsOfEachReleaseAreOpenedAndContinued(t *testing.T) {
	t.Parallel()
	if *addRelease != "" {
		t.Run("write", writeRelease)
	}
	for _, file := range []string{releaseFile, expiredFile} {
		goldentest.EachRelease(t, file, func(t *testing.T, dir string) {
			p := serveRelease(t, dir).join(diary(false))
			for _, part := range releaseParts {
				p.finishRelease(part)
				p.finishBusyActor(part, file == expiredFile)
			}
		})
	}
}

// serveRelease starts a server with both frontends, as holdfast serve does.
func serveRelease(t *testing.T, dir string) *rig {
	return newRig(t, server.KARConfig{PromiseRetention: ages}, func(c *server.Config) {
		c.DataDir = dir
		c.Retention = ages
		c.Frontends = append(c.Frontends, server.Cloudstate(server.CloudstateConfig{}))
	})
}

// diary has actors that append the arguments of their calls to an entry. If it holds, the method "hold" never ends.
func diary(holds bool) *app {
	note := func(c *call) any {
		c.set("notes", c.get("notes")+string(c.body))
		return c.add("count")
	}
	return &app{methods: map[string]method{
		"note": note,
		"hold": func(c *call) any {
			if holds {
				c.app.note("holds %s", c.id)
				<-c.exited
			}
			return note(c)
		},
		"pass": func(c *call) any {
			note(c)
			return tail{"actorType": "A", "actorId": c.id, "path": "/hold", "payload": `["tail"]`}
		},
	}}
}

func writeRelease(t *testing.T) {
	began, dir := time.Now(), t.TempDir()
	r := serveRelease(t, dir)
	p := r.join(diary(true), func(c *sidecar.Config) { c.BusyTimeout = ages })
	p.fillRelease(releaseParts[0])
	r.restart()
	p.fillRelease(releaseParts[1])

	data := goldentest.Pack(t, os.DirFS(dir))
	if time.Since(began) >= soon {
		t.Fatal("the writing was so slow that reminders may have fired: repeat it")
	}
	goldentest.Write(t, *addRelease+"/"+releaseFile, data)
}

// store makes a request below /kar/v1 that must succeed, and returns the body of its response.
func (p *process) store(method, path, body string, headers ...string) string {
	p.t.Helper()
	r := p.ask(method, "/kar/v1/"+path, body, headers...)
	if r.status >= 300 {
		p.t.Fatalf("%s %s: got %v, want a success", method, path, r)
	}
	return r.body
}

func (p *process) fillRelease(part string) {
	p.t.Helper()
	const arguments = "Content-Type: application/kar+json"
	actor := "actor/A/" + part
	p.store("PUT", actor+"/state/plain", `{"n":9007199254740993}`)
	p.store("PUT", actor+"/state/map/a", `"é"`)
	p.store("PUT", actor+"/state/map/b", "null")
	p.store("PUT", actor+"/state/gone", "1")
	p.store("DELETE", actor+"/state/gone", "")

	p.store("PUT", actor+"/reminders/rarely", `{"path":"/note","targetTime":"2125-01-02T03:04:05Z","period":"5s","data":[1,"two"]}`)
	due := time.Now().Add(soon).Format(time.RFC3339Nano)
	p.store("PUT", actor+"-reminded/reminders/soon", `{"path":"/note","targetTime":"`+due+`","data":["rung"]}`)

	p.store("PUT", actor+"-listener/events/news", `{"path":"/note","topic":"`+part+`"}`)
	p.store("POST", "event/"+part+"/publish", `"old"`)
	p.awaitNotes(part+"-listener", `["old"]`)

	kept := p.store("POST", actor+"-prompt/call/note", `["kept"]`, arguments, "Pragma: promise")
	p.store("POST", "await", kept)
	p.store("PUT", actor+"-promises/state/kept", kept)

	// A tail call is under way, and two invocations wait behind it.
	p.store("POST", actor+"-busy/call/pass", `["first"]`, arguments, "Pragma: async")
	livetest.Eventually(p.t, "the tail call has begun", func() bool { return strings.Contains(p.app.noted(), "holds "+part) })
	p.store("POST", actor+"-busy/call/note", `["told"]`, arguments, "Pragma: async")
	open := p.store("POST", actor+"-busy/call/note", `["promised"]`, arguments, "Pragma: promise")
	p.store("PUT", actor+"-promises/state/open", open)
}

// finishRelease checks the data of fillRelease, and continues it. No invocation may happen twice.
func (p *process) finishRelease(part string) {
	p.t.Helper()
	actor := "actor/A/" + part
	want(p.t, p.ask("GET", "/kar/v1/"+actor+"/state", ""), 200, "application/json", `{"map":{"a":"é","b":null},"plain":{"n":9007199254740993}}`)
	want(p.t, p.ask("GET", "/kar/v1/"+actor+"/reminders/rarely", ""), 200, "application/json", fmt.Sprintf(
		`{"Actor":{"Type":"A","ID":%q},"id":"rarely","path":"/note","targetTime":"2125-01-02T03:04:05Z","period":5000000000,"encodedData":"[1,\"two\"]"}`, part))
	p.awaitNotes(part+"-reminded", `["rung"]`)

	p.store("POST", "event/"+part+"/publish", `"new"`)
	p.awaitNotes(part+"-listener", `["old"]["new"]`)
	p.store("PUT", actor+"-latecomer/events/news", `{"path":"/note","topic":"`+part+`","offsetOldest":"true"}`)
	p.awaitNotes(part+"-latecomer", `["old"]["new"]`)

	want(p.t, p.awaitStored(part, "kept"), 200, actorJSON, value(1))
	want(p.t, p.invoke(part+"-prompt", "note", `["new"]`), 200, actorJSON, value(2))
}

// finishBusyActor checks the invocations that were under way or waiting. Only a call can expire, and then it does not run.
func (p *process) finishBusyActor(part string, hasExpired bool) {
	p.t.Helper()
	got := p.awaitStored(part, "open")
	if !hasExpired {
		want(p.t, got, 200, actorJSON, value(4))
		p.awaitNotes(part+"-busy", `["first"]["tail"]["told"]["promised"]`)
		return
	}

	if got.status != 500 || !strings.Contains(got.body, "timed out waiting in instance queue for 10s") {
		p.t.Errorf("the expired call of %s: got %v, want its timeout", part, got)
	}
	want(p.t, p.invoke(part+"-busy", "note", `["new"]`), 200, actorJSON, value(4))
	p.awaitNotes(part+"-busy", `["first"]["tail"]["told"]["new"]`)
}

// awaitStored returns the result of a promise of fillRelease.
func (p *process) awaitStored(part, name string) response {
	p.t.Helper()
	return p.ask("POST", "/kar/v1/await", p.store("GET", "actor/A/"+part+"-promises/state/"+name, ""))
}

func (p *process) awaitNotes(id, notes string) {
	p.t.Helper()
	var got string
	if !livetest.Wait(func() bool {
		got = p.store("GET", "actor/A/"+id+"/state/notes?nilOnAbsent=true", "")
		return got == notes
	}) {
		p.t.Fatalf("the notes of %s: got %s, want %s", id, got, notes)
	}
}
