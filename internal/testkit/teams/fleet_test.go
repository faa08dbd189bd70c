//go:build integration && unix

package teams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
)

// This file has the servers of a layout, as the scenarios see them, and the checks after the last scenario.

// deployment runs one application with its own data.
type deployment interface {
	start(layout)
	stop()
	kill()
	log() string

	// addresses returns those of its nodes, and the client that reaches them. A nil client means real sockets.
	addresses() ([]string, *http.Client)
}

// callerName is that of the token with which the other applications log in.
const callerName = "caller"

// limits has the permissions that a caller needs for the kinds of each team.
var limits = map[team][]string{
	orders:   {"diary", "order/proceed"},
	payments: {"account", "voucher"},
	shipping: {"depot", "locker", "shipment", "shipment/cancel", "express", "express/cancel", "freight", "freight/cancel",
		"customs", "customs/cancel", "tour", "tour/cancel", "tracker", "tracker/cancel", "relabel", "relabel/cancel"},
}

// fleet has the applications of a layout. Its maps have the names of applications as their keys.
type fleet struct {
	venue
	t      testing.TB
	layout layout

	servers  map[team]deployment
	gateways map[team]*gateway
	clients  map[team]*holdfast.ClientContext

	tokenFiles     map[team]string
	callerTokens   map[team]string
	operatorTokens map[team]string

	mu     sync.Mutex
	staged int
	played []*stage
}

func newFleet(t testing.TB, l layout, pauseMax, patience time.Duration) *fleet {
	f := &fleet{t: t, layout: l, servers: map[team]deployment{}, gateways: map[team]*gateway{}, clients: map[team]*holdfast.ClientContext{},
		tokenFiles: map[team]string{}, callerTokens: map[team]string{}, operatorTokens: map[team]string{}}
	f.venue = venue{sleep: time.Sleep, pauseMax: pauseMax, patience: patience, isSplit: l[shipping] != orders, fleet: f}
	f.client = func(of team) *holdfast.ClientContext { return f.clients[f.layout[of]] }

	dir := t.TempDir()
	for _, app := range f.apps() {
		var only []string
		for _, of := range allTeams {
			if l[of] == app {
				only = append(only, limits[of]...)
			}
		}
		f.tokenFiles[app] = filepath.Join(dir, string(app))
		f.callerTokens[app] = f.addToken(app, callerName, access.Grant{Role: access.Call, Only: only})
		f.operatorTokens[app] = f.addToken(app, "operator", access.Grant{Role: access.Operate})
	}

	// A monolith has gateways too, through which nothing passes.
	for _, of := range allTeams {
		f.gateways[of] = newGateway("", nil)
	}
	return f
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) addToken(app team, name string, grant access.Grant) string {
	token, err := access.AddToken(f.tokenFiles[app], access.Entry{Name: name, Grant: grant})
	f.must(err)
	return token
}

// apps returns the names of the applications, the callees first.
func (f *fleet) apps() []team {
	apps := slices.Compact(slices.Sorted(maps.Values(f.layout)))
	slices.Reverse(apps)
	return apps
}

// launch starts the servers, which end with the test.
func (f *fleet) launch() {
	for _, app := range f.apps() {
		server := f.servers[app]
		f.t.Cleanup(func() {
			if f.t.Failed() {
				f.t.Logf("the warnings of %s:\n%s", app, warningsOf(server.log()))
			}
			server.kill()
		})
		f.start(app)

		addresses, web := server.addresses()
		options := []client.HTTPOption{client.WithToken(f.operatorTokens[app]), client.RetryFor(f.patience)}
		if web != nil {
			options = append(options, client.WithHTTPClient(web))
		}
		f.clients[app] = holdfast.Dial(strings.Join(addresses, ","), options...).With(f.t.Context())
	}
}

// warningsOf returns the last warnings and errors of a log.
func warningsOf(log string) string {
	lines := slices.DeleteFunc(strings.Split(log, "\n"), func(line string) bool { return line == "" || strings.Contains(line, "INFO") })
	var text strings.Builder
	for _, line := range lines[max(0, len(lines)-20):] {
		fmt.Fprintf(&text, "%.500s\n", line)
	}
	return text.String()
}

func (f *fleet) start(app team) { f.servers[app].start(f.layout) }

func (f *fleet) restartAll() {
	for app, server := range f.servers {
		server.stop()
		f.start(app)
	}
}

// request sends a line such as "GET /v1/kinds" as the operator of a team. It tries each node until one is available.
func (f *fleet) request(of team, line string) (body []byte, err error) {
	got, err := f.send(of, line, "")
	return got.body, err
}

// reply is the response to the last try of a request.
type reply struct {
	status int
	body   []byte

	// isRepeat says that an earlier try may have reached a server, and so may have done some or all of the work.
	isRepeat bool
}

// send is request with an optional idempotency key, and with the whole reply.
func (f *fleet) send(of team, line, key string) (got reply, err error) {
	app := f.layout[of]
	addresses, web := f.servers[app].addresses()
	if web == nil {
		web = http.DefaultClient
	}
	ctx, cancel := context.WithTimeout(f.t.Context(), f.patience)
	defer cancel()

	method, path, _ := strings.Cut(line, " ")
	for try := 0; ctx.Err() == nil; try++ {
		var request *http.Request
		if request, err = http.NewRequestWithContext(ctx, method, "http://"+addresses[try%len(addresses)]+path, nil); err != nil {
			return got, err
		}
		request.Header.Set("Authorization", "Bearer "+f.operatorTokens[app])
		if key != "" {
			request.Header.Set("Idempotency-Key", key)
		}

		got.status, got.body, err = exchange(web, request)
		if err == nil && got.status >= http.StatusMultipleChoices {
			err = fmt.Errorf("%s: status %d: %s", line, got.status, got.body)
		}
		if got.status != 0 && got.status != http.StatusServiceUnavailable {
			break
		}

		got.isRepeat = got.isRepeat || !errors.Is(err, syscall.ECONNREFUSED)
		time.Sleep(f.pauseMax)
	}
	return got, err
}

func exchange(web *http.Client, request *http.Request) (status int, body []byte, err error) {
	response, err := web.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return 0, nil, err
	}
	return response.StatusCode, body, nil
}

// get decodes a page of the HTTP interface. Scenarios call it from their own goroutines, so it must not end the test.
func (f *fleet) get(of team, path string, into any) {
	body, err := f.request(of, "GET "+path)
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		f.t.Errorf("%s: %v", of, err)
	}
}

type letter struct {
	ID, Key, Reason string
	app             team
}

// names reports whether a dead letter is about a key with an ID.
func (l letter) names(id string) bool { return strings.Contains(l.Key+" "+l.Reason, id) }

// letters returns the dead letters of all applications that are about an ID.
func (f *fleet) letters(id string) (letters []letter) {
	for _, app := range f.apps() {
		var page struct {
			Letters []letter `json:"dead_letters"`
		}
		f.get(app, "/v1/dead-letters?limit=1000", &page)
		for _, l := range page.Letters {
			if l.names(id) {
				l.app = app
				letters = append(letters, l)
			}
		}
	}
	return letters
}

// troubles returns the part of a team's overview that has the causes of waits and failures.
func (f *fleet) troubles(of team) string {
	var overview struct{ Troubles json.RawMessage }
	f.get(of, "/v1/overview", &overview)
	return string(overview.Troubles)
}

// unfinished lists the entities and the open runs that the applications keep for their requests to others.
func (f *fleet) unfinished() string {
	var found []string
	for _, app := range f.apps() {
		for _, callee := range allTeams {
			if f.layout[callee] == app || !slices.Contains(callees[app], callee) {
				continue
			}
			var stored struct{ Entities []string }
			f.get(app, "/v1/entities/remote."+string(callee), &stored)
			for _, key := range stored.Entities {
				found = append(found, fmt.Sprintf("%s has remote.%s/%s", app, callee, key))
			}
		}

		var open struct{ Workflows []struct{ Name, ID string } }
		f.get(app, "/v1/workflows?is=active", &open)
		for _, run := range open.Workflows {
			if strings.HasPrefix(run.Name, "remote.") {
				found = append(found, fmt.Sprintf("%s runs %s/%s", app, run.Name, run.ID))
			}
		}
	}
	return strings.Join(found, "; ")
}

// awaitRest waits until no request between the applications is left.
func (f *fleet) awaitRest() {
	s := &stage{venue: f.venue, fatalf: f.t.Fatalf, scenario: "at rest"}
	s.await("the work for other applications", "", f.unfinished)
}

// perform plays a scenario with keys of its own. It is safe for concurrent use.
func (f *fleet) perform(t *testing.T, of scenario) {
	f.mu.Lock()
	f.staged++
	s := newStage(f.venue, t.Fatalf, of, f.staged)
	f.mu.Unlock()

	of.play(s)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.played = append(f.played, s)
}

// audit checks the books and dead letters of all scenarios again, when nothing more can arrive.
func (f *fleet) audit() {
	f.awaitRest()
	letters := f.letters("")

	for _, s := range f.played {
		for _, p := range s.pages {
			if got := p.read(f.client(p.team)); got != p.want {
				f.t.Errorf("%s: %v at the end:\n got %s\nwant %s", s.scenario, p, got, p.want)
			}
		}
		own := slices.DeleteFunc(slices.Clone(letters), func(l letter) bool { return !l.names(s.id) })
		if len(own) != s.letters {
			f.t.Errorf("%s: got the dead letters %+v at the end, want %d", s.scenario, own, s.letters)
		}
	}

	wanted := 0
	for _, s := range f.played {
		wanted += s.letters
	}
	if len(letters) != wanted && !f.t.Failed() {
		f.t.Errorf("got the dead letters %+v, want %d", letters, wanted)
	}
}
