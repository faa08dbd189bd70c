package engine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestRootIsRecordedAsAPatchOrNotAtAllIfUnchanged(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set"))
	filler := strings.Repeat("x", 1000)
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Root: &msg.Payload{Body: []byte(filler + string(turn.Message.Payload.Body) + filler)}, Version: 1}
	}
	set := func(text string, number uint64) (records, size int) {
		before := len(r.log)
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(text), Identity: session(1, number)}), "")
		for _, l := range r.log[before:] {
			size += len(l.bytes)
		}
		return len(r.log) - before, size
	}
	if n, size := set("one", 1); n != 1 || size < 2000 {
		t.Fatalf("first root: got %d records of %d bytes, want one with the whole root", n, size)
	}
	if n, size := set("two", 2); n != 1 || size > 200 {
		t.Fatalf("small change: got %d records of %d bytes, want one with a patch", n, size)
	}
	if n, size := set("two", 3); n != 1 || size > 120 {
		t.Fatalf("no change: got %d records of %d bytes, want one without the root", n, size)
	}
	before := len(r.log)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body("two")}), "")
	if len(r.log) != before {
		t.Fatal("a request without identity that changes nothing wrote a record")
	}
	r.restart(nil)
	if n, _ := set("three", 4); n != 1 {
		t.Fatalf("after a restart: got %d records, want 1", n)
	}
	r.sameAfterReplay()
}

// fields is a handler whose input is a list of changes: "field=key:value" puts, "field-key"
// removes, "field!" clears and "field+value" appends.
func fields(t *msg.Turn) *msg.Outcome {
	o := &msg.Outcome{Root: &msg.Payload{Body: []byte("r")}, Version: 1}
	for _, word := range strings.Fields(string(t.Message.Payload.Body)) {
		at := strings.IndexAny(word, "=-!+")
		c := msg.Change{Field: word[:at]}
		switch rest := word[at+1:]; word[at] {
		case '=':
			c.Kind = msg.ChangePut
			key, value, _ := strings.Cut(rest, ":")
			c.Key, c.Value = key, []byte(value)
		case '-':
			c.Kind, c.Key = msg.ChangeRemove, rest
		case '!':
			c.Kind = msg.ChangeClear
		case '+':
			c.Kind, c.Value = msg.ChangeAppend, []byte(rest)
		}
		o.Changes = append(o.Changes, c)
	}
	return o
}

func TestMapsAndListsChangeEntryByEntryAndSnapshotsDoNot(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set", "get"))
	r.program["set"], r.program["get"] = fields, get
	r.holding["get"] = true
	var digests []string
	for _, step := range []struct{ changes, want string }{
		{"m=a:1 m=b:2 l+x l+y", `l(2) "x" "y" m(2) a="1" b="2"`},
		{"m=a:3 m-b l+z", `l(3) "x" "y" "z" m(1) a="3"`},
		{"m-a", `l(3) "x" "y" "z"`},
		{"l! m=c:4", `m(1) c="4"`},
		{"l+q m! m=d:5", `l(1) "q" m(1) d="5"`},
		{"m-nothing n!", `l(1) "q" m(1) d="5"`},
		{"m! m+now l! l=a:list", `l(1) a="list" m(1) "now"`},
	} {
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(step.changes)}), "")
		r.request(msg.Request{Target: ref("a"), Handler: "get"})
		state := digest(&r.runs[len(r.runs)-1].turn.State)
		if got := state[strings.LastIndex(state, "72 ")+3:]; got != step.want {
			t.Fatalf("after %q: got %s, want %s", step.changes, got, step.want)
		}
		digests = append(digests, state)
		r.sameAfterReplay()
	}
	for n, run := range r.runs {
		if got := digest(&run.turn.State); got != digests[n] {
			t.Fatalf("the snapshot of read %d was %s, and is now %s", n, digests[n], got)
		}
	}
}

// A record of such a turn could not be folded.
func TestTurnThatUsesAMapAsAListIsRefused(t *testing.T) {
	for _, changes := range []string{"m+x", "l=a:1", "l-a", "n=a:1 n+x", "n+x n-a", "m! m+x m=a:1"} {
		r := newRig(t, 1, Limits{}, thing("set", "get"))
		r.program["set"] = fields
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body("m=a:1 l+x")}), "")
		before := r.partitions[0].Dump()
		reply := r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(changes)})
		if want(t, reply, msg.CodeFailed); !strings.Contains(reply.Err.Message, "list") {
			t.Fatalf("%s: %v", changes, reply.Err)
		}
		if text := difference(r.partitions[0].Dump(), before); text != "" {
			t.Fatalf("%s: %s", changes, text)
		}
	}
	r := newRig(t, 1, Limits{}, thing("set"))
	r.program["set"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangeRoot, Value: []byte("x")}}}
	}
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "set"}), msg.CodeFailed)
}

func TestSnapshotOfAListDoesNotChangeWhenTheListGrowsOrIsCleared(t *testing.T) {
	i := &instance{}
	f := i.listField("l")
	for n := range 5 {
		f.Items = append(f.Items, []byte{byte(n)})
	}
	s := i.snapshot()
	before := digest(&s)
	f.Items = append(f.Items, []byte("after"))
	i.clear("l")
	for range 10 {
		g := i.listField("l")
		g.Items = append(g.Items, []byte("again"))
	}
	if after := digest(&s); after != before {
		t.Fatalf("the snapshot was %s, and is now %s", before, after)
	}
}

// The race detector checks this test.
func TestSnapshotMayBeReadWhileTheInstanceChanges(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set", "get"))
	r.program["set"], r.program["get"] = fields, get
	r.holding["get"] = true
	for n := range 200 {
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(fmt.Sprintf("m=%d:x l+%d", n, n))}), "")
	}
	r.request(msg.Request{Target: ref("a"), Handler: "get"})
	s := &r.runs[0].turn.State
	before := digest(s)
	done := make(chan string)
	go func() {
		text := before
		for range 50 {
			if text == before {
				text = digest(s)
			}
		}
		done <- text
	}()
	for n := range 200 {
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(fmt.Sprintf("m=%d:y m-%d l+z", n, n/2))}), "")
	}
	if after := <-done; after != before {
		t.Fatalf("the snapshot was %s, and is now %s", before, after)
	}
}

func TestChangesOfAFailedTurnAreKeptOnlyWithKeep(t *testing.T) {
	for _, keep := range []bool{false, true} {
		r := newRig(t, 1, Limits{}, thing("set", "add", "get"))
		r.program["add"] = add
		r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
			return &msg.Outcome{Err: &msg.Error{Code: "mine", Class: msg.ClassConflict, Message: "m"}, Keep: keep, Root: &msg.Payload{Body: []byte("r")},
				Changes: []msg.Change{{Kind: msg.ChangePut, Field: "m", Key: "k", Value: []byte("v")}},
				Sends:   []msg.Outgoing{{Target: ref("b"), Handler: "add"}},
				Remind:  []msg.Reminder{{Name: "n", Handler: "add", Due: turn.Now + msg.Time(time.Second)}},
				Output:  body("not this")}
		}
		reply := r.call(msg.Request{Target: ref("a"), Handler: "set", Identity: session(1, 1)})
		want(t, reply, "mine")
		if len(reply.Payload.Body) > 0 {
			t.Fatalf("got output %q with an error, want none", reply.Payload.Body)
		}
		kept := r.root("a") == "r" && r.root("b") == "1" && r.instance(ref("a")).reminder("n") != nil
		if kept != keep || !keep && r.root("a")+r.root("b") != "" {
			t.Fatalf("keep %v: got roots %q and %q, want changes only if kept", keep, r.root("a"), r.root("b"))
		}
		r.sameAfterReplay()
	}
}

// Two limits apply: one to the root, and one to the whole record.
func TestTurnThatWritesTooMuchIsRefused(t *testing.T) {
	r := newRig(t, 1, Limits{StateBytesMax: 1000, RecordBytesMax: 5000}, thing("set", "go", "wide", "long", "note"),
		msg.Kind{Name: "big", StateBytesMax: 3000, Handlers: []msg.Handler{{Name: "set", Mode: msg.ModeUpdate}}})
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome { return &msg.Outcome{Root: &turn.Message.Payload} }
	r.program["go"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: ref("b"), Handler: "set", Payload: turn.Message.Payload}, {Target: ref("b"), Handler: "set", Payload: turn.Message.Payload}}}
	}
	r.program["wide"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Sends: make([]msg.Outgoing, 100)} }
	r.program["long"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Err: &msg.Error{Code: "mine", Class: msg.ClassFailed, Message: string(turn.Message.Payload.Body)}}
	}
	r.program["note"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangePut, Field: "m", Key: "k", Value: turn.Message.Payload.Body}}}
	}
	sized := func(kind, handler string, size int) msg.Reply {
		return r.call(msg.Request{Target: msg.Ref{Kind: kind, Key: "a"}, Handler: handler, Payload: msg.Payload{Body: bytes.Repeat([]byte("x"), size)}})
	}
	want(t, sized("thing", "set", 1000), "")
	want(t, sized("thing", "set", 1001), msg.CodePayloadTooLarge)
	want(t, sized("big", "set", 3000), "")
	want(t, sized("big", "set", 3001), msg.CodePayloadTooLarge)
	want(t, sized("thing", "go", 900), "")
	want(t, sized("thing", "go", 2600), msg.CodePayloadTooLarge)
	want(t, sized("thing", "wide", 0), msg.CodePayloadTooLarge)
	want(t, sized("thing", "long", 4000), "mine")
	want(t, sized("thing", "long", 5000), msg.CodePayloadTooLarge)
	want(t, sized("thing", "note", 6000), msg.CodePayloadTooLarge)
	r.sameAfterReplay()
}

// The inbox, the queue, the idempotency keys and the sequence of versions belong to the key
// and stay.
func TestDeleteClearsStateAndRemindersAndLeavesTheKey(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set", "add", "remove", "slow", "get"))
	r.program["set"], r.program["add"], r.program["slow"], r.program["get"] = fields, add, add, get
	r.program["remove"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Delete: true, Output: body("gone"), Sends: []msg.Outgoing{{Target: ref("b"), Handler: "add"}},
			Remind: []msg.Reminder{{Name: "late", Handler: "add", Due: turn.Now + 1}}}
	}
	versions := map[msg.Index]bool{}
	version := func() {
		t.Helper()
		got := r.call(msg.Request{Operation: msg.OperationInspect, Target: ref("a")})
		if !got.Found || versions[got.Version] {
			t.Fatalf("got version %d, found %v, after versions %v, want a new one", got.Version, got.Found, versions)
		}
		versions[got.Version] = true
	}
	keyed := msg.Request{Target: ref("a"), Handler: "set", Payload: body("m=a:1 l+x"), Identity: msg.Identity{IdempotencyKey: "k"}}
	for round := range 3 {
		want(t, r.call(keyed), "")
		r.mustCall("a", "add")
		version()
		r.holding["slow"] = true
		first := r.request(msg.Request{Target: ref("a"), Handler: "slow"})
		removal := msg.Request{Target: ref("a"), Handler: "remove"}
		if round == 1 {
			removal = msg.Request{Operation: msg.OperationDelete, Target: ref("a")}
		}
		gone, behind := r.request(removal), r.request(msg.Request{Target: ref("a"), Handler: "add"})
		r.finishHeld("slow")
		want(t, first.reply(t), "")
		want(t, gone.reply(t), "")
		wantResult(t, behind.reply(t), "1")
		version()
		i := r.instance(ref("a"))
		if len(i.fields) != 0 || i.owned != nil && i.owned.reminders.Len() > 0 {
			t.Fatal("fields or reminders are left")
		}
		r.sameAfterReplay()
		want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
		if got := r.call(msg.Request{Operation: msg.OperationExists, Target: ref("a")}); got.Found {
			t.Fatal("the deleted entity exists")
		}
		if got := r.call(msg.Request{Operation: msg.OperationInspect, Target: ref("a")}); got.Found || got.State != nil {
			t.Fatal("an inspection finds the deleted entity")
		}
		r.restart(nil)
	}
	r.wantRoot("b", "2")
}

func TestDeleteClearsRemindersOfAnEntityWithoutState(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set", "ring"))
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Remind: []msg.Reminder{{Name: "n", Handler: "ring", Due: turn.Now + msg.Time(time.Second)}}}
	}
	r.program["ring"] = func(*msg.Turn) *msg.Outcome { t.Error("the deleted reminder fired"); return &msg.Outcome{} }
	r.mustCall("a", "set")
	want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
	r.advance(time.Minute)
	r.restart(nil)
	r.advance(time.Minute)
	r.sameAfterReplay()
}

func TestOnlyCreatingHandlersCreateEntitiesOfAStrictKind(t *testing.T) {
	k := thing("add", "make", "get", "go")
	k.Strict, k.Handlers[1].Creates = true, true
	r := newRig(t, 1, Limits{}, k)
	r.program["add"], r.program["make"], r.program["get"] = add, add, get
	q := msg.Request{Target: ref("a"), Handler: "add", Identity: session(1, 1)}
	want(t, r.call(q), msg.CodeNotFound)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "get"}), msg.CodeNotFound)
	submitted := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"})
	want(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: submitted.Invocation}), msg.CodeNotFound)
	r.mustCall("a", "make")
	r.mustCall("a", "add")
	r.mustCall("a", "get")
	want(t, r.call(q), msg.CodeNotFound)
	want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add"}), msg.CodeNotFound)
	r.sameAfterReplay()
}

// Reads, and turns that change nothing, count as turns.
func TestEntityIsDeletedAfterItsTTLWithoutATurn(t *testing.T) {
	k := thing("add", "same", "get", "slow")
	k.IdleTTL = time.Hour
	r := newRig(t, 1, Limits{}, k)
	r.program["add"], r.program["slow"], r.program["get"] = add, add, get
	r.program["same"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{} }
	exists := func() bool { return r.call(msg.Request{Operation: msg.OperationExists, Target: ref("a")}).Found }
	r.mustCall("a", "add")
	for _, handler := range []string{"get", "same", "add", "get"} {
		r.advance(50 * time.Minute)
		want(t, r.call(msg.Request{Target: ref("a"), Handler: handler}), "")
		if !exists() {
			t.Fatalf("the entity was deleted before its TTL and before %s", handler)
		}
	}
	r.advance(59 * time.Minute)
	if !exists() {
		t.Fatal("the entity was deleted before its TTL")
	}
	r.advance(3 * time.Minute)
	if exists() {
		t.Fatal("the entity exists after its TTL")
	}
	r.sameAfterReplay()

	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: session(1, 1)}), "")
	r.advance(30 * time.Minute)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "same", Identity: session(1, 2)}), "")
	r.advance(40 * time.Minute)
	r.restart(nil)
	if !exists() {
		t.Fatal("after a restart a recorded turn does not count")
	}
	r.holding["slow"] = true
	r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	r.advance(3 * time.Hour)
	if !exists() {
		t.Fatal("the entity was deleted while a handler ran")
	}
	r.finishHeld("slow")
	r.advance(30 * time.Minute)
	r.wantRoot("a", "2")
	r.now += msg.Time(2 * time.Hour)
	r.restart(nil)
	if exists() {
		t.Fatal("the entity exists after a restart that was later than its TTL")
	}
	r.sameAfterReplay()
}

func TestListReturnsTheKeysOfAKindInOrderPageByPage(t *testing.T) {
	other := thing("add")
	other.Name = "think"
	r := newRig(t, 1, Limits{}, thing("add"), other)
	r.program["add"] = add
	for _, key := range []string{"c", "a", "e", "b", "d"} {
		r.mustCall(key, "add")
		want(t, r.call(msg.Request{Target: msg.Ref{Kind: "think", Key: key}, Handler: "add"}), "")
	}
	want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("c")}), "")
	for after, expected := range map[string]string{"": "[a b d]", "a": "[b d e]", "bb": "[d e]", "e": "[]"} {
		got := r.list(0, msg.Request{Target: msg.Ref{Kind: "thing"}, After: after, Limit: 3})
		if fmt.Sprint(got.Keys) != expected {
			t.Errorf("after %q: got %v, want %s", after, got.Keys, expected)
		}
	}
}

// Only a few of the keys have an entity; the others are tombstones.
func TestOneRequestForAListExaminesABoundedNumberOfKeys(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add"))
	r.program["add"], r.unverified = add, true
	p := r.partitions[0]
	for n := range 2*listScanMax + 10 {
		i := p.instance(ref(fmt.Sprintf("key%06d", n)))
		i.index, i.exists = 1, n%listScanMax == 5
	}
	after, found := "", []string(nil)
	for parts := 1; ; parts++ {
		reply := r.call(msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: "thing"}, After: after, Limit: 100})
		if found = append(found, reply.Keys...); reply.More == "" {
			if parts != 3 || len(found) != 3 {
				t.Fatalf("got %d parts with %v, want 3 parts with 3 keys", parts, found)
			}
			return
		}
		after = reply.More
	}
}

func TestKindTableRefusesKindsWhoseEntitiesWouldNotBeFound(t *testing.T) {
	r := newRig(t, 2, Limits{}, thing("add"))
	p := r.partitions[0]
	kinds := []msg.Kind{{Name: "one"}, {Name: "two", Affinity: "place"}}
	rules, err := p.CheckKinds(kinds)
	if err != nil || len(rules) != 2 {
		t.Fatalf("got rules %v, %v, want those of the new kinds", rules, err)
	}
	r.out.Reset()
	p.AddKinds(r.now, rules, &r.out)
	r.dispatch(p)
	r.sameAfterReplay()
	r.restart(nil)
	p = r.partitions[0]
	if rules, err = p.CheckKinds(append(kinds, msg.Kind{Name: "three"})); err != nil || len(rules) != 1 || rules[0].Kind != "three" {
		t.Fatalf("got rules %v, %v, want those of the new kinds", rules, err)
	}
	if _, err = p.CheckKinds(kinds[:1]); err != nil {
		t.Fatalf("a kind is no longer served: got %v, want no error", err)
	}
	for _, changed := range []msg.Kind{{Name: "one", Affinity: "place"}, {Name: "two"}, {Name: "two", Affinity: "other"}} {
		_, err := p.CheckKinds([]msg.Kind{changed})
		if err == nil || !strings.Contains(err.Error(), changed.Name) || !strings.Contains(err.Error(), "its own key") && !strings.Contains(err.Error(), "other") {
			t.Errorf("%+v: got %v, want an error that names the rule", changed, err)
		}
	}
	if _, err := p.CheckKinds([]msg.Kind{{Name: "one", Form: msg.FormWorkflow}}); err == nil || !strings.Contains(err.Error(), "kind one was an entity and is now a workflow") {
		t.Errorf("an entity that became a workflow: got %v, want an error", err)
	}
	if _, err := p.CheckKinds([]msg.Kind{{Name: "one", Form: msg.FormMachine}}); err == nil || !strings.Contains(err.Error(), "and is now a machine") {
		t.Errorf("an entity that became a machine: got %v, want an error", err)
	}
}

// The clock of the host may run backwards.
func TestTimeDoesNotRunBackwards(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("get", "add"))
	r.program["get"], r.program["add"] = get, add
	last := msg.Time(0)
	for n, step := range []time.Duration{0, time.Hour, -2 * time.Hour, time.Minute} {
		r.now += msg.Time(step)
		handler := []string{"get", "get", "add", "get"}[n]
		want(t, r.call(msg.Request{Target: ref("a"), Handler: handler}), "")
		if now := r.turns[len(r.turns)-1].Now; now < last {
			t.Fatalf("turn %d is at %v, %v before the turn before it", n, now.Std(), time.Duration(last-now))
		} else {
			last = now
		}
	}
}

func TestDistantChangesOfARootAreRecordedAsPatches(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("set"))
	filler := strings.Repeat("x", 1000)
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
		text := string(turn.Message.Payload.Body)
		return &msg.Outcome{Root: &msg.Payload{Body: []byte(text + filler + text)}, Version: 1}
	}
	for n, text := range []string{"one", "three", "two"} {
		want(t, r.call(msg.Request{Target: ref("a"), Handler: "set", Payload: body(text)}), "")
		if size := len(r.log[len(r.log)-1].bytes); n > 0 && size > 200 {
			t.Errorf("change %d: got a record of %d bytes, want one with two small patches", n, size)
		}
	}
	r.sameAfterReplay()
}
