package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// planner makes the plan of an action from its form.
type planner func(v *visit, form url.Values) (*plan, error)

// actions has the planners by the parameter "do".
var actions = checkingForms(plannersOf(actionTable))

// The reasons for which a question needs no look at its target.
const (
	namedByID       = "the request has the id of a promise, a permit or a lock's holder, which nothing else ever gets"
	refusedIfTaken  = "the server refuses an id that has a run"
	happensOnce     = "a server is activated only once"
	judgedByHandler = "the question shows no state, and the handler judges the present one"
	setsValue       = "the question names the new setting or position, which does not depend on the old one"
	takesAllOfKey   = "the question says that it takes all that the named key has when it is confirmed"
)

// actionTable has each action by its name. In Command and done, %s is the subject.
var actionTable = map[string]action{
	"pause":  guarded(previewOpenRuns, runs.action("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "A paused run takes no step until it is resumed."})),
	"resume": guarded(previewOpenRuns, resume),
	"cancel": guarded(previewOpenRuns, runs.action("cancel", plan{Command: "Cancel %s", done: "Asked %s to stop", Harmful: true,
		Effect: "A cancelled run is asked to stop, and its code decides how: it may undo its steps first."})),
	"terminate": guarded(previewOpenRuns, runs.action("terminate", plan{Command: "Terminate %s", done: "Terminated %s", Harmful: true,
		Effect: "A terminated run ends at once. Its code is not asked, and nothing is undone."})),
	"accept": guarded(previewOpenRuns, runs.action("accept", plan{Command: "Accept the differences of %s", done: "Accepted the differences of %s",
		Effect: "The recorded steps stand, with their old inputs and their results, and nothing is done again. The run continues with the present code."})),
	"resume-latest":  guarded(previewOpenRuns, resumeOnLatest),
	"restart":        guarded(previewRuns, restart),
	"restart-failed": guarded(previewRuns, restartFailed),
	"retry": guarded(orAll(nil), runs.action("retry", plan{Command: "Try %s now", done: "Started the attempts of %s",
		Effect: "Each failing activity begins its next attempt without its pause, and keeps its idempotency key."})),
	"restart-from": guarded(previewRuns, restartFrom),
	"erase-runs":   guarded(previewRuns, eraseRuns),
	"start":        unguarded(refusedIfTaken, startRun),
	"signal":       guarded(previewReceiver, signal),
	"request":      guarded(previewRuns, sendRequest),
	"resolve":      unguarded(namedByID, resolve),
	"reject":       unguarded(namedByID, reject),
	"retry-step":   guarded(previewRuns, onStep("retry", plan{Command: "Try %s now", done: "Started an attempt of %s", Effect: "The next attempt begins without its pause."})),
	"fail-step": guarded(previewRuns, onStep("fail", plan{Command: "Let %s fail", done: "Let %s fail", Harmful: true,
		Effect: "The activity is not tried again. The workflow gets an error, and its code decides how to continue."})),

	"activate": unguarded(happensOnce, activate),

	"update": unguarded(judgedByHandler, update),
	"delete": guarded(previewEntity, deleteEntity),
	"erase":  unguarded(takesAllOfKey, eraseEntity),
	"unlock": unguarded(namedByID, unlock),
	"unpark": guarded(orAll(nil), parked.action("resume", plan{Command: "Try %s again", done: "Tried %s again", Effect: "If the cause is still there, it stops again, and nothing is lost."})),
	"skip": guarded(previewParked, parked.action("skip", plan{Command: "Give up the message to %s", done: "Gave up the message to %s", Harmful: true,
		Effect: "The entity continues with its next message. A caller that waits gets an error, and a message that was sent is kept as a dead letter."})),
	"end-item": guarded(orAll(previewItem), waiting.action("end", plan{Command: "End the work at %s", done: "Ended the work at %s", Harmful: true,
		Effect: "It never takes effect. A caller that waits gets an error, and a message that was sent is kept as a dead letter."})),
	"redeliver": guarded(orAll(previewLetters), letters.action("redeliver", plan{Command: "Send %s again", done: "Sent %s again", Effect: "Each goes to the end of its entity’s queue."})),
	"discard":   guarded(orAll(previewLetters), letters.action("discard", plan{Command: "Discard %s", done: "Discarded %s", Harmful: true, Effect: "A discarded message is gone for good."})),

	"run-schedule":    guarded(lookAtSchedule, runSchedule),
	"pause-schedule":  unguarded(setsValue, schedules.action("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It starts no run until it is resumed, also of a backfill. Runs that have started continue."})),
	"resume-schedule": unguarded(setsValue, schedules.action("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It starts the times that wait, and continues with its next time."})),
	"drop-times": unguarded(takesAllOfKey, schedules.action("drop", plan{Command: "Drop the waiting times of %s", done: "Dropped the waiting times of %s", Harmful: true,
		Effect: "All times that are due and have not started when you confirm, such as those of a backfill, count as skipped. Runs that have started continue."})),

	"pause-queue":  unguarded(setsValue, onQueue("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It grants no permit until it is resumed. Work that runs continues, and new work waits."})),
	"resume-queue": unguarded(setsValue, onQueue("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It grants permits again, as its limits allow."})),
	"set-limits":   unguarded(setsValue, setLimits),
	"reset-limits": unguarded(setsValue, resetLimits),
	"revoke":       unguarded(namedByID, revoke),

	"pause-connection":  unguarded(setsValue, onConnection("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It keeps its position until it is resumed. Records that are on their way still arrive."})),
	"resume-connection": unguarded(setsValue, onConnection("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It continues at its position."})),
	"erase-events":      unguarded(takesAllOfKey, eraseEvents),
	"set-age":           unguarded(setsValue, setAge),
	"skip-event":        guarded(previewSubscription, skipEvent),
	"pause-endpoint":    unguarded(setsValue, onEndpoint("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It keeps its position, and misses the entries that are trimmed meanwhile."})),
	"resume-endpoint":   unguarded(setsValue, onEndpoint("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It continues at its position at once."})),
	"replay-endpoint":   unguarded(setsValue, onEndpoint("replay", plan{Command: "Replay %s", done: "Replayed %s", Harmful: true, Effect: "It gets the entries after the id, or all kept ones without an id. It passes over earlier ones."})),
	"skip-entry":        guarded(previewEndpoint, onEndpoint("skip", plan{Command: "Skip the failing entry for %s", done: "Skipped the failing entry for %s", Harmful: true, Effect: "It becomes a dead letter."})),
	"remove-endpoint":   unguarded(takesAllOfKey, onEndpoint("", plan{Command: "Remove %s", done: "Removed %s", Harmful: true, Effect: "The URL, secrets and position that it has when you confirm are gone for good."})),
	"seek":              unguarded(setsValue, seek),
	"skip-refused":      guarded(previewSink, onConnection("skip", plan{Command: "Skip the refused item of %s", done: "Skipped the refused item of %s", Harmful: true, Effect: "It becomes a dead letter, and the sink continues behind it."})),
	"redeliver-record":  guarded(previewRecords, onLetters("redeliver", plan{Command: "Send %s again", done: "Sent %s again", Effect: "The present rule applies. A record that fails again gets a new id."})),
	"discard-record":    guarded(previewRecords, onLetters("discard", plan{Command: "Discard %s", done: "Discarded %s", Harmful: true, Effect: "A discarded record never takes effect."})),
}

// about returns the plan for a subject.
func (p plan) about(subject string, calls ...call) *plan {
	p.Command, p.subject, p.calls = fmt.Sprintf(p.Command, subject), subject, calls
	return &p
}

// collection is a list of the HTTP interface.
type collection struct {
	path      string
	segments  int // of a row's target: kind and key, an id, or all three
	one, many string
}

var (
	runs      = &collection{"workflows", 2, "workflow", "workflows"}
	parked    = &collection{"parked", 2, "entity or workflow", "entities or workflows"}
	waiting   = &collection{"waiting", 3, "item", "items"}
	letters   = &collection{"dead-letters", 1, "message", "messages"}
	schedules = &collection{"schedules", 2, "schedule", "schedules"}
)

func (c *collection) count(n int) string { return show.Count(n, c.one, c.many) }

// action returns an action on the rows in the parameters "target", or with "all" on those that
// match the filters.
func (c *collection) action(verb string, texts plan) planner {
	return func(v *visit, form url.Values) (*plan, error) {
		if !form.Has("all") {
			return c.onTargets(verb, texts, form["target"])
		}
		if len(v.api.unavailable) > 0 {
			return nil, refuse(http.StatusConflict, "an action on all that match needs all log groups: wait, or choose single rows")
		}
		s, err := shownIn(form)
		if err != nil {
			return nil, err
		}
		p := texts.about(c.count(s.Count), post(pass(v1("bulk", c.path, verb), form, filters...), nil))
		p.bulk = c
		return p, nil
	}
}

func (c *collection) onTargets(verb string, texts plan, targets []string) (*plan, error) {
	if len(targets) == 0 || len(targets) > rowsPerPage {
		return nil, refuse(http.StatusBadRequest, "%s chosen: choose 1 to %d, or all that match", c.count(len(targets)), rowsPerPage)
	}
	var calls []call
	for _, target := range targets {
		segments := split(target)
		if len(segments) != c.segments {
			return nil, refuse(http.StatusBadRequest, "the target %q is no %s", target, c.one)
		}
		address := v1(c.path) + "/" + join(segments...)
		if verb == "discard" {
			calls = append(calls, call{method: http.MethodDelete, address: address})
		} else {
			calls = append(calls, post(address+"/"+verb, nil))
		}
		texts.Subjects = append(texts.Subjects, strings.Join(segments, "/"))
	}
	if len(targets) == 1 && c != letters {
		return texts.about(targetOf(url.Values{"target": targets}).String(), calls...), nil
	}
	return texts.about(c.count(len(targets)), calls...), nil
}

// target is the workflow or entity of an action.
type target struct{ kind, key string }

func targetOf(form url.Values) target {
	segments := append(split(form.Get("target")), "")
	return target{segments[0], segments[1]}
}

func (t target) String() string { return t.kind + "/" + show.ID(t.key) }

func startRun(v *visit, form url.Values) (*plan, error) {
	t := target{form.Get("name"), cmp.Or(form.Get("id"), strings.ToLower(form.Get("once")))}
	input, err := v.inputOf(form, t.kind, "run")
	p := plan{Command: "Start %s", done: "Started %s", Effect: "It begins at once, unless this id has a run already.", Input: input, then: ui("workflows", t.kind, t.key)}
	return p.about(t.String(), post(set(v1("workflows", t.kind, t.key), "on_conflict", "reject"), input)), err
}

func onStep(verb string, texts plan) planner {
	return func(_ *visit, form url.Values) (*plan, error) {
		t, step := targetOf(form), form.Get("step")
		return texts.about("step "+step+" of "+t.String(), post(pass(v1("workflows", t.kind, t.key, "steps", step, verb), form, "run"), nil)), nil
	}
}

// final is the effect of a message.
const final = "It cannot be taken back."

func signal(v *visit, form url.Values) (*plan, error) {
	t, name := targetOf(form), form.Get("handler")
	input, err := v.inputOf(form, t.kind, "signal")
	p := plan{Command: "Send %s", done: "Sent %s", Effect: final, Input: input}
	return p.about(name+" to "+t.String(), post(v1("workflows", t.kind, t.key, "signals", name), input)), err
}

func sendRequest(v *visit, form url.Values) (*plan, error) {
	t, name := targetOf(form), form.Get("handler")
	input, err := v.inputOf(form, t.kind, "request")
	p := plan{Command: "Call %s", done: "Called %s", Input: input, result: true,
		Effect: "The console waits up to 5 seconds for the reply; a later one appears among the steps. " + final}
	return p.about(name+" of "+t.String(), post(v1("workflows", t.kind, t.key, "requests", name)+"?wait=5s", input)), err
}

func resolve(_ *visit, form url.Values) (*plan, error) {
	input, err := readInput(nil, form)
	p := plan{Command: "Answer %s", done: "Answered %s", Effect: "The promise gets this value. " + final, Input: input}
	return p.about(targetOf(form).String(), post(v1("promises", form.Get("promise"), "resolve"), input)), err
}

func reject(_ *visit, form url.Values) (*plan, error) {
	body, err := json.Marshal(answer.Error{Code: "rejected", Message: cmp.Or(form.Get("reason"), "by an operator")})
	p := plan{Command: "Reject the promise of %s", done: "Rejected the promise of %s", Harmful: true, Effect: "The workflow gets an error with your reason. " + final}
	return p.about(targetOf(form).String(), post(v1("promises", form.Get("promise"), "reject"), body)), err
}

func update(v *visit, form url.Values) (*plan, error) {
	t, name := targetOf(form), form.Get("handler")
	input, err := v.inputOf(form, t.kind, "update")
	if all, _ := v.kinds(); all.named(t.kind).Form == "machine" { // inputOf has returned the error
		p := plan{Command: "Send %s", done: "Sent %s", Effect: final, Input: input}
		return p.about(name+" to "+t.String(), post(v1("entities", t.kind, t.key, name, "send"), input)), err
	}
	p := plan{Command: "Call %s", done: "Called %s", Effect: "The handler may change the state and send messages.", Input: input, result: true}
	return p.about(name+" of "+t.String(), post(v1("entities", t.kind, t.key, name), input)), err
}

func deleteEntity(_ *visit, form url.Values) (*plan, error) {
	t := targetOf(form)
	p := plan{Command: "Delete %s", done: "Deleted %s", Effect: "Its state and its reminders are gone for good.", Harmful: true,
		Type: show.Exact(t.key), Options: []option{evenIfChanged}, then: ui("entities", t.kind)}
	return p.about(t.String(), call{method: http.MethodDelete, address: v1("entities", t.kind, t.key)}), nil
}

func activate(*visit, url.Values) (*plan, error) {
	p := plan{Command: "Activate %s", done: "Activated %s", Harmful: true, Type: "activate",
		Effect:  "Timers, schedules, activities and subscriptions go on from the time of the backup. This cannot be undone.",
		Warning: "Stop the original server first. Work that it has done since the backup is done again."}
	return p.about("the restored data", post(v1("activate"), nil)), nil
}

func unlock(_ *visit, form url.Values) (*plan, error) {
	t, holder := targetOf(form), target{form.Get("workflow"), form.Get("id")}
	p := plan{Command: "Take %s", done: "Took %s", Effect: "The run loses the lock, and its further calls under it are refused.", Harmful: true}
	return p.about(t.String()+" from "+holder.String(), post(pass(v1("locks", t.kind, t.key, "release"), form, "workflow", "id", "run"), nil)), nil
}
