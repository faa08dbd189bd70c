package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// newReminderRig returns a rig whose things set reminders, with the input "name delay period",
// and the list of those that have fired.
func newReminderRig(t *testing.T) (r *rig, fired *[]string) {
	r = newRig(t, 1, Limits{AttemptsMax: 3, RetryDelay: time.Millisecond}, thing("set", "forget", "ring", "add", "get"))
	fired = new([]string)
	r.program["add"], r.program["get"] = add, get
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Remind = []msg.Reminder{reminderOf(turn, string(turn.Message.Payload.Body))}
		return o
	}
	r.program["forget"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Forget = []string{string(turn.Message.Payload.Body)}
		return o
	}
	r.program["ring"] = func(turn *msg.Turn) *msg.Outcome {
		m := turn.Message
		if turn.Now < m.NotBefore {
			t.Errorf("reminder %s fired %v early", m.Reminder, time.Duration(m.NotBefore-turn.Now))
		}
		*fired = append(*fired, fmt.Sprint(m.Reminder, "@", time.Duration(m.NotBefore-startTime).Round(time.Second)))
		return add(turn)
	}
	return r, fired
}

func reminderOf(t *msg.Turn, text string) msg.Reminder {
	var name string
	var delay, every int
	fmt.Sscan(text, &name, &delay, &every)
	return msg.Reminder{Name: name, Handler: "ring", Due: t.Now + msg.Time(delay)*msg.Time(time.Second),
		Schedule: msg.Schedule{Every: time.Duration(every) * time.Second}}
}

func (r *rig) do(handler, text string) {
	r.t.Helper()
	want(r.t, r.call(msg.Request{Target: ref("a"), Handler: handler, Payload: body(text)}), "")
}

func (r *rig) reminders() (list []string) {
	for _, reminder := range r.call(msg.Request{Operation: msg.OperationReminders, Target: ref("a")}).Reminders {
		list = append(list, fmt.Sprint(reminder.Name, "@", time.Duration(reminder.Due-startTime).Round(time.Second)))
	}
	return list
}

func expect(t *testing.T, what string, got []string, expected string) {
	t.Helper()
	if text := fmt.Sprint(got); text != expected {
		t.Fatalf("%s: got %v, want %s", what, text, expected)
	}
}

// After a pause of the process, a periodic reminder fires once for all missed times.
func TestRemindersFireOnceOrPeriodically(t *testing.T) {
	r, fired := newReminderRig(t)
	r.do("set", "once 10 0")
	r.do("set", "often 7 5")
	expect(t, "set", r.reminders(), "[often@7s once@10s]")
	r.advance(11 * time.Second)
	expect(t, "fired", *fired, "[often@7s once@10s]")
	r.sameAfterReplay()
	r.restart(nil)
	r.advance(10 * time.Second)
	expect(t, "fired", *fired, "[often@7s once@10s often@12s often@17s]")
	r.now = startTime + msg.Time(60*time.Second)
	r.restart(nil)
	expect(t, "after a pause", *fired, "[often@7s once@10s often@12s often@17s often@22s]")
	expect(t, "the next time", r.reminders(), "[often@1m2s]")
	r.do("forget", "often")
	r.advance(time.Minute)
	expect(t, "cancelled", *fired, "[often@7s once@10s often@12s often@17s often@22s]")
	expect(t, "left", r.reminders(), "[]")
	if n := r.partitions[0].timers.Len(); n != 0 {
		t.Fatalf("got %d timers, want none", n)
	}
	r.sameAfterReplay()
}

// The earlier reminder may have fired and wait in the queue.
func TestReminderReplacesAnEarlierOneOfItsName(t *testing.T) {
	r, fired := newReminderRig(t)
	r.do("set", "n 10 0")
	r.do("set", "n 20 0")
	r.advance(15 * time.Second)
	expect(t, "fired", *fired, "[]")
	expect(t, "set", r.reminders(), "[n@20s]")
	for _, c := range []struct{ handler, input, fired string }{
		{"set", "n 5 0", "[n@25s]"}, {"set", "n -1 0", "[n@19s]"}, {"forget", "n", "[]"},
	} {
		*fired = nil
		r, fired := newReminderRig(t)
		r.do("set", "n 20 0")
		r.holding["add"] = true
		r.request(msg.Request{Target: ref("a"), Handler: "add"})
		r.request(msg.Request{Target: ref("a"), Handler: c.handler, Payload: body(c.input)})
		r.advance(20 * time.Second) // the reminder fires, and waits behind both
		r.finishHeld("add")
		r.advance(time.Minute)
		expect(t, c.handler+" "+c.input, *fired, c.fired)
		expect(t, "left", r.reminders(), "[]")
		r.sameAfterReplay()
	}
}

// The decision counts only if the changes of the turn are kept.
func TestHandlerOfAReminderMaySetOrClearIt(t *testing.T) {
	for _, c := range []struct {
		name    string
		outcome func(*msg.Turn) *msg.Outcome
		fired   int // in a minute, with a period of 10 s
	}{
		{"leaves it", add, 6},
		{"sets it again, once", func(turn *msg.Turn) *msg.Outcome {
			o := add(turn)
			o.Remind = []msg.Reminder{reminderOf(turn, "n 30 0")}
			return o
		}, 2},
		{"clears it", func(turn *msg.Turn) *msg.Outcome {
			o := add(turn)
			o.Forget = []string{"n"}
			return o
		}, 1},
		{"fails after clearing it", func(turn *msg.Turn) *msg.Outcome {
			o := add(turn)
			o.Forget, o.Err = []string{"n"}, &msg.Error{Code: "mine", Class: msg.ClassFailed, Message: "m"}
			return o
		}, 6},
		{"fails after clearing it, and keeps its changes", func(turn *msg.Turn) *msg.Outcome {
			o := add(turn)
			o.Forget, o.Err, o.Keep = []string{"n"}, &msg.Error{Code: "mine", Class: msg.ClassFailed, Message: "m"}, true
			return o
		}, 1},
		{"deletes the entity", func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Delete: true} }, 1},
		{"writes too much", func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Root: &msg.Payload{Body: make([]byte, 2<<20)}} }, 6},
		{"always panics", panicking, 18},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, _ := newReminderRig(t)
			fired := 0
			r.program["ring"] = func(turn *msg.Turn) *msg.Outcome { fired++; return c.outcome(turn) }
			r.do("set", "n 10 10")
			for range 6 {
				r.advance(5 * time.Second)
				r.restart(nil)
				r.advance(5 * time.Second)
			}
			r.advance(2 * time.Second)
			if fired != c.fired {
				t.Fatalf("the reminder fired %d times, want %d", fired, c.fired)
			}
			r.sameAfterReplay()
		})
	}
}

func TestReminderInTheQueueFiresAgainAfterACrash(t *testing.T) {
	r, fired := newReminderRig(t)
	r.do("set", "n 10 0")
	r.holding["add"] = true
	r.request(msg.Request{Target: ref("a"), Handler: "add"})
	r.advance(20 * time.Second)
	expect(t, "fired", *fired, "[]")
	r.restart(nil)
	expect(t, "after the crash", *fired, "[n@10s]")
	r.restart(nil)
	r.advance(time.Minute)
	expect(t, "once", *fired, "[n@10s]")
}

// The backlog is the work that became due while the process was down. It runs in the order of
// its times.
func TestBacklogRunsInPortions(t *testing.T) {
	const count = 3 * backlogMax
	r := newRig(t, 1, Limits{}, thing("slow", "ring", "set", "get")).withRoom()
	r.program["slow"], r.program["ring"], r.program["get"] = add, add, get
	r.program["set"] = func(turn *msg.Turn) *msg.Outcome {
		o := add(turn)
		o.Remind = []msg.Reminder{{Name: "n", Handler: "ring", Due: turn.Now + msg.Time(time.Minute)}}
		return o
	}
	for n := range count {
		q := msg.Request{Operation: msg.OperationSubmit, Target: ref(fmt.Sprint("s", n)), Handler: "slow", NotBefore: r.now + msg.Time(time.Hour)}
		if n%2 == 0 {
			q = msg.Request{Operation: msg.OperationCall, Target: ref(fmt.Sprint("r", n)), Handler: "set"}
		}
		r.stepOnly(0, msg.Command{Kind: msg.CommandRequest, Request: &q, Waiter: &caller{}})
		r.awaitLoads(r.partitions[0])
		for len(r.runs) > 0 {
			run := r.runs[0]
			r.runs = r.runs[1:]
			r.finish(run)
		}
	}
	r.holding["slow"], r.holding["ring"] = true, true
	r.now += msg.Time(2 * time.Hour)
	r.restart(nil)
	if n := len(r.runs); n != backlogMax {
		t.Fatalf("got %d runs at once, want %d", n, backlogMax)
	}
	if got := r.runs[0].turn.Message.Handler; got != "ring" {
		t.Fatalf("got %s as the first run, want ring, which was due first", got)
	}
	if reply := r.call(msg.Request{Target: ref("x"), Handler: "get"}); reply.Err != nil {
		t.Fatalf("another request got %v, want that it does not wait for the backlog", reply.Err)
	}
	done := 0
	for ; len(r.runs) > 0; done++ {
		run := r.runs[0]
		r.runs = r.runs[1:]
		r.finish(run)
		r.serve(r.partitions[0])
		if due := r.partitions[0].NextDue(); due > 0 && due <= r.now {
			r.stepOnly(0, msg.Command{Kind: msg.CommandTick})
		}
		if len(r.runs) > backlogMax {
			t.Fatalf("got %d runs at once, want at most %d", len(r.runs), backlogMax)
		}
	}
	if done != count {
		t.Fatalf("got %d runs, want %d", done, count)
	}
	r.partitions[0].verify()
}

// Inboxes are read in portions after a restart. A message that comes before that waits behind
// the inbox of its key.
func TestInboxOfAKeyRunsBeforeLaterMessages(t *testing.T) {
	r, from, to := twoPartitions(t, Limits{AcceptAfter: time.Second})
	var order []string
	r.program["slow"] = func(turn *msg.Turn) *msg.Outcome {
		order = append(order, string(turn.Message.Payload.Body))
		return add(turn)
	}
	r.program["go"] = sendTo("slow", to[0])
	r.holding["slow"] = true
	send := func(text string) {
		want(t, r.call(msg.Request{Target: ref(from), Handler: "go", Payload: body(text)}), "")
	}
	send("1")
	send("2")
	r.advance(2 * time.Second) // both are in the inbox now
	send("3")
	send("4")
	if n := r.partitions[1].instances.byRef[ref(to[0])].owned.inbox.Len(); n != 2 {
		t.Fatalf("got %d messages in the inbox, want 2", n)
	}
	delete(r.holding, "slow")
	r.queue, r.runs = nil, nil
	for n := range r.partitions {
		r.partitions[n] = r.rebuild(msg.Partition(n))
	}
	for n := len(r.partitions) - 1; n >= 0; n-- { // messages 3 and 4 come before any tick
		r.out.Reset()
		r.partitions[n].Recover(r.now, 1, nil, &r.out)
		r.dispatch(r.partitions[n])
	}
	submitted := r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref(to[0]), Handler: "slow", Payload: body("5")})
	r.advance(time.Second)
	want(t, submitted.reply(t), "")
	if len(order) != 5 || fmt.Sprint(order[:2]) != "[1 2]" {
		t.Fatalf("got order %v, want 1 and 2 first, and 3 before 4", order)
	}
	three, four := 0, 0
	for n, text := range order {
		switch text {
		case "3":
			three = n
		case "4":
			four = n
		}
	}
	if three > four {
		t.Fatalf("got order %v, want 1 and 2 first, and 3 before 4", order)
	}
	r.sameAfterReplay()
}
