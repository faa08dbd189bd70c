package httpapi

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
)

// Parsed is the meaning of a request's method and URL. The rights, the audit log and the function of the
// route all read it in place of the URL. It must not be modified.
type Parsed struct {
	endpoints []*endpoint // of the path
	route     *endpoint   // nil: the path or its method is unknown
	path      segments    // after the resource
	values    url.Values  // with words and truth values in their plain spelling
	malformed error       // of the pairs of the query that values lacks
}

// parseRequest refuses nothing, because a caller learns of its mistakes only after the login.
func parseRequest(r *http.Request) (p Parsed) {
	p.endpoints, p.path = routes().find(r)
	p.route = withMethod(p.endpoints, r.Method)
	if r.URL.RawQuery == "" {
		return p
	}
	p.values, p.malformed = url.ParseQuery(r.URL.RawQuery)
	if p.route == nil {
		return p
	}
	for name, list := range p.values {
		list[0] = plainValue(name, p.route.schemas[name], list[0]) // checkQuery refuses further ones
	}
	return p
}

// plainValue returns the documented spelling of a word or a truth value. Other values stay as they are, and so do
// invalid ones, which an error will quote.
func plainValue(name string, schema object, value string) string {
	switch {
	case schema["type"] == "boolean":
		if truth, err := spelling.Bool(value); err == nil {
			return strconv.FormatBool(truth)
		}
	case schema != nil && slices.Contains(conditionFilters, name):
		if words, err := parseConditions(name, value); err == nil {
			return strings.Join(words, ",")
		}
	case slices.Contains(wordsOf(schema), spelling.Fold(value)):
		return spelling.Fold(value)
	}
	return value
}

// wordsOf returns the words that a schema lists.
func wordsOf(schema object) []string {
	words, _ := schema["enum"].([]string)
	choices, _ := schema["anyOf"].([]object)
	for _, choice := range choices {
		words = slices.Concat(words, wordsOf(choice))
	}
	return words
}

// conditionFilters are the parameters whose value is a list of conditionWords.
var conditionFilters = []string{"is", "type", "for"}

// parseConditions returns the words of one of conditionFilters.
func parseConditions(name, value string) (words []string, err error) {
	known := slices.Sorted(maps.Keys(conditionWords(name)))
	for word := range strings.SplitSeq(value, ",") {
		if word, err = spelling.Word(word, known...); err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	return words, nil
}

// plainURL returns a URL with the parsed query, and with the present name of its handler.
func (h *Handler) plainURL(u url.URL, p Parsed) *url.URL {
	u.RawQuery = p.values.Encode()
	if p.route == nil {
		return &u
	}
	if i := slices.Index(p.route.meanings, "handler"); i >= 0 {
		p.path.escaped[i] = url.PathEscape(h.presentName(p.path.text(0), p.path.text(i)))
		resource, _ := cutResource(p.route.row.Path)
		u.RawPath = "/v1/" + resource + "/" + strings.Join(p.path.escaped[:p.path.count], "/")
		u.Path, _ = url.PathUnescape(u.RawPath) // each segment is escaped
	}
	return &u
}
