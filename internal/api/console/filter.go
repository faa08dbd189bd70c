package console

import (
	"cmp"
	"strings"
)

// This file reads a filter as a person means it. Spaces and slashes may belong to an id or a value, so that is only
// done after the exact text has found nothing.

// loosenFilters forwards a list of runs to the filters without stray spaces, and with NAME/ID as a name and an id.
// It reports whether they differ.
func (v *visit) loosenFilters(p *page) bool {
	name, find := p.Query.Get("name"), strings.TrimSpace(p.Query.Get("find"))
	if first, id, ok := strings.Cut(find, "/"); ok && (name == "" || name == first) {
		if all, err := v.kinds(); err == nil && all.IsWorkflow(first) {
			name, find = first, id
		}
	}
	attribute := strings.TrimSpace(p.Query.Get("attribute"))
	if key, value, ok := strings.Cut(attribute, "="); ok {
		attribute = strings.TrimSpace(key) + "=" + strings.TrimSpace(value)
	}
	return v.forwardTo(p, "name", name, "find", find, "attribute", attribute)
}

// loosenKey does the same for a parameter with a key of a kind, or with its beginning.
func (v *visit) loosenKey(p *page, parameter, kind string) {
	v.forwardTo(p, parameter, strings.TrimPrefix(strings.TrimSpace(p.Query.Get(parameter)), kind+"/"))
}

// forwardTo forwards a page to other parameters, given as names and values, if one differs. Programs get what they ask for.
func (v *visit) forwardTo(p *page, pairs ...string) bool {
	for i := 0; i < len(pairs) && !v.api.complete; i += 2 {
		if pairs[i+1] != p.Query.Get(pairs[i]) {
			p.forward = set(cmp.Or(p.forward, p.Address), pairs[i], pairs[i+1])
		}
	}
	return p.forward != ""
}
