//go:build integration

package server

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/frontend/outbox"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file writes the data of the pier, and continues it.

// pierVersion is the version of the pier that has served the data last.
const pierVersion = 1

// hasPier reports whether the data of a release has the pier.
func hasPier(release string) bool {
	return !slices.Contains([]string{"0.1.0", "0.2.0", "24ee1d43", "format-2", "format-3", "0.3.0"}, release)
}

// pierOf returns the application with the parts that a file has.
func pierOf(depot *holdfast.App, file string) *pier {
	name := filepath.Base(file)
	_, format := parseName(name)
	return &pier{
		depot:      depot,
		hasSlipway: format >= msg.FormatFacts,
		hasJetty:   format >= msg.FormatRules,
		isRestored: isBackup(name),
		seen:       map[string]logbook{},
	}
}

// seenFile returns the name of the file with the values that belong to golden data.
func seenFile(file string) string { return strings.TrimSuffix(file, ".txt") + ".json" }

func newPier(depot *holdfast.App, file string) *pier {
	p := pierOf(depot, file)
	p.holds = map[string]chan struct{}{}
	for _, key := range depotKeys {
		p.holds[key] = make(chan struct{})
	}
	p.chooseAdditions()
	return p
}

func openPier(t *testing.T, depot *holdfast.App, file string) *pier {
	t.Helper()
	p := pierOf(depot, file)
	if err := json.Unmarshal(readGolden(t, seenFile(file)), &p.seen); err != nil {
		t.Fatal(err)
	}
	p.findAdditions(t)
	return p
}

func (p *pier) configure(t *testing.T, c Config, version int) Config {
	p.listen(t)
	c.AllowedURLs = []string{p.endpoint, winchAddress}
	c.AllowedEndpoints = []string{p.endpoint}
	c.App = p.app(version)
	c.Services = Services{Listen: "127.0.0.1:0", Retention: ages, Transport: winch{p}}
	if p.hasSlipway {
		c.Drivers["postgres"] = outbox.Open
	}
	return c
}

// fillOlder serves version 0 of the pier once, for all keys.
func (p *pier) fillOlder(t *testing.T, configs []Config) {
	t.Helper()
	configs = slices.Clone(configs)
	for n := range configs {
		configs[n].App = p.app(0)
	}
	servers := startAll(t, configs)
	for _, key := range depotKeys {
		v := stevedore{depot{servers[0], key, soon}, p}
		for _, entity := range []string{"tariff/KEY-old", "tariff/KEY-half", "fare/KEY-old", "fare/KEY-new"} {
			v.do("POST entities/"+entity+"/charge", `{"a":1,"b":2}`, "")
		}
		v.start("old-way", "")
		v.await("entities/rack/KEY-old-way", `["old"]`)
		v.awaitNotes("old-way")
		v.await("workflows/voyage/KEY-old-way/history", `"kind":"signal"`)
		v.startRepaint("1")
	}
	wantFormat(t, servers, msg.FormatNewest) // otherwise the first part would have only runs from before the raise
	endAll(t, servers...)
}

// stevedore sends requests to the pier.
type stevedore struct {
	depot
	pier *pier
}

func (v stevedore) start(leg, cargo string) {
	v.t.Helper()
	v.do("POST workflows/voyage/KEY-"+leg, `{"Key":"KEY","Leg":"`+leg+`","Cargo":"`+cargo+`"}`, "")
}

func (v stevedore) awaitNotes(names ...string) {
	v.t.Helper()
	for _, name := range names {
		livetest.Eventually(v.t, "the values of "+name, func() bool { return v.pier.noted(v.key+"-"+name) != nil })
	}
}

// seen returns the values that were seen when the data was written.
func (v stevedore) seen(name string) logbook {
	v.t.Helper()
	book := v.pier.noted(v.key + "-" + name)
	if book == nil {
		v.t.Fatalf("the golden data has no values of %s-%s", v.key, name)
	}
	return book
}

func (v stevedore) decode(text string, into any) {
	v.t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		v.t.Fatalf("%s: %v", text, err)
	}
}

func (v stevedore) fillPier() {
	v.t.Helper()
	v.fillVoyages()
	v.fillFeed()
	v.fillWinch()
	v.do("POST entities/tariff/KEY-half/charge", `{"b":25,"c":30}`, "")
	v.do("POST entities/fare/KEY-new/charge", `{"b":25,"c":30}`, "")
	v.do("POST entities/buoy/KEY/ring/send", `"once"`, "")
	v.awaitNotes("buoy attempt")
	v.do("POST entities/hatch/KEY-mixed/slide/send?delay=1ms", crateText("delayed"), "")
	v.await("timers?type=message&kind=hatch", `"total":0`)
	v.do("POST entities/hatch/KEY-mixed/slide/send", crateText("prompt"), "")
}

func (v stevedore) fillVoyages() {
	v.t.Helper()
	for _, leg := range []string{"ids", "new-way", "undo", "undoing", "holder", "sharer", "joined", "address", "shallow", "running", "aground", "restarted", "first-lap"} {
		v.start(leg, "")
	}
	v.start("large", cargo)
	v.start("doomed", cargo)
	v.awaitNotes("ids", "unnamed", "detached", "new-way", "undo", "undoing", "heir", "sharer", "joined", "address",
		"shallow attempt", "running attempt", "restarted", "second-lap", "large-child", "doomed-child")
	v.start("joiner", "")
	v.start("waiter", "")
	v.do("POST events/tide/send", `"KEY"`, "")
	v.do("POST entities/rack/KEY-shared/stow/send", crateText("behind the share"), "")
	v.await("entities/rack/KEY-restarted", `"Count":2`)
	v.do("POST workflows/voyage/KEY-restarted/restart?force=true&from=2", "", "KEY-restart")
	v.await("entities/rack/KEY-restarted", `"Count":3`)
	v.await("workflows/voyage/KEY-aground", `"status":"failed"`)
	v.await("workflows/voyage/KEY-shallow", "too shallow")
	v.awaitNotes("joiner")
}

// finishPier checks the data of fillOlder and fillPier, and continues it.
func (v stevedore) finishPier() {
	v.t.Helper()
	v.finishIDs()
	v.finishAttempts()
	v.finishUndoing()
	v.finishChildren()
	v.finishLocks()
	v.finishFeed()
	v.finishWinch()
	v.finishPrices(pierVersion)
	v.do("POST entities/hatch/KEY-mixed/lift/send", "", "KEY-mixed")
	v.await("entities/hatch/KEY-mixed", `"delayed"`, `"prompt"`)
}

func (v stevedore) moor(leg string) {
	v.t.Helper()
	run := v.seen(leg)["run"]
	v.do("POST workflows/voyage/"+run+"/signals/moor", `"moored"`, run+"-moor")
}

// wantResult checks that a run returns exactly the values that it had seen, and some later ones.
func (v stevedore) wantResult(leg string, later logbook) {
	v.t.Helper()
	want := v.seen(leg)
	maps.Copy(want, later)
	v.await("workflows/voyage/"+want["run"], `"status":"completed"`)
	got, err := voyage.Result(v.Client().With(v.t.Context()), want["run"])
	if err != nil || !maps.Equal(got, want) {
		v.t.Errorf("%s-%s: got %v and %v, want %v", v.key, leg, got, err, want)
	}
}

func (v stevedore) finishMoored(leg string) {
	v.t.Helper()
	v.moor(leg)
	v.wantResult(leg, logbook{"signal": "moored"})
}

// wantRack waits until a rack has got exactly these crates.
func (v stevedore) wantRack(name string, crates ...string) {
	v.t.Helper()
	v.await("entities/rack/KEY-"+name, `"Arrived":["`+strings.Join(crates, `","`)+`"]`)
}

func (v stevedore) finishIDs() {
	v.t.Helper()
	for _, leg := range []string{"unnamed", "detached", "second-lap", "restarted", "address"} {
		v.finishMoored(leg)
	}
	v.wantRack("address", "by address")
	v.await("entities/bollard/KEY-address", `["by address"]`)
	v.await("entities/rack/KEY-restarted", `"Count":3`, v.seen("restarted")["first id"], v.seen("restarted")["second id"]+`"]`)
	v.do("POST promises/"+v.seen("ids")["promise"]+"/resolve", `"kept"`, "KEY-kept")
	v.wantResult("ids", logbook{"kept": "kept", "other": v.seen("unnamed")["first id"]})
	v.wantRack("ids-sounded", v.seen("ids")["attempt"])
	for _, way := range []string{"old", "new"} {
		v.moor(way + "-way")
		v.wantResult(way+"-way", logbook{"signal": "moored", "way": way, "late patch": "true"})
		v.wantRack(way+"-way", way)
	}
}

// finishAttempts checks that an activity keeps its id, and that the requests of its attempts happen once.
func (v stevedore) finishAttempts() {
	v.t.Helper()
	for _, leg := range []string{"shallow", "running"} {
		id := v.seen(leg + " attempt")["id"]
		v.wantResult(leg, logbook{"attempt": id})
		v.wantRack(leg, v.seen(leg)["first id"])
		v.wantRack(leg+"-sounded", id)
	}
	id := v.seen("buoy attempt")["id"]
	v.await("entities/buoy/KEY", `{"attempt":"`+id+`","bell":"once","id":"`+v.seen("buoy")["id"]+`"}`)
	v.wantRack("buoy-sounded", id)

	v.await("workflows/voyage/KEY-aground", `"status":"failed"`, `"code":"lost"`)

	// The attempt has stowed a crate before its error, so the repeat needs force unless an older release has recorded it.
	v.do("POST workflows/voyage/KEY-aground/restart?from=failed&force=true", "", "KEY-again")
	v.await("workflows/voyage/KEY-aground", `"status":"completed"`)
	var sounded struct{ State struct{ Arrived []string } }
	v.decode(v.do("GET entities/rack/KEY-aground-sounded", "", ""), &sounded)
	ids := sounded.State.Arrived
	if first := v.seen("aground attempt")["id"]; len(ids) != 2 || ids[0] != first || ids[1] == first {
		v.t.Fatalf("attempts before and after a restart: got the ids %v, want %s and a new one", ids, first)
	}
	v.wantResult("aground", logbook{"attempt": ids[1]})
	v.wantRack("aground", v.seen("aground")["first id"])
}

func (v stevedore) finishUndoing() {
	v.t.Helper()
	for _, leg := range []string{"undo", "undoing"} {
		v.moor(leg)
		v.await("workflows/voyage/KEY-"+leg, `"status":"failed"`, `"code":"lost"`)
		v.wantRack(leg, "done", v.seen(leg)["first id"], v.seen(leg)["last id"], "clean")
	}
}

func (v stevedore) finishChildren() {
	v.t.Helper()
	v.start("large", cargo) // the same start attaches
	for leg, other := range map[string]string{"large": "large-child", "joiner": "joined"} {
		v.finishMoored(other)
		v.wantResult(leg, logbook{"other": v.seen(other)["first id"]})
	}
	v.wantRack("large", v.seen("large")["first id"])
	v.await("entities/rack/KEY-large", `["`+cargo+`"]`)
	v.do("POST workflows/voyage/KEY-doomed/cancel", "", "KEY-doomed")
	v.await("workflows/voyage/KEY-doomed", `"status":"cancelled"`)
	v.await("workflows/voyage/KEY-doomed-child", `"status":"cancelled"`)
}

// finishLocks checks that the locks still hold, and that everything behind them happens once.
func (v stevedore) finishLocks() {
	v.t.Helper()
	v.await("locks", `"id":"KEY-holder"`, `"id":"KEY-sharer"`)
	if status, got := v.send("GET entities/rack/KEY-shared", "", ""); status != http.StatusNotFound {
		v.t.Errorf("shared rack before the end of its lock: got %d %s, want none", status, got)
	}
	v.finishMoored("sharer")
	v.wantRack("shared", "behind the share")
	v.finishMoored("heir")
	v.wantResult("holder", logbook{"other": v.seen("heir")["first id"]})
	v.await("workflows/voyage/KEY-waiter", `"status":"completed"`)
	v.wantRack("afloat", "tide")
	v.await("entities/rack/KEY-held", `"sent"`, `"tide"`)
	var held struct{ State struct{ Arrived []string } }
	v.decode(v.do("GET entities/rack/KEY-held", "", ""), &held)
	// Only the order of the calls is promised.
	got := held.State.Arrived
	calls := slices.DeleteFunc(slices.Clone(got), func(name string) bool { return name == "sent" || name == "tide" })
	if len(got) != 5 || !slices.Equal(calls, []string{"holder", "heir", "waiter"}) || slices.Index(got, "tide") < slices.Index(got, "heir") {
		v.t.Errorf("locked rack: got %v, want holder, heir and waiter, with one sent, and one tide after heir", got)
	}
}

// finishPrices checks the entities with entries of the versions 0 and 1, before and after a write.
func (v stevedore) finishPrices(version int) {
	v.t.Helper()
	unit := converted(1, pierVersion, version)
	for _, e := range []struct {
		path  string
		base  int
		items map[string]int
		paid  []int
	}{
		{"tariff/KEY-old", 1, map[string]int{"a": 10 * unit, "b": 20 * unit}, []int{10 * unit, 20 * unit}},
		{"tariff/KEY-half", 2, map[string]int{"a": 10 * unit, "b": 25 * unit, "c": 30 * unit}, []int{10 * unit, 20 * unit, 25 * unit, 30 * unit}},
		{"fare/KEY-old", 10 * unit, map[string]int{"a": 10 * unit, "b": 20 * unit}, []int{10 * unit, 20 * unit}},
		{"fare/KEY-new", 11 * unit, map[string]int{"a": 10 * unit, "b": 25 * unit, "c": 30 * unit}, []int{10 * unit, 20 * unit, 25 * unit, 30 * unit}},
	} {
		v.wantQuote(e.path, fmt.Sprint(e.base, e.items, e.paid))
		v.do("POST entities/"+e.path+"/charge", `{"d":7}`, e.path)
		e.items["d"] = 7
		v.wantQuote(e.path, fmt.Sprint(e.base+1, e.items, append(e.paid, 7)))
	}
}

func (v stevedore) wantQuote(path, want string) {
	v.t.Helper()
	if got := v.do("POST entities/"+path+"/quote", "", ""); got != `"`+want+`"` {
		v.t.Errorf("%s: got %s, want %s", v.text(path), got, want)
	}
}

func TestHalfMigratedEntitiesOfAReleaseMigrateAgain(t *testing.T) {
	t.Parallel()
	const file = "testdata/releases/0.4.0/directory-format3.txt"
	c := depotConfig(t, "directory-format3")
	p := openPier(t, c.App, file)
	servers := startAll(t, openDirectory(t, p.configure(t, c, pierVersion+1), readGolden(t, file)))
	for _, key := range depotKeys {
		stevedore{depot{servers[0], key, soon / 2}, p}.finishPrices(pierVersion + 1)
	}
	endAll(t, servers...)
}

// feedPage is the answer to a read of a feed.
type feedPage struct {
	Entries []struct {
		ID    string
		Value crate
	}
	Reset bool
}

// listen starts the endpoint of the feed. It keeps the path and the body of each signed post.
func (p *pier) listen(t *testing.T) {
	endpoint := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && r.Header.Get("Webhook-Signature") != "" {
			fmt.Fprintln(&p.posts, r.URL.Path, string(body))
		}
	}))
	endpoint.Start()
	t.Cleanup(endpoint.Close)
	p.endpoint = endpoint.URL + "/"
}

// fillFeed appends five entries, of which three are kept. The endpoint has them all, so it posts nothing until finishFeed has moved it.
func (v stevedore) fillFeed() {
	v.t.Helper()
	ids := logbook{}
	for _, name := range []string{"1", "2", "3", "4"} {
		var entry struct{ ID string }
		v.decode(v.do("POST feeds/bulletin/KEY", crateText(name), "KEY-entry-"+name), &entry)
		ids[name] = entry.ID
	}
	v.do("PUT feeds/bulletin/KEY/endpoints/office", `{"url":"`+v.pier.endpoint+`KEY","secret":"whsec_`+base64.StdEncoding.EncodeToString(make([]byte, 32))+`"}`, "")
	v.do("POST entities/bollard/KEY/tie", crateText("5"), "")
	v.await("feeds/bulletin/KEY", crateText("5"))
	var page feedPage
	v.decode(v.do("GET feeds/bulletin/KEY?after="+ids["4"], "", ""), &page)
	ids["5"] = page.Entries[0].ID
	v.await("feeds/bulletin/KEY/endpoints", `"after":"`+ids["5"]+`"`)
	v.pier.note(v.key+"-feed", ids)
}

func (v stevedore) finishFeed() {
	v.t.Helper()
	ids := v.seen("feed")
	if got := v.do("POST feeds/bulletin/KEY", crateText("4"), "KEY-entry-4"); !strings.Contains(got, ids["4"]) {
		v.t.Errorf("repeated append: got %s, want the id %s", got, ids["4"])
	}
	v.wantEntries(ids, "1", true, "3", "4", "5")
	v.wantEntries(ids, "2", false, "3", "4", "5")
	v.wantEntries(ids, "5", false)
	v.await("feeds/bulletin/KEY/endpoints", `"after":"`+ids["5"]+`"`, `"signed":true`)
	v.do("PUT feeds/bulletin/KEY/endpoints/office", `{"url":"`+v.pier.endpoint+`KEY"}`, "")
	var entry struct{ ID string }
	v.decode(v.do("POST feeds/bulletin/KEY", crateText("6"), "KEY-entry-6"), &entry)
	ids["6"] = entry.ID
	v.wantEntries(ids, "4", false, "5", "6")
	v.await("feeds/bulletin/KEY/endpoints", `"after":"`+ids["6"]+`"`)
	if got := v.pier.posts.String(); strings.Count(got, v.text("/KEY ")) != 1 || !strings.Contains(got, v.text(`/KEY {"Name":"6"`)) {
		v.t.Errorf("the endpoint has got %s, want only the new entry", got)
	}
}

// wantEntries checks the ids and values that follow an entry.
func (v stevedore) wantEntries(ids logbook, after string, reset bool, names ...string) {
	v.t.Helper()
	var page feedPage
	v.decode(v.do("GET feeds/bulletin/KEY?after="+ids[after], "", ""), &page)
	var got, want []string
	for _, e := range page.Entries {
		got = append(got, fmt.Sprint(e.ID, e.Value))
	}
	for _, name := range names {
		want = append(want, fmt.Sprint(ids[name], crateOf(name)))
	}
	if !slices.Equal(got, want) || page.Reset != reset {
		v.t.Errorf("after entry %s: got %v and reset %v, want %v and %v", after, got, page.Reset, want, reset)
	}
}
