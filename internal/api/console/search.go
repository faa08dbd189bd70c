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
}

// search forwards to the only workflow or entity with an id or key, or lists similar ones. The
// text may begin with a kind and a slash.
func (v *visit) search(p *page, _ []string) error {
	text := strings.TrimSpace(p.Query.Get("q"))
	all, err := v.kinds()
	if err != nil || text == "" {
		return err
	}
	if kind, key, _ := strings.Cut(text, "/"); all.named(kind).Form != "" && key != "" {
		p.forward = pageOf(all.IsWorkflow(kind), kind, key)
		return nil
	}
	matches, err := v.matches(all, text)
	if exact := slices.DeleteFunc(slices.Clone(matches), func(m match) bool { return m.Key != text }); len(exact) > 0 {
		matches = exact
	}
	if len(matches) == 1 && (matches[0].Key == text || len(v.api.unavailable) == 0) {
		p.forward = pageOf(matches[0].Workflow, matches[0].Kind, matches[0].Key)
	}
	p.Data = matches
	return err
}

// matches returns the runs with a text as their id or in it, and the entities whose keys begin with it.
func (v *visit) matches(all kinds, text string) (matches []match, err error) {
	for _, kind := range all {
		keys, err := v.keysLike(kind.Name, all.IsWorkflow(kind.Name), text)
		if v.api.ifAvailable(err) != nil && !hasStatus(err, http.StatusBadRequest) { // the text may be no valid key
			return nil, err
		}
		for _, key := range keys {
			matches = append(matches, match{all.IsWorkflow(kind.Name), kind.Name, key})
		}
	}
	var runs answer.RunPage
	err = v.api.get(set(v1("workflows"), "find", text, "limit", matchesPerList), &runs)
	for _, run := range runs.Workflows {
		if m := (match{true, run.Name, run.ID}); !slices.Contains(matches, m) {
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
