//go:build integration

package consoletest

import (
	"encoding/csv"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

// A spreadsheet splits at the separator of its country, and may then lose track of the quotes.
func TestCSVHasNoFormulaAtAnySeparator(t *testing.T) {
	file := serve(t, query.SQL()).open("/ui/query.csv?sql=" + url.QueryEscape(
		"SELECT 'a;=1+1' AS \"=name\", 'b;\"=2;', ' @c', 'd\n\n-3\t+4', '＝5', 'Grüße, \"x\" - y', -2.5, NULL")).html
	text, marked := strings.CutPrefix(file, "\ufeff")
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	want := []string{"a;'=1+1", `b;'"=2;`, "' @c", "d\n\n'-3\t'+4", "'＝5", `Grüße, "x" - y`, "-2.5", ""}
	if err != nil || !marked || !slices.Equal(records[1], want) || !strings.Contains(text, "\n\"a;") {
		t.Errorf("got %q, %v, want a byte order mark and %q", file, err, want)
	}
	if formula := regexp.MustCompile(`(^|[;\t\n])[ "]*[=+@-]`).FindString(text); formula != "" {
		t.Errorf("got the formula %q in %q", formula, text)
	}
}

// failure sends a request, and returns its status and, for an error, its body.
func (s *site) failure(method, path, body string, header http.Header) (int, string) {
	request := must(http.NewRequestWithContext(s.Context(), method, s.url+path, strings.NewReader(body)))
	maps.Copy(request.Header, header)
	response := must(s.browser.Do(request))
	defer response.Body.Close()
	if response.StatusCode < http.StatusBadRequest {
		return response.StatusCode, ""
	}
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

func TestBodiesMayHaveAByteOrderMark(t *testing.T) {
	s := serve(t, query.SQL())
	for route, body := range map[string]string{
		"POST /v1/entities/printer/a/refill": `{"sheets":1}`, "POST /v1/workflows/order/a": `{"cents":90000}`, "POST /v1/query": `{"sql":"SELECT 1"}`,
		"PUT /v1/topics/t/subscriptions/s": `{"kind":"till","handler":"pay"}`,
	} {
		method, path, _ := strings.Cut(route, " ")
		if status, text := s.failure(method, path, "\ufeff"+body+"\r\n", nil); text != "" {
			t.Errorf("%s with a mark: got %d %s", path, status, text)
		}
		wide := "\xff\xfe" + strings.Join(strings.Split(body, ""), "\x00") + "\x00"
		if status, text := s.failure(method, path, wide, nil); status != http.StatusBadRequest || !strings.Contains(text, "UTF-16") {
			t.Errorf("%s in UTF-16: got %d %s, want 400 with the encoding", path, status, text)
		}
	}
}

// The test takes the routes and their parameters from OpenAPI, and makes one part huge at a time.
func TestErrorOfEachRouteIsShort(t *testing.T) {
	fulltest.Slow(t, "sends a huge value in each part of each route")
	s := serve(t, query.SQL(), func(c *server.Config) { c.VerboseErrors = new(true) })
	type parameter struct{ Name, In string }
	var api struct {
		Paths map[string]map[string]json.RawMessage
	}
	must(0, json.Unmarshal([]byte(s.open("/openapi.json").html), &api))
	huge, variable, refused := strings.Repeat("9", 20_000), regexp.MustCompile(`\{\w+\}`), 0
	try := func(method, path, body string, header http.Header) {
		status, text := s.failure(strings.ToUpper(method), variable.ReplaceAllString(path, "1"), body, header)
		if refused += min(len(text), 1); len(text) > excerpt.BytesMax+200 {
			t.Errorf("%s %.80s %.30s %.30v: got %d with %d bytes: %.200s", method, path, body, header, status, len(text), text)
		}
	}
	for path, operations := range api.Paths {
		for method, text := range operations {
			var operation struct{ Parameters []parameter }
			if json.Unmarshal(text, &operation) != nil {
				continue // the parameters of a path
			}
			for _, name := range variable.FindAllString(path, -1) {
				try(method, strings.Replace(path, name, huge, 1), "", nil)
			}
			try(method, path+"/"+huge, "", nil)
			try("x"+huge, path, "", nil)
			for _, p := range append(operation.Parameters, parameter{huge, "query"}, parameter{"Content-Type", "header"}, parameter{"Origin", "header"}) {
				if p.In == "query" {
					try(method, path+"?"+p.Name+"="+huge, "", nil)
				} else if p.In == "header" {
					try(method, path, "[", http.Header{p.Name: {huge}})
				}
			}
			for _, body := range []string{`X`, `{"X":1}`, `{"cents":X,"sheets":X}`, `{"sql":"SELECT xX","kind":"X","handler":"X","class":"X","code":"X"}`} {
				if method != "get" {
					try(method, path, strings.ReplaceAll(body, "X", huge), http.Header{"Holdfast-Exact": {"true"}})
				}
			}
		}
	}
	if refused < 500 {
		t.Errorf("got %d errors, want some for each route", refused)
	}
	if _, text := s.failure(http.MethodPost, "/v1/entities/printer/a/refill", `{"sheets":`+huge+`}`, nil); len(text) > 400 || !strings.Contains(text, "want an integer") {
		t.Errorf("got %.500s, want a short message with the expected type", text)
	}
}
