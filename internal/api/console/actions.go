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

// actions has the actions by the parameter "do". In Command and done, %s is the subject.
var actions = checkingForms(map[string]planner{
	"pause":  runs.action("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "A paused run takes no step until it is resumed."}),
	"resume": runs.action("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "A paused or parked run continues."}),
	"cancel": runs.action("cancel", plan{Command: "Cancel %s", done: "Asked %s to stop", Harmful: true, Instead: "terminate",
		Effect: "A cancelled run is asked to stop, and its code decides how: it may undo its steps first."}),
	"terminate": runs.action("terminate", plan{Command: "Terminate %s", done: "Terminated %s", Harmful: true,
		Effect: "A terminated run ends at once. Its code is not asked, and nothing is undone."}),
	"accept": runs.action("accept", plan{Command: "Accept the differences of %s", done: "Accepted the differences of %s",
		Effect: "The recorded steps stand, with their old inputs and their results, and nothing is done again. The run continues with the present code."}),
	"resume-latest":  resumeOnLatest,
	"restart":        restart,
	"restart-failed": restartFailed,
	"retry": runs.action("retry", plan{Command: "Try %s now", done: "Started the attempts of %s",
		Effect: "Each failing activity begins its next attempt without its pause, and keeps its idempotency key."}),
	"restart-from": restartFrom,
	"erase-runs":   eraseRuns,
	"start":        startRun,
	"signal":       signal,
	"request":      sendRequest,
	"resolve":      resolve,
	"reject":       reject,
	"retry-step":   onStep("retry", plan{Command: "Try %s now", done: "Started an attempt of %s", Effect: "The next attempt begins without its pause."}),
	"fail-step": onStep("fail", plan{Command: "Let %s fail", done: "Let %s fail", Harmful: true,
		Effect: "The activity is not tried again. The workflow gets an error, and its code decides how to continue."}),

	"activate": activate,

	"update": update,
	"delete": deleteEntity,
	"erase":  eraseEntity,
	"unlock": unlock,
	"unpark": parked.action("resume", plan{Command: "Try %s again", done: "Tried %s again", Effect: "If the cause is still there, it stops again, and nothing is lost."}),
	"skip": parked.action("skip", plan{Command: "Give up the message to %s", done: "Gave up the message to %s", Harmful: true,
		Effect: "The entity continues with its next message. A caller that waits gets an error, and a message that was sent is kept as a dead letter."}),
	"end-item": waiting.action("end", plan{Command: "End the work at %s", done: "Ended the work at %s", Harmful: true,
		Effect: "A message or a sent activity is kept as a dead letter, and a run is terminated. A running attempt is interrupted, and a caller that waits gets an error."}),
	"redeliver": letters.action("redeliver", plan{Command: "Send %s again", done: "Sent %s again", Effect: "Each goes to the end of its entity’s queue."}),
	"discard":   letters.action("discard", plan{Command: "Discard %s", done: "Discarded %s", Harmful: true, Effect: "A discarded message is gone for good."}),

	"run-schedule":    schedules.action("run", plan{Command: "Run %s now", done: "Started a run of %s", Effect: "The time of the next run does not change."}),
	"pause-schedule":  schedules.action("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It starts no run until it is resumed, also of a backfill. Runs that have started continue."}),
	"resume-schedule": schedules.action("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It starts the times that wait, and continues with its next time."}),
	"drop-times": schedules.action("drop", plan{Command: "Drop the waiting times of %s", done: "Dropped the waiting times of %s", Harmful: true,
		Effect: "Times that are due and have not started, such as those of a backfill, count as skipped. Runs that have started continue."}),

	"pause-queue":  onQueue("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It grants no permit until it is resumed. Work that runs continues, and new work waits."}),
	"resume-queue": onQueue("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It grants permits again, as its limits allow."}),
	"set-limits":   setLimits,
	"reset-limits": resetLimits,
	"revoke":       revoke,

	"pause-connection":  onConnection("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It keeps its position until it is resumed. Records that are on their way still arrive."}),
	"resume-connection": onConnection("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It continues at its position."}),
	"erase-events":      eraseEvents,
	"set-age":           setAge,
	"skip-event":        skipEvent,
	"pause-endpoint":    onEndpoint("pause", plan{Command: "Pause %s", done: "Paused %s", Effect: "It keeps its position, and misses the entries that are trimmed meanwhile."}),
	"resume-endpoint":   onEndpoint("resume", plan{Command: "Resume %s", done: "Resumed %s", Effect: "It continues at its position at once."}),
	"replay-endpoint":   onEndpoint("replay", plan{Command: "Replay %s", done: "Replayed %s", Harmful: true, Effect: "It gets the entries after the id, or all kept ones without an id. It passes over earlier ones."}),
	"skip-entry":        onEndpoint("skip", plan{Command: "Skip the failing entry for %s", done: "Skipped the failing entry for %s", Harmful: true, Effect: "It becomes a dead letter."}),
	"remove-endpoint":   onEndpoint("", plan{Command: "Remove %s", done: "Removed %s", Harmful: true, Effect: "Its URL, secrets and position are gone for good."}),
	"seek":              seek,
	"skip-refused":      onConnection("skip", plan{Command: "Skip the refused item of %s", done: "Skipped the refused item of %s", Harmful: true, Effect: "It becomes a dead letter, and the sink continues behind it."}),
	"redeliver-record":  onLetters("redeliver", plan{Command: "Send %s again", done: "Sent %s again", Effect: "The present rule applies. A record that fails again gets a new id."}),
	"discard-record":    onLetters("discard", plan{Command: "Discard %s", done: "Discarded %s", Harmful: true, Effect: "A discarded record never takes effect."}),
})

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
		total, err := c.countMatches(v, verb, form)
		if len(v.api.unavailable) > 0 {
			return nil, refuse(http.StatusConflict, "an action on all that match needs all log groups: wait, or choose single rows")
		}
		p := texts.about(c.count(total), post(pass(v1("bulk", c.path, verb), form, filters...), nil))
		p.bulk = c
		if err == nil {
			err = v.checkAnyValue(p, form.Get("attribute"))
		}
		return p, err
	}
}

// checkAnyValue returns the server's refusal of an action on the runs with any value of an attribute, so that
// the user is not asked to confirm it first.
func (v *visit) checkAnyValue(p *plan, attribute string) error {
	if attribute == "" || strings.Contains(attribute, "=") {
		return nil
	}
	return v.api.read(post(set(p.calls[0].address, "dry_run", true), nil), new(struct{}))
}

// countMatches returns the number of rows that an action on all that match takes.
func (c *collection) countMatches(v *visit, verb string, form url.Values) (int, error) {
	list := pass(set(v1(c.path), "limit", 1, "order", "newest"), form, filters...)
	var matching struct{ Total int }
	err := v.api.get(list, &matching)
	if err != nil || c != runs || verb == "erase" || form.Get("name") != "" || form.Get("cause") != "" {
		return matching.Total, err
	}

	// The list has the copies of children in other applications, which the action leaves to their parents.
	all, err := v.kinds()
	if err != nil {
		return 0, err
	}
	for _, k := range all {
		if k.Application == "" || k.Form != "workflow" {
			continue
		}
		var copies struct{ Total int }
		if err := v.api.get(set(list, "name", k.Name), &copies); err != nil {
			return 0, err
		}
		matching.Total -= copies.Total
	}
	return max(matching.Total, 0), nil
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
		return texts.about(show.ID(texts.Subjects[0]), calls...), nil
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
		Type: strings.Join(strings.Fields(t.key), " "), then: ui("entities", t.kind)}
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
