package operations

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Goal: the reference of the HTTP interface and the table agree. Method: resolve each request in the first column of
// the page's tables to rows, and look for requests without a row, and rows without a request.

const referencePage = "../../../docs/guide/reference/http.md"

var (
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	requestSpan = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE)? ?([^? ]*)(?:\?(.*))?$`)
	placeholder = regexp.MustCompile(`\{[^}]*\}`)
)

// reference reads the page, line by line.
type reference struct {
	*testing.T
	bases      []string // with which the relative paths of this section begin
	method     string   // of the last request
	resource   string   // of the last request, such as /v1/queues
	documented map[*Row]bool
}

func TestReferenceListsTheOperationsOfTheTable(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}

	r := &reference{T: t, documented: map[*Row]bool{}}
	listsRequests := false
	for line := range strings.Lines(string(page)) {
		switch {
		case strings.HasPrefix(line, "## "):
			r.bases = nil
		case strings.HasPrefix(line, "These paths begin with"):
			r.bases = spansOf(line)
		case strings.HasPrefix(line, "| Request |"):
			listsRequests = !strings.Contains(line, "Precondition")
		case !strings.HasPrefix(line, "|"):
			listsRequests = false
			for _, span := range spansOf(line) {
				if strings.Contains(span, " /v1/") && !strings.Contains(span, "…") {
					r.read(span)
				}
			}
		case listsRequests:
			for _, span := range spansOf(strings.Split(line, "|")[1]) {
				r.read(span)
			}
		}
	}

	for _, row := range All() {
		if row.Name != "" && row != FindInGroupRebuild && !r.documented[row] {
			t.Errorf("%s is missing in %s", row, referencePage)
		}
	}
}

func spansOf(text string) (spans []string) {
	for _, match := range codeSpan.FindAllStringSubmatch(text, -1) {
		spans = append(spans, match[1])
	}
	return spans
}

// read checks one request. One without a method has that of the request before it.
func (r *reference) read(span string) {
	parts := requestSpan.FindStringSubmatch(span)
	if parts == nil || parts[1]+parts[2] == "" || slices.Contains([]string{"/deployments", "/services", "/invocations", "/health"}, span) {
		return // it is a part of the query, or belongs to the front end for services
	}
	if parts[1] != "" {
		r.method = parts[1]
	}

	path := r.pattern(parts[2])
	rows := slices.DeleteFunc(All(), func(row *Row) bool {
		return row.Method != r.method || !path.MatchString(placeholder.ReplaceAllString(row.Path, "{}"))
	})
	if len(rows) == 0 {
		r.Errorf("the table has no row for %s, read as %s %s", span, r.method, path)
	}

	for _, row := range rows {
		r.documented[row] = true
		if strings.HasPrefix(row.Path, "/v1/") {
			r.resource = "/v1/" + strings.Split(row.Path, "/")[2]
		}
		for parameter := range strings.FieldsFuncSeq(parts[3], func(c rune) bool { return c == '&' }) {
			if name, _, _ := strings.Cut(parameter, "="); name != "watch" && !slices.Contains(strings.Fields(row.Parameters), name) {
				r.Errorf("%s: %s has no parameter %s", span, row, name)
			}
		}
	}
}

// pattern returns the expression for the paths that a path of the page stands for.
func (r *reference) pattern(path string) *regexp.Regexp {
	quote := func(path string) string { return regexp.QuoteMeta(placeholder.ReplaceAllString(path, "{}")) }
	var expression string
	switch end := strings.TrimPrefix(path, "…/"); {
	case path == "/v1/bulk/{list}/{action}":
		expression = "/v1/bulk/.*"
	case path == "/v1/session/work":
		expression = quote(GetSessionPart.Path)
	case path != "" && !strings.HasPrefix(end, "/"): // the end of a path below the last resource, or a base
		expression = "(" + strings.Join(append([]string{r.resource}, r.bases...), "|") + ")(/.*)?/" + quote(end)
	case r.bases == nil:
		expression = quote(path)
	default:
		var choices []string
		for _, base := range r.bases {
			choices = append(choices, quote(base+path))
		}
		expression = strings.Join(append(choices, quote(path)), "|")
	}
	return regexp.MustCompile("^(" + expression + ")$")
}
