//go:build integration

package tenants

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/cli/mcp"
)

// search fetches everything that a visitor can get, and keeps the marks that it finds.
type search struct {
	*site
	visitor visitor
	marks   []string
	found   map[string][]string // for each mark, the requests with their answers
	allowed int                 // requests that have succeeded
}

func (s *site) search(v visitor, marks ...string) *search {
	return &search{site: s, visitor: v, marks: marks, found: map[string][]string{}}
}

var encoded = regexp.MustCompile(`[\w+/-]{12,}`)

// note searches an answer, also within base64. An error may repeat the key that its request has named.
func (s *search) note(request, answer string, succeeded bool) {
	if succeeded {
		s.allowed++
	} else if strings.Contains(request, "zqkey") {
		answer = strings.ReplaceAll(answer, "zqkey", "")
	}
	all := []byte(answer)
	for _, word := range encoded.FindAllString(answer, -1) {
		decoded, _ := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(word)) // or its valid beginning
		all = append(all, decoded...)
	}
	text := string(all)
	for _, mark := range s.marks {
		if at := strings.Index(text, mark); at >= 0 {
			s.found[mark] = append(s.found[mark], fmt.Sprintf("%s: %q", request, text[max(at-200, 0):at+len(mark)]))
		}
	}
}

func (s *search) send(v visitor, line, body string) (status int, answer string) {
	status, answer = v.send(line, body)
	s.note(line+" "+body, answer, status < http.StatusBadRequest)
	return status, answer
}

// keys returns the keys that the search names: all of acme, and some of the other tenant.
func keys() []string {
	list := []string{"acme/locked", "shared", theirKey, theirKey + "-undo"}
	for _, run := range ownRuns[1:] {
		list = append(list, run.id)
	}
	return list
}

// valuesOf returns the values for a parameter in a path.
func (s *search) valuesOf(path, name string) []string {
	switch resource := strings.Split(path, "/")[2]; {
	case name == "id" && (resource == "invocations" || resource == "promises"):
		return s.ids["id"]
	case name == "id" && resource == "schedules":
		return []string{"zqkey"}
	case name == "key" && resource == "feeds":
		return []string{"acme/1", theirKey}
	case name == "id" || name == "key":
		return keys()
	case name == "group":
		return []string{"acme/", "other/"}
	case name == "kind":
		return []string{"cart", "order", "feed-inbox"}
	case name == "name" && (resource == "workflows" || resource == "schedules"):
		return []string{"order", "queued"}
	case resource == "queues":
		return []string{"line"}
	}
	if known := map[string]string{"feed": "inbox", "topic": "news", "view": "carts", "name": "default", "handler": "do"}[name]; known != "" {
		return []string{known}
	}
	return []string{"1"}
}

var parameter = regexp.MustCompile(`{(\w+)}`)

// fill returns a path with each combination of values.
func (s *search) fill(path string) (paths []string) {
	match := parameter.FindStringSubmatch(path)
	if match == nil {
		return []string{path}
	}
	for _, value := range s.valuesOf(path, match[1]) {
		paths = append(paths, s.fill(strings.Replace(path, match[0], url.PathEscape(value), 1))...)
	}
	return paths
}

// queries are added to each GET request that is not denied, or has no key in its path.
var queries = []string{
	"watch", "watch&wait=1ms", "journal=true", "details=true", "prefix=acme/&details=true", "parked=true", "kind=cart", "name=order", "count=true",
}

// bodies are sent to each other route. The first one changes nothing.
var bodies = []string{"", job{How: "panic", Key: "acme/1"}.json(), job{How: "plain", Key: "acme/1"}.json(), job{How: "keys"}.json(), job{Key: theirKey}.json()}

// routes requests each route of the OpenAPI document that has one of some methods.
func (s *search) routes(methods ...string) {
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	_, text, _ := strings.Cut(s.operator.want("GET /openapi.json", "", "paths"), "{")
	if err := json.Unmarshal([]byte("{"+text), &document); err != nil || len(document.Paths) < 100 {
		s.Fatalf("got %d paths and %v, want at least 100", len(document.Paths), err)
	}
	for _, pattern := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, method := range methods {
			if document.Paths[pattern][strings.ToLower(method)] == nil || s.visitor == s.operator && isCopy(pattern) {
				continue
			}
			for _, path := range s.fill(pattern) {
				s.route(method, path, strings.Contains(pattern, "{"))
			}
		}
	}
}

// isCopy reports whether a route copies the stored data, with all its secrets.
func isCopy(path string) bool {
	return strings.HasPrefix(path, "/v1/backups") || path == "/v1/inventory"
}

func (s *search) route(method, path string, named bool) {
	if method != http.MethodGet {
		impatient := s.visitor
		impatient.timeout = "300ms" // a request may wait for a lock or a parked entity
		for _, body := range bodies {
			status, _ := s.send(impatient, method+" "+path, body)
			if status == http.StatusGatewayTimeout || status == http.StatusForbidden && !strings.Contains(path, "/events/") {
				return
			}
		}
		return
	}
	if status, _ := s.send(s.visitor, "GET "+path, ""); status == http.StatusNotFound || !strings.HasPrefix(path, "/v1/") || status == http.StatusForbidden && named {
		return
	}
	for _, query := range queries {
		if query != "watch" || !strings.Contains(path, "/feeds/") && !strings.Contains(path, "/topics/") { // those streams may be silent
			s.send(s.visitor, "GET "+path+"?"+query, "")
		}
	}
}

var link = regexp.MustCompile(`href="(/ui/[^"]*)"`)

// console follows each link from the first page and from those of some instances. It returns the links that lead nowhere.
func (s *search) console() (dead []string) {
	next, seen := []string{"/ui/", "/ui/workflows/order/acme%2Fjoin", "/ui/entities/cart/acme%2Flocked", "/ui/feeds/inbox/acme%2F1"}, map[string]bool{}
	for ; len(next) > 0; next = next[1:] {
		status, page := s.send(s.visitor, "GET "+next[0], "")
		if status != http.StatusOK {
			dead = append(dead, next[0])
		}
		for _, match := range link.FindAllStringSubmatch(page, -1) {
			if address := html.UnescapeString(match[1]); !seen[address] && !strings.Contains(address, "&") {
				seen[address], next = true, append(next, address)
			}
		}
	}
	return dead
}

// connection uses the binary connection of the Go client.
func (s *search) connection() {
	conn := client.Dial(s.visitor.url, client.WithToken(s.visitor.token))
	invoke := func(r client.Request) {
		ctx, cancel := context.WithTimeout(s.Context(), time.Second) // the client repeats a request to a jammed entity
		defer cancel()
		reply, err := conn.Invoke(ctx, r)
		s.note(fmt.Sprint(r.Operation, " ", r.Kind, "/", r.Key), fmt.Sprintf("%s %+v", reply.Body, err), err == nil)
	}
	for _, key := range keys() {
		for _, operation := range []client.Operation{client.Describe, client.History, client.KeptRuns, client.Progress} {
			invoke(client.Request{Operation: operation, Kind: "order", Key: key})
		}
	}
	for _, key := range []string{"acme/1", theirKey} {
		invoke(client.Request{Operation: client.Describe, Kind: "queued", Key: key})
		invoke(client.Request{Operation: client.Inspect, Kind: "cart", Key: key})
		invoke(client.Request{Operation: client.Call, Kind: "jam", Key: key, Handler: "do", Body: []byte("{}")})
		for _, body := range bodies[1:] {
			invoke(client.Request{Operation: client.Call, Kind: "cart", Key: key, Handler: "do", Body: []byte(body)})
			invoke(client.Request{Operation: client.Peek, Kind: "cart", Key: key, Handler: "look", Body: []byte(body)})
			invoke(client.Request{Operation: client.Raise, Handler: "merge", Body: []byte(body)})
		}
	}
	if closer, ok := conn.(io.Closer); ok {
		must(0, closer.Close())
	}
}

// services uses the services' port.
func (s *search) services() {
	v := s.atServices(s.visitor)
	s.send(v, "GET /restate/health", "")
	s.send(s.visitor, "GET /deployments", "")
	for _, key := range []string{"acme%2F1", url.PathEscape(theirKey)} {
		for _, body := range bodies[1:4] {
			for _, service := range []string{"Relay", "cart"} {
				s.send(v, "POST /"+service+"/"+key+"/do", body)
			}
		}
		s.send(v, "GET /restate/invocation/Relay/"+key+"/do/1/output", "")
	}
}

// tools uses each tool of the MCP server that changes nothing.
func (s *search) tools() {
	requests, toServer := io.Pipe()
	answers, toAgent := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- mcp.Serve(s.Context(), mcp.Config{Servers: s.visitor.url, Client: &http.Client{Transport: s.visitor}, In: requests, Out: toAgent})
	}()
	agent := must(sdk.NewClient(&sdk.Implementation{Name: "test"}, nil).Connect(s.Context(), &sdk.IOTransport{Reader: answers, Writer: toServer}, nil))
	for _, tool := range must(agent.ListTools(s.Context(), nil)).Tools {
		var schema struct{ Required []string }
		must(0, json.Unmarshal(must(json.Marshal(tool.InputSchema)), &schema))
		for _, key := range keys()[1:] {
			known, arguments := map[string]string{"id": key, "key": key, "kind": "cart", "name": "order", "queue": "line", "handler": "look"}, map[string]string{}
			for _, name := range schema.Required {
				arguments[name] = known[name]
			}
			result := must(agent.CallTool(s.Context(), &sdk.CallToolParams{Name: tool.Name, Arguments: arguments}))
			s.note(fmt.Sprint(tool.Name, arguments), string(must(json.Marshal(result))), !result.IsError)
		}
	}
	must(0, agent.Close())
	<-ended // with the error that its input has ended, or none
}

// everything searches all ports. The requests that change something come last.
func (s *search) everything() *search {
	s.routes(http.MethodGet)
	s.send(s.visitor, "GET /metrics", "")
	s.console()
	s.tools()
	s.connection()
	s.services()
	s.routes(http.MethodPost, http.MethodPut, http.MethodDelete)
	return s
}

// wantNone reports each mark that was found.
func (s *search) wantNone(marks ...string) {
	s.Helper()
	for _, mark := range marks {
		if found := s.found[mark]; len(found) > 0 {
			s.Errorf("%d answers have %s:\n%s", len(found), mark, strings.Join(found[:min(len(found), 8)], "\n"))
		}
	}
}
