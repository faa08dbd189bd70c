package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// matchesPerList limits the matches from the workflows, and from each kind of entities.
const matchesPerList = 20

// match is a workflow or an entity that a search has found.
type match struct {
	Workflow bool   `json:"workflow"`
	Kind     string `json:"kind"`
	Key      string `json:"key"`
	IsExact  bool   `json:"-"`              // the search has asked for this key
	Feed     string `json:"feed,omitempty"` // that has the key
}

// Page returns the address of the screen of a match.
func (m match) Page() string {
	if m.Feed != "" {
		return ui("feeds", m.Feed, m.Key)
	}
	return pageOf(m.Workflow, m.Kind, m.Key)
}

// search forwards to the only workflow or entity with exactly an id or key, or lists similar ones. The
// text may begin with a kind and a slash.
func (v *visit) search(p *page, _ []string) error {
	typed := p.Query.Get("q")
	text := strings.TrimSpace(typed)
	all, err := v.kinds()
	if err != nil || text == "" {
		return err
	}
	matches, err := v.matches(all, text)
	if err != nil {
		return err
	}

	// Spaces around the text may be a part of the key, or have come with a paste.
	exact := withKey(matches, typed)
	if len(exact) == 0 {
		exact = withKey(matches, text)
	}

	// A key may itself look like a kind and a key. The page of a key without data says so, and can create it.
	if kind, key, _ := strings.Cut(text, "/"); all.named(kind).Form != "" && key != "" {
		keys, _ := v.keysLike(kind, all.IsWorkflow(kind), key) // after an error, its page has that
		if len(exact) == 0 || slices.Contains(keys, key) {
			exact = append(exact, match{Workflow: all.IsWorkflow(kind), Kind: kind, Key: key})
		}
	}

	if len(exact) > 0 {
		matches = exact
	}
	for n := range matches {
		matches[n].IsExact, matches[n].Feed = len(exact) > 0, all.feedOf(matches[n].Kind)
	}
	if len(exact) == 1 {
		p.forward = matches[0].Page()
	}
	p.Data = matches
	return nil
}

func withKey(matches []match, key string) []match {
	return slices.DeleteFunc(slices.Clone(matches), func(m match) bool { return m.Key != key })
}

// matches returns the runs with a text as their id or in it, and the entities whose keys begin with it.
func (v *visit) matches(all kinds, text string) (matches []match, err error) {
	for _, kind := range all {
		keys, err := v.keysLike(kind.Name, all.IsWorkflow(kind.Name), text)
		if v.api.ifAvailable(err) != nil && !hasStatus(err, http.StatusBadRequest) { // the text may be no valid key
			return nil, err
		}
		for _, key := range keys {
			matches = append(matches, match{Workflow: all.IsWorkflow(kind.Name), Kind: kind.Name, Key: key})
		}
	}
	var runs answer.RunPage
	err = v.api.get(set(v1("workflows"), "find", text, "limit", matchesPerList), &runs)
	for _, run := range runs.Workflows {
		if m := (match{Workflow: true, Kind: run.Name, Key: run.ID}); !slices.Contains(matches, m) {
			matches = append(matches, m)
		}
	}
	return matches, err
}

func (v *visit) keysLike(kind string, workflow bool, text string) ([]string, error) {
	var keys answer.KeyPage
	if !workflow {
		err := v.api.get(set(v1("entities", kind), "prefix", text, "limit", matchesPerList), &keys)
		return keys.Entities, err
	}
	if err := v.api.get(set(v1("workflows", kind, text, "steps"), "limit", 1), new(answer.Workflow)); err != nil {
		return nil, err
	}
	return []string{text}, nil
}
