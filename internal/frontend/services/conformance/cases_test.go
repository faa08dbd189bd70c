//go:build integration

package conformance

import (
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const paused = `"paused":true`

// cases has the tests that run in each language and mode. The groups are: 1 state, 2 order, 3 idempotency,
// 4 retries, 5 workflows, 6 waits, 7 errors and cancellation, 8 bad services, 9 Go and crashes, 10 access.
var cases = []struct {
	group int
	claim string
	run   func(u *user)
}{
	{1, "state is set, listed and cleared", func(u *user) {
		u.call("Object/$/run", `[["get","a"],["set","a",1],["set","b","ü"],["set","",3],["get","a"],["keys"]]`, `[null,1,["","a","b"]]`)
		u.call("Object/$/shared", `[["get","a"],["get",""]]`, `[1,3]`)
		u.call("Object/$2/run", `[["keys"]]`, `[[]]`)
		u.call("Object/$/run", `[["clear","a"],["get","a"]]`, `[null]`)
		u.call("Object/$/run", `[["keys"],["clearAll"],["set","c",4]]`, `[["","b"]]`)
		u.call("Object/$/shared", `[["keys"],["get","b"]]`, `[["c"],null]`)
	}},
	{1, "state stays after a terminal error", func(u *user) {
		u.has(u.post("Object/$/run", `[["set","a",1],["fail",422,"late"]]`), 422, "late")
		u.call("Object/$/shared", `[["get","a"]]`, `[1]`)
	}},
	{1, "a callee reads the change before its call", func(u *user) {
		u.call("Object/$/run", `[`+repeat(5, `["set","a",#],["call","Object/$/shared",[["get","a"]]]`)+`]`, `[[1],[2],[3],[4],[5]]`)
	}},
	{1, "large state is complete", func(u *user) {
		large := `"` + strings.Repeat("x", 40<<10) + `"`
		u.call("Object/$/run", `[`+repeat(3, `["set","#",`+large+`]`)+`]`, `[]`)
		u.call("Object/$/run", `[["keys"],["get","3"],["get","4"]]`, `[["1","2","3"],`+large+`,null]`)
	}},

	{2, "exclusive handlers take turns beside shared ones", func(u *user) {
		release := u.hold("$")
		u.send("Object/$/run", `[["append","a",1],["visit","$stored"],["visit","$"],["append","a",2]]`)
		u.reached("$")
		second := u.send("Object/$/run", `[["append","a",3],["get","a"]]`)
		u.call("Object/$/shared", `[["get","a"]]`, `[[1]]`)
		u.has(u.output(second), 470, "")
		release()
		u.is(u.attach(second), `[[1,2,3]]`)
	}},
	{2, "sends and calls keep their order", func(u *user) {
		sends, calls := repeat(6, `["send","Object/$/run",[["append","a",#]]]`), repeat(6, `[["append","a",-#]]`)
		u.has(u.post("Plain/run", `[`+sends+`,["all","Object/$/run",[`+calls+`]]]`), 200, "")
		u.call("Object/$/shared", `[["get","a"]]`, `[[1,2,3,4,5,6,-1,-2,-3,-4,-5,-6]]`)
	}},
	{2, "a delayed send holds no key", func(u *user) {
		u.call("Plain/run", `[["send","Object/$/run",[["set","a",1]],3600000]]`, `[]`)
		id := u.send("Object/$/run?delay=PT1H", `[["set","b",1]]`)
		u.call("Object/$/run", `[["keys"]]`, `[[]]`)
		u.has(u.output(id), 470, "")
	}},
	{2, "attach keeps the time of a delayed send", func(u *user) {
		start := time.Now()
		u.is(u.attach(u.send("Object/$/run?delay=300ms", `[["echo",1]]`)), `[1]`)
		u.call("Plain/run", `[["send","Object/$/run",[["echo",2]],300],["attach"]]`, `[[2]]`)
		if took := time.Since(start); took < 590*time.Millisecond {
			u.Fatalf("two delays of 300ms took %v", took)
		}
	}},

	{3, "one idempotency key gives one invocation", func(u *user) {
		for _, path := range []string{"Plain/run", "Object/$/run", "Object/$/shared"} {
			once, byKey, release := u.with("Idempotency-Key", "$"), "restate/invocation/"+path+"/$/", u.hold("$")
			u.has(u.get(byKey+"attach"), 404, "")
			id := once.send(path, `[["visit","$"],["echo",1]]`)
			u.has(once.post(path+"/send", `[]`), 202, "PreviouslyAccepted")
			u.has(u.get(byKey+"output"), 470, "")
			release()
			once.call(path, `[["echo",2]]`, `[1]`)
			u.is(u.get(byKey+"attach"), `[1]`)
			u.is(u.output(id), `[1]`)
			u.call("Plain/run", `[["call","`+path+`",[],"$"],["attach","`+id+`"]]`, `[[1],[1]]`)
		}
		u.counted("$", 3)
		u.call("Object/$/run", `[]`, `[]`)
	}},
	{3, "attach finds a send at once", func(u *user) {
		u.call("Plain/run", `[`+repeat(4, `["send","Object/$#/run",[["echo",#]]],["attach"]`)+`]`, `[[1],[2],[3],[4]]`)
	}},

	{4, "a recorded run never repeats", func(u *user) {
		repair := u.damage("$")
		id := u.send("Plain/run", `[["run","$a"],["run","$a"],["probe","$"],["run","$a"]]`)
		u.shows(id, "the probe is broken")
		repair()
		u.is(u.attach(id), `[1,2,3]`)
	}},
	{4, "retries of a run stop at their limit", func(u *user) {
		u.damage("$")
		u.has(u.post("Plain/run", `[["run","$a"],["run","$",3]]`), 500, "the probe is broken")
		u.counted("$", 3)
	}},
	{4, "a handler that keeps failing is paused", func(u *user) {
		repair := u.damage("$")
		id := u.send("Plain/pausing", `[["probe","$"],["echo",1]]`)
		u.shows(id, paused)
		u.shows(id, "the probe is broken")
		time.Sleep(quiet)
		u.counted("$", 3)
		repair()
		u.control("resume", id)
		u.is(u.attach(id), `[1]`)
	}},
	{4, "a policy can end a handler that keeps failing", func(u *user) {
		u.damage("$")
		u.has(u.post("Plain/dying", `[["probe","$"]]`), 500, "the probe is broken")
		u.counted("$", 3)
	}},

	{5, "a workflow runs once for its key", func(u *user) {
		u.has(u.get("restate/workflow/Flow/$/attach"), 404, "")
		id := u.send("Flow/$/run", `[["set","a",1],["run","$"],["promise","p"]]`)
		u.has(u.post("Flow/$/run/send", `[]`), 202, id)
		u.has(u.get("restate/workflow/Flow/$/output"), 470, "")
		u.call("Flow/$/shared", `[["peek","p"],["complete","p",7],["peek","p"]]`, `[null,7]`)
		u.is(u.get("restate/workflow/Flow/$/attach"), `[1,7]`)
		u.has(u.post("Flow/$/run", `[]`), 409, "")
		u.call("Flow/$/shared", `[["get","a"],["promise","p"]]`, `[1,7]`)
	}},
	{5, "a promise completes once, also before the run", func(u *user) {
		u.call("Flow/$/shared", `[["complete","p",1],["try",[["complete","p",2]]],["reject","q","denied"]]`, `[409]`)
		u.has(u.post("Flow/$/run", `[["promise","q"]]`), 500, "denied")
		u.call("Flow/$/shared", `[["promise","p"]]`, `[1]`)
	}},

	{6, "an awakeable takes its first result", func(u *user) {
		release := u.hold("$a")
		id := u.send("Plain/run", `[["await","$a"],["await","$b"],["try",[["await","$c"]]]]`)
		u.resolve("$a", "1")
		u.resolve("$a", "2")
		release()
		u.call("Plain/run", `[["resolve","`+u.reached("$b")+`",3]]`, `[]`)
		u.has(u.with("Content-Type", "text/plain").post("restate/awakeables/"+u.reached("$c")+"/reject", "no"), 202, "")
		u.is(u.attach(id), `[1,3,500]`)
		u.resolve("$a", "4")
	}},
	{6, "waits survive a pause and a restart", func(u *user) {
		const script = `[["await","$a"],["signal","s"],["sleep",50]]`
		id, sleeper := u.send("Object/$/run", script), u.send("Plain/run", `[["visit","$"],["sleep",500]]`)
		u.reached("$a")
		u.control("pause", id)
		u.call("Plain/run", `[["raise","`+id+`","s",2]]`, `[]`)
		u.reached("$")
		u.restartServer()
		u.resolve("$a", "1")
		u.is(u.attach(sleeper), `[]`)
		u.has(u.output(id), 470, "")
		u.control("resume", id)
		u.is(u.attach(id), `[1,2]`)
	}},
	{6, "a race has the same winner on replay", func(u *user) {
		repair := u.damage("$")
		id := u.send("Plain/run", `[["race","$a","$b"],["probe","$"]]`)
		u.resolve("$b", "2")
		u.reached("$")
		u.resolve("$a", "1")
		u.restartServer()
		repair()
		u.is(u.attach(id), `[2]`)
	}},

	{7, "a terminal error reaches callers with its code", func(u *user) {
		got := u.post("Plain/run", `[["call","Object/$/run",[["fail",418,"teapot"]]]]`)
		u.has(got, 418, `"message":"teapot"`)
		u.has(got, 418, `"source":"invocation"`)
		u.has(u.attach(got.header.Get("X-Restate-Id")), 418, "teapot")
	}},
	{7, "cancel reaches callees, which compensate", func(u *user) {
		id := u.send("Plain/run", `[["call","Object/$/run",[["try",[["await","$"]]],["set","undone",1]]]]`)
		u.reached("$")
		u.control("cancel", id)
		u.has(u.attach(id), 409, "")
		u.call("Object/$/run", `[["keys"]]`, `[["undone"]]`)
	}},
	{7, "kill reaches callees, and frees their keys", func(u *user) {
		id := u.send("Object/$/run", `[["call","Plain/run",[["call","Object/$2/run",[["try",[["await","$"]]],["set","undone",1]]]]]]`)
		u.reached("$")
		u.control("kill", id)
		u.has(u.attach(id), 409, "")
		u.call("Object/$/run", `[["call","Object/$2/run",[["keys"]]]]`, `[[[]]]`)
	}},
	{7, "a cancelled invocation that has not begun never runs", func(u *user) {
		u.send("Object/$/run", `[["await","$"]]`)
		for _, path := range []string{"Object/$/run", "Object/$/run?delay=1h"} {
			id := u.send(path, `[["set","a",1]]`)
			u.control("cancel", id)
			u.has(u.attach(id), 409, "")
		}
		u.resolve("$", "1")
		u.call("Object/$/run", `[["keys"]]`, `[[]]`)
	}},
	{7, "cancel finds a send at once", func(u *user) {
		u.call("Plain/run", `[`+repeat(3, `["try",[["send","Object/$#/run",[["sleep",3600000]]],["cancel"],["attach"]]]`)+`]`, `[409,409,409]`)
	}},
	{7, "a sleep after a cancel does not spin", func(u *user) {
		id := u.send("Plain/run", `[["try",[["await","$"]]],["probe","$replays"],["sleep",400]]`)
		u.reached("$")
		u.control("cancel", id)
		u.is(u.attach(id), `[409]`)
		if replays := u.point("$replays").count.Load(); replays > 3 {
			u.Fatalf("%d attempts, want at most one each for the cancel, the run and the sleep", replays)
		}
	}},
	{7, "a restarted invocation waits for its key", func(u *user) {
		id := u.send("Object/$/run", `[["append","a",1],["visit","$stored"],["visit","$"],["signal","s"]]`)
		u.reached("$")
		u.send("Object/$/run", `[["await","$b"],["append","a",2]]`)
		u.control("kill", id)
		u.reached("$b")
		u.command("workflow", "restart", "invocation", id, "--force")
		u.call("Plain/run", `[["raise","`+id+`","s",5]]`, `[]`)
		u.resolve("$b", "0")
		u.is(u.attach(id), `[5]`)
		u.call("Object/$/run", `[["get","a"]]`, `[[1,2,1]]`)
	}},

	{8, "changed code stops an invocation until it is changed back", func(u *user) {
		id := u.send("Plain/pausing", `[["if","$code",[["run","$a"]],[["sleep",1]]],["await","$"]]`)
		u.reached("$")
		revert := u.damage("$code")
		u.restartServer()
		u.resolve("$", "2")
		u.shows(id, paused)
		u.shows(id, "mismatch")
		revert()
		u.control("resume", id)
		u.is(u.attach(id), `[[1],2]`)
	}},
	{8, "a value beyond the limit stops one invocation", func(u *user) {
		id := u.send("Plain/pausing", `[["large",8400000]]`)
		u.shows(id, paused)
		u.shows(id, "bytes")
		u.call("Plain/dying", `[["large",1500000]]`, `[1500000]`) // it has only three attempts
	}},
	{8, "a call of an unknown service stops one invocation", func(u *user) {
		id := u.send("Plain/pausing", `[["call","Missing/run",[]]]`)
		u.shows(id, paused)
		u.shows(id, "Missing")
		u.has(u.post("Missing/run", `[]`), 404, "ingress")
	}},

	{9, "a handler calls Go", func(u *user) {
		u.call("Plain/run", `[["send","total/$/add",1],["call","total/$/add",2],["try",[["call","total/$/add",-1]]]]`, `[3,409]`)
		u.call("Plain/run", `[["send","approval/$/approved",4],["call","approval/$/run",0]]`, `[4]`)
	}},
	{9, "a delayed send to Go runs once, unless it is cancelled", func(u *user) {
		u.call("Plain/run", `[["try",[["send","total/$/add",1,3600000],["cancel"],["attach"]]],["send","total/$/add",2,500]]`, `[409]`)
		livetest.Eventually(u, "only the second send has run", func() bool { return u.post("Plain/run", `[["call","total/$/add",0]]`).body == "[2]" })
	}},
	{9, "Go calls handlers", func(u *user) {
		u.has(u.admin("POST", "v1/workflows/tour/$?wait=1m", `[["echo",1]]`), 200, `"result":[[1],[1],[1]]`)
		u.has(u.post("Plain/run", `[["call","relay/$/run",[[["fail",404,"gone"]]]]]`), 404, "gone")
		u.call("Plain/run", `[["call","total/$/notify",[["visit","$"]]]]`, `[0]`)
		u.reached("$")
	}},
	{9, "cancel passes through a Go workflow", func(u *user) {
		id := u.send("Plain/run", `[["call","relay/$/run",[[["try",[["await","$"]]],["set","undone",1]]]]]`)
		u.reached("$")
		u.control("cancel", id)
		u.has(u.attach(id), 409, "")
		u.call("Object/$/run", `[["keys"]]`, `[["undone"]]`)
	}},

	{10, "only handlers reach a private handler", func(u *user) {
		u.has(u.post("Plain/private", `[]`), 400, "")
		u.call("Plain/run", `[["call","Plain/private",[["visit","$"],["echo",1]]]]`, `[[1]]`)
		u.has(u.attach(u.reached("$")), 400, "")
	}},
	{10, "a handler gets the headers of its request", func(u *user) {
		u.with("X-Tenant", "acme").call("Plain/run", `[["header","x-tenant"]]`, `["acme"]`)
	}},
}

// quiet is long enough for a retry that must not happen: the services wait at most 200 ms.
const quiet = 250 * time.Millisecond
