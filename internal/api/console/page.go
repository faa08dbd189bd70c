package console

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// rowsPerPage is the length of a page of a list.
const rowsPerPage = 50

const htmlType = "text/html; charset=utf-8"

// page is the argument of a template.
type page struct {
	Screen   string // name of the template
	Section  string // entry of the navigation
	Title    string
	Address  string
	Query    url.Values
	Server   string // URL for commands
	LoggedIn bool
	Overview answer.Overview
	Outcome  *outcome // of the action before this page
	Live     string   // address whose live parts replace those of this page; empty if it has none
	Data     any      // of the screen
	Outage   *outage  // of an error that may pass

	api     *api   // that has read Overview and Data
	watch   string // address of the stream that announces changes of Data
	forward string // address of the page to show instead

	refused *typedForm // may be nil
}

// Path returns the address without its parameters.
func (p *page) Path() string {
	path, _, _ := strings.Cut(p.Address, "?")
	return path
}

// IsAnswer reports whether the page answers a form, and so was asked for at another address than its own.
func (p *page) IsAnswer() bool {
	isQuestion := p.Screen == "confirm" // a reload asks again
	return p.Query.Has("done") || p.api.browser.Method == http.MethodPost && (!isQuestion || p.refused != nil)
}

// Stuck returns the number of causes that stop something until an operator acts.
func (p *page) Stuck() int {
	return len(troublesOf(p.Overview, answer.TroubleParked, answer.TroubleDeadLetter)) + len(p.Remotes()) + len(p.Overview.UnservedPools) + len(p.Overview.Connections) + len(p.Overview.EndpointsOff) +
		len(p.Overview.EndpointsRestored) + len(p.Overview.EntriesMissed) + len(p.Overview.UnreceivedRequests)
}

// Remotes returns the troubles of the other applications that do not answer, or have requests in doubt.
func (p *page) Remotes() []answer.Trouble {
	return troublesOf(p.Overview, answer.TroubleInDoubt, answer.TroubleRemote)
}

// Unavailable returns the log groups whose data is missing in the page.
func (p *page) Unavailable() []answer.UnavailableGroup { return p.api.unavailable }

// Missing returns the number of the partitions of these log groups.
func (p *page) Missing() (partitions int) {
	for _, g := range p.Unavailable() {
		partitions += g.Partitions
	}
	return partitions
}

// JSONAddress returns the address of the data of the page.
func (p *page) JSONAddress() string {
	path, query, _ := strings.Cut(p.Address, "?")
	return set(path + dataSuffix + "?" + query)
}

func (v *visit) newPage(screen, title string) *page {
	return &page{api: v.api, Screen: screen, Title: title, Address: root, Outcome: v.outcome, Server: v.server(), LoggedIn: tokenOf(v.r) != ""}
}

// server returns the URL of the server, as the browser sees it.
func (v *visit) server() string {
	if v.secure() {
		return "https://" + v.r.Host + v.prefix
	}
	return "http://" + v.r.Host + v.prefix
}

// screen is a kind of page.
type screen struct {
	pattern string // of the path; * is any segment
	name    string
	title   string
	load    func(v *visit, p *page, wildcards []string) error
}

// screens has the screens. The first matching pattern counts.
var screens = []screen{
	{"", "now", "Now", (*visit).now},
	{"workflows", "workflows", "Workflows", (*visit).workflows},
	{"workflows/new", "start", "Start a workflow", (*visit).start},
	{"workflows/*", "workflows", "Workflows", (*visit).workflowsOf},
	{"workflows/*/*", "workflow", "", (*visit).workflow},
	{"entities", "entities", "Entities", (*visit).entities},
	{"entities/*", "entities", "Entities", (*visit).entities},
	{"entities/*/*", "entity", "", (*visit).entity},
	{"views", "views", "Views", (*visit).views},
	{"views/*", "view", "", (*visit).view},
	{"stuck", "stuck", "Stuck", (*visit).stuck},
	{"waiting", "waiting", "Waiting", (*visit).waiting},
	{"schedules", "schedules", "Schedules", (*visit).schedules},
	{"queues", "queues", "Queues", (*visit).queues},
	{"queues/*", "queue", "", (*visit).queue},
	{"pools", "pools", "Pools", (*visit).pools},
	{"topics", "topics", "Topics", (*visit).topics},
	{"topics/*", "topic", "", (*visit).topic},
	{"feeds", "feeds", "Feeds", (*visit).feeds},
	{"feeds/*", "feeds", "Feeds", (*visit).feeds},
	{"feeds/*/*", "feed", "", (*visit).feed},
	{"sources", "sources", "Sources and sinks", (*visit).sources},
	{"sources/*", "source", "", (*visit).source},
	{"sinks/*", "sink", "", (*visit).sink},
	{"cluster", "cluster", "Cluster", (*visit).cluster},
	{"replicas", "replicas", "Replicas", (*visit).replicas},
	{"query", "query", "Query", (*visit).query},
	{"goto", "goto", "Go to", (*visit).search},
}

// Patterns returns the path of each screen below /ui/, with * for any segment.
func Patterns() (patterns []string) {
	for _, s := range screens {
		patterns = append(patterns, s.pattern)
	}
	return patterns
}

// match returns the segments of a path at the wildcards of the pattern.
func (s screen) match(segments []string) (wildcards []string, ok bool) {
	pattern := strings.Split(s.pattern, "/")
	if len(pattern) != len(segments) {
		return nil, false
	}
	for i, segment := range segments {
		if pattern[i] == "*" {
			wildcards = append(wildcards, segment)
		} else if pattern[i] != segment {
			return nil, false
		}
	}
	return wildcards, true
}

// load returns the page at an address.
func (v *visit) load(address string) (*page, error) {
	v.api.unavailable = nil // a live page is loaded again
	path, query, _ := strings.Cut(address, "?")
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "read the address: %v", err)
	}
	segments := split(strings.TrimSuffix(strings.TrimPrefix(path, root), "/"))
	for _, s := range screens {
		if wildcards, ok := s.match(segments); ok {
			p := v.newPage(s.name, s.title)
			p.Section, p.Address, p.Query = root+segments[0], set(address, "done", ""), values
			if err := v.loadOverview(p); err != nil {
				return nil, err
			}
			return p, s.load(v, p, wildcards)
		}
	}
	return nil, refuse(http.StatusNotFound, "the console has no page at %s", path)
}

// loadOverview reads the overview of a page. The screens of the members explain an outage, so they do without one.
func (v *visit) loadOverview(p *page) error {
	explainsOutage := p.Screen == "replicas" || p.Screen == "cluster"
	limit := readTimeout
	if explainsOutage {
		limit = extraTimeout
	}
	err := v.api.getWithin(limit, v1("overview"), &p.Overview)
	switch {
	case err == nil:
		v.rates.add(p.Overview)
	case explainsOutage && !isRefusal(err):
		return nil
	}
	return err
}

// show serves a screen, or its data.
func (v *visit) show() error {
	path, data := strings.CutSuffix(v.r.URL.EscapedPath(), dataSuffix)
	if path == root+"query.csv" {
		return v.download()
	}
	v.api.complete = data // not all data has a member that could name missing log groups
	v.api.asJSON = data
	v.outcome = v.takeOutcome()
	p, err := v.load(path + "?" + v.r.URL.RawQuery)
	switch {
	case data && err != nil:
		return v.writeJSON(problemOf(err).Status, map[string]any{"error": problemOf(err)})
	case data:
		return v.writeJSON(http.StatusOK, p.Data)
	case err != nil:
		return err
	case p.forward != "" && v.outcome != nil:
		return v.report(v.outcome, p.Query.Get("done"), p.forward)
	case p.forward != "":
		return v.redirect(p.forward)
	}
	return v.render(http.StatusOK, p)
}

// fail shows an error, or asks for a login.
func (v *visit) fail(cause error) {
	back := v.r.Form.Get("back")
	if v.r.Method == http.MethodGet {
		back = v.r.URL.RequestURI()
	}
	var err error
	if reason := problemOf(cause); reason.Status == http.StatusUnauthorized {
		err = v.askLogin(back, reason)
	} else {
		p := v.newPage("error", http.StatusText(reason.Status))
		p.Data, p.Address = reason, within(v.r.Form.Get("back"))
		v.explainOutage(p, reason)
		err = v.render(reason.Status, p)
	}
	if err != nil {
		web.Error(v.w, errors.Join(cause, err).Error(), http.StatusInternalServerError)
	}
}

func (v *visit) render(status int, p *page) error {
	html, err := v.execute("layout", p)
	if err == nil {
		v.write(status, htmlType, []byte(html))
	}
	return err
}

func (v *visit) writeJSON(status int, value any) error {
	body, err := json.Marshal(value)
	if err == nil {
		v.write(status, "application/json", append(body, '\n'))
	}
	return err
}

func (v *visit) write(status int, contentType string, body []byte) {
	v.w.Header().Set("Content-Type", contentType)
	v.w.WriteHeader(status)
	_ = web.Write(v.w, body) // fails only if the browser has gone
}
