package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file lists the reads. It takes the routes from the server's OpenAPI document and the pages from the console, so
// a new one is measured, or ends the workload with a request for its sample.

// timedRead is one read. It returns the size of its answer.
type timedRead struct {
	name string
	do   func(context.Context) (bytes int, err error)
}

// indexedList is the read with which all others are compared.
const indexedList = "/v1/workflows?is=failed&limit=20"

// pathSamples has a value for each placeholder of a route, by the segment before it. The server has no source, sink or backup.
var pathSamples = map[string]string{
	"account": sampleID, "basket": sampleID, "ship": sampleID, "report": sampleID, "reroute": "none",
	"views": "baskets-in", "baskets-in": "region-1", "queues": "labels", "keys": "north", "topics": "audit", "feeds": "notices", "notices": sampleID,
	"schedules": "report/daily-1", "invocations": "INVOCATION", "sources": "none", "sinks": "none", "backups": "none",
}

// unmeasured has the operations that copy all data for a backup.
var unmeasured = []string{"backupLog", "backupCheckpoint", "backupFile"}

// filteredReads adds the filters that change the work of a route. CAUSE stands for the most frequent failure.
var filteredReads = []string{
	"/v1/workflows?is=failed", "/v1/workflows?is=sleeping&order=oldest&limit=20", "/v1/workflows?name=ship&since=24h&limit=20",
	"/v1/workflows?name=ship&until=336h&limit=20", "/v1/workflows?cause=CAUSE&limit=20", "/v1/workflows?find=refused&limit=20",
	"/v1/workflows?name=ship&attribute=carrier=air&limit=20", "/v1/workflows?name=ship&edition=2&limit=20",
	"/v1/workflows?name=ship&prefix=t400-&limit=20", "/v1/workflows?name=report&schedule=daily-1&limit=20",
	"/v1/workflows?name=unknown&limit=20", "/v1/workflows/ship?status=failed&limit=20", "/v1/workflows/ship?status=running&limit=20",
	"/v1/entities/account?prefix=t400-&limit=20", "/v1/entities/account?prefix=t400-&details=true&limit=20",
	"/v1/waiting?limit=20", "/v1/waiting?kind=basket", "/v1/waiting?order=newest&limit=20", "/v1/waiting?for=retrying&limit=20",
	"/v1/waiting?find=air&limit=20", "/v1/timers?limit=20", "/v1/timers?type=reminder&limit=20", "/v1/timers?type=message&kind=account&limit=20",
	"/v1/timers?key=sample", "/v1/parked?order=newest", "/v1/dead-letters?order=newest&limit=20", "/v1/views/baskets-in/region-1?limit=20",
	"/ui/workflows?is=failed", "/ui/workflows?cause=CAUSE", "/ui/goto?q=t400-",
}

var queries = []string{
	"SELECT id FROM workflows WHERE status = 'failed' LIMIT 20",
	"SELECT key FROM entities WHERE kind = 'account' AND key BETWEEN 't400-0' AND 't400-1'",
	"SELECT id FROM workflows ORDER BY started_at DESC LIMIT 10",
	"SELECT status FROM workflows WHERE name = 'ship' AND id = 'sample'",
	"SELECT key, due FROM timers ORDER BY due LIMIT 20",
	"SELECT key, attempts FROM activities",
	"SELECT id FROM promises",
	"SELECT id FROM dead_letters",
	"SELECT count(*) FROM entities",
}

var readCommands = []string{
	"overview", "kinds", "workflows", "workflows ship --is failed", "workflows report --schedule daily-1",
	"workflow list ship --status failed", "workflow describe ship sample",
	"workflow history ship sample", "workflow steps ship sample", "workflow runs ship sample", "list account", "list account --prefix t400- --details",
	"get account sample", "details account sample", "reminders account sample", "timers", "waiting", "parked", "dead-letters", "locks",
	"schedules", "schedules show report daily-1", "queues", "queues show labels", "pools", "demand", "whoami", "view list", "view show baskets-in",
	"view find baskets-in region-1", "view count baskets-in region-1", "feed list", "feed list notices", "feed endpoint list notices sample",
	"topic list", "topic show audit", "topic events audit", "source list", "sink list", "sql --tables",
}

// pageSamples has the address of each page of the console that has wildcards.
var pageSamples = map[string]string{
	"workflows/*": "workflows/ship", "workflows/*/*": "workflows/ship/sample", "entities/*": "entities/account", "entities/*/*": "entities/account/sample",
	"views/*": "views/baskets-in", "queues/*": "queues/labels", "topics/*": "topics/audit", "feeds/*": "feeds/notices", "feeds/*/*": "feeds/notices/sample",
	"sources/*": "sources/none", "sinks/*": "sinks/none",
}

// reads returns all reads, with the indexed list first.
func (s *readServer) reads(ctx context.Context) ([]timedRead, error) {
	routes, err := s.routes(ctx)
	if err != nil {
		return nil, err
	}
	pages, err := consolePages()
	if err != nil {
		return nil, err
	}
	values, err := s.variables(ctx)
	if err != nil {
		return nil, err
	}

	var all []timedRead
	for _, path := range slices.Concat([]string{indexedList}, routes, pages, filteredReads) {
		all = append(all, timedRead{"GET " + path, func(ctx context.Context) (int, error) {
			body, err := s.fetch(ctx, http.MethodGet, values.Replace(path), nil)
			return len(body), err
		}})
	}
	for _, text := range queries {
		all = append(all, timedRead{text, func(ctx context.Context) (int, error) {
			request, _ := json.Marshal(map[string]string{"sql": text}) // strings always encode
			body, err := s.fetch(ctx, http.MethodPost, "/v1/query", request)
			return len(body), err
		}})
	}
	for _, line := range readCommands {
		all = append(all, timedRead{"holdfast " + line, func(ctx context.Context) (int, error) { return s.command(ctx, line) }})
	}
	return append(all, s.loops()...), nil
}

// routes returns an address for each GET of the OpenAPI document.
func (s *readServer) routes(ctx context.Context) (addresses []string, _ error) {
	var document struct {
		Paths map[string]struct{ Get *struct{ OperationID string } }
	}
	if err := s.decode(ctx, "/openapi.json", &document); err != nil {
		return nil, err
	}

	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		if get := document.Paths[path].Get; get == nil || slices.Contains(unmeasured, get.OperationID) {
			continue
		}
		segments := strings.Split(strings.Replace(path, "{workflow}/{id}", "{schedule}", 1), "/")
		for n, segment := range segments {
			if !strings.HasPrefix(segment, "{") {
				continue
			}
			if segments[n] = pathSamples[segments[n-1]]; segments[n] == "" {
				return nil, fmt.Errorf("the route %s has no sample: add one to pathSamples", path)
			}
		}
		addresses = append(addresses, strings.Join(segments, "/"))
	}
	return addresses, nil
}

func consolePages() (addresses []string, _ error) {
	for _, pattern := range console.Patterns() {
		address := pattern
		if strings.Contains(pattern, "*") {
			if address = pageSamples[pattern]; address == "" {
				return nil, fmt.Errorf("the page %s has no sample: add one to pageSamples", pattern)
			}
		}
		addresses = append(addresses, "/ui/"+address)
	}
	return addresses, nil
}

// variables returns the values that only the server knows.
func (s *readServer) variables(ctx context.Context) (*strings.Replacer, error) {
	var overview answer.Overview
	if err := s.decode(ctx, "/v1/overview", &overview); err != nil {
		return nil, err
	}
	cause := "none"
	if at := slices.IndexFunc(overview.Troubles, func(t answer.Trouble) bool { return t.Type == answer.TroubleFailed }); at >= 0 {
		cause = overview.Troubles[at].Cause
	}

	sent, err := reviewAccount.Submit(s.client.With(ctx), sampleID, holdfast.None)
	return strings.NewReplacer("CAUSE", cause, "INVOCATION", url.PathEscape(sent.ID)), err
}

// loops returns the loops of FindRuns. Their size is the number of runs.
func (s *readServer) loops() []timedRead {
	loop := func(name string, of holdfast.Workflow[consignment, string], filter holdfast.RunFilter, runsMax int) timedRead {
		return timedRead{"FindRuns, " + name, func(ctx context.Context) (runs int, _ error) {
			for _, err := range of.FindRuns(s.client.With(ctx), filter) {
				if runs++; err != nil || runs == runsMax {
					return runs, err
				}
			}
			return runs, nil
		}}
	}
	return []timedRead{
		loop("the first 1,000", shipping, holdfast.RunFilter{}, 1000),
		loop("the first 1,000 open ones", shipping, holdfast.RunFilter{Open: true}, 1000),
		loop("all with a prefix", shipping, holdfast.RunFilter{Prefix: "t400-"}, 0),
		loop("the first 1,000 of a schedule", reporting, holdfast.RunFilter{Schedule: "daily-1"}, 1000),
		loop("the first 1,000 with an attribute", shipping, holdfast.RunFilter{Attribute: "carrier", Value: "air"}, 1000),
	}
}

// command runs a command line in this process.
func (s *readServer) command(ctx context.Context, line string) (int, error) {
	var stdout, stderr bytes.Buffer
	code := cli.Run(ctx, cli.Process{
		Arguments: append(strings.Fields(line), "--server", s.URL), Getenv: func(string) string { return "" },
		Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr,
	})
	if code != 0 {
		return 0, refusal(fmt.Sprintf("exit code %d: %.80s", code, strings.TrimSpace(stderr.String())))
	}
	return stdout.Len(), nil
}

// refusal is an answer with an error. The read is measured all the same, because a refusal may be costly too.
type refusal string

func (r refusal) Error() string { return string(r) }

func (s *readServer) fetch(ctx context.Context, method, address string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, s.URL+address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := s.web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusBadRequest {
		err = refusal(response.Status)
	}
	return text, err
}

func (s *readServer) decode(ctx context.Context, address string, into any) error {
	text, err := s.fetch(ctx, http.MethodGet, address, nil)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fmt.Errorf("GET %s: %w", address, err)
	}
	return nil
}
