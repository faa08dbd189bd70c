package vet

// rule is one kind of finding.
type rule struct {
	name   string
	effect string // follows the name of the operation in messages
	use    string // replacement in a workflow; empty: allowed there
	turn   string // replacement in a handler; empty: allowed there
	// travels means that calls from other packages are reported, too.
	travels bool
}

// The replacements in handlers.
const (
	askLater = "send with holdfast.After, or set a reminder"
	askOther = "send to an activity, an entity or a workflow that sends the outcome back"
)

var (
	sleep = &rule{
		name: "sleep", effect: "waits in real time, again in each execution",
		use: "use ctx.Sleep or ctx.Until", turn: askLater, travels: true,
	}
	network = &rule{
		name: "network", effect: "uses the network again in each execution",
		use: "call an activity, or wrap it in holdfast.Step", turn: askOther, travels: true,
	}
	wait = &rule{
		name: "wait", effect: "waits for other goroutines",
		use: "start with holdfast.Go and wait with holdfast.All or Await", turn: askOther, travels: true,
	}
	channel = &rule{
		name: "channel", effect: "waits for other goroutines, which are not recorded",
		use: "await a *holdfast.Future of holdfast.Go, a signal or a promise", turn: askOther, travels: true,
	}
	// timerReceive accompanies the finding about the timer, which is enough in a
	// workflow.
	timerReceive = &rule{name: "channel", effect: channel.effect, turn: askLater, travels: true}
	selection    = &rule{
		name: "select", effect: "chooses a case at random and waits for other goroutines",
		use: "use holdfast.Select", turn: askOther, travels: true,
	}
	// poll is a select with a default: it does not wait.
	poll = &rule{
		name: "select", effect: "depends on the progress of other goroutines",
		use: "use holdfast.Select", travels: true,
	}
	goroutine = &rule{
		name: "goroutine", effect: "runs outside of the workflow and is not recorded",
		use: "use holdfast.Go", travels: true,
	}
	clock = &rule{
		name: "clock", effect: "returns a different time in each execution",
		use: "use ctx.Now()", travels: true,
	}
	timer = &rule{
		name: "timer", effect: "fires in real time, again in each execution",
		use: "use ctx.Timer, and holdfast.Select to wait for it or something else", travels: true,
	}
	deadline = &rule{
		name: "deadline", effect: "ends in real time, at a different step in each execution",
		use: "use ctx.Timer with holdfast.Select, or holdfast.Timeout for an activity", travels: true,
	}
	random = &rule{
		name: "random", effect: "returns a different value in each execution",
		use: "use ctx.Rand(), or ctx.NewID() for an identifier", travels: true,
	}
	outside = &rule{
		name: "outside", effect: "reads or changes the machine again in each execution",
		use: "wrap it in holdfast.Step, or call an activity", travels: true,
	}
	exit = &rule{
		name: "exit", effect: "ends the goroutine or the process that runs the workflow",
		use: "return an error", travels: true,
	}
	client = &rule{
		name: "client", effect: "is not recorded by the workflow",
		use: "pass ctx itself to the handle, as in Deposit.Call(ctx, key, in)", turn: askOther, travels: true,
	}
	// clientOnly is for the calls that take no other context than that of a client.
	clientOnly = &rule{
		name: "client", effect: client.effect,
		use: "call it in an activity, with holdfast.ClientFrom", turn: askOther, travels: true,
	}
	// activityOnly is for the writers of streams.
	activityOnly = &rule{
		name: "client", effect: "works only in an activity",
		use: "write to the stream in an activity without Local", turn: "send to an activity that writes to the stream", travels: true,
	}
	once = &rule{
		name: "once", effect: "may wait for another workflow, and runs in one execution only",
		use: "do it before the app is served, or in holdfast.Step",
	}
	lock = &rule{
		name: "lock", effect: "can wait for another workflow",
		use: "remove it, because coroutines of a workflow run one at a time; to exclude other workflows, " +
			"use Locks of the binding or an entity",
	}
	thread = &rule{
		name: "thread", effect: "keeps the thread across a wait, which ends the process",
		use: "call runtime.UnlockOSThread before the wait, or do the work in holdfast.Step",
	}
	variable = &rule{
		name: "variable", effect: "is shared by all workflows and not recorded",
		use: "keep it in a local variable, or in an entity",
	}
	order = &rule{
		name: "order", effect: "has a different order in each execution",
		use: "range over slices.Sorted(maps.Keys(m))",
	}
	output = &rule{
		name: "output", effect: "is written again in each execution",
		use: "use ctx.Log()",
	}
)

// ranked lists all rules. If a call breaks several, the first one in this list is
// reported.
var ranked = []*rule{
	exit, thread, sleep, network, wait, channel, timerReceive, selection, poll, goroutine, timer, deadline, clock,
	random, outside, activityOnly, clientOnly, client, once, lock, variable, order, output,
}

// rank returns the index of a rule in the list. Facts use it as the rule's name.
func (r *rule) rank() int {
	for i, other := range ranked {
		if other == r {
			return i
		}
	}
	return len(ranked)
}

// advice returns the replacement for a finding in code of a role, or "" if the
// role permits the operation.
func (r *rule) advice(in role) string {
	switch in {
	case workflow:
		return r.use
	case turn:
		return r.turn
	case ticket:
		if r.turn != "" {
			return "put everything that the ticket needs into the input"
		}
	}
	return ""
}
