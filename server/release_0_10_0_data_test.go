//go:build integration

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file writes the data of the addition of 0.10.0, and continues it.

// Two legs are in only one part of the data. The purge after an erasure takes the log into the rows, and only a record
// of the log has the selection of the dead letters that did not fit into it.
var cruiseParts = map[string]string{"erased": depotKeys[0], "chalked": depotKeys[1]}

func (v stevedore) hasCruise(leg string) bool {
	part, isRestricted := cruiseParts[leg]
	return !isRestricted || part == v.key
}

func (v stevedore) calls() *holdfast.ClientContext { return v.Client().With(v.t.Context()) }

func (v stevedore) succeed(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v stevedore) startCruise(in itinerary, options ...holdfast.SendOption) {
	v.t.Helper()
	_, err := cruise.Submit(v.calls(), in.name(), in, append(options, holdfast.Header(ownerHeader, v.key))...)
	v.succeed(err)
}

func (v stevedore) awaitCruise(leg string, texts ...string) {
	v.t.Helper()
	v.await("workflows/cruise/KEY-"+leg, texts...)
}

func (v stevedore) wantCruised(leg, result string) {
	v.t.Helper()
	v.awaitCruise(leg, `"status":"completed"`, `"result":"`+result+`"`)
}

func (v stevedore) fill0100() {
	v.t.Helper()
	v.do("POST workflows/convoy/KEY-till", `"wait and lock KEY-charged"`, "")
	v.await("workflows/convoy/KEY-till", `"refloat"`)
	for leg := range cruiseLegs {
		if v.hasCruise(leg) {
			v.startCruise(itinerary{Key: v.key, Leg: leg})
		}
	}

	v.fillOutcomes()
	v.fillKeptIDs()
	v.fillWaitingSteps()
	v.fillSpareSignals()
	v.fillDoubts()
	v.fillLaterRounds()
	v.fillDeletedSource()
	v.fillRestartedWatches()
	if v.hasCruise("erased") {
		v.wantCruised("erased", "first for KEY")
		v.wantErasedFamily()
	}
}

func (v stevedore) finish0100() {
	v.t.Helper()
	v.finishOutcomes()
	v.finishKeptIDs()
	v.finishWaitingSteps()
	v.finishSpareSignals()
	v.finishDoubts()
	v.finishLaterRounds()
	v.finishDeletedSource()
	v.finishRestartedWatches()
	if v.hasCruise("erased") {
		v.await("workflows?name=cruise&is=erased", `"KEY-erased"`)
		v.wantErasedFamily()
	}
}

// fillOutcomes leaves a run in the middle of its cancellation, and ended runs whose compensations or cleanups have failed.
func (v stevedore) fillOutcomes() {
	v.t.Helper()
	v.await("waiting?kind=bond&key=KEY-charged", "lodge")
	v.awaitCruise("unrefunded", `"refloat"`)
	for _, leg := range []string{"charged", "unrefunded"} {
		v.do("POST workflows/cruise/KEY-"+leg+"/cancel", "", "KEY-cancel-"+leg)
	}

	v.awaitCruise("charged", `"cancelling":true`)
	for _, leg := range []string{"unrefunded", "quoting", "hiding"} {
		v.awaitCruise(leg, `"status":"failed"`)
	}
	v.wantCruised("unclean", "shipped")
}

func (v stevedore) finishOutcomes() {
	v.t.Helper()
	v.awaitCruise("charged", `"status":"running"`, `"cancelling":true`)
	v.refloat("convoy", "till", "end")
	v.awaitCruise("charged", `"status":"cancelled"`)
	v.wantBond("charged", "charge", "refund")

	v.awaitCruise("unrefunded", `"status":"failed"`, `"code":"cancelled"`, "the refund")
	v.wantCruised("unclean", "shipped")
	v.await("dead-letters?kind=cruise&key=KEY-unclean", "the broom")

	// The record of each run's compensations decides, and says the opposite of its error's words.
	for leg, want := range map[string]string{"quoting": "renewed", "hiding": ""} {
		in := itinerary{Key: v.key, Leg: leg}
		got, err := cruise.Call(v.calls(), in.name(), in, holdfast.OnConflict(holdfast.RenewIfFailed))
		if got != want || (want == "" && !strings.Contains(fmt.Sprint(err), "concealed")) {
			v.t.Errorf("%s with RenewIfFailed: got %q and %v, want %q or else the stored error", in.name(), got, err, want)
		}
	}
}

// fillKeptIDs leaves the id of a failed step in its error, in the restart of its run, and in the task that repeats it.
func (v stevedore) fillKeptIDs() {
	v.t.Helper()
	for _, leg := range []string{"riveted", "offered", "renumbered", "appealed"} {
		v.awaitCruise(leg, `"status":"failed"`)
	}
	for _, leg := range []string{"offered", "renumbered"} {
		v.pier.note(v.key+"-"+leg+" mended", logbook{})
		v.repair(leg)
	}
	v.awaitCruise("offered", `"refloat"`)
	v.awaitCruise("renumbered", "the rivet is cold")
}

func (v stevedore) repair(leg string) {
	v.t.Helper()
	v.do("POST workflows/cruise/KEY-"+leg+"/restart?from=failed", "", "KEY-repair-"+leg)
}

func (v stevedore) finishKeptIDs() {
	v.t.Helper()
	v.repair("riveted")
	v.refloat("cruise", "offered", "end")
	for _, leg := range []string{"riveted", "offered", "renumbered"} {
		v.wantCruised(leg, v.seen(leg + " attempt")["id"])
	}

	// The repeat of a stored error needs a new id, and so force.
	v.do("POST workflows/cruise/KEY-appealed/restart?from=failed&force=true", "", "KEY-repair-appealed")
	v.awaitCruise("appealed", `"status":"completed"`)
	v.await("entities/toll/KEY-appealed", `["forged"]`)
}

// fillWaitingSteps leaves activities with places and with one attempt, and promises.
func (v stevedore) fillWaitingSteps() {
	v.t.Helper()
	v.awaitCruise("placed", slips+"/east", tugs+"/west")
	v.awaitNotes("squib attempt", "promised")
}

func (v stevedore) finishWaitingSteps() {
	v.t.Helper()
	v.wantBond("placed", "keel hauled")
	v.awaitCruise("placed", slips+"/east")
	v.do("POST workflows/cruise/KEY-placed/cancel", "", "KEY-cancel-placed")
	v.awaitCruise("placed", `"status":"cancelled"`)

	// Unlike an activity with AtMostOnce, the one that has waited also runs after a restore.
	v.wantCruised("one-attempt", "outcome_unknown <nil>")
	v.wantCaulked("squib", false)

	ids := v.seen("promised")
	for _, name := range []string{"second", "first"} {
		v.do("POST promises/"+ids[name]+"/resolve", `"`+name+`"`, "KEY-promised-"+name)
	}
	v.wantCruised("promised", "first second "+ids["first"]+" "+ids["second"])
}

// fillSpareSignals leaves unreceived signals in an open and in an ended run, and as dead letters.
func (v stevedore) fillSpareSignals() {
	v.t.Helper()
	for _, leg := range []string{"spare-ended", "spare-open"} {
		for _, text := range []string{"received", "second", "third"} {
			v.do("POST workflows/cruise/KEY-"+leg+"/signals/spare", `"`+text+`"`, "")
		}
		v.await("workflows/cruise/KEY-"+leg+"/history", `"third"`)
	}
	v.refloat("cruise", "spare-ended", "end")
	v.wantCruised("spare-ended", "end")

	if v.hasCruise("chalked") {
		v.awaitChalkLetters()
	}
}

func (v stevedore) awaitChalkLetters() {
	v.t.Helper()
	v.await("dead-letters?kind=slate&key=KEY-chalked&limit=1", fmt.Sprintf(`"total":%d,`, chalkMarks))
}

func (v stevedore) finishSpareSignals() {
	v.t.Helper()
	v.await("overview", `"unreceived_signals":[`)
	v.do("POST workflows/cruise/KEY-spare-open/terminate", "", "KEY-terminate-spare")
	for _, leg := range []string{"spare-ended", "spare-open"} {
		v.awaitCruise(leg, `"unreceived_signals":{"spare":2}`)
	}
	if !v.hasCruise("chalked") {
		return
	}

	v.awaitChalkLetters()
	v.do("POST workflows/slate/KEY-chalked/restart?from=failed", "", "KEY-chalked")
	v.await("dead-letters?kind=slate&key=KEY-chalked", `"dead_letters":[]`)
	var texts []string
	for n := range chalkMarks {
		texts = append(texts, strconv.Itoa(n))
	}
	v.wantBond("chalked", texts...)
}

// fillDoubts leaves a request that is in doubt for an earlier one, with a third behind it, and a repeat in its queue.
func (v stevedore) fillDoubts() {
	v.t.Helper()
	v.endDoubt("its generated key has had another input", "")
	v.awaitDoubt("an earlier key of its run", "")

	v.wantBond("aged", "once")
	v.await("waiting?kind=remote.overseas", "lost in the strait")
}

func (v stevedore) finishDoubts() {
	v.t.Helper()
	second := v.endDoubt("an earlier key of its run", "")
	v.endDoubt("an earlier key of its run", second)
	v.wantCruised("doubted", "outcome_unknown outcome_unknown outcome_unknown")
	v.wantBond("doubted", "other")

	v.wantCruised("aged", "1")
	v.wantBond("aged", "once")
}

// awaitDoubt returns the request that is in doubt for a reason, once it has another id than the given one.
func (v stevedore) awaitDoubt(reason, ended string) (found answer.Item) {
	v.t.Helper()
	livetest.Eventually(v.t, "a request is in doubt, because "+reason, func() bool {
		var page struct{ Waiting []json.RawMessage }
		v.decode(v.do("GET waiting?kind=remote.overseas", "", ""), &page)
		return slices.ContainsFunc(page.Waiting, func(item json.RawMessage) bool {
			v.decode(string(item), &found)
			return found.ID != ended && strings.Contains(string(item), v.text("KEY-doubted in application overseas is in doubt: "+reason))
		})
	})
	return found
}

// endDoubt ends the result of awaitDoubt, and returns its id.
func (v stevedore) endDoubt(reason, ended string) string {
	v.t.Helper()
	item := v.awaitDoubt(reason, ended)
	v.do("POST waiting/"+item.Kind+"/"+url.PathEscape(item.Key)+"/"+item.ID+"/end", "", "")
	return item.ID
}

// fillLaterRounds leaves runs in their second run or pass, and a loop in its third.
func (v stevedore) fillLaterRounds() {
	v.t.Helper()
	v.wantCruised("anew", "first for KEY")
	v.startCruise(itinerary{v.key, "anew", secondRound}, holdfast.OnConflict(holdfast.Renew))
	for _, leg := range []string{"old-child", "old-far", "old-far-later", "anew", "laps"} {
		v.awaitCruise(leg, `"refloat"`)
	}
	for _, leg := range []string{"old-child", "old-far"} {
		v.await("workflows/cruise/KEY-"+leg+"/history", "first for KEY")
	}

	var first answer.Workflow
	v.decode(v.do("GET workflows/cruise/KEY-laps", "", ""), &first)
	v.pier.note(v.key+"-laps", logbook{"first": fmt.Sprint(first.Run), "before": fmt.Sprint(first.Run - 1)})
	v.refloat("cruise", "laps", "first")
	v.await("workflows/cruise/KEY-laps/history", `"Cargo":"++"`)
}

func (v stevedore) finishLaterRounds() {
	v.t.Helper()
	for _, leg := range []string{"old-child", "old-far", "old-far-later", "anew"} {
		if leg == "old-far-later" && v.pier.isRestored {
			continue // For a week, its start counts as the repeat of one that the restore has lost.
		}
		v.refloat("cruise", leg, "read")
		v.awaitCruise(leg, "KEY-"+leg+" has ended in an earlier run or pass")
	}

	const route = "POST workflows/cruise/KEY-laps/signals/refloat?run="
	runs := v.seen("laps")
	if status, got := v.send(route+runs["before"], `"stale"`, ""); status != http.StatusConflict {
		v.t.Errorf("a signal for a run before the loop's first pass: got %d %s, want a conflict", status, got)
	}
	v.do(route+runs["first"], `"last"`, "KEY-laps-last")
	v.wantCruised("laps", "last")
}

const tollSource = `{"from":"main/KEY-in","to":"entity/toll/pay"}`

// fillDeletedSource deletes a source that has read the wharf's topic.
func (v stevedore) fillDeletedSource() {
	v.t.Helper()
	v.do("PUT sources/KEY-deleted", tollSource, "")
	v.await("entities/toll/KEY-source", `["old"]`)
	v.await("sources/KEY-deleted/letters", `"offset":1`)
	v.do("POST sources/KEY-deleted/discard", "", "")
	livetest.Eventually(v.t, "the deletion of the source, which is refused while it has open records", func() bool {
		status, _ := v.send("DELETE sources/KEY-deleted", "", "")
		return status < 300
	})
}

// finishDeletedSource follows finishBroker, which has added a record.
func (v stevedore) finishDeletedSource() {
	v.t.Helper()
	if status, got := v.send("GET sources/KEY-deleted", "", ""); status != http.StatusNotFound {
		v.t.Errorf("the deleted source: got %d %s, want none", status, got)
	}
	v.do("PUT sources/KEY-deleted", tollSource, "")
	v.await("entities/toll/KEY-source", `["old","new"]`)
}

// fillRestartedWatches leaves a schedule that awaits two restarted runs.
func (v stevedore) fillRestartedWatches() {
	v.t.Helper()
	v.succeed(dogwatch.PutSchedule(v.calls(), v.key, holdfast.Plan{When: holdfast.Every(ages), Overlap: holdfast.SkipOverlap}, ""))
	runs := logbook{}
	for _, name := range []string{"first", "second"} {
		v.succeed(dogwatch.RunSchedule(v.calls(), v.key))
		status, err := dogwatch.ScheduleStatus(v.calls(), v.key)
		v.succeed(err)
		runs[name] = status.Running
		v.succeed(dogwatchEnds.Submit(v.calls(), status.Running, "fail"))
		v.awaitWatch("")
	}

	for _, name := range []string{"first", "second"} {
		v.succeed(dogwatch.RestartWith(v.calls(), runs[name], holdfast.RestartOptions{Force: true, DropSignals: true}))
		v.awaitWatch(runs["first"])
	}
	v.pier.note(v.key+"-watches", runs)
}

func (v stevedore) finishRestartedWatches() {
	v.t.Helper()
	runs := v.seen("watches")
	for _, name := range []string{"first", "second"} {
		v.awaitWatch(runs[name])
		v.succeed(dogwatchEnds.Submit(v.calls(), runs[name], "end"))
	}
	v.awaitWatch("")
}

// awaitWatch waits until the schedule awaits a run, or none.
func (v stevedore) awaitWatch(run string) {
	v.t.Helper()
	livetest.Eventually(v.t, fmt.Sprintf("the schedule %s awaits the run %q", v.key, run), func() bool {
		status, err := dogwatch.ScheduleStatus(v.calls(), v.key)
		return err == nil && status.Running == run
	})
}

// wantErasedFamily erases a run, which must name its child in the other application each time.
func (v stevedore) wantErasedFamily() {
	v.t.Helper()
	id := v.key + "-erased"
	var left []holdfast.Leftover
	err := cruise.Erase(v.calls(), id, holdfast.WithChildren(), holdfast.ReportLeftovers(&left))

	isChild := func(l holdfast.Leftover) bool {
		return l.Type == answer.LeftRemote && l.Kind == farPrefix+"convoy" && l.Key == id
	}
	if err != nil || !slices.ContainsFunc(left, isChild) {
		v.t.Errorf("the erasure of %s: got the leftovers %v and %v, want its remote child", id, left, err)
	}
}
