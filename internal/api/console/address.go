package console

import (
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// dataSuffix after the path of a screen selects its data instead of its page.
const dataSuffix = ".json"

// join escapes segments and joins them to a relative path. It also escapes the dot of a key that
// ends with dataSuffix.
func join(segments ...string) string {
	escaped := make([]string, len(segments))
	for i, segment := range segments {
		escaped[i] = strings.ReplaceAll(url.PathEscape(segment), dataSuffix, "%2E"+dataSuffix[1:])
	}
	return strings.Join(escaped, "/")
}

// split is the inverse of join.
func split(path string) []string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if text, err := url.PathUnescape(segment); err == nil {
			segments[i] = text
		}
	}
	return segments
}

// ui returns the address of a screen.
func ui(segments ...string) string { return root + join(segments...) }

// v1 returns an address of the HTTP interface.
func v1(segments ...string) string { return "/v1/" + join(segments...) }

// pageOf returns the address of a workflow's or entity's screen.
func pageOf(workflow bool, kind, key string) string {
	if workflow {
		return ui("workflows", kind, key)
	}
	hidden := msg.HiddenKindOf(kind)
	if hidden == nil {
		return ui("entities", kind, key)
	}
	if page := hidden.PageOf(msg.Ref{Kind: kind, Key: key}); page != nil {
		return ui(page...)
	}
	return ""
}

// set returns an address with other parameters, given as names and values. An empty value removes
// its parameter. Without "after", the trail of a pager goes too.
func set(address string, pairs ...any) string {
	path, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // returns the valid parameters
	for i := 0; i < len(pairs); i += 2 {
		name, value := fmt.Sprint(pairs[i]), fmt.Sprint(pairs[i+1])
		if t, ok := pairs[i+1].(time.Time); ok {
			value = t.UTC().Format(time.RFC3339Nano)
		}
		if values.Set(name, value); value == "" {
			values.Del(name)
		}
	}
	if !values.Has("after") {
		values.Del("trail")
	}
	if len(values) == 0 {
		return path
	}
	return path + "?" + values.Encode()
}

// pass returns an address with all values of the named parameters of a form.
func pass(address string, form url.Values, names ...string) string {
	for _, name := range names {
		values := slices.DeleteFunc(distinct(form[name]), func(value string) bool { return value == "" })
		if len(values) == 0 {
			continue
		}
		address = set(address, name, values[0])
		for _, value := range values[1:] {
			address += "&" + url.Values{name: {value}}.Encode()
		}
	}
	return address
}

// within returns an address from a form if it belongs to the console, and root otherwise.
func within(address string) string {
	page, _, _ := strings.Cut(address, "?")
	if !strings.HasPrefix(page, root) || !strings.HasPrefix(path.Clean(page)+"/", root) || strings.Contains(page, `\`) {
		return root
	}
	return address
}
